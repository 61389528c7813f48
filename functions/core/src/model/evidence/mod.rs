//! Combines each etcd cluster's health with its saved data, and judges which need a restore.

pub(crate) mod at_stake;

use std::collections::BTreeSet;

use jiff::Timestamp;

use crate::model::catalog::{CopiedHistory, DataCatalog, DataRequest, LiveData};
use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::volume::Volume;
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::inventory::missing::{ClusterRemains, is_recent};
use crate::model::kops::discovery::volume_etcd_cluster;
use crate::model::members::diagnosis::{EtcdClusterDiagnosis, Lifecycle, diagnose};
use crate::model::members::{HealthSignals, MembershipHealth};
use crate::model::point::grouping::group_points;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::recovery::record::RecoveryRecord;
use crate::model::recovery::unfinished::unfinished_recoveries;
use crate::model::restores::finished::finished_restores;
use crate::model::restores::in_progress::restores_in_progress;

/// What is known about the etcd cluster to restore, and the others on its nodes.
pub(crate) struct ClusterEvidence<'a> {
    pub own: EtcdClusterEvidence<'a>,
    pub others: Vec<EtcdClusterEvidence<'a>>,
    pub snapshots: &'a ClassifiedSnapshots,
}

pub(crate) struct EtcdClusterEvidence<'a> {
    /// The recovery points, newest first.
    pub points: Vec<RecoveryPoint>,
    pub health: MembershipHealth<'a>,
    pub catalog: DataCatalog,
    pub lifecycle: Lifecycle,
    pub has_unfinished_recovery: bool,
    /// The records of all recoveries.
    pub records: &'a [RecoveryRecord],
}

impl<'a> ClusterEvidence<'a> {
    pub(crate) fn collect(
        signals: HealthSignals<'a>,
        snapshots: &'a ClassifiedSnapshots,
        own: &EtcdClusterId,
        now: Timestamp,
    ) -> Self {
        let volumes = signals.volumes;
        let recoveries = unfinished_recoveries(&snapshots.recoveries, volumes);
        let restores = restores_in_progress(volumes);
        let trusted = snapshots.trusted.iter();
        let in_cluster = trusted.filter(|it| it.member_ref.etcd_cluster.cluster == own.cluster);
        let mut all_points = group_points(in_cluster.cloned().collect());
        let mut assess = |id: &EtcdClusterId| {
            let points = all_points.remove(id).unwrap_or_default();
            let has_restore = restores.iter().any(|restore| restore.etcd_cluster == *id);
            EtcdClusterEvidence {
                health: MembershipHealth::assess(id, signals, &points),
                lifecycle: if has_restore {
                    Lifecycle::Restoring
                } else {
                    Lifecycle::Running
                },
                has_unfinished_recovery: recoveries.contains_key(id),
                records: &snapshots.recoveries,
                catalog: DataCatalog::new(id, &points, snapshots, volumes, now),
                points,
            }
        };

        let mut names: BTreeSet<EtcdClusterId> =
            volumes.iter().filter_map(volume_etcd_cluster).collect();
        for id in snapshots.etcd_clusters() {
            names.insert(id.clone());
        }
        names.extend(snapshots.copied_etcd_clusters().into_keys());
        names.retain(|other| other.cluster == own.cluster && other != own);
        let own = assess(own);
        let mut others: Vec<_> = names.iter().map(assess).collect();
        let points = others
            .iter()
            .chain([&own])
            .map(|evidence| (&evidence.health.etcd_cluster, evidence.latest_history()));
        let remains = ClusterRemains::new(points, volumes, &snapshots.recoveries, now);
        for other in &mut others {
            let finished = finished_restores(&other.health.etcd_cluster, volumes);
            if other.has_unfinished_recovery
                || finished.iter().any(|restore| restore.is_undo_started)
            {
                other.lifecycle = Lifecycle::Restoring;
            } else if other.lifecycle == Lifecycle::Running && other.was_removed(&remains, &own) {
                other.lifecycle = Lifecycle::Deleted;
            }
        }
        Self {
            own,
            others,
            snapshots,
        }
    }

    /// Returns the diagnosis of the etcd cluster to restore, which depends on the others.
    pub(crate) fn diagnose(&self) -> EtcdClusterDiagnosis<'_> {
        let all = std::iter::once(&self.own).chain(&self.others);
        diagnose(all.map(|evidence| (&evidence.health, evidence.lifecycle))).remove(0)
    }
}

impl EtcdClusterEvidence<'_> {
    /// Returns whether the etcd cluster has no quorum on its continuing data. In a restore from
    /// `copies`, they are that data.
    pub(crate) fn needs_restore(&self, copies: Option<&CopiedHistory>) -> bool {
        self.lifecycle == Lifecycle::Running
            && (self.health.needs_recovery()
                || self.catalog.live_data != LiveData::Continues
                || copies.is_some_and(|copies| !copies.is_restored))
    }

    /// Returns whether the restore of another etcd cluster on the same nodes should cover this one.
    /// Only the operator may roll back a rival that still runs.
    pub(crate) fn joins_restore(&self, copies: Option<&CopiedHistory>) -> bool {
        let keeps_rival = self.runs_rival(None) && copies.is_none();
        self.needs_restore(copies) && !keeps_rival
    }

    /// Returns whether a new etcd that ran for more than a day still has quorum. An `as_of` from
    /// before that etcd is the operator's choice against it, and so it does not count then.
    pub(crate) fn runs_rival(&self, as_of: Option<Timestamp>) -> bool {
        let lineage = &self.catalog.lineage;
        lineage.has_intact_rival()
            && !self.health.needs_recovery()
            && lineage.branch(as_of).rival().is_some()
    }

    /// Returns the members in this region, or else those of the newest copy.
    pub(crate) fn members(&self) -> BTreeSet<Member> {
        let names = self.health.names();
        match self.latest_history().first() {
            Some(copy) if names.is_empty() => {
                copy.expected_members().into_iter().cloned().collect()
            }
            _ => names,
        }
    }

    /// Returns whether the etcd cluster has no data to restore, and only blank, detached volumes.
    pub(crate) fn has_never_run(&self) -> bool {
        let volumes = &self.health.member_list.volumes;
        let is_unused = |volume: &Volume| volume.was_created_blank() && !volume.is_attached();
        !volumes.is_empty()
            && volumes.iter().all(|(_, volume)| is_unused(volume))
            && self.catalog.recommend(&DataRequest::default()).is_none()
    }

    fn latest_history(&self) -> &[RecoveryPoint] {
        self.catalog.latest_history(&self.points)
    }

    fn was_removed(&self, remains: &ClusterRemains, own: &Self) -> bool {
        let id = &self.health.etcd_cluster;
        match (
            self.latest_history().first(),
            own.catalog.newest(),
            self.catalog.newest(),
        ) {
            (Some(last), ..) => remains.was_removed(id, Some(last.slot.time())),
            // Without recovery points, as in another region, only the other snapshots can tell.
            (None, Some(own), Some(last)) => {
                self.health.names().is_empty() && !is_recent(last, own)
            }
            _ => false,
        }
    }
}
