//! Offers an etcd cluster's scheduled copies beside its own data. The lineage says which region has
//! the wanted data, and within that region the usual rule recommends it.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::Timestamp;

use super::{DataCatalog, DataEntry, DataNeed, DataRequest, LiveData};
use crate::model::ec2::ids::{EtcdClusterId, Region, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::ec2::volume::{Volume, is_blank};
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::kops::discovery::live_member_volumes;
use crate::model::lineage::Continuity;
use crate::model::lineage::last_writes::LastWrites;
use crate::model::lineage::regions::{Failover, WantedRegion};
use crate::model::point::deletion::accepted_at;
use crate::model::point::grouping::group_points;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::snapshot::scheduled_copy::copies_by_region;
use crate::model::snapshot::{ManagedSnapshot, Snapshot};
use crate::model::time_input::format_as_minute;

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
    /// The local points that are unverified, and of volumes created blank since the oldest copy.
    blank_points: BTreeSet<Slot>,
    /// The failover that the current volumes continue.
    failover: Option<Failover>,
    local_writes: Option<LastWrites>,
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

    pub(crate) fn copied_points(&self) -> impl Iterator<Item = &RecoveryPoint> {
        self.copies.iter().flat_map(|copies| &copies.points)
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
        let newest = DataRequest::default();
        for request in [request, &newest] {
            match self.choose_history(request) {
                HistoryChoice::Copies(copies) | HistoryChoice::Both(copies) => return Some(copies),
                HistoryChoice::Local => {}
            }
        }
        // This region's data is the choice even if it is only probably the wanted data. Any doubt
        // is worth a warning.
        self.copies.iter().find(|copies| {
            let best = copies.catalog.recommend(&newest);
            let is_trusted = best.is_some_and(|best| best.entry.point.is_some());
            is_trusted && self.wanted_region(copies, request) != WantedRegion::This
        })
    }

    /// Returns which region had the wanted data at the requested time.
    fn wanted_region(&self, copies: &CopiedHistory, request: &DataRequest) -> WantedRegion {
        let source = &copies.catalog.lineage;
        self.lineage
            .wanted_region(&copies.region, source, request.as_of())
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
        if !is_local_trusted {
            return Some(HistoryChoice::Copies(copies));
        }
        let branch = self.lineage.branch(request.as_of());
        if branch.restored_copy().is_some() && local.continuity(&branch) == Continuity::Replaced {
            // etcd was wiped straight after a failover, and the operator may want the new one.
            return (!request.chooses(local.time)).then_some(HistoryChoice::Both(copies));
        }
        match self.wanted_region(copies, request) {
            WantedRegion::This | WantedRegion::ProbablyThis => None,
            WantedRegion::Source => Some(HistoryChoice::Copies(copies)),
            WantedRegion::Unknown => Some(HistoryChoice::Both(copies)),
        }
    }
}

impl CopiedHistory {
    /// Returns whether the newest copies hold a new etcd that nobody has accepted.
    ///
    /// The best copy is then an older one, which may lack this region's writes. So an operator who
    /// restores `main` from the copies has not thereby chosen them for a wiped `events`.
    pub(crate) fn is_wiped(&self) -> bool {
        self.catalog.live_data == LiveData::Replaced
    }

    /// Returns whether an operator has confirmed that the cluster was deleted in the source.
    pub(crate) fn is_deleted(&self) -> bool {
        self.points.first().and_then(accepted_at).is_some()
    }

    /// Returns whether the current volumes were restored from these copies after `time`.
    pub(super) fn is_restored_since(&self, time: Timestamp) -> bool {
        self.is_restored && self.failover.is_some_and(|it| it.restored_at > time)
    }

    /// Returns whether the current volumes were restored from the best copy for this request.
    pub(crate) fn is_restored_for(&self, request: &DataRequest) -> bool {
        let best = self
            .catalog
            .recommend(request)
            .and_then(|best| best.entry.point);
        self.failover.is_some_and(|it| Some(it.copy) == best)
    }

    /// Says when each region's data last changed, in one sentence without a final period.
    pub(crate) fn describe_revisions(&self) -> String {
        let describe = |last: Option<LastWrites>| match last.map(|it| (it.revision, it.slot)) {
            Some((Some((revision, since)), slot)) if since == slot => {
                format!("{revision} since {}", since.readable())
            }
            Some((Some((revision, since)), slot)) => {
                let (since, slot) = (since.readable(), slot.readable());
                format!("{revision} since {since} (unknown at {slot})")
            }
            Some((None, slot)) => format!("unknown at {}", slot.readable()),
            None => "unchanged".to_owned(),
        };
        format!(
            "etcd's revision is {} in this region's backups, and {} in the copies from {}",
            describe(self.local_writes),
            describe(self.catalog.lineage.branch(None).last_writes()),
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
            at: within_limit.as_ref().and(limit).map(format_as_minute),
            ..self.plan_event(id)
        };
        let best = within_limit.or_else(|| self.catalog.recommend(&DataRequest::default()));
        let copies = best.map_or("the copies".to_owned(), |best| {
            format!("the copy of {}", Slot::at(best.entry.time).readable())
        });
        let message = text![
            "this region's data of {id} may be stale: ",
            self.describe_revisions(),
            ". To plan a restore from {copies} instead, ",
            Remedy::send(plan)
        ];
        id.warning(WarningType::OtherHistory, message)
    }
}

/// Returns the copies whose tags name this etcd cluster.
pub(super) fn own_copies(id: &EtcdClusterId, copies: &[Snapshot]) -> Vec<Snapshot> {
    let own = copies.iter().filter(|copy| {
        tags::has_value(&copy.tags, tags::SNAPSHOT_CLUSTER, id.cluster.as_str())
            && tags::has_value(&copy.tags, tags::SNAPSHOT_ETCD_CLUSTER, id.name.as_str())
    });
    own.cloned().collect()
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
    /// `copies` are the etcd cluster's own, as EC2 lists them.
    pub(super) fn copied_histories(
        &self,
        copies: &[Snapshot],
        now: Timestamp,
    ) -> Vec<CopiedHistory> {
        let mut histories = Vec::new();
        for (region, originals) in copies_by_region(copies) {
            let snapshots: ClassifiedSnapshots = originals.into_iter().collect();
            let mut points = group_points(snapshots.trusted.clone());
            let points = points.remove(self.id).unwrap_or_default();
            // This region's volumes say nothing about what happened in the source.
            let mut source =
                DataCatalog::of_one_region(self.id, &points, &snapshots, &[], &[], now);
            source.lineage.add_copy_times(copies);
            self.record_failover(&region, &mut source);

            let failover = self.failover_of_live_volumes(&region);
            // Once a node has the restored volumes, the operator's choice of a copy stands.
            let is_started = self.live_volumes().any(Volume::is_attached);
            let is_restored =
                failover.is_some_and(|it| is_started || !has_better_copy(&source, copies, it));
            let oldest_copy = points.last().map_or(now, RecoveryPoint::started);
            histories.push(CopiedHistory {
                region,
                points,
                catalog: source,
                is_restored,
                has_only_blank_volumes: self.live_volumes().all(|it| is_blank(it, oldest_copy)),
                blank_points: self.unverified_points_of_blank_volumes(oldest_copy),
                failover,
                local_writes: self.catalog.lineage.branch(None).last_writes(),
            });
        }
        histories
    }

    fn live_volumes(&self) -> impl Iterator<Item = &Volume> {
        live_member_volumes(self.volumes, self.id).map(|(volume, _)| volume)
    }

    /// Discards the copies that are later than a failover's, if etcd has moved here for good.
    fn record_failover(&self, region: &Region, source: &mut DataCatalog) {
        let lineage = &self.catalog.lineage;
        // A failover that has left neither a volume nor a point with a quorum counts as called off.
        let mut entries = self.catalog.entries.iter();
        let has_remains =
            self.live_volumes().next().is_some() || entries.any(|it| it.need != DataNeed::Quorum);
        if let Some(failover) = lineage.branch(None).failover_from(region)
            && has_remains
            && lineage.wanted_region(region, &source.lineage, None) == WantedRegion::This
        {
            source.lineage.add_failover(failover);
        }
    }

    /// Returns `None` if the failover's volumes have since been lost or wiped.
    fn failover_of_live_volumes(&self, region: &Region) -> Option<Failover> {
        let are_blank = self.live_volumes().all(Volume::was_created_blank);
        if are_blank || self.catalog.live_data == LiveData::Replaced {
            return None;
        }
        self.catalog.lineage.branch(None).failover_from(region)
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

/// Returns whether a copy that arrived after the failover is worth another restore.
///
/// For example, the operator restores the copy of 09:00 at 10:05, and that of 10:00 arrives at
/// 10:15. It is better if it has more writes, or shows that the source had discarded those of
/// 09:00.
fn has_better_copy(source: &DataCatalog, copies: &[Snapshot], failover: Failover) -> bool {
    let Failover {
        copy, restored_at, ..
    } = failover;
    let has_new_copy = copies.iter().any(|it| it.started > restored_at);
    if has_new_copy && source.is_discarded(copy, None) {
        return true;
    }
    let wanted = source.lineage.branch(None);
    for branch in wanted.rivals().chain([wanted.clone()]) {
        if let Some(last) = branch.last_writes()
            && last.slot != copy
            && source.lineage.is_copied_after(last.slot, restored_at)
        {
            return true;
        }
    }
    false
}
