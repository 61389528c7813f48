//! The plan for a backup run. All decisions are made here, so that execution makes none.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::left_out::LeftOutCluster;
use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use crate::model::ec2::ids::{Cluster, EtcdClusterId, Member, SnapshotId, VolumeId, Zone};
use crate::model::ec2::slot::Slot;
use crate::model::inventory::new_snapshot::PlannedSnapshot;
use crate::model::inventory::problem::MemberProblem;
use crate::model::members::lost::MemberLoss;
use crate::model::pruning::PrunePlan;
use crate::model::recovery::unfinished::UnfinishedRecovery;
use crate::model::snapshot::{ManagedSnapshot, SnapshotState};

/// The number of snapshots that one Kubernetes cluster gets before other clusters take priority.
/// kops creates two or three etcd clusters, and etcd advises against more than seven members.
const MAX_PRIORITY_SNAPSHOTS: usize = 50;

/// The complete plan for one backup run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupPlan {
    /// The slot that the run works on.
    pub slot: Slot,
    /// Whether the run only shows the plan.
    pub dry_run: bool,
    /// The plan for each etcd cluster.
    pub etcd_clusters: Vec<EtcdClusterBackupPlan>,
    /// Warnings about named clusters for which nothing was found. They make the run fail.
    pub not_found: Vec<Warning>,
    /// This tool's snapshots that were already pending before the run, across all slots in the
    /// request's scope.
    pub pending: BTreeSet<SnapshotId>,
    /// The number of untrusted snapshots.
    pub untrusted: usize,
    /// The clusters that have untrusted snapshots.
    pub untrusted_clusters: BTreeSet<Cluster>,
    /// The clusters that have etcd volumes, but that the run leaves out.
    pub left_out: Vec<LeftOutCluster>,
    /// Warnings for the operator.
    pub warnings: Vec<Warning>,
}

impl BackupPlan {
    /// Returns the indexes of the etcd clusters in snapshot order, which matters when EC2
    /// throttles. Clusters that got no snapshots in the last run come first. The rest follow in the
    /// reverse of the last run's order, so that none is last twice in a row.
    ///
    /// Each Kubernetes cluster gets at most 50 snapshots before the others get theirs. Otherwise a
    /// control-plane node that tags a thousand volumes could use up the time of every run.
    #[must_use]
    pub fn snapshot_order(&self) -> Vec<usize> {
        let mut order: Vec<usize> = (0..self.etcd_clusters.len()).collect();
        order.sort_by_key(|&index| {
            let last = self.etcd_clusters[index].previous_backup?;
            Some((last.slot, Reverse(last.last_snapshot_at)))
        });
        let mut allowances: BTreeMap<&Cluster, usize> = BTreeMap::new();
        let mut within_allowance = Vec::new();
        let mut postponed = Vec::new();
        for index in order {
            let plan = &self.etcd_clusters[index];
            let allowance = allowances
                .entry(&plan.etcd_cluster.cluster)
                .or_insert(MAX_PRIORITY_SNAPSHOTS);
            let snapshots = plan.new_snapshots().count();
            if snapshots <= *allowance {
                *allowance -= snapshots;
                within_allowance.push(index);
            } else {
                postponed.push(index);
            }
        }
        [within_allowance, postponed].concat()
    }
}

/// When an etcd cluster last got snapshots.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PreviousBackup {
    /// The slot of the previous recovery point.
    pub slot: Slot,
    /// The start time of the point's last snapshot.
    pub last_snapshot_at: Timestamp,
}

/// The plan for one etcd cluster: simultaneous snapshots of all members, followed by pruning if
/// every member has one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EtcdClusterBackupPlan {
    /// The etcd cluster to back up.
    pub etcd_cluster: EtcdClusterId,
    /// The plans for the expected members. A prune-only run lists only members with a problem.
    pub members: Vec<MemberBackupPlan>,
    /// The members that have lost their data. `None` while a restore is creating volumes.
    pub lost: Option<MemberLoss>,
    /// The number of members that have their volumes but are unhealthy.
    pub not_working: usize,
    /// The number of members whose Raft log did not advance while the others' did.
    pub stalled: usize,
    /// The recovery in progress for this etcd cluster, if any.
    pub recovery: Option<UnfinishedRecovery>,
    /// The snapshots to delete.
    pub prune: PrunePlan,
    /// The latest valid recovery point before this run.
    pub newest_complete: Option<Slot>,
    /// The slot of the etcd cluster's first recovery point, as long as all its points are pending.
    pub first_pending: Option<Slot>,
    /// The newest verified point before this run.
    pub newest_verified: Option<Slot>,
    /// The creation time of the etcd cluster's oldest volume.
    pub oldest_volume: Option<Timestamp>,
    /// The latest recovery point before this slot, in any state.
    pub previous_backup: Option<PreviousBackup>,
    /// An error message with a remedy, set if the etcd cluster's volumes are gone and this tool
    /// ignores all of its recent snapshots. The error fails the run.
    pub ignored_snapshots_error: Option<Text>,
}

impl EtcdClusterBackupPlan {
    /// Returns whether the volumes have been gone long enough to consider the etcd cluster deleted.
    #[must_use]
    pub fn is_deleted(&self) -> bool {
        self.members.is_empty() && self.oldest_volume.is_none()
    }

    /// Returns the snapshots to create, each with its member's index.
    pub fn new_snapshots(&self) -> impl Iterator<Item = (usize, &PlannedSnapshot)> {
        self.members
            .iter()
            .enumerate()
            .filter_map(|(index, member)| match &member.action {
                SnapshotAction::Create(new) => Some((index, &**new)),
                SnapshotAction::Existing(_) | SnapshotAction::Skip => None,
            })
    }
}

/// The backup plan for one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberBackupPlan {
    /// The member, if its volume's tag names one.
    pub member: Option<Member>,
    /// The volume's zone.
    pub zone: Option<Zone>,
    /// The member's volume, if it has one.
    pub volume: Option<VolumeId>,
    /// Whether the member appears in a recovery point, rather than only in a volume tag.
    pub is_known: bool,
    /// The action to take for the member.
    pub action: SnapshotAction,

    /// The member's problem, if any. A member with a problem counts as failed.
    pub problem: Option<MemberProblem>,
}

/// The backup action for one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SnapshotAction {
    /// Take this snapshot.
    Create(Box<PlannedSnapshot>),
    /// Reuse the snapshot that the slot already has.
    Existing(SlotSnapshot),
    /// Do nothing, because the member has a problem.
    Skip,
}

/// A summary of a snapshot in the run's slot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SlotSnapshot {
    /// The snapshot ID.
    pub snapshot: SnapshotId,
    /// The snapshot's state.
    pub state: SnapshotState,
    /// The point in time that the snapshot captures.
    pub started: Timestamp,
}

impl From<&ManagedSnapshot> for SlotSnapshot {
    fn from(snapshot: &ManagedSnapshot) -> Self {
        Self {
            snapshot: snapshot.id.clone(),
            state: snapshot.state,
            started: snapshot.started,
        }
    }
}
