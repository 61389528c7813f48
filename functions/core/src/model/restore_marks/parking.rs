//! Removes a volume's discovery tags and its `Name`, and can give them back exactly.
//!
//! The removed tags are parked: packed into numbered tags of the volume itself. The text starts
//! with their number and `;`. Each tag follows as `<length of the key>:<length of the
//! value>:<key><value>`, with lengths in characters. The text is cut into values of 256 characters.
//! Because of the lengths, no character needs escaping.

use jiff::Timestamp;

use super::role::Role;
use crate::contract::advice::Text;
use crate::contract::error::{Refusal, RefusalKind};
use crate::model::ec2::ids::VolumeId;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::restore_marks::id::RestoreId;
use crate::text;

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

/// Why a volume's tags cannot be changed as needed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(crate) enum TagsError {
    /// At some step there would be this many tags too many.
    #[error(
        "for a while it would need {needed} tags, and EC2 allows {most}. First remove {over} of \
         its custom tags",
        needed = tags::MOST + .0,
        most = tags::MOST,
        over = .0
    )]
    TooManyTags(usize),
    /// Somebody has changed the tags that an interrupted retirement parked.
    #[error(
        "its tags `{}<n>` cannot be read: were they changed? Write kops' tags by hand",
        tags::WAS_PREFIX
    )]
    Unreadable,
}

impl TagsError {
    /// Makes a refusal from it.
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

/// Retires a volume, in favour of another one if there is one. If the same restore has already
/// begun to retire it, this continues, and keeps what was parked then.
pub(crate) fn retire(
    volume: &Volume,
    restore: Option<&RestoreId>,
    replaced_by: Option<&VolumeId>,
    now: Timestamp,
) -> Result<TagChange, TagsError> {
    let (write, take) = retired(&volume.tags, restore, replaced_by, now)?;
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
    if !change.write.is_empty() {
        change
            .write
            .insert(tags::JOINS_EMPTY.to_owned(), "true".to_owned());
    }
    fits(
        volume.tags.keys().chain(
            change
                .write
                .keys()
                .filter(|key| !volume.tags.contains_key(*key)),
        ),
    )?;
    Ok(change)
}

/// A placeholder for a volume that does not exist yet. It has the length of a real id.
pub(crate) fn placeholder() -> Option<VolumeId> {
    VolumeId::parse("vol-00000000000000000").ok()
}

/// Whether a volume with these tags could be retired without a replacement.
pub(crate) fn could_be_retired(tags: &Tags, now: Timestamp) -> Result<(), TagsError> {
    retired(tags, None, None, now).map(|_| ())
}

/// The tags to write, and the tags to remove.
fn retired(
    tags: &Tags,
    restore: Option<&RestoreId>,
    replaced_by: Option<&VolumeId>,
    now: Timestamp,
) -> Result<(Tags, Tags), TagsError> {
    let mut take = discovery(tags);
    let interrupted = is_retired_for(tags, restore, replaced_by);
    // If another restore retired the volume, and its undo was interrupted, the volume has only some
    // of its tags. The others stay parked.
    let before = match originals(tags).filter(|_| Role::of(tags).is_retired()) {
        None if interrupted => return Err(TagsError::Unreadable),
        before => before.unwrap_or_default(),
    };
    let mut all = before.clone();
    all.extend(take.clone());
    if interrupted && all == before {
        return Ok((Tags::new(), take));
    }
    let mut park = pack(&all);
    park.insert(tags::RETIRED_AT.to_owned(), Slot::at(now).to_string());
    park.extend(restore.map(|id| (tags::RESTORE.to_owned(), id.to_string())));
    park.extend(replaced_by.map(|id| (tags::REPLACED_BY.to_owned(), id.to_string())));
    // Parked tags of an earlier retirement would be read as part of the new ones. So the same call
    // empties them, and then they are removed.
    let stale: Tags = tags
        .keys()
        .filter(|key| key.starts_with(tags::WAS_PREFIX) && !park.contains_key(*key))
        .map(|key| (key.clone(), String::new()))
        .collect();
    park.extend(stale.clone());
    take.extend(stale);
    fits(
        tags.keys()
            .chain(park.keys().filter(|key| !tags.contains_key(*key))),
    )?;
    Ok((park, take))
}

/// Whether these are the tags of a volume that this restore has retired, or has begun to retire.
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

/// Gives a retired volume its tags back. `None` if the parked tags cannot be read.
pub(crate) fn give_back(volume: &Volume) -> Option<TagChange> {
    let bookkeeping = |key: &str| {
        [
            tags::RETIRED_AT,
            tags::REPLACED_BY,
            tags::RESTORE,
            tags::JOINS_EMPTY,
        ]
        .contains(&key)
            || key.starts_with(tags::WAS_PREFIX)
    };
    let take = volume.tags.iter().filter(|(key, _)| bookkeeping(key));
    Some(TagChange {
        volume: volume.id.clone(),
        write: originals(&volume.tags)?,
        take: take
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect(),
    })
}

fn pack(originals: &Tags) -> Tags {
    let each = |(key, value): (&String, &String)| {
        [
            key.chars().count().to_string(),
            value.chars().count().to_string(),
            key.clone() + value,
        ]
        .join(":")
    };
    let whole = format!(
        "{};{}",
        originals.len(),
        originals.iter().map(each).collect::<String>()
    );
    tags::cut(&whole, tags::WAS_PREFIX)
}

/// The tags that were removed from a retired volume. `None` if somebody has changed the parked
/// tags.
pub(crate) fn originals(tags: &Tags) -> Option<Tags> {
    let whole = tags::joined(tags, tags::WAS_PREFIX)?;
    let (count, mut rest) = whole.split_once(';')?;
    let mut originals = Tags::new();
    for _ in 0..count.parse().ok()? {
        let (key, value, after) = next(rest)?;
        originals.insert(key.to_owned(), value.to_owned());
        rest = after;
    }
    rest.is_empty().then_some(originals)
}

/// The next key and value, and the rest of the text.
fn next(packed: &str) -> Option<(&str, &str, &str)> {
    let (key, rest) = packed.split_once(':')?;
    let (value, rest) = rest.split_once(':')?;
    let (key, rest) = split_at_char(rest, key.parse().ok()?)?;
    let (value, rest) = split_at_char(rest, value.parse().ok()?)?;
    Some((key, value, rest))
}

fn split_at_char(text: &str, characters: usize) -> Option<(&str, &str)> {
    let ends = text.char_indices().map(|(at, _)| at).chain([text.len()]);
    ends.into_iter().nth(characters).map(|at| text.split_at(at))
}

impl TagChange {
    /// Whether EC2 shows the written tags. The same apply may run twice at once, and each run
    /// writes its own time.
    #[must_use]
    pub fn is_written(&self, volumes: &[Volume]) -> bool {
        let shows = |volume: &Volume, (key, value): (&String, &String)| {
            volume
                .tags
                .get(key)
                .is_some_and(|shown| shown == value || key == tags::RETIRED_AT)
        };
        volumes.iter().any(|volume| {
            volume.id == self.volume && self.write.iter().all(|tag| shows(volume, tag))
        })
    }

    /// Whether EC2 no longer shows the removed tags.
    #[must_use]
    pub fn is_taken(&self, volumes: &[Volume]) -> bool {
        let mut shown = volumes.iter().filter(|volume| volume.id == self.volume);
        shown.all(|volume| {
            self.take
                .iter()
                .all(|(key, value)| volume.tags.get(key) != Some(value))
        })
    }
}
