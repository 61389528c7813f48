//! Selects the operator's steps that a response shows for one or several etcd clusters.

use etcd_backup_contract::advice::{Step, Steps, Text};
use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::restore::is_denied;
use etcd_backup_contract::text;

use crate::model::volume_plan::member_plan::NewVolumeIds;
use crate::restore::advice::steps::sequence::denied_step;
use crate::restore::advice::steps::sequence::{
    Cutover, apply_step, inspect_step, permission_check_step,
};
use crate::restore::plan::restore_plan::RestorePlan;

/// Returns the steps up to the apply. They are omitted if a plan is blocked by anything other than
/// attached volumes. Advice to repair the members instead of restoring always comes first.
pub(super) fn steps_for_plan(plans: &[&RestorePlan]) -> Steps {
    let mut repair: Vec<Text> = Vec::new();
    for plan in plans {
        if !repair.ends_with(&plan.advice.repair_steps) {
            repair.extend_from_slice(&plan.advice.repair_steps);
        }
    }
    // The repair says not to restore, while the suggestion says how to restore without the zone.
    let mut refusals = plans.iter().flat_map(|plan| &plan.refusals);
    if refusals.any(|it| it.kind == RefusalKind::ZoneImpaired)
        && plans.iter().all(|plan| !plan.advice.is_discouraged)
    {
        return Steps::default();
    }
    if !plans.iter().all(|plan| plan.can_apply_once_detached()) {
        return repair.iter().map(Step::new).collect();
    }
    if plans.iter().any(|plan| is_denied(&plan.warnings)) {
        return Steps::from_iter([denied_step()]);
    }
    let mut steps = Vec::new();
    if !repair.is_empty() {
        let step = Step::new("Follow the next steps only if you need to roll etcd back");
        steps.push(step.with_details(text!["Otherwise: ", Text::from_steps(repair)]));
    }
    steps.extend(steps_before_apply(plans));
    steps.into_iter().collect()
}

fn steps_before_apply(plans: &[&RestorePlan]) -> Vec<Step> {
    let mut steps = Vec::new();
    if plans.iter().any(|plan| plan.advice.lacks_permission_check) {
        steps.push(permission_check_step());
    }
    let none_created = NewVolumeIds::new();
    let parts: Vec<_> = plans.iter().map(|plan| (*plan, &none_created)).collect();
    if let Some(cutover) = cutover(&parts) {
        steps.extend(cutover.steps_before_apply());
    }
    steps.push(apply_step(
        plans.iter().any(|plan| !plan.refusals.is_empty()),
    ));
    steps
}

/// Returns the steps after an apply that has created these volumes.
pub(super) fn steps_after_apply(
    parts: &[(&RestorePlan, &NewVolumeIds)],
    has_next_stage: bool,
) -> Steps {
    if let Some(cutover) = cutover(parts) {
        return cutover
            .steps_after_apply(has_next_stage)
            .into_iter()
            .collect();
    }
    let members = parts.iter().flat_map(|(plan, _)| &plan.members);
    let zones = members.map(|member| &member.new.zone);
    Steps::from_iter([inspect_step(zones.collect())])
}

/// Returns `None` if the volumes are only for inspection.
fn cutover<'a>(parts: &[(&'a RestorePlan, &'a NewVolumeIds)]) -> Option<Cutover<'a>> {
    let facts = parts
        .iter()
        .filter_map(|(plan, created)| Some((plan.advice.cutover.as_ref()?, *created)));
    Cutover::new(facts.collect())
}

/// Test helpers that render the operator's steps as the Lambda functions do.
#[cfg(test)]
impl RestorePlan {
    pub(crate) fn next_steps(&self) -> Steps {
        steps_for_plan(&[self])
    }

    pub(crate) fn render_steps_before(&self) -> Vec<String> {
        Steps::from_iter(steps_before_apply(&[self])).to_strings()
    }

    /// Renders the steps of all stages.
    pub(crate) fn render_steps_after(&self) -> Vec<String> {
        let created = self.created_volumes();
        let render =
            |has_next_stage| steps_after_apply(&[(self, &created)], has_next_stage).to_strings();
        let mut steps = render(self.next_stage.is_some());
        if self.next_stage.is_some() {
            let closing = render(false).split_off(steps.len() - 1);
            steps.extend(closing);
        }
        steps
    }
}
