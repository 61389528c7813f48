//! The recovery points that `copy` has pulled from other regions.

use std::collections::BTreeMap;

use etcd_backup_contract::copy::CopyStatus;
use jiff::{SignedDuration, Timestamp};

use super::classified::ClassifiedSnapshots;
use crate::model::ec2::ids::{EtcdClusterId, Region, SnapshotId};
use crate::model::ec2::scope::Scope;
use crate::model::point::grouping::{exclude_leftovers, group_raw_points};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::raft::verdict::Verdict;
use crate::model::snapshot::provenance::UntrustedSnapshot;
use crate::model::snapshot::scheduled_copy::copies_by_region;
use crate::model::snapshot::{ManagedSnapshot, Snapshot, SnapshotState};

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
    /// The copies as EC2 lists them, with their own start times and keys.
    listed: BTreeMap<&'a SnapshotId, &'a Snapshot>,
}

impl<'a> CopyInventory<'a> {
    pub(crate) fn new(copies: &'a [Snapshot], scope: &Scope) -> Self {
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
                inventory.histories.push(CopyHistory {
                    region: region.clone(),
                    etcd_cluster,
                    listed: listed.map(|copy| (&copy.id, copy)).collect(),
                    points: exclude_leftovers(&raw_points).unwrap_or_else(|| raw_points.clone()),
                    raw_points,
                });
            }
        }
        inventory
    }

    pub(crate) fn etcd_clusters(&self) -> impl Iterator<Item = &EtcdClusterId> {
        self.histories.iter().map(|history| &history.etcd_cluster)
    }
}

impl CopyHistory<'_> {
    /// Returns one of this history's copies as EC2 lists it.
    pub(crate) fn listed(&self, copy: &ManagedSnapshot) -> &Snapshot {
        self.listed[&copy.id]
    }

    /// Returns the newest point that is whole, and not known to be corrupt.
    pub(crate) fn newest_usable(&self) -> Option<&RecoveryPoint> {
        self.points.iter().find(|point| point.is_valid())
    }

    /// Returns the newest usable point whose members `verify` all found restorable. A `degraded`
    /// member counts, because the source's stack reports that, and no other copy would be better.
    pub(crate) fn newest_verified(&self) -> Option<&RecoveryPoint> {
        let is_restorable =
            |copy: &ManagedSnapshot| copy.verdict().is_some_and(Verdict::is_restorable);
        self.points.iter().find(|point| {
            point.is_valid() && point.selected_snapshots().into_values().all(is_restorable)
        })
    }

    pub(crate) fn status(&self, now: Timestamp) -> CopyStatus {
        CopyStatus {
            cluster: self.etcd_cluster.cluster.to_string(),
            etcd_cluster: self.etcd_cluster.name.to_string(),
            source_region: self.region.to_string(),
            points: self.points.len(),
            newest: self.newest_usable().map(|point| point.slot.time()),
            verified: self.newest_verified().map(|point| point.slot.time()),
            stale: self.is_stale(now),
            recovery_points: Vec::new(),
        }
    }

    fn is_stale(&self, now: Timestamp) -> bool {
        let copies = || self.listed.values();
        let latest = copies().max_by_key(|copy| copy.started);
        let interval = latest
            .and_then(|copy| copy.copy_description())
            .map_or(SignedDuration::ZERO, |latest| latest.interval.length());
        let pending = copies().filter(|copy| copy.state == SnapshotState::Pending);
        let since = match self.newest_usable() {
            Some(point) => Some(point.started()),
            None if pending.count() > 0 => copies().map(|copy| copy.started).min(),
            None => None,
        };
        since.is_none_or(|since| now.duration_since(since) > interval * MAX_AGE_INTERVALS)
    }
}
