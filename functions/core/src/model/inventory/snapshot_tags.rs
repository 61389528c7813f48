//! Decides which of a volume's tags fit on its snapshot alongside the backup tags.

use std::collections::BTreeSet;

use super::problem::MemberProblem;
use crate::model::ec2::cleanup_marks::is_cleanup_mark;
use crate::model::ec2::required_tags::compatible_custom_tags;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::backup_tags::encode_volume_tags;

/// The keys of the backup tags that every snapshot has.
const BACKUP_TAG_KEYS: [&str; 6] = [
    tags::SNAPSHOT_CLUSTER,
    tags::SNAPSHOT_ETCD_CLUSTER,
    tags::SNAPSHOT_MEMBER,
    tags::RECOVERY_POINT,
    tags::VOLUME,
    tags::TRIGGER,
];

/// Tags that `verify` or an operator may add later, for which capacity is reserved.
pub(crate) const RESERVED_TAG_KEYS: [&str; 2] = [tags::KEEP, tags::VERIFIED];

/// A snapshot's tags, and the custom tags of the volume that did not fit.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct SnapshotTags {
    pub tags: Tags,
    /// The keys in `tags` that are the volume's custom tags.
    pub custom_tag_keys: BTreeSet<String>,
    /// Custom tags that are only encoded in the backup tags, not copied. A restore still reapplies
    /// them.
    pub uncopied_tags: Vec<String>,
    /// Custom tags that a restore cannot reapply.
    pub dropped_tags: Vec<String>,
}

/// Builds a snapshot's tags from the backup tags, the policy-required tags and the volume's encoded
/// tags. Custom tags are also copied as plain tags, for cost reports. If these copies would exceed
/// the tag limit, the copies whose keys sort first are omitted.
pub(super) fn build_snapshot_tags(
    backup_tags: Tags,
    volume: &Volume,
    settings: &BackupSettings,
) -> Result<SnapshotTags, MemberProblem> {
    debug_assert!(
        BACKUP_TAG_KEYS
            .iter()
            .all(|key| backup_tags.contains_key(*key))
    );
    let encoded = encode_within_limit(volume, &settings.required_tags)?;
    let mut tags = backup_tags;
    tags.extend(settings.required_tags.clone());
    tags.extend(encoded.tags);

    let custom_tags = if settings.copy_custom_tags {
        compatible_custom_tags(&settings.required_tags, encoded.custom_tags)
    } else {
        Tags::new()
    };
    let reserved = RESERVED_TAG_KEYS
        .iter()
        .filter(|key| !tags.contains_key(**key))
        .count();
    let excess = (tags.len() + reserved + custom_tags.len()).saturating_sub(tags::MAX_TAGS);
    let uncopied_tags = custom_tags.keys().take(excess).cloned().collect();
    let copied = custom_tags.keys().skip(excess).cloned().collect();
    tags.extend(custom_tags.into_iter().skip(excess));
    Ok(SnapshotTags {
        tags,
        custom_tag_keys: copied,
        uncopied_tags,
        dropped_tags: encoded.dropped_tags,
    })
}

/// Returns a problem if this volume's essential tags cannot fit on a snapshot.
pub(crate) fn tag_limit_problem(volume: &Volume, required_tags: &Tags) -> Option<MemberProblem> {
    encode_within_limit(volume, required_tags).err()
}

/// A volume's tags, encoded for storage on its snapshot.
struct EncodedVolumeTags {
    tags: Tags,
    /// The custom tags included in the encoding.
    custom_tags: Tags,
    /// The keys of the custom tags that did not fit.
    dropped_tags: Vec<String>,
}

/// Encodes the volume's tags, dropping custom tags until the result fits. Never drops kops tags.
fn encode_within_limit(
    volume: &Volume,
    required_tags: &Tags,
) -> Result<EncodedVolumeTags, MemberProblem> {
    let reserved = reserved_tag_count(volume, required_tags);
    let mut originals = tags::original_tags(&volume.tags);
    originals.retain(|key, value| !is_cleanup_mark(key, value));
    let mut custom_tags = originals.clone();
    custom_tags.retain(|key, _| !tags::is_kops(key));
    let mut dropped_tags = Vec::new();
    loop {
        let encoded = encode_volume_tags(&originals);
        let excess = (reserved + encoded.len()).saturating_sub(tags::MAX_TAGS);
        if excess == 0 {
            return Ok(EncodedVolumeTags {
                tags: encoded,
                custom_tags,
                dropped_tags,
            });
        }
        let Some((custom_tag, _)) = custom_tags.pop_first() else {
            return Err(MemberProblem::TooManyTags { excess });
        };
        originals.remove(&custom_tag);
        dropped_tags.push(custom_tag);
    }
}

/// Counts the tags that this volume's snapshot needs, excluding encoded and custom tags.
fn reserved_tag_count(volume: &Volume, required_tags: &Tags) -> usize {
    let mut keys: BTreeSet<&str> = BACKUP_TAG_KEYS
        .into_iter()
        .chain(RESERVED_TAG_KEYS)
        .collect();
    if volume.tags.contains_key(tags::NAME) {
        keys.insert(tags::NAME);
    }
    keys.extend(required_tags.keys().map(String::as_str));
    keys.len()
}
