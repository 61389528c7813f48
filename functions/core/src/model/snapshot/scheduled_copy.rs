//! Scheduled copies: the snapshots that `copy` pulls from another region.
//!
//! EC2 gives a copy a new start time and no volume, so its immutable description records what the
//! original had. [`copies_by_region`] puts each in its original's place, after which trust,
//! grouping, retention, verification and the lineage treat it like any backup of that region. It
//! never counts as a backup of this one.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use jiff::{SignedDuration, Timestamp};

use super::backup_tags::SnapshotDescription;
use super::{ManagedSnapshot, Snapshot, SnapshotState};
use crate::model::ec2::ids::{Region, SnapshotId};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::slot::{Slot, SlotInterval};
use crate::model::ec2::tags;

const PREFIX: &str = "etcd-volume-backup copy=";

/// A scheduled copy's description, which fits EC2's 255 characters:
///
/// ```text
/// etcd-volume-backup copy=<account>/<region>/<snapshot> taken=<time> etcd=<digest> marks=<digest>
///     every=<hours>h [members=ok] [data=<Unix time>] [deleted=<Unix time>]
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyDescription {
    /// The account that owns the original.
    pub account: String,
    /// The original's region.
    pub region: Region,
    /// The original's ID.
    pub original: SnapshotId,
    /// The original's start time.
    pub taken: Timestamp,
    /// See [`SnapshotDescription::etcd_cluster`].
    pub etcd_cluster: String,
    /// See [`SnapshotDescription::tags_digest`].
    pub tags_digest: String,
    /// The copy interval at the time.
    pub interval: SlotInterval,
    /// What operators had confirmed in the source.
    pub acceptances: Acceptances,
}

/// The changes that operators have confirmed in the source region.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Acceptances {
    /// Whether this point has fewer members on purpose.
    pub members: bool,
    /// The source's latest new etcd that was accepted, by `accept_data` or by a restore from it.
    pub data: Option<Slot>,
    /// The source's latest point with `accept_deletion`.
    pub deletion: Option<Slot>,
}

impl CopyDescription {
    /// An EC2 filter that matches the descriptions of all scheduled copies.
    pub const FILTER: &str = "etcd-volume-backup copy=*";

    /// Parses a description. Unknown fields are ignored, so that later versions can add some.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut words = text.strip_prefix(PREFIX)?.split(' ');
        let (account, source) = words.next()?.split_once('/')?;
        let (region, original) = source.split_once('/')?;
        let fields: BTreeMap<&str, &str> = words.filter_map(|word| word.split_once('=')).collect();
        let slot = |name| {
            let seconds = fields.get(name)?.parse().ok()?;
            Timestamp::from_second(seconds).ok().map(Slot::at)
        };
        let interval: SignedDuration = fields.get("every")?.parse().ok()?;
        Some(Self {
            account: account.to_owned(),
            region: Region::parse(region).ok()?,
            original: SnapshotId::parse(original).ok()?,
            taken: fields.get("taken")?.parse().ok()?,
            etcd_cluster: (*fields.get("etcd")?).to_owned(),
            tags_digest: (*fields.get("marks")?).to_owned(),
            interval: SlotInterval::new(interval)?,
            acceptances: Acceptances {
                members: fields.contains_key("members"),
                data: slot("data"),
                deletion: slot("deleted"),
            },
        })
    }
}

impl fmt::Display for CopyDescription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            account,
            region,
            original,
            taken,
            etcd_cluster,
            tags_digest,
            interval,
            acceptances,
        } = self;
        let hours = interval.length().as_hours();
        write!(f, "{PREFIX}{account}/{region}/{original} taken={taken:.3}")?;
        write!(f, " etcd={etcd_cluster} marks={tags_digest} every={hours}h")?;
        if acceptances.members {
            f.write_str(" members=ok")?;
        }
        if let Some(slot) = acceptances.data {
            write!(f, " data={}", slot.time().as_second())?;
        }
        if let Some(slot) = acceptances.deletion {
            write!(f, " deleted={}", slot.time().as_second())?;
        }
        Ok(())
    }
}

impl Snapshot {
    /// Returns the parsed description, if this is one of this account's scheduled copies.
    #[must_use]
    pub fn copy_description(&self) -> Option<CopyDescription> {
        CopyDescription::parse(&self.description)
            .filter(|description| self.is_owned_by_account && description.account == self.owner)
    }

    /// Puts a scheduled copy in its original's place, and leaves any other snapshot as it is. The
    /// caller must not mix the results of different regions.
    pub(crate) fn in_original_place(&self) -> Cow<'_, Self> {
        match self.copy_description() {
            Some(description) => Cow::Owned(self.as_original(&description)),
            None => Cow::Borrowed(self),
        }
    }

    /// Like [`Self::to_managed`], but also accepts a trusted scheduled copy.
    pub(crate) fn to_managed_or_copy(&self) -> Option<ManagedSnapshot> {
        self.in_original_place().to_managed()
    }

    /// Returns this copy with its original's volume, start time and description.
    fn as_original(&self, description: &CopyDescription) -> Self {
        let original = SnapshotDescription {
            request: description.original.to_string(),
            etcd_cluster: description.etcd_cluster.clone(),
            tags_digest: description.tags_digest.clone(),
            accepts_members: description.acceptances.members,
        };
        let mut snapshot = Self {
            // No original is newer than its copy, so a later time fails the trust check.
            started: description.taken.min(self.started),
            description: original.to_string(),
            copied_from: Some(description.region.clone()),
            ..self.clone()
        };
        // Only the description can say what was confirmed in the source.
        for key in [tags::DATA_ACCEPTED, tags::DELETION_ACCEPTED] {
            snapshot.tags.remove(key);
        }
        let recorded = self.tags.get(tags::VOLUME);
        if let Some(recorded) = recorded.and_then(|value| RecordedVolume::parse(value)) {
            snapshot.volume = recorded.id;
            // EC2 reports a size of 0 until the copy is complete.
            if self.state != SnapshotState::Completed {
                snapshot.size_gib = recorded.size_gib;
            }
        }
        snapshot
    }
}

/// Returns each source region's scheduled copies, in their originals' place.
#[must_use]
pub fn copies_by_region<'a>(
    snapshots: impl IntoIterator<Item = &'a Snapshot>,
) -> BTreeMap<Region, Vec<Snapshot>> {
    let mut by_region: BTreeMap<Region, BTreeMap<String, EtcdClusterCopies>> = BTreeMap::new();
    for snapshot in snapshots {
        let Some(description) = snapshot.copy_description() else {
            continue;
        };
        let original = snapshot.as_original(&description);
        let etcd_clusters = by_region.entry(description.region).or_default();
        let copies = etcd_clusters.entry(description.etcd_cluster).or_default();
        if let Some(trusted) = original.to_managed() {
            copies
                .acceptances
                .push((snapshot.started, description.acceptances));
            copies.slots.push(trusted.slot);
        }
        copies.snapshots.push(original);
    }
    let mut regions = BTreeMap::new();
    for (region, etcd_clusters) in by_region {
        let copies = etcd_clusters.into_values();
        let snapshots = copies.flat_map(EtcdClusterCopies::with_acceptance_tags);
        regions.insert(region, snapshots.collect());
    }
    regions
}

/// The copies of one etcd cluster.
#[derive(Default)]
struct EtcdClusterCopies {
    snapshots: Vec<Snapshot>,
    /// The slots of the trusted copies.
    slots: Vec<Slot>,
    /// What the trusted copies record, and when each was made.
    acceptances: Vec<(Timestamp, Acceptances)>,
}

impl EtcdClusterCopies {
    /// Tags the copies as `accept_data` and `accept_deletion` would have. Most points are never
    /// copied, so each tag goes to the nearest copy on the same side of the change.
    fn with_acceptance_tags(mut self) -> Vec<Snapshot> {
        let mut accepted: Vec<(&str, Slot)> = Vec::new();
        let slots = || self.slots.iter().copied();
        // Only the last copy counts, because an undo takes back the choice of a new etcd.
        let last = self
            .acceptances
            .iter()
            .map(|(copied, it)| (copied, it.data))
            .max();
        if let Some((_, Some(data))) = last {
            let first_new = slots().filter(|slot| *slot >= data).min();
            accepted.extend(first_new.map(|slot| (tags::DATA_ACCEPTED, slot)));
        }
        for deletion in self.acceptances.iter().filter_map(|(_, it)| it.deletion) {
            let last_old = slots().filter(|slot| *slot <= deletion).max();
            accepted.extend(last_old.map(|slot| (tags::DELETION_ACCEPTED, slot)));
        }
        accepted.sort_unstable();
        accepted.dedup();
        for (key, slot) in accepted {
            let slot = slot.to_string();
            for snapshot in &mut self.snapshots {
                if tags::has_value(&snapshot.tags, tags::RECOVERY_POINT, &slot) {
                    snapshot.tags.insert(key.to_owned(), slot.clone());
                }
            }
        }
        self.snapshots
    }
}
