//! Collects the evidence for the diagnosis from what a restore has observed.

use std::collections::BTreeSet;

use super::observed::RestoreObservation;
use crate::model::ec2::ids::{EtcdClusterId, VolumeId};
use crate::model::inventory::account::volume_etcd_cluster;
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::members::diagnosis::{EtcdClusterDiagnosis, Lifecycle, diagnose};
use crate::model::members::{HealthSignals, MembershipHealth};
use crate::model::point::deletion::{ASSUME_DELETED_AFTER, accepted_at};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::recovery::unfinished::unfinished_recoveries;
use crate::model::restores::finished::finished_restores;
use crate::model::restores::in_progress::restores_in_progress;
use crate::model::volume_plan::point::RecoveryPoints;

/// What is known about the etcd cluster to restore, and the others on its nodes.
pub(crate) struct ClusterEvidence<'a> {
    pub own: EtcdClusterEvidence<'a>,
    pub others: Vec<EtcdClusterEvidence<'a>>,
    pub snapshots: ClassifiedSnapshots,
}

pub(crate) struct EtcdClusterEvidence<'a> {
    /// The recovery points, newest first.
    pub points: Vec<RecoveryPoint>,
    pub health: MembershipHealth<'a>,
    pub lifecycle: Lifecycle,
    pub has_unfinished_recovery: bool,
}

impl<'a> ClusterEvidence<'a> {
    pub(crate) fn collect(observed: &'a RestoreObservation, own: &EtcdClusterId) -> Self {
        let volumes = &observed.volumes;
        let snapshots: ClassifiedSnapshots = observed.snapshots.iter().collect();
        let recoveries = unfinished_recoveries(&snapshots.recoveries, volumes);
        let restores = restores_in_progress(volumes);
        let assess = |id: &EtcdClusterId| {
            let points = RecoveryPoints::new(id, &observed.snapshots).newest_first;
            let has_restore = restores.iter().any(|restore| restore.etcd_cluster == *id);
            EtcdClusterEvidence {
                health: MembershipHealth::assess(id, HealthSignals::from_volumes(volumes), &points),
                lifecycle: if has_restore {
                    Lifecycle::Restoring
                } else {
                    Lifecycle::Running
                },
                has_unfinished_recovery: recoveries.contains_key(id),
                points,
            }
        };

        let mut names: BTreeSet<EtcdClusterId> =
            volumes.iter().filter_map(volume_etcd_cluster).collect();
        for id in snapshots.etcd_clusters() {
            names.insert(id.clone());
        }
        names.retain(|other| other.cluster == own.cluster && other != own);
        let own = assess(own);
        let mut others: Vec<_> = names.iter().map(assess).collect();
        for other in &mut others {
            let finished = finished_restores(&other.health.etcd_cluster, volumes);
            if other.has_unfinished_recovery
                || finished.iter().any(|restore| restore.is_undo_started)
            {
                other.lifecycle = Lifecycle::Restoring;
            } else if other.lifecycle == Lifecycle::Running && other.was_removed(&own) {
                other.lifecycle = Lifecycle::Deleted;
            }
        }
        Self {
            own,
            others,
            snapshots,
        }
    }

    /// Returns the diagnosis of the etcd cluster to restore, and those of the others.
    pub(crate) fn diagnose(&self) -> (EtcdClusterDiagnosis<'_>, Vec<EtcdClusterDiagnosis<'_>>) {
        let all = std::iter::once(&self.own).chain(&self.others);
        let mut others = diagnose(all.map(|evidence| (&evidence.health, evidence.lifecycle)));
        (others.remove(0), others)
    }
}

impl EtcdClusterEvidence<'_> {
    /// Returns whether this etcd cluster was removed while `own` lived on. If the whole cluster was
    /// deleted, it needs all of its etcd clusters back.
    fn was_removed(&self, own: &Self) -> bool {
        let (Some(last), Some(own_last)) = (self.points.first(), own.points.first()) else {
            return false;
        };
        let is_accepted = accepted_at(last).is_some() && accepted_at(own_last).is_none();
        let is_long_gone = own_last.slot.since(last.slot) >= ASSUME_DELETED_AFTER;
        self.health.member_list.volumes.is_empty() && (is_accepted || is_long_gone)
    }
}

/// Returns the lost members' last volumes, which a listing by tags would miss if they still exist.
#[must_use]
pub fn lost_volumes(
    observed: &RestoreObservation,
    etcd_cluster: &EtcdClusterId,
) -> BTreeSet<VolumeId> {
    let own = ClusterEvidence::collect(observed, etcd_cluster).own;
    let snapshots = own.health.snapshots_of_lost_members(&own.points);
    snapshots
        .iter()
        .map(|snapshot| snapshot.volume.id.clone())
        .collect()
}
