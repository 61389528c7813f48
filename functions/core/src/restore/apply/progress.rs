//! Tracks the progress of an apply or undo for its report.

use std::collections::BTreeSet;

use etcd_backup_contract::restore::{Acceptance, StepName, StepState};
use etcd_backup_contract::warning::Warning;

use crate::model::ec2::ids::Member;
use crate::model::volume_plan::member_plan::NewVolumeIds;

/// The work that an apply or undo has completed so far.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ApplyProgress {
    /// All new volumes, whether this run or an earlier one created them.
    pub created: NewVolumeIds,
    /// The steps for which this run made AWS calls, each with its member. `Accept` has no member.
    pub steps: BTreeSet<(StepName, Option<Member>)>,
    /// The last completed step. All earlier steps are also complete.
    pub last_completed: Option<StepName>,
    /// Whether protokube, etcd-manager and kops would accept the volumes.
    pub acceptance: Option<Acceptance>,
    /// Whether the restore gave up its new volumes before any cutover, which leaves nothing to undo.
    pub is_withdrawn: bool,
    /// Problems that do not keep a volume from being used.
    pub warnings: Vec<Warning>,
}

impl ApplyProgress {
    /// Records that this run has performed a step for a member.
    pub fn record_step(&mut self, name: StepName, member: &Member) {
        self.steps.insert((name, Some(member.clone())));
    }

    /// Returns a step's state as far as this run knows. A step that completed without needing a
    /// call is `Already`.
    pub(crate) fn step_state(&self, name: StepName, member: Option<&Member>) -> StepState {
        if self.steps.contains(&(name, member.cloned())) {
            StepState::Done
        } else if self.last_completed >= Some(name) {
            StepState::Already
        } else {
            StepState::Planned
        }
    }
}
