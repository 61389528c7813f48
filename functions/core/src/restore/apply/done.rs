//! What a run has done, for its report.

use std::collections::BTreeSet;

use etcd_backup_contract::restore::{Acceptance, StepName, StepState};
use etcd_backup_contract::warning::Warning;

use crate::model::ec2::ids::Member;
use crate::model::restoration::member_plan::NewVolumes;

/// What a run has done so far.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Done {
    /// All new volumes that exist, from any run.
    pub made: NewVolumes,
    /// The steps for which this run made calls, each with its member. `Accept` has none.
    pub steps: BTreeSet<(StepName, Option<Member>)>,
    /// The last step that is finished. All steps before it are finished too.
    pub passed: Option<StepName>,
    /// What protokube, etcd-manager and kops do with the volumes.
    pub acceptance: Option<Acceptance>,
    /// Problems that do not keep a volume from being used.
    pub warnings: Vec<Warning>,
}

impl Done {
    /// Notes that this run has taken a step.
    pub fn step(&mut self, name: StepName, member: &Member) {
        self.steps.insert((name, Some(member.clone())));
    }

    /// How far a step is, as far as this run knows. It is `Already` done if this run has passed it
    /// without a call.
    pub(crate) fn state(&self, name: StepName, member: Option<&Member>) -> StepState {
        if self.steps.contains(&(name, member.cloned())) {
            StepState::Done
        } else if self.passed >= Some(name) {
            StepState::Already
        } else {
            StepState::Planned
        }
    }
}
