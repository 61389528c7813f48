//! Decides between an etcd cluster's own data and its scheduled copies from another region.
//!
//! Times cannot decide that, because a region that returns after a failover goes on taking
//! snapshots of its stale volumes. Within each history, the usual rule recommends the data.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::{SignedDuration, Timestamp};

use super::{DataCatalog, DataEntry, DataNeed, DataRequest};
use crate::model::ec2::ids::{EtcdClusterId, Region, SnapshotId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::kops::discovery::live_member_volumes;
use crate::model::members::data::is_blank;
use crate::model::point::deletion::accepted_at;
use crate::model::point::grouping::group_points;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::snapshot::scheduled_copy::copies_by_region;
use crate::model::snapshot::{ManagedSnapshot, Snapshot};

/// How long the source's revision may advance without this region's before a failover counts as
/// abandoned. `verify` may read only one point a day.
const ABANDONED_AFTER: SignedDuration = SignedDuration::from_hours(24);

/// One region's scheduled copies of an etcd cluster, and how this region's data relates to them.
#[derive(Clone)]
pub(crate) struct CopiedHistory {
    pub region: Region,
    /// The copied points, newest first.
    pub points: Vec<RecoveryPoint>,
    pub catalog: DataCatalog,
    /// Whether the members' current volumes continue these copies.
    pub is_restored: bool,
    /// Whether every current volume, if there is any, was created blank since the oldest copy.
    pub(super) has_only_blank_volumes: bool,
    /// When this region's data was restored from these copies.
    restores: BTreeSet<Timestamp>,
    /// The local points that are unverified, and of volumes created blank since the oldest copy.
    blank_points: BTreeSet<Slot>,
    /// Whether an operator confirmed that the cluster in this region was deleted.
    is_local_deleted: bool,
    local_revision: Option<LastRevision>,
}

/// The history from which to restore.
#[derive(Clone, Copy)]
pub(crate) enum HistoryChoice<'a> {
    Local,
    Copies(&'a CopiedHistory),
    /// Both are usable, and only the operator knows which has the writes that matter.
    Both(&'a CopiedHistory),
}

impl<'a> HistoryChoice<'a> {
    /// Returns the copies, if they are the only choice.
    pub(crate) fn copies(self) -> Option<&'a CopiedHistory> {
        match self {
            Self::Copies(copies) => Some(copies),
            Self::Local | Self::Both(_) => None,
        }
    }
}

impl DataCatalog {
    pub(crate) fn copies_from(&self, region: &Region) -> Option<&CopiedHistory> {
        self.copies.iter().find(|copies| copies.region == *region)
    }

    /// Compares this region's data with the copies. Of several regions, the newest copy counts.
    pub(crate) fn choose_history(&self, request: &DataRequest) -> HistoryChoice<'_> {
        let choices = self.copies.iter().filter_map(|copies| {
            let best = copies.catalog.recommend(request)?.entry;
            Some((best.time, self.compare(copies, best, request)?))
        });
        let newest = choices.max_by_key(|(time, _)| *time);
        newest.map_or(HistoryChoice::Local, |(_, choice)| choice)
    }

    /// Returns the copies that a restore of this region's data would skip. A time limit hides none,
    /// because a point from before a failover is stale whenever it was taken.
    pub(crate) fn skipped_copies(&self, request: &DataRequest) -> Option<&CopiedHistory> {
        let skipped = |request: &DataRequest| match self.choose_history(request) {
            HistoryChoice::Local => None,
            HistoryChoice::Copies(copies) | HistoryChoice::Both(copies) => Some(copies),
        };
        skipped(request).or_else(|| skipped(&DataRequest::default()))
    }

    /// Returns `None` if this region's data wins over the best of the copies.
    fn compare<'a>(
        &self,
        copies: &'a CopiedHistory,
        best_copy: &DataEntry,
        request: &DataRequest,
    ) -> Option<HistoryChoice<'a>> {
        let may_hold_data = |entry: &DataEntry| {
            let is_blank = |slot| copies.blank_points.contains(&slot);
            !entry.point.is_some_and(is_blank)
        };
        let Some(local) = self.recommend_among(may_hold_data, request) else {
            return Some(HistoryChoice::Copies(copies));
        };
        let local = local.entry;
        // Untrusted data is a last resort, wherever it is from.
        let (is_local_trusted, is_copy_trusted) =
            (local.point.is_some(), best_copy.point.is_some());
        if !is_copy_trusted {
            return None;
        }
        if !is_local_trusted || (copies.is_local_deleted && best_copy.time > local.time) {
            return Some(HistoryChoice::Copies(copies));
        }
        match copies.last_restore(request.as_of()) {
            Some(restored) if local.last_start >= restored => None,
            // The restore left this data behind.
            Some(_) => Some(HistoryChoice::Copies(copies)),
            None => Some(HistoryChoice::Both(copies)),
        }
    }
}

impl CopiedHistory {
    /// Returns when this region's data was last restored from these copies, unless the cluster
    /// has returned to the source: on restored volumes, as in a failback, or on its old ones.
    fn last_restore(&self, limit: Option<Timestamp>) -> Option<Timestamp> {
        let is_within = |time: Timestamp| limit.is_none_or(|limit| time <= limit);
        let restored = self
            .restores
            .iter()
            .copied()
            .rfind(|time| is_within(*time))?;
        let copies = self.points.iter().flat_map(|point| &point.snapshots);
        let (before, since): (Vec<_>, Vec<_>) = copies.partition(|copy| copy.started <= restored);
        let known: BTreeSet<&VolumeId> = before.iter().map(|copy| &copy.volume.id).collect();
        let has_failed_back = since.iter().any(|copy| {
            is_within(copy.started)
                && !copy.volume.created_blank
                && !known.contains(&copy.volume.id)
        });
        let last_write = self
            .local_revision
            .map_or(restored, |last| restored.max(last.since.time()));
        let is_abandoned = LastRevision::find(&self.points).is_some_and(|copied| {
            let advanced = copied.since.time();
            is_within(advanced) && advanced.duration_since(last_write) > ABANDONED_AFTER
        });
        (!has_failed_back && !is_abandoned).then_some(restored)
    }

    /// Returns whether the current volumes were restored from these copies after `time`.
    pub(super) fn is_restored_since(&self, time: Timestamp) -> bool {
        self.is_restored && self.last_restore(None) > Some(time)
    }

    /// Says when each history's revision last advanced, in one sentence without a final period.
    pub(crate) fn describe_revisions(&self) -> String {
        let describe = |last: Option<LastRevision>| match last {
            Some(LastRevision { number, since }) => format!("{number} since {since}"),
            None => "unverified".to_owned(),
        };
        format!(
            "etcd's revision is {} in this region's backups, and {} in the copies from {}",
            describe(self.local_revision),
            describe(LastRevision::find(&self.points)),
            self.region
        )
    }

    /// Returns the event that plans a restore from these copies.
    pub(crate) fn plan_event(&self, id: &EtcdClusterId) -> Event {
        Event {
            source_region: Some(self.region.to_string()),
            ..id.event(Mode::Plan)
        }
    }

    /// Returns the warning for a restore of this region's data.
    pub(crate) fn skipped_warning(&self, id: &EtcdClusterId, limit: Option<Timestamp>) -> Warning {
        let within_limit = self.catalog.recommend(&DataRequest {
            limit,
            ..DataRequest::default()
        });
        let plan = Event {
            at: within_limit.and(limit).map(|limit| limit.to_string()),
            ..self.plan_event(id)
        };
        let message = text![
            "this region's data of {id} may be stale: ",
            self.describe_revisions(),
            ". To plan a restore from the copies instead, ",
            Remedy::send(plan)
        ];
        id.warning(WarningType::OtherHistory, message)
    }
}

/// The revision in the newest verified point.
#[derive(Clone, Copy)]
struct LastRevision {
    number: i64,
    /// The first point that has this revision.
    since: Slot,
}

impl LastRevision {
    fn find(newest_first: &[RecoveryPoint]) -> Option<Self> {
        let mut revisions = newest_first.iter().filter_map(|point| {
            let snapshots = point.snapshots.iter();
            let numbers = snapshots.filter_map(|snapshot| snapshot.position()?.revision);
            Some(Self {
                number: numbers.max()?,
                since: point.slot,
            })
        });
        let newest = revisions.next()?;
        let unchanged = revisions.take_while(|earlier| earlier.number == newest.number);
        unchanged.last().or(Some(newest))
    }
}

/// What this region has of an etcd cluster.
pub(super) struct LocalHistory<'a> {
    pub id: &'a EtcdClusterId,
    /// Newest first.
    pub points: &'a [RecoveryPoint],
    pub catalog: &'a DataCatalog,
    /// May include other etcd clusters' volumes.
    pub volumes: &'a [Volume],
}

impl LocalHistory<'_> {
    /// `copies` are as EC2 lists them, and may include other etcd clusters'.
    pub(super) fn copied_histories(
        &self,
        copies: &[Snapshot],
        now: Timestamp,
    ) -> Vec<CopiedHistory> {
        let id = self.id;
        let own = copies.iter().filter(|copy| {
            tags::has_value(&copy.tags, tags::SNAPSHOT_CLUSTER, id.cluster.as_str())
                && tags::has_value(&copy.tags, tags::SNAPSHOT_ETCD_CLUSTER, id.name.as_str())
        });
        let mut histories = Vec::new();
        for (region, originals) in copies_by_region(own) {
            let snapshots: ClassifiedSnapshots = originals.into_iter().collect();
            let mut points = group_points(snapshots.trusted.clone());
            let points = points.remove(id).unwrap_or_default();
            let oldest_copy = points.last().map_or(now, RecoveryPoint::started);
            let live = || live_member_volumes(self.volumes, id).map(|(volume, _)| volume);
            let mut history = CopiedHistory {
                region,
                // This region's volumes say nothing about what happened in the source.
                catalog: DataCatalog::new(id, &points, &snapshots, &[], now),
                is_restored: false,
                has_only_blank_volumes: live().all(|volume| is_blank(volume, oldest_copy)),
                restores: self.restores_from(&points),
                blank_points: self.unverified_points_of_blank_volumes(oldest_copy),
                is_local_deleted: self.points.first().and_then(accepted_at).is_some(),
                local_revision: LastRevision::find(self.points),
                points,
            };
            history.is_restored = history.last_restore(None).is_some()
                && live().any(|volume| volume.snapshot.is_some());
            histories.push(history);
        }
        histories
    }

    /// Returns when volumes from these points were created: the current ones, and those of the
    /// points that were not discarded. The latter are dated by their first snapshot.
    fn restores_from(&self, copied_points: &[RecoveryPoint]) -> BTreeSet<Timestamp> {
        let copies = copied_points.iter().flat_map(RecoveryPoint::all_snapshots);
        let slots: BTreeMap<&SnapshotId, Slot> = copies.map(|copy| (&copy.id, copy.slot)).collect();
        let copied_slot = |source: &Option<SnapshotId>| slots.get(source.as_ref()?).copied();
        let kept = self.catalog.lineage.branch(None).undiscarded(self.points);
        let kept: Vec<&RecoveryPoint> = kept.collect();
        let mut first_snapshots = BTreeMap::new();
        for snapshot in kept.into_iter().rev().flat_map(|point| &point.snapshots) {
            if let Some(slot) = copied_slot(&snapshot.volume.source) {
                first_snapshots.entry(slot).or_insert(snapshot.started);
            }
        }
        let current = live_member_volumes(self.volumes, self.id)
            .filter(|(volume, _)| copied_slot(&volume.snapshot).is_some())
            .map(|(volume, _)| volume.created);
        first_snapshots.into_values().chain(current.min()).collect()
    }

    fn unverified_points_of_blank_volumes(&self, created_after: Timestamp) -> BTreeSet<Slot> {
        // A volume that is gone is dated by its first snapshot.
        let snapshots = self.points.iter().flat_map(|point| &point.snapshots);
        let created: BTreeMap<&VolumeId, Timestamp> = snapshots
            .map(|snapshot| (&snapshot.volume.id, snapshot.started))
            .chain(
                self.volumes
                    .iter()
                    .map(|volume| (&volume.id, volume.created)),
            )
            .collect();
        let is_of_new_blank_volume = |snapshot: &ManagedSnapshot| {
            snapshot.volume.created_blank && created[&snapshot.volume.id] > created_after
        };
        let unverified = self.catalog.entries.iter();
        let unverified: BTreeSet<Slot> = unverified
            .filter(|entry| entry.need == DataNeed::Verification)
            .filter_map(|entry| entry.point)
            .collect();
        self.points
            .iter()
            .filter(|point| point.snapshots.iter().all(is_of_new_blank_volume))
            .map(|point| point.slot)
            .filter(|slot| unverified.contains(slot))
            .collect()
    }
}
