//! Decides which of a volume's tags fit on its snapshot, beside the marks.

use std::collections::BTreeSet;

use super::problem::MemberProblem;
use crate::model::ec2::required_tags::custom_tags_beside;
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
pub(crate) const LATER: [&str; 2] = [tags::KEEP, tags::VERIFIED];

/// A snapshot's tags, and the custom tags of the volume that did not fit.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct SnapshotTags {
    pub tags: Tags,
    /// The keys of those tags that are custom tags of the volume.
    pub custom_tags: BTreeSet<String>,
    /// Custom tags that are only packed in the marks. A restore gives them back too.
    pub left_out: Vec<String>,
    /// Custom tags that a restore cannot give back.
    pub lost: Vec<String>,
}

/// Adds to the marks the tags that policies require, and all tags of the volume in packed form. The
/// volume's custom tags become tags of their own too, because cost reports need them. If there are
/// too many, some are left out, in the order of their keys.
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

    let custom_tags = if settings.copy_labels {
        custom_tags_beside(&settings.required_tags, packed.custom_tags)
    } else {
        Tags::new()
    };
    let later = LATER.iter().filter(|key| !tags.contains_key(**key)).count();
    let over = (tags.len() + later + custom_tags.len()).saturating_sub(tags::MOST);
    let left_out = custom_tags.keys().take(over).cloned().collect();
    let copied = custom_tags.keys().skip(over).cloned().collect();
    tags.extend(custom_tags.into_iter().skip(over));
    Ok(SnapshotTags {
        tags,
        custom_tags: copied,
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
    /// The custom tags that are packed in them.
    custom_tags: Tags,
    /// The keys of the custom tags that are not.
    lost: Vec<String>,
}

/// Packs the volume's tags, and drops custom tags until they fit. It never drops a tag of kops'.
fn pack_what_fits(volume: &Volume, required_tags: &Tags) -> Result<Packed, MemberProblem> {
    let reserved = reserved_places(volume, required_tags);
    let mut originals = tags::originals(&volume.tags);
    let mut custom_tags = originals.clone();
    custom_tags.retain(|key, _| !tags::is_kops(key));
    let mut lost = Vec::new();
    loop {
        let packed = pack(&originals);
        let over = (reserved + packed.len()).saturating_sub(tags::MOST);
        if over == 0 {
            return Ok(Packed {
                tags: packed,
                custom_tags,
                lost,
            });
        }
        let Some((custom_tag, _)) = custom_tags.pop_first() else {
            return Err(MemberProblem::TooManyTags { over });
        };
        originals.remove(&custom_tag);
        lost.push(custom_tag);
    }
}

/// How many tags a snapshot of this volume has without the packed ones and the custom tags.
fn reserved_places(volume: &Volume, required_tags: &Tags) -> usize {
    let mut keys: BTreeSet<&str> = MARKS.into_iter().chain(LATER).collect();
    if volume.tags.contains_key(tags::NAME) {
        keys.insert(tags::NAME);
    }
    keys.extend(required_tags.keys().map(String::as_str));
    keys.len()
}
