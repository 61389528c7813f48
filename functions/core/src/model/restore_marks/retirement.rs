//! Removes a volume's discovery tags and its `Name`, and can give them back exactly.
//!
//! The removed tags are saved in other tags of the volume itself. `packing` has their format.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::text;
use jiff::Timestamp;

pub(crate) use super::packing::originals;
use super::packing::pack;
use super::role::Role;
use crate::model::ec2::ids::VolumeId;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::restore_marks::id::RestoreId;

/// A change of one volume's tags: write tags, see them written, and only then remove others. In
/// this order nothing is ever lost.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TagChange {
    /// The volume.
    pub volume: VolumeId,
    /// The tags to write. Empty if that has been done.
    pub write: Tags,
    /// The tags to remove, with their values. A tag whose value was changed in the meantime stays.
    pub take: Tags,
}

impl TagChange {
    /// Whether EC2 shows the written tags.
    #[must_use]
    pub fn is_written(&self, volumes: &[Volume]) -> bool {
        volumes
            .iter()
            .any(|volume| volume.id == self.volume && self.is_written_in(&volume.tags))
    }

    fn is_written_in(&self, shown: &Tags) -> bool {
        self.write.iter().all(|(key, value)| {
            if key == tags::RETIRED_AT {
                // The same apply may run twice at once, and each run writes its own time.
                shown.contains_key(key)
            } else {
                tags::is(shown, key, value)
            }
        })
    }

    /// Whether EC2 no longer shows the removed tags. That is also so if it does not list the
    /// volume.
    #[must_use]
    pub fn is_taken(&self, volumes: &[Volume]) -> bool {
        let shows_one = |shown: &Tags| {
            self.take
                .iter()
                .any(|(key, value)| tags::is(shown, key, value))
        };
        !volumes
            .iter()
            .any(|volume| volume.id == self.volume && shows_one(&volume.tags))
    }
}

/// Why a volume's tags cannot be changed as needed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(crate) enum TagsError {
    /// At some step there would be this many tags too many.
    #[error(
        "it would temporarily need {needed} tags, but EC2 allows {most}. First remove {over} of \
         its custom tags",
        needed = tags::MOST + .0,
        most = tags::MOST,
        over = .0
    )]
    TooManyTags(usize),
    /// Somebody has changed the tags that an interrupted retirement saved.
    #[error(
        "its `{}<n>` tags cannot be read and may have been modified. Add kops' tags manually",
        tags::WAS_PREFIX
    )]
    Unreadable,
}

impl TagsError {
    /// Makes a refusal from it. `what` names the volume.
    pub(crate) fn refusal(self, what: impl Into<Text>) -> Refusal {
        let kind = match self {
            Self::TooManyTags(_) => RefusalKind::TooManyTags,
            Self::Unreadable => RefusalKind::NotOurs,
        };
        Refusal::new(kind, text![what, ": {self}"])
    }
}

/// Refuses tags that do not fit on a resource.
pub(crate) fn fits<'a>(keys: impl IntoIterator<Item = &'a String>) -> Result<(), TagsError> {
    match tags::count(keys).saturating_sub(tags::MOST) {
        0 => Ok(()),
        over => Err(TagsError::TooManyTags(over)),
    }
}

/// Refuses to write tags that do not fit beside those that a resource has.
pub(crate) fn fits_with(present: &Tags, written: &Tags) -> Result<(), TagsError> {
    let added = written.keys().filter(|key| !present.contains_key(*key));
    fits(present.keys().chain(added))
}

/// Retires a volume, in favour of another one if there is one. If the same restore has already
/// begun to retire it, this continues, and keeps what was saved then.
pub(crate) fn retire(
    volume: &Volume,
    restore: Option<&RestoreId>,
    replaced_by: Option<&VolumeId>,
    now: Timestamp,
) -> Result<TagChange, TagsError> {
    let Retirement { write, take } = retirement(&volume.tags, restore, replaced_by, now)?;
    Ok(TagChange {
        volume: volume.id.clone(),
        write,
        take,
    })
}

/// Retires the volume of a member that is to join empty. The retired volume names the volume of a
/// restored member.
pub(crate) fn retire_emptied(
    volume: &Volume,
    restore: &RestoreId,
    restored: Option<&VolumeId>,
    now: Timestamp,
) -> Result<TagChange, TagsError> {
    let mut change = retire(volume, Some(restore), restored, now)?;
    // If there is nothing to write, an earlier try has written all marks.
    if !change.write.is_empty() {
        change
            .write
            .insert(tags::JOINS_EMPTY.to_owned(), "true".to_owned());
    }
    fits_with(&volume.tags, &change.write)?;
    Ok(change)
}

/// A placeholder for a volume that does not exist yet. It has the length of a real id.
pub(crate) fn placeholder() -> Option<VolumeId> {
    VolumeId::parse("vol-00000000000000000").ok()
}

/// Whether a volume with these tags could be retired without a replacement.
pub(crate) fn could_be_retired(tags: &Tags, now: Timestamp) -> Result<(), TagsError> {
    retirement(tags, None, None, now).map(|_| ())
}

/// A [`TagChange`] of a volume that need not exist yet.
struct Retirement {
    write: Tags,
    take: Tags,
}

/// The change that retires a volume with these tags.
fn retirement(
    tags: &Tags,
    restore: Option<&RestoreId>,
    replaced_by: Option<&VolumeId>,
    now: Timestamp,
) -> Result<Retirement, TagsError> {
    let mut take = discovery(tags);
    let has_begun = is_retired_for(tags, restore, replaced_by);

    // If another restore retired the volume, and its undo was interrupted, the volume has only some
    // of its tags. The others stay saved.
    let already_saved = match originals(tags) {
        Some(saved) if Role::of(tags).is_retired() => saved,
        // They must not be written over, because some tags are nowhere else.
        None if has_begun => return Err(TagsError::Unreadable),
        _ => Tags::new(),
    };
    if has_begun && tags::has(&already_saved, &take) {
        return Ok(Retirement {
            write: Tags::new(),
            take,
        });
    }

    let mut to_save = already_saved;
    to_save.extend(take.clone());
    let mut write = pack(&to_save);
    write.insert(tags::RETIRED_AT.to_owned(), Slot::at(now).to_string());
    if let Some(restore) = restore {
        write.insert(tags::RESTORE.to_owned(), restore.to_string());
    }
    if let Some(new) = replaced_by {
        write.insert(tags::REPLACED_BY.to_owned(), new.to_string());
    }

    // Saved tags of an earlier retirement would be read as part of the new ones. So the same call
    // empties them, and then they are removed.
    for key in tags.keys() {
        if key.starts_with(tags::WAS_PREFIX) && !write.contains_key(key) {
            write.insert(key.clone(), String::new());
            take.insert(key.clone(), String::new());
        }
    }
    fits_with(tags, &write)?;
    Ok(Retirement { write, take })
}

/// Whether these are the tags of a volume that this restore has retired, or has begun to retire, in
/// favour of `replaced_by`. Without a `restore`, any restore counts.
pub(crate) fn is_retired_for(
    tags: &Tags,
    restore: Option<&RestoreId>,
    replaced_by: Option<&VolumeId>,
) -> bool {
    match Role::of(tags) {
        Role::Replaced(replaced) => {
            replaced_by.is_some_and(|new| new.as_str() == replaced.by)
                && restore.is_none_or(|id| replaced.restore == Some(id.as_str()))
        }
        Role::Withdrawn(made) => {
            replaced_by.is_none()
                && restore.is_none_or(|id| made.is_some_and(|made| made.restore == id.as_str()))
        }
        Role::Live | Role::New(_) => false,
    }
}

/// The tags by which kops' programs find a volume.
pub(crate) fn discovery(tags: &Tags) -> Tags {
    tags::those(tags, tags::is_discovery)
}

/// Gives a retired volume its tags back. `None` if the saved tags cannot be read.
pub(crate) fn give_back(volume: &Volume) -> Option<TagChange> {
    Some(TagChange {
        volume: volume.id.clone(),
        write: originals(&volume.tags)?,
        take: tags::those(&volume.tags, is_written_by_retirement),
    })
}

/// Whether the key is that of a mark of a retired volume, or of its saved tags.
fn is_written_by_retirement(key: &str) -> bool {
    let marks = [
        tags::RETIRED_AT,
        tags::REPLACED_BY,
        tags::RESTORE,
        tags::JOINS_EMPTY,
    ];
    marks.contains(&key) || key.starts_with(tags::WAS_PREFIX)
}
