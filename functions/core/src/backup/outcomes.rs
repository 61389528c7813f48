//! The results of executing a backup plan.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use super::plan::{EtcdClusterBackupPlan, MemberBackupPlan, SlotSnapshot, SnapshotAction};
use crate::model::inventory::new_snapshot::PlannedSnapshot;
use crate::model::inventory::problem::MemberProblem;
use crate::model::pruning::DeletionOutcome;
use crate::model::snapshot::{ManagedSnapshot, Snapshot};

/// The outcome for one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberBackupOutcome {
    /// No snapshot was attempted, because of a dry run or a problem found during planning.
    Planned,
    /// The slot already had this snapshot.
    Existing(SlotSnapshot),
    /// This run took this snapshot.
    Created(SlotSnapshot),
    /// The snapshot could not be created, for the given reason.
    Failed(Text),
}

impl MemberBackupOutcome {
    pub(super) fn snapshot(&self) -> Option<&SlotSnapshot> {
        match self {
            Self::Existing(snapshot) | Self::Created(snapshot) => Some(snapshot),
            Self::Planned | Self::Failed(_) => None,
        }
    }
}

/// The outcomes of one etcd cluster's plan: one for each member and each deletion, in the plan's
/// order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EtcdClusterOutcome {
    /// The outcome for each member.
    pub members: Vec<MemberBackupOutcome>,
    /// The outcome of each planned deletion.
    pub deletions: Vec<DeletionOutcome>,
    /// Problems that do not make the run fail.
    pub warnings: Vec<Warning>,
}

impl EtcdClusterOutcome {
    /// Returns the outcomes of a plan that has not been executed.
    #[must_use]
    pub fn not_executed(plan: &EtcdClusterBackupPlan) -> Self {
        let member = |member: &MemberBackupPlan| match &member.action {
            SnapshotAction::Existing(snapshot) => MemberBackupOutcome::Existing(snapshot.clone()),
            SnapshotAction::Create(_) | SnapshotAction::Skip => MemberBackupOutcome::Planned,
        };
        Self {
            members: plan.members.iter().map(member).collect(),
            deletions: vec![DeletionOutcome::Skipped; plan.prune.deletions.len()],
            warnings: Vec::new(),
        }
    }
}

impl PlannedSnapshot {
    /// Returns a failed outcome if the deadline for requesting this snapshot has passed by EC2's
    /// clock.
    #[must_use]
    pub fn check_deadline(&self, now: Timestamp) -> Option<MemberBackupOutcome> {
        if now > self.deadline {
            Some(MemberBackupOutcome::Failed(
                MemberProblem::OutsideSlotWindow.message(),
            ))
        } else {
            None
        }
    }

    /// Searches a listing for a pending or completed trusted snapshot with the same volume, member
    /// and slot. Prefers one created by this invocation, and then the oldest.
    #[must_use]
    pub fn find_existing(&self, listed: &[Snapshot]) -> Option<MemberBackupOutcome> {
        let is_match = |snapshot: &ManagedSnapshot| {
            snapshot.state.is_pending_or_completed()
                && snapshot.volume.id == self.volume
                && snapshot.slot == self.slot
                && *snapshot.member_ref == self.member_ref
        };
        let is_from_other_run =
            |snapshot: &ManagedSnapshot| snapshot.request != self.description.request;
        let found = listed
            .iter()
            .filter_map(Snapshot::to_managed)
            .filter(is_match);
        let found = found.min_by_key(|snapshot| {
            (
                is_from_other_run(snapshot),
                snapshot.started,
                snapshot.id.clone(),
            )
        })?;
        let summary = SlotSnapshot::from(&found);
        Some(if is_from_other_run(&found) {
            MemberBackupOutcome::Existing(summary)
        } else {
            MemberBackupOutcome::Created(summary)
        })
    }
}
