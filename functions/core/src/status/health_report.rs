//! The health of one etcd cluster and its members.

use etcd_backup_contract::advice::{Remedy, Step, Text};
use etcd_backup_contract::diagnosis::Diagnosis;
use etcd_backup_contract::status::{FindingKind, Need};
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::Timestamp;

use super::restores::UnfinishedRestore;
use crate::model::ec2::ids::{EtcdClusterId, Member, VolumeId, Zone};
use crate::model::ec2::slot::Slot;
use crate::model::members::HealthFault;
use crate::model::members::lost::MemberLoss;
use crate::model::raft::etcdctl::EtcdctlVersion;
use crate::model::recovery::finished::FinishedRecovery;
use crate::model::recovery::unfinished::{ExecutionState, UnfinishedRecovery};
use crate::model::restores::finished::FinishedRestore;

/// The health of one etcd cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the bools are independent")]
pub struct HealthReport {
    /// The etcd cluster being described.
    pub etcd_cluster: EtcdClusterId,
    /// The most urgent required action.
    pub need: Need,
    /// The cluster-wide cause of `need`, if no single member explains it.
    pub finding: Option<FindingKind>,
    /// What the operator must heed before the steps.
    pub cautions: Vec<Step>,
    /// The operator's next steps, in order. The first is the required action.
    pub steps: Vec<Step>,
    /// Whether the steps include those that finish a recent manual restore.
    pub has_closing_steps: bool,
    /// The newest complete and usable recovery point.
    pub newest: Option<Slot>,
    /// The newest recovery point that is verified and restorable.
    pub verified: Option<Slot>,
    /// Details of the problem. For [`Need::Migrate`], [`Need::Compare`] and [`Need::Recount`], this
    /// is the warning text with its remedy. For [`Need::Verify`], it holds the findings for the
    /// newest point, if that was read. For [`Need::Correct`], it holds the latest findings. For
    /// [`Need::Backup`], it says why the latest points are unusable, if they are.
    pub(super) explanation: Option<Text>,
    /// The state of each expected member.
    pub members: Vec<MemberHealth>,
    /// The members that have lost their data, with the remedy.
    pub lost: Option<MemberLoss>,
    /// Problems of members that still have their volumes.
    pub faults: Vec<HealthFault>,
    /// The steps to repair the members, if that is the most urgent action.
    pub(super) repair: Vec<Text>,
    /// The explanation of replaced data, if the repair would only bring back the new etcd.
    pub(super) replaced_before_repair: Option<Text>,
    /// Whether that new etcd has run for less than a day.
    pub(super) has_fresh_wipe: bool,
    /// The last point that each late undo has left behind.
    pub(super) left_behind: Vec<Slot>,
    /// What decides its place in a list of etcd clusters.
    pub(super) urgency: Urgency,
    /// Instructions to verify a recovery point, if no other step is safe before that.
    pub(super) verify_first: Option<Text>,
    /// The newest point, if it is partial and unverified.
    pub(super) unread_partial: Option<Slot>,
    /// The command that accepts the deletion as intentional, if all data is gone.
    pub(super) accept_deletion: Option<Remedy>,
    /// Whether an operator has accepted the etcd cluster's deletion.
    pub(super) is_deletion_accepted: bool,
    /// Whether recent points have members that no tag lists any more.
    pub(super) has_unlisted_members: bool,
    /// The unfinished recovery of this etcd cluster, if any.
    pub recovery: Option<UnfinishedRecovery>,
    /// Whether the stack's state machine is running the recovery.
    pub execution: ExecutionState,
    /// Unfinished manual restores.
    pub restores: Vec<UnfinishedRestore>,
    /// The cluster's last recovery, if it has finished and restored this etcd cluster.
    pub last_recovery: Option<FinishedRecovery>,
    /// Finished restores that can still be undone manually.
    pub finished: Vec<FinishedRestore>,
    /// Whether this etcd cluster triggers the `quorum-lost` alarm.
    pub raises_quorum_alarm: bool,
    pub(super) etcdctl: EtcdctlVersion,
    /// The time of the next scheduled backup.
    pub(super) next_backup: Timestamp,
    /// Whether a backup would fail for any member.
    pub(super) has_member_problem: bool,
    /// The number of members that count toward the quorum.
    pub(super) member_count: usize,
    /// The number of recovery points.
    pub(super) point_count: usize,
    /// Whether the newest recovery point is still pending and not overdue.
    pub(super) is_being_copied: bool,
    /// Whether `verify` cannot read the newest complete recovery point.
    pub(super) is_unsupported: bool,
}

/// What ranks an etcd cluster. Most of it is the same for all that share their nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the bools are independent")]
pub(super) struct Urgency {
    /// The required action. If this etcd cluster must wait for another etcd cluster's repair, it is
    /// ranked no more urgent than the other etcd cluster.
    pub need: Need,
    /// Whether another etcd cluster must be repaired first.
    pub is_waiting: bool,
    /// Whether the cluster may have been stopped or deleted on purpose, so that it must hide no other
    /// cluster's problem.
    pub may_be_intended: bool,
    /// Whether any etcd cluster on the nodes lacks quorum.
    pub lacks_quorum: bool,
    pub are_groups_gone: bool,
}

impl HealthReport {
    pub(crate) fn diagnosis(&self) -> Diagnosis {
        Diagnosis {
            need: self.need,
            finding: self.finding,
        }
    }

    /// Returns the cautions, and then the steps. Every front end shows these.
    pub(crate) fn all_steps(&self) -> impl Iterator<Item = &Step> {
        self.cautions.iter().chain(&self.steps)
    }

    pub(crate) fn has_steps(&self) -> bool {
        self.all_steps().next().is_some()
    }

    /// Returns whether the first step is about replaced data, and has the event for its restore.
    pub(crate) fn explains_replaced_data(&self) -> bool {
        let details = self.steps.first().map(|step| &step.details);
        let mut explanations = self
            .explanation
            .iter()
            .filter(|_| self.need == Need::Compare)
            .chain(&self.replaced_before_repair);
        explanations.any(|it| details.is_some_and(|details| details.contains(it.as_str())))
    }

    /// Returns whether the steps already say what this warning does.
    pub(crate) fn covers(&self, warning: &Warning) -> bool {
        let id = &self.etcd_cluster;
        let is_own = warning.cluster.as_deref() == Some(id.cluster.as_str())
            && warning.etcd_cluster.as_deref() == Some(id.name.as_str());
        is_own && warning.kind == WarningType::DataReplaced && self.explains_replaced_data()
    }

    pub(crate) fn headline(&self) -> String {
        let EtcdClusterId { cluster, name } = &self.etcd_cluster;
        self.diagnosis()
            .headline(cluster.as_str(), &[name.as_str()])
    }
}

/// A member's current state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberHealth {
    /// The member, if its volume's tag names one.
    pub member: Option<Member>,
    /// The member's volume.
    pub volume: Option<VolumeId>,
    /// The volume's availability zone.
    pub zone: Option<Zone>,
    /// A description of the member's problem, if any.
    pub problem: Option<Text>,
}
