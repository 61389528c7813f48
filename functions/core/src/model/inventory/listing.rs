//! The AWS resources listed for an account's etcd clusters.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::recover::Execution;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{links, text};

use super::classified::ClassifiedSnapshots;
use crate::model::ec2::ids::{Cluster, SnapshotId};
use crate::model::ec2::node_state::InactiveNodes;
use crate::model::ec2::status_checks::StatusChecks;
use crate::model::ec2::volume::Volume;
use crate::model::groups::ScalingGroup;
use crate::model::kops::discovery::volume_etcd_cluster;
use crate::model::members::HealthSignals;
use crate::model::recovery::unfinished::ExecutionState;

/// The volumes, snapshots and related state listed from AWS.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Ec2Listing {
    /// Volumes that have an etcd tag.
    pub volumes: Vec<Volume>,
    /// The retired volumes that `volumes` leaves out. They can only make pruning keep more.
    pub retired: Vec<Volume>,
    /// This account's snapshots that have the `etcd-backup/recovery-point` tag or a description
    /// written by this tool.
    pub snapshots: ClassifiedSnapshots,
    /// Locked snapshots, which cannot be deleted until the lock expires.
    pub locked: BTreeSet<SnapshotId>,
    /// The error message, if the locked snapshots could not be listed.
    pub locks_error: Option<String>,
    /// Warnings about EC2 list entries that could not be parsed.
    pub parse_warnings: Vec<Warning>,
    /// Failed EC2 status checks. Fetched only for `status` and the dashboard.
    pub status_checks: StatusChecks,
    /// The instances that are not running. Fetched only for `status` and the dashboard.
    pub inactive_nodes: InactiveNodes,
    /// The Auto Scaling groups of all control planes. Fetched only for `status` and the dashboard.
    pub groups: Vec<ScalingGroup>,
    /// The error message, if the Auto Scaling groups could not be listed.
    pub groups_error: Option<String>,
    /// Each cluster's running Step Functions execution. `None` if the executions were not listed.
    pub executions: Option<BTreeMap<Cluster, Execution>>,
    /// Whether the caller is a function of a stack that has no `recover` function.
    pub is_recover_off: bool,
}

impl Ec2Listing {
    /// Returns whether a member's volume is detached. Only then can its node be stopped.
    #[must_use]
    pub fn has_detached_member(&self) -> bool {
        let mut volumes = self.volumes.iter();
        volumes.any(|volume| !volume.is_attached() && volume_etcd_cluster(volume).is_some())
    }

    /// Returns whether a cluster has backups, but no volume. Only its groups then show whether it was
    /// deleted.
    #[must_use]
    pub fn has_cluster_without_volumes(&self) -> bool {
        let all = self.snapshots.etcd_clusters().into_iter();
        let mut clusters: BTreeSet<&Cluster> = all.map(|id| &id.cluster).collect();
        let volumes = self
            .volumes
            .iter()
            .filter(|it| !it.is_deleting_or_deleted());
        for etcd_cluster in volumes.filter_map(volume_etcd_cluster) {
            clusters.remove(&etcd_cluster.cluster);
        }
        !clusters.is_empty()
    }

    pub(crate) fn execution_for(&self, cluster: &Cluster) -> ExecutionState {
        let Some(executions) = &self.executions else {
            return ExecutionState::Unknown;
        };
        match executions.get(cluster) {
            Some(execution) => ExecutionState::Running(execution.clone()),
            None => ExecutionState::NotRunning,
        }
    }

    pub(crate) fn signals(&self) -> HealthSignals<'_> {
        HealthSignals {
            volumes: &self.volumes,
            status_checks: Some(&self.status_checks),
            inactive_nodes: Some(&self.inactive_nodes),
            groups: self.groups_error.is_none().then_some(&self.groups),
            fresh: None,
            is_recover_off: self.is_recover_off,
        }
    }

    /// Returns a warning if the locked snapshots could not be listed. Pruning then pauses, because
    /// one locked snapshot protects its whole point.
    pub(crate) fn locks_warning(&self) -> Option<Warning> {
        let reason = self.locks_error.as_ref()?;
        let message = text![
            "nothing is pruned, because the locked snapshots could not be listed: {reason}. If \
             this endpoint has no snapshot locks, set `SNAPSHOT_LOCKS=ignore`: ",
            links::SNAPSHOT_LOCKS
        ];
        Some(Warning::new(WarningType::PruningPaused, message))
    }
}
