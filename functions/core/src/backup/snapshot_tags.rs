//! The tags of a new snapshot.

use std::collections::BTreeSet;

use super::problem::MemberProblem;
use super::request::Request;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::required_tags::labels_beside;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::marks::pack;

/// `verify` and an operator write these later, so there must be room.
const LATER: [&str; 2] = [tags::KEEP, tags::VERIFIED];

/// A snapshot's tags, and the labels of the volume that did not fit.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct SnapshotTags {
    pub tags: Tags,
    /// The keys of those tags that are labels of the volume.
    pub labels: BTreeSet<String>,
    /// Labels that are only packed in the marks. A restore gives them back too.
    pub left_out: Vec<String>,
    /// Labels that a restore cannot give back.
    pub lost: Vec<String>,
}

/// Makes the marks, with all tags of the volume packed in them, and adds the tags that policies
/// require. The volume's labels become tags of their own too, because cost reports need them. If
/// there are too many, some are left out, in the order of their keys.
pub(super) fn snapshot_tags(
    volume: &Volume,
    etcd_cluster: (&EtcdClusterId, &str),
    slot: Slot,
    (request, settings): (&Request, &BackupSettings),
) -> Result<SnapshotTags, MemberProblem> {
    let mut tags = marks(volume, etcd_cluster, slot, request);
    tags.extend(settings.required_tags.clone());
    let later = LATER.iter().filter(|key| !tags.contains_key(**key)).count();
    let mut originals = tags::originals(&volume.tags);
    let mut labels = originals.clone();
    labels.retain(|key, _| !tags::is_kops(key));
    let mut lost = Vec::new();
    let packed = loop {
        let packed = pack(&originals);
        let over = (tags.len() + later + packed.len()).saturating_sub(tags::MOST);
        if over == 0 {
            break packed;
        }
        let Some((label, _)) = labels.pop_first() else {
            return Err(MemberProblem::TooManyTags { over });
        };
        originals.remove(&label);
        lost.push(label);
    };
    tags.extend(packed);
    let labels = if settings.copy_labels {
        labels_beside(&settings.required_tags, labels)
    } else {
        Tags::new()
    };
    let over = (tags.len() + later + labels.len()).saturating_sub(tags::MOST);
    let left_out: Vec<String> = labels.keys().take(over).cloned().collect();
    let labels: Tags = labels.into_iter().skip(over).collect();
    let keys = labels.keys().cloned().collect();
    tags.extend(labels);
    Ok(SnapshotTags {
        tags,
        labels: keys,
        left_out,
        lost,
    })
}

/// The tags that identify the snapshot.
fn marks(
    volume: &Volume,
    (etcd_cluster, etcd_value): (&EtcdClusterId, &str),
    slot: Slot,
    request: &Request,
) -> Tags {
    let mut marks = Tags::from([
        (
            tags::SNAPSHOT_CLUSTER.to_owned(),
            etcd_cluster.cluster.to_string(),
        ),
        (
            tags::SNAPSHOT_ETCD_CLUSTER.to_owned(),
            etcd_cluster.name.to_string(),
        ),
        (tags::SNAPSHOT_MEMBER.to_owned(), etcd_value.to_owned()),
        (tags::RECOVERY_POINT.to_owned(), slot.to_string()),
        (tags::VOLUME.to_owned(), volume.recorded().to_string()),
        (tags::TRIGGER.to_owned(), request.trigger.word().to_owned()),
    ]);
    marks.extend(
        volume
            .tags
            .get(tags::NAME)
            .map(|name| (tags::NAME.to_owned(), name.clone())),
    );
    if request.keep {
        marks.insert(tags::KEEP.to_owned(), "true".to_owned());
    }
    marks
}
