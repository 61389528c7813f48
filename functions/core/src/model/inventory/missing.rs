//! Decides whether an etcd cluster without volumes is missing, or was deleted on purpose.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::slot::MAX_CLOCK_SKEW;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::volume_etcd_cluster;
use crate::model::point::deletion::{ASSUME_DELETED_AFTER, accepted_at};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::removal::removed_volumes;
use crate::model::recovery::record::RecoveryRecord;

/// Why an etcd cluster is not expected to have volumes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Deletion {
    /// The kops cluster went on without it.
    Removed,
    /// The whole kops cluster is gone. A restore of the cluster needs this etcd cluster too.
    WithCluster,
}

/// What remains of one etcd cluster.
#[derive(Default)]
struct Remains {
    has_volumes: bool,
    has_blank_volumes: bool,
    last_backup: Option<Timestamp>,
    accepted: Option<Timestamp>,
}

/// What remains of each etcd cluster. `backup`, `status`, `plan` and `recover` all ask this.
pub(crate) struct ClusterRemains {
    etcd_clusters: BTreeMap<EtcdClusterId, Remains>,
    now: Timestamp,
}

impl ClusterRemains {
    /// Each etcd cluster's `points` must be sorted newest first.
    pub(crate) fn new<'a>(
        points: impl IntoIterator<Item = (&'a EtcdClusterId, &'a [RecoveryPoint])>,
        volumes: &[Volume],
        records: &[RecoveryRecord],
        now: Timestamp,
    ) -> Self {
        let mut etcd_clusters: BTreeMap<EtcdClusterId, Remains> = BTreeMap::new();
        let mut leftovers = BTreeSet::new();
        for (id, points) in points {
            leftovers.extend(removed_volumes(points));
            let remains = etcd_clusters.entry(id.clone()).or_default();
            remains.last_backup = points.first().map(|point| point.slot.time());
            // Ignore future times, which only a forged tag can have.
            remains.accepted = deletion_accepted_at(id, points, records)
                .filter(|time| time.duration_since(now) <= MAX_CLOCK_SKEW);
        }
        for volume in volumes {
            if !volume.is_deleting_or_deleted()
                && !leftovers.contains(&volume.id)
                && let Some(id) = volume_etcd_cluster(volume)
            {
                let remains = etcd_clusters.entry(id).or_default();
                remains.has_volumes = true;
                remains.has_blank_volumes |= volume.was_created_blank();
            }
        }
        Self { etcd_clusters, now }
    }

    /// Returns whether another etcd cluster of the same kops cluster has volumes.
    pub(super) fn has_live_sibling(&self, id: &EtcdClusterId) -> bool {
        self.siblings(id).any(|(_, sibling)| sibling.has_volumes)
    }

    pub(super) fn is_deletion_accepted(&self, id: &EtcdClusterId) -> bool {
        let remains = self.etcd_clusters.get(id);
        remains.is_some_and(|remains| remains.accepted.is_some())
    }

    /// Returns whether a restore of the kops cluster must leave this etcd cluster out.
    pub(crate) fn was_removed(&self, id: &EtcdClusterId, last_seen: Option<Timestamp>) -> bool {
        let has_volumes = self
            .etcd_clusters
            .get(id)
            .is_some_and(|remains| remains.has_volumes);
        !has_volumes && self.deletion(id, last_seen, true) == Some(Deletion::Removed)
    }

    /// Returns why the etcd cluster should have no volumes, given the time of its latest snapshot.
    /// A kops cluster that `is_known_to_exist` never counts as deleted by age alone.
    pub(crate) fn deletion(
        &self,
        id: &EtcdClusterId,
        last_seen: Option<Timestamp>,
        is_known_to_exist: bool,
    ) -> Option<Deletion> {
        let accepted = self
            .etcd_clusters
            .get(id)
            .and_then(|remains| remains.accepted);
        let is_accepted = accepted.is_some() && accepted >= last_seen;
        let is_long_before = |time: Timestamp, seen: Option<Timestamp>| {
            seen.is_none_or(|seen| time.duration_since(seen) >= ASSUME_DELETED_AFTER)
        };
        let is_cluster_live = self.has_live_sibling(id);
        let cluster_seen = self
            .siblings(id)
            .filter_map(|(_, sibling)| sibling.last_backup)
            .max();

        // A kops cluster always needs `main`. The others are measured against the cluster's
        // backups, so that a week without any, as after a disaster, removes none.
        if !id.is_main() {
            let was_cluster_deleted = self.siblings(id).any(|(sibling, remains)| {
                sibling.is_main() && remains.accepted.is_some() && !remains.has_blank_volumes
            });
            let lived_until = cluster_seen.or(is_cluster_live.then_some(self.now));
            if (is_accepted && !was_cluster_deleted)
                || lived_until.is_some_and(|time| is_long_before(time, last_seen))
            {
                return Some(Deletion::Removed);
            }
        }
        let is_forgotten =
            !is_known_to_exist && is_long_before(self.now, last_seen.max(cluster_seen));
        (!is_cluster_live && (is_accepted || is_forgotten)).then_some(Deletion::WithCluster)
    }

    fn siblings(&self, id: &EtcdClusterId) -> impl Iterator<Item = (&EtcdClusterId, &Remains)> {
        let all = self.etcd_clusters.iter();
        all.filter(move |(other, _)| other.cluster == id.cluster && *other != id)
    }
}

pub(crate) fn is_recent(newest: Timestamp, now: Timestamp) -> bool {
    now.duration_since(newest) < ASSUME_DELETED_AFTER
}

/// Returns when an operator confirmed that the etcd cluster was deleted intentionally, as recorded
/// on its latest point. A later recovery cancels the confirmation, since the etcd cluster is
/// evidently still wanted.
pub(crate) fn deletion_accepted_at(
    etcd_cluster: &EtcdClusterId,
    points: &[RecoveryPoint],
    records: &[RecoveryRecord],
) -> Option<Timestamp> {
    let accepted = accepted_at(points.first()?)?;
    let is_recovered = records.iter().any(|record| {
        record.cluster == etcd_cluster.cluster
            && record.restores(&etcd_cluster.name)
            && record.started_at() > accepted
    });
    (!is_recovered).then_some(accepted)
}
