//! Selects the operator steps that a plan displays.

use etcd_backup_contract::advice::{Remedy, Step, Steps, Text};
use etcd_backup_contract::text;

use super::restore_plan::RestorePlan;
use crate::model::volume_plan::member_plan::NewVolumeIds;
use crate::restore::advice::steps::planned::PlannedStep;

impl RestorePlan {
    /// Returns the operator's steps before and after the apply. They are omitted if the plan is
    /// blocked by anything other than attached volumes. Advice to repair the members instead of
    /// restoring always comes first.
    pub(crate) fn next_steps(&self) -> Steps {
        if !self.can_apply_once_detached() {
            return self.advice.repair_steps.iter().map(Step::new).collect();
        }
        let mut steps = Vec::new();
        if !self.advice.repair_steps.is_empty() {
            let step = Step::new("Follow the next steps only if you need to roll etcd back");
            steps.push(step.with_details(text![
                "Otherwise: ",
                Text::from_steps(self.advice.repair_steps.clone())
            ]));
        }
        let created = self.created_volumes();
        for step in self
            .advice
            .steps
            .before
            .iter()
            .chain(&self.advice.steps.outline)
        {
            steps.push(step.render(&self.refusals, &created));
        }
        steps.into_iter().collect()
    }

    /// Returns the operator's steps after an apply that created these volumes.
    pub(crate) fn steps_after(&self, created: &NewVolumeIds) -> Steps {
        self.advice
            .steps
            .after
            .iter()
            .map(|step| step.render(&self.refusals, created))
            .collect()
    }

    /// Inserts a first step that checks permissions with EC2. The `plan` function cannot run that
    /// check itself, because it has no write permissions.
    pub fn add_permission_check_step(&mut self) {
        let check = Step::new(text![
            "To check whether a policy would deny the restore, ",
            Remedy::AskRestore
        ])
        .with_details(
            "This check changes nothing, and warns you before you stop the control-plane nodes",
        );
        self.advice
            .steps
            .before
            .insert(0, PlannedStep::Rendered(check));
    }
}

/// Test helpers that render the operator's steps as the Lambda functions do.
#[cfg(test)]
impl RestorePlan {
    pub(crate) fn render_steps_before(&self) -> Vec<String> {
        let created = self.created_volumes();
        let steps = self
            .advice
            .steps
            .before
            .iter()
            .map(|step| step.render(&self.refusals, &created));
        steps.collect::<Steps>().to_strings()
    }

    pub(crate) fn render_steps_after(&self) -> Vec<String> {
        self.steps_after(&self.created_volumes()).to_strings()
    }
}
