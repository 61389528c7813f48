//! Retires a volume by removing its discovery tags and `Name`, and restores them exactly on undo.
//!
//! The removed tags are saved in other tags on the same volume. See `encoding` for the format.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::text;
use jiff::Timestamp;

pub(crate) use super::encoding::decode_saved_tags;
use super::encoding::encode_saved_tags;
use super::role::{BLANK_REPLACEMENT, VolumeRole};
use crate::model::ec2::ids::{EtcdClusterId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::restore_tags::id::RestoreId;

/// A change to one volume's tags. To avoid losing information, tags are removed only after the
/// written tags are visible in EC2.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TagChange {
    /// The volume to retag.
    pub volume: VolumeId,
    /// The tags to write. Empty if they are already written.
    pub write: Tags,
    /// The tags to remove, with their expected values. A tag whose value has since changed is kept.
    pub remove: Tags,
}

impl TagChange {
    /// Returns whether the written tags are visible in the EC2 listing.
    #[must_use]
    pub fn is_written(&self, volumes: &[Volume]) -> bool {
        volumes
            .iter()
            .any(|volume| volume.id == self.volume && self.is_written_in(&volume.tags))
    }

    fn is_written_in(&self, listed_tags: &Tags) -> bool {
        self.write.iter().all(|(key, value)| {
            if key == tags::RETIRED_AT {
                // Accept any timestamp, because the same apply may run twice concurrently, and each
                // run writes a different one.
                listed_tags.contains_key(key)
            } else {
                tags::has_value(listed_tags, key, value)
            }
        })
    }

    /// Returns whether the removed tags are gone from the EC2 listing, which includes the case
    /// where the volume is not listed.
    #[must_use]
    pub fn is_removed(&self, volumes: &[Volume]) -> bool {
        let has_removed_tag = |listed_tags: &Tags| {
            self.remove
                .iter()
                .any(|(key, value)| tags::has_value(listed_tags, key, value))
        };
        !volumes
            .iter()
            .any(|volume| volume.id == self.volume && has_removed_tag(&volume.tags))
    }
}

/// Why a volume's tags cannot be changed as needed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(crate) enum TagsError {
    /// Some step would exceed the tag limit by this many tags.
    #[error(
        "it would temporarily need {needed} tags, but EC2 allows {most}. First remove {over} of \
         its custom tags",
        needed = tags::MAX_TAGS + .0,
        most = tags::MAX_TAGS,
        over = .0
    )]
    TooManyTags(usize),
    /// The tags saved by an interrupted retirement have been modified and cannot be decoded.
    #[error(
        "its `{}<n>` tags cannot be read and may have been modified. Add kops' tags manually",
        tags::REMOVED_TAGS_PREFIX
    )]
    Unreadable,
}

impl TagsError {
    /// Converts the error into a refusal that starts with the given description of the volume.
    pub(crate) fn into_refusal(self, subject: impl Into<Text>) -> Refusal {
        let kind = match self {
            Self::TooManyTags(_) => RefusalKind::TooManyTags,
            Self::Unreadable => RefusalKind::NotOurs,
        };
        Refusal::new(kind, text![subject, ": {self}"])
    }
}

/// Fails if the keys exceed the per-resource tag limit.
pub(crate) fn check_tag_count<'a>(
    keys: impl IntoIterator<Item = &'a String>,
) -> Result<(), TagsError> {
    match tags::count(keys).saturating_sub(tags::MAX_TAGS) {
        0 => Ok(()),
        excess => Err(TagsError::TooManyTags(excess)),
    }
}

/// Fails if adding `written` to a resource's existing tags would exceed the tag limit.
pub(crate) fn check_merged_tag_count(existing: &Tags, written: &Tags) -> Result<(), TagsError> {
    let added = written.keys().filter(|key| !existing.contains_key(*key));
    check_tag_count(existing.keys().chain(added))
}

/// Returns the tag change that retires a volume and records its replacement, if any. If the same
/// restore has already started to retire it, the tags saved then are kept.
pub(crate) fn retire(
    volume: &Volume,
    restore: Option<&RestoreId>,
    replaced_by: Option<&VolumeId>,
    now: Timestamp,
) -> Result<TagChange, TagsError> {
    let RetirementChange { write, remove } =
        plan_retirement(&volume.tags, restore, replaced_by, now)?;
    Ok(TagChange {
        volume: volume.id.clone(),
        write,
        remove,
    })
}

/// Retires the volume of a member that will rejoin empty. That member gets no new volume, so
/// `restored`, another member's new volume, is recorded as the replacement.
pub(crate) fn retire_unrestored(
    volume: &Volume,
    restore: &RestoreId,
    restored: Option<&VolumeId>,
    now: Timestamp,
) -> Result<TagChange, TagsError> {
    let mut change = retire(volume, Some(restore), restored, now)?;
    // If there is nothing to write, an earlier attempt has already written all the tags.
    if !change.write.is_empty() {
        change
            .write
            .insert(tags::JOINS_EMPTY.to_owned(), "true".to_owned());
    }
    check_merged_tag_count(&volume.tags, &change.write)?;
    Ok(change)
}

/// Retires the volume of a member that `replace_member` gives a blank volume. Without a
/// replacement in its tags, a volume that was once restored would look like an interrupted undo,
/// which every version advises the operator to finish.
pub(crate) fn retire_for_blank(volume: &Volume, now: Timestamp) -> Result<TagChange, TagsError> {
    retire(
        volume,
        None,
        VolumeId::parse(BLANK_REPLACEMENT).ok().as_ref(),
        now,
    )
}

/// Returns a placeholder ID, of realistic length, for a volume that does not exist yet.
pub(crate) fn placeholder_volume_id() -> Option<VolumeId> {
    VolumeId::parse("vol-00000000000000000").ok()
}

/// Checks that a volume with these tags could be retired without a replacement.
pub(crate) fn check_retirable(tags: &Tags, now: Timestamp) -> Result<(), TagsError> {
    plan_retirement(tags, None, None, now).map(|_| ())
}

/// A [`TagChange`] without a volume ID, for a volume that may not exist yet.
struct RetirementChange {
    write: Tags,
    remove: Tags,
}

/// Computes the change that retires a volume with these tags.
fn plan_retirement(
    tags: &Tags,
    restore: Option<&RestoreId>,
    replaced_by: Option<&VolumeId>,
    now: Timestamp,
) -> Result<RetirementChange, TagsError> {
    let mut remove = discovery_tags(tags);
    let has_started = is_retired_for(tags, restore, replaced_by);

    // If another restore retired the volume and its undo was interrupted, only some of the original
    // tags are back on the volume. The others exist only in the saved tags, so carry those over.
    let already_saved = match decode_saved_tags(tags) {
        Some(saved) if VolumeRole::from_tags(tags).is_retired() => saved,
        // Do not overwrite the saved tags, because they are the only copy of some originals.
        None if has_started => return Err(TagsError::Unreadable),
        _ => Tags::new(),
    };
    if has_started && tags::contains_all(&already_saved, &remove) {
        return Ok(RetirementChange {
            write: Tags::new(),
            remove,
        });
    }

    let mut to_save = already_saved;
    to_save.extend(remove.clone());
    let mut write = encode_saved_tags(&to_save);
    write.insert(tags::RETIRED_AT.to_owned(), Slot::at(now).to_string());
    if let Some(restore) = restore {
        write.insert(tags::RESTORE.to_owned(), restore.to_string());
    }
    if let Some(new) = replaced_by {
        write.insert(tags::REPLACED_BY.to_owned(), new.to_string());
    }

    // Saved tags left over from an earlier retirement would be decoded as part of the newly saved
    // tags. Blank the leftovers in the call that writes the new tags, and remove them afterward.
    for key in tags.keys() {
        if key.starts_with(tags::REMOVED_TAGS_PREFIX) && !write.contains_key(key) {
            write.insert(key.clone(), String::new());
            remove.insert(key.clone(), String::new());
        }
    }
    check_merged_tag_count(tags, &write)?;
    Ok(RetirementChange { write, remove })
}

/// Returns whether the tags show that this restore has retired the volume, or started to, with
/// `replaced_by` as its replacement. If `restore` is `None`, any restore matches.
pub(crate) fn is_retired_for(
    tags: &Tags,
    restore: Option<&RestoreId>,
    replaced_by: Option<&VolumeId>,
) -> bool {
    match VolumeRole::from_tags(tags) {
        VolumeRole::Replaced(replaced) => {
            replaced_by.is_some_and(|new| new.as_str() == replaced.replacement)
                && restore.is_none_or(|id| replaced.restore == Some(id.as_str()))
        }
        VolumeRole::Withdrawn(created) => {
            replaced_by.is_none()
                && restore
                    .is_none_or(|id| created.is_some_and(|created| created.restore == id.as_str()))
        }
        VolumeRole::Live | VolumeRole::New(_) => false,
    }
}

/// Returns whether a retired volume belonged to the etcd cluster.
pub(crate) fn was_retired_from(retired: &Volume, etcd_cluster: &EtcdClusterId) -> bool {
    let Some(saved) = decode_saved_tags(&retired.tags) else {
        return false;
    };
    saved.contains_key(&etcd_cluster.etcd_key())
        && tags::has_value(&saved, tags::CLUSTER, etcd_cluster.cluster.as_str())
}

/// Returns the tags that kops, protokube and etcd-manager use to find a volume.
pub(crate) fn discovery_tags(tags: &Tags) -> Tags {
    tags::filter_by_key(tags, tags::is_discovery_key)
}

/// Returns the change that restores a retired volume's original tags, or `None` if they cannot be
/// decoded.
pub(crate) fn restore_original_tags(volume: &Volume) -> Option<TagChange> {
    Some(TagChange {
        volume: volume.id.clone(),
        write: decode_saved_tags(&volume.tags)?,
        remove: tags::filter_by_key(&volume.tags, is_retirement_tag),
    })
}

/// Returns whether retiring a volume writes this tag key, either as metadata or to save the
/// original tags.
fn is_retirement_tag(key: &str) -> bool {
    let keys = [
        tags::RETIRED_AT,
        tags::REPLACED_BY,
        tags::RESTORE,
        tags::JOINS_EMPTY,
    ];
    keys.contains(&key) || key.starts_with(tags::REMOVED_TAGS_PREFIX)
}
