//! How long an unfinished restore or recovery silences monitoring.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::text;
use jiff::{SignedDuration, Timestamp};

use super::listing::Ec2Listing;
use super::state::EtcdClusterState;
use crate::model::ec2::ids::{Cluster, EtcdClusterId};
use crate::model::ec2::slot::{MAX_CLOCK_SKEW, Slot};
use crate::model::ec2::volume::Volume;
use crate::model::recovery::unfinished::{UnfinishedRecovery, unfinished_recoveries};
use crate::model::restores::finished::{finished_restores, trusted_volumes};
use crate::model::restores::in_progress::restores_in_progress;

/// The longest that a restore can silence monitoring. Equals the timeout of a recovery's Step
/// Functions execution.
const MAX_EXEMPTION: SignedDuration = SignedDuration::from_hours(6);

impl EtcdClusterState<'_> {
    /// Whether an unfinished restore, recovery or undo started recently enough to explain an
    /// outage. Only metrics and the readiness check use this. For everything else, a restore stays
    /// [unfinished](Self::is_being_restored) however old it is.
    pub(crate) fn is_exempt_from_monitoring(&self, now: Timestamp) -> bool {
        has_recent_start(&self.restore_start_times(), now)
    }

    /// Returns advice on finishing or undoing each unfinished operation that is now too old to
    /// silence monitoring.
    pub(crate) fn overdue_restores(&self, now: Timestamp) -> Vec<Text> {
        if self.restore_start_times().is_empty() || self.is_exempt_from_monitoring(now) {
            return Vec::new();
        }
        let (etcd_cluster, volumes) = (&self.etcd_cluster, self.health.signals.volumes);
        if let Some(recovery) = &self.recovery {
            return vec![recovery.warning(etcd_cluster).message];
        }
        let trusted: Vec<_> = self
            .points
            .iter()
            .flat_map(|point| point.snapshots.clone())
            .collect();
        let volumes = trusted_volumes(volumes, &trusted);
        let mut messages = Vec::new();
        for restore in &self.restores {
            messages.push(restore.warning(&volumes, &trusted).message);
        }
        for restore in finished_restores(etcd_cluster, &volumes) {
            if restore.is_undo_started {
                let finish = Remedy::send(restore.undo);
                messages.push(text![
                    "{etcd_cluster}: an undo was interrupted. To finish it, ",
                    finish
                ]);
            }
        }
        messages
    }

    fn restore_start_times(&self) -> Vec<Timestamp> {
        restore_start_times(
            &self.etcd_cluster,
            self.recovery.as_ref(),
            self.health.signals.volumes,
        )
    }
}

/// Returns the kops clusters in which a restore of any etcd cluster has recently begun.
pub(crate) fn clusters_with_recent_restore(
    listing: &Ec2Listing,
    now: Timestamp,
) -> BTreeSet<Cluster> {
    let recoveries = unfinished_recoveries(&listing.snapshots.recoveries, &listing.volumes);
    let restores = restores_in_progress(&listing.volumes);
    let mut etcd_clusters: BTreeSet<&EtcdClusterId> = restores
        .iter()
        .map(|restore| &restore.etcd_cluster)
        .collect();
    etcd_clusters.extend(listing.snapshots.etcd_clusters());
    etcd_clusters
        .into_iter()
        .filter(|id| {
            has_recent_start(
                &restore_start_times(id, recoveries.get(*id), &listing.volumes),
                now,
            )
        })
        .map(|id| id.cluster.clone())
        .collect()
}

fn has_recent_start(starts: &[Timestamp], now: Timestamp) -> bool {
    // Ignore future start times, which only a forged tag can have.
    starts
        .iter()
        .any(|start| (-MAX_CLOCK_SKEW..MAX_EXEMPTION).contains(&now.duration_since(*start)))
}

fn restore_start_times(
    etcd_cluster: &EtcdClusterId,
    recovery: Option<&UnfinishedRecovery>,
    volumes: &[Volume],
) -> Vec<Timestamp> {
    let mut starts = Vec::from_iter(recovery.map(|recovery| recovery.started_at));
    for volume in volumes {
        if let Some((member, _)) = volume.target_member()
            && member.etcd_cluster == *etcd_cluster
        {
            starts.push(volume.created);
        }
    }
    for restore in finished_restores(etcd_cluster, volumes) {
        starts.extend(restore.undo_started_at(volumes).map(Slot::time));
    }
    starts
}
