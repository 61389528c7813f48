//! Decides which of a volume's tags fit on its snapshot, beside the marks.

use std::collections::BTreeSet;

use super::problem::MemberProblem;
use crate::model::ec2::required_tags::labels_beside;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::marks::pack;

/// The keys of the marks that every snapshot has.
const MARKS: [&str; 6] = [
    tags::SNAPSHOT_CLUSTER,
    tags::SNAPSHOT_ETCD_CLUSTER,
    tags::SNAPSHOT_MEMBER,
    tags::RECOVERY_POINT,
    tags::VOLUME,
    tags::TRIGGER,
];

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

/// Adds to the marks the tags that policies require, and all tags of the volume in packed form. The
/// volume's labels become tags of their own too, because cost reports need them. If there are too
/// many, some are left out, in the order of their keys.
pub(super) fn snapshot_tags(
    marks: Tags,
    volume: &Volume,
    settings: &BackupSettings,
) -> Result<SnapshotTags, MemberProblem> {
    debug_assert!(MARKS.iter().all(|key| marks.contains_key(*key)));
    let packed = pack_what_fits(volume, &settings.required_tags)?;
    let mut tags = marks;
    tags.extend(settings.required_tags.clone());
    tags.extend(packed.tags);

    let labels = if settings.copy_labels {
        labels_beside(&settings.required_tags, packed.labels)
    } else {
        Tags::new()
    };
    let later = LATER.iter().filter(|key| !tags.contains_key(**key)).count();
    let over = (tags.len() + later + labels.len()).saturating_sub(tags::MOST);
    let left_out = labels.keys().take(over).cloned().collect();
    let copied = labels.keys().skip(over).cloned().collect();
    tags.extend(labels.into_iter().skip(over));
    Ok(SnapshotTags {
        tags,
        labels: copied,
        left_out,
        lost: packed.lost,
    })
}

/// The problem, if no snapshot of this volume can hold the tags that it must have.
pub(crate) fn too_many_tags(volume: &Volume, required_tags: &Tags) -> Option<MemberProblem> {
    pack_what_fits(volume, required_tags).err()
}

/// A volume's tags, packed for its snapshot.
struct Packed {
    tags: Tags,
    /// The labels that are packed in them.
    labels: Tags,
    /// The keys of the labels that are not.
    lost: Vec<String>,
}

/// Packs the volume's tags, and drops labels until they fit. It never drops a tag of kops'.
fn pack_what_fits(volume: &Volume, required_tags: &Tags) -> Result<Packed, MemberProblem> {
    let reserved = reserved_places(volume, required_tags);
    let mut originals = tags::originals(&volume.tags);
    let mut labels = originals.clone();
    labels.retain(|key, _| !tags::is_kops(key));
    let mut lost = Vec::new();
    loop {
        let packed = pack(&originals);
        let over = (reserved + packed.len()).saturating_sub(tags::MOST);
        if over == 0 {
            return Ok(Packed {
                tags: packed,
                labels,
                lost,
            });
        }
        let Some((label, _)) = labels.pop_first() else {
            return Err(MemberProblem::TooManyTags { over });
        };
        originals.remove(&label);
        lost.push(label);
    }
}

/// How many tags a snapshot of this volume has without the packed ones and the labels.
fn reserved_places(volume: &Volume, required_tags: &Tags) -> usize {
    let mut keys: BTreeSet<&str> = MARKS.into_iter().chain(LATER).collect();
    if volume.tags.contains_key(tags::NAME) {
        keys.insert(tags::NAME);
    }
    keys.extend(required_tags.keys().map(String::as_str));
    keys.len()
}
