//! The recovery points that `copy` has pulled from other regions.

use std::collections::BTreeMap;

use etcd_backup_contract::copy::CopyStatus;
use jiff::{SignedDuration, Timestamp};

use super::classified::ClassifiedSnapshots;
use crate::model::ec2::ids::{EtcdClusterId, Region, SnapshotId};
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::Slot;
use crate::model::lineage::usable::{DataNeed, UsablePoint};
use crate::model::lineage::{Lineage, LineageSources};
use crate::model::point::deletion::accepted_at;
use crate::model::point::grouping::{exclude_leftovers, group_raw_points};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::snapshot::provenance::UntrustedSnapshot;
use crate::model::snapshot::scheduled_copy::copies_by_region;
use crate::model::snapshot::{ManagedSnapshot, Snapshot, SnapshotState};
use crate::model::trial::is_trial_cluster;

/// The age of the newest copy, in copy intervals, above which the copies are stale.
const MAX_AGE_INTERVALS: i32 = 3;

/// The scheduled copies in this region.
#[derive(Debug, Default)]
pub(crate) struct CopyInventory<'a> {
    /// The trusted copies in scope, by region and then by etcd cluster.
    pub histories: Vec<CopyHistory<'a>>,
    /// All copies that fail a trust check, each as EC2 lists it too.
    pub untrusted: Vec<(UntrustedSnapshot, &'a Snapshot)>,
}

/// One etcd cluster's trusted copies from one region.
#[derive(Debug)]
pub(crate) struct CopyHistory<'a> {
    pub region: Region,
    pub etcd_cluster: EtcdClusterId,
    /// The points, newest first, without the volumes left over from removed members.
    pub points: Vec<RecoveryPoint>,
    /// The points according to their backup tags alone. Deletions must be based on these.
    pub raw_points: Vec<RecoveryPoint>,
    /// Newest first.
    pub usable: Vec<UsablePoint>,
    /// The copies as EC2 lists them, with their own start times and keys.
    listed: BTreeMap<&'a SnapshotId, &'a Snapshot>,
}

impl<'a> CopyInventory<'a> {
    pub(crate) fn new(copies: &'a [Snapshot], scope: &Scope, now: Timestamp) -> Self {
        let by_id: BTreeMap<&SnapshotId, &Snapshot> =
            copies.iter().map(|copy| (&copy.id, copy)).collect();
        let mut inventory = Self::default();
        for (region, originals) in copies_by_region(copies) {
            let classified: ClassifiedSnapshots = originals.into_iter().collect();
            for untrusted in classified.untrusted {
                let listed = by_id[&untrusted.snapshot];
                inventory.untrusted.push((untrusted, listed));
            }
            for (etcd_cluster, raw_points) in group_raw_points(classified.trusted) {
                if !scope.contains(&etcd_cluster) {
                    continue;
                }
                let snapshots = raw_points.iter().flat_map(|point| &point.snapshots);
                let listed = snapshots.map(|snapshot| by_id[&snapshot.id]);
                let points = exclude_leftovers(&raw_points).unwrap_or_else(|| raw_points.clone());
                let lineage = Lineage::without_volumes(&points, LineageSources::default());
                inventory.histories.push(CopyHistory {
                    region: region.clone(),
                    etcd_cluster,
                    listed: listed.map(|copy| (&copy.id, copy)).collect(),
                    usable: lineage.usable_points(&points, &[], now),
                    points,
                    raw_points,
                });
            }
        }
        inventory
    }

    pub(crate) fn etcd_clusters(&self) -> impl Iterator<Item = &EtcdClusterId> {
        self.histories.iter().map(|history| &history.etcd_cluster)
    }

    pub(crate) fn status(&self, history: &CopyHistory<'_>, now: Timestamp) -> CopyStatus {
        let is_expected = !history.has_ended() && !self.is_from_former_source(history);
        CopyStatus {
            cluster: history.etcd_cluster.cluster.to_string(),
            etcd_cluster: history.etcd_cluster.name.to_string(),
            source_region: history.region.to_string(),
            points: history.points.len(),
            newest: history.recommended().map(|point| point.slot.time()),
            verified: history
                .recommended_verified()
                .map(|point| point.slot.time()),
            stale: is_expected && history.is_stale(now),
            recovery_points: Vec::new(),
        }
    }

    /// Returns whether `CopyFromRegion` has been changed since these copies: copying from another
    /// region began only after them, or has taken over their etcd cluster.
    fn is_from_former_source(&self, history: &CopyHistory<'_>) -> bool {
        let last = history.last_copy().map(|copy| copy.started);
        let others = self
            .histories
            .iter()
            .filter(|it| it.region != history.region);
        let mut same = others
            .clone()
            .filter(|it| it.etcd_cluster == history.etcd_cluster);
        let starts = others.flat_map(|other| other.listed.values());
        let first_of_others = starts.map(|copy| copy.started).min();
        first_of_others > last || same.any(|other| other.last_copy().map(|it| it.started) > last)
    }
}

impl CopyHistory<'_> {
    /// Returns one of this history's copies as EC2 lists it.
    pub(crate) fn listed(&self, copy: &ManagedSnapshot) -> &Snapshot {
        self.listed[&copy.id]
    }

    pub(crate) fn point(&self, slot: Slot) -> Option<&RecoveryPoint> {
        self.points.iter().find(|point| point.slot == slot)
    }

    /// Returns the point that a failover would try first.
    pub(crate) fn recommended(&self) -> Option<&RecoveryPoint> {
        self.point(self.usable.iter().find(|it| it.is_recommendable())?.slot)
    }

    /// Returns the best point that needs no verification. A `degraded` member counts, because the
    /// source's stack reports that, and no other copy would be better.
    pub(crate) fn recommended_verified(&self) -> Option<&RecoveryPoint> {
        let mut verified = self.usable.iter().filter(|it| it.need == DataNeed::Nothing);
        self.point(verified.find(|it| it.is_recommendable())?.slot)
    }

    /// Returns whether no more copies will come: the source's operator has confirmed that the
    /// cluster was deleted, or it was a trial's.
    pub(crate) fn has_ended(&self) -> bool {
        self.points.first().and_then(accepted_at).is_some()
            || is_trial_cluster(self.etcd_cluster.cluster.as_str())
    }

    fn last_copy(&self) -> Option<&Snapshot> {
        self.listed
            .values()
            .copied()
            .max_by_key(|copy| copy.started)
    }

    fn is_stale(&self, now: Timestamp) -> bool {
        let copies = || self.listed.values();
        let interval = self
            .last_copy()
            .and_then(Snapshot::copy_description)
            .map_or(SignedDuration::ZERO, |latest| latest.interval.length());
        let pending = copies().filter(|copy| copy.state == SnapshotState::Pending);
        let since = match self.recommended() {
            Some(point) => Some(point.started()),
            None if pending.count() > 0 => copies().map(|copy| copy.started).min(),
            None => None,
        };
        since.is_none_or(|since| now.duration_since(since) > interval * MAX_AGE_INTERVALS)
    }
}
