//! Decides how the tags of one snapshot of version 0.1 change.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::text;

use super::Retagging;
use crate::model::ec2::tags::{self, Tags};
use crate::model::snapshot::marks::{
    Description, Marks, NamesInTags, digest, etcd_cluster_digest, pack,
};
use crate::model::snapshot::provenance::{Provenance, provenance};
use crate::model::snapshot::{OurSnapshot, Snapshot};

/// What a snapshot becomes, and how its tags change.
pub(super) struct Retagged {
    pub ours: OurSnapshot,
    pub change: Retagging,
}

/// The error says why the snapshot cannot be taken over.
pub(super) fn retag(snapshot: &Snapshot) -> Result<Retagged, Text> {
    let write = todays_marks(snapshot)?;
    // Masters could have written a verdict, and more packed tags.
    let is_removed = |key: &String| {
        let is_packed = key.starts_with(tags::ORIGINALS_PREFIX) && !write.contains_key(key);
        tags::gives_rights(key) || key == tags::VERIFIED || is_packed
    };
    let remove: BTreeSet<String> = snapshot
        .tags
        .keys()
        .filter(|key| is_removed(key))
        .cloned()
        .collect();
    let mut after = snapshot.clone();
    after.tags.extend(write.clone());
    // One more may be needed for a pin.
    let over = (tags::count(after.tags.keys()) + 1).saturating_sub(tags::MOST);
    if over > 0 {
        return Err(text![
            "it would have too many tags during retagging. Remove {over} of its custom tags"
        ]);
    }
    after.tags.retain(|key, _| !remove.contains(key));
    match provenance(&after) {
        Provenance::Ours(ours) => {
            let change = Retagging {
                snapshot: snapshot.id.clone(),
                write,
                remove,
            };
            Ok(Retagged {
                ours: *ours,
                change,
            })
        }
        Provenance::Doubtful(doubtful) => Err(doubtful.doubt.message()),
        Provenance::Copy | Provenance::Foreign => Err("this account did not take it".into()),
    }
}

/// The marks that a backup would write today. Nobody can change a description, so what today's
/// would say beyond the request becomes a tag.
fn todays_marks(snapshot: &Snapshot) -> Result<Tags, Text> {
    let originals = tags::originals(&snapshot.tags);
    let named = NamesInTags::by(&originals).ok_or("it has several etcd tags")?;
    let mut marks = pack(&originals);
    let from_kops_tags = [
        (tags::SNAPSHOT_CLUSTER, named.cluster),
        (tags::SNAPSHOT_ETCD_CLUSTER, named.etcd_cluster),
        (tags::SNAPSHOT_MEMBER, named.member),
    ];
    for (key, value) in from_kops_tags {
        if let Some(value) = value {
            marks.insert(key.to_owned(), value.to_owned());
        }
    }
    for key in [tags::RECOVERY_POINT, tags::VOLUME, tags::TRIGGER] {
        if let Some(value) = snapshot.tags.get(key) {
            marks.insert(key.to_owned(), value.clone());
        }
    }
    let member_ref = Marks::read(&marks)
        .map_err(|unmarked| unmarked.to_string())?
        .member_ref;
    let description = Description {
        request: String::new(),
        etcd_cluster: etcd_cluster_digest(&member_ref.etcd_cluster),
        marks: digest(&marks),
        accepts_members: false,
    };
    marks.insert(tags::MIGRATED.to_owned(), description.rest());
    Ok(marks)
}
