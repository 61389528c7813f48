//! Makes the response from a plan and from what was done.

use etcd_backup_contract::advice::Steps;
use etcd_backup_contract::point::SetReport;
use etcd_backup_contract::restore::{
    Event, MemberReport, Outcome, RestoreResult, StepName, StepReport,
};
use etcd_backup_contract::warning::{Warning, WarningType};

use super::steps::{restore_steps, undo_steps};
use crate::model::ec2::ids::{EtcdClusterId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::kops::acceptance::complaints;
use crate::model::point::recovery_point::millis;
use crate::model::restoration::member_plan::MemberState;
use crate::model::restore_marks::retirement::discovery;
use crate::model::restores::events::{names, undo_of, volumes_by_member};
use crate::restore::apply::done::Done;
use crate::restore::plan::restore_plan::RestorePlan;
use crate::restore::undo::undo_plan::{UndoMember, UndoPlan};

/// The response to a plan. It shows the steps of all stages, with the tags and settings of each.
#[must_use]
pub fn report_plan(plan: &RestorePlan, volumes: &[Volume]) -> RestoreResult {
    let done = Done {
        made: plan.made(),
        ..Done::default()
    };
    let mut result = report(plan, &done, Outcome::Planned, plan.stages.len());
    for step in &mut result.steps {
        add_details(step, plan, volumes);
    }
    result.next_steps = plan.next_steps();
    result.refusals.clone_from(&plan.refusals);
    if plan.refusals.is_empty() {
        result.apply = Some(event_to_apply(plan).clone());
    }
    if plan.cut_over {
        result.acceptance = Some(plan.forecast.clone());
        if plan.members.len() > 1 {
            result.stages = Some(names(&plan.stages));
        }
    }
    result
}

/// Adds to a step of a plan the settings and tags that it writes, or the tags that it removes.
fn add_details(step: &mut StepReport, plan: &RestorePlan, volumes: &[Volume]) {
    let member = plan
        .members
        .iter()
        .find(|member| step.member.as_deref() == Some(member.member_ref.member.as_str()));
    match (step.step, member) {
        (StepName::Create, Some(member)) => {
            step.settings = Some(member.new.settings.clone());
            if !member.new.required.is_empty() {
                step.tags = Some(member.new.required.clone());
            }
        }
        (StepName::Tag, Some(member)) => step.tags = Some(member.full.clone()),
        (StepName::Retire, _) => {
            let volume = volumes
                .iter()
                .find(|volume| step.volume.as_deref() == Some(volume.id.as_str()));
            step.tags = volume.map(|volume| discovery(&volume.tags));
        }
        _ => {}
    }
}

/// The plan's `apply`. If the first stage is already tagged, the restore continues with the second
/// one.
fn event_to_apply(plan: &RestorePlan) -> &Event {
    match &plan.then {
        Some(next_stage) if plan.is_done() => next_stage,
        _ => &plan.apply,
    }
}

/// The response to an apply that finished.
#[must_use]
pub fn report_applied(plan: &RestorePlan, done: &Done) -> RestoreResult {
    let mut result = report_apply(plan, done, Outcome::Applied);
    result.next_steps = plan.steps_after(&done.made);
    let a_member_waits = plan
        .members
        .iter()
        .any(|member| member.stage > plan.stage && member.state != MemberState::Live);
    if a_member_waits {
        result.then.clone_from(&plan.then);
    }
    result
        .warnings
        .extend(not_accepted(&plan.etcd_cluster, done));
    result
}

/// The response to an apply that was interrupted.
#[must_use]
pub fn report_interrupted(plan: &RestorePlan, done: &Done) -> RestoreResult {
    report_apply(plan, done, Outcome::Interrupted)
}

/// What the response to an apply has, however it ended.
fn report_apply(plan: &RestorePlan, done: &Done, outcome: Outcome) -> RestoreResult {
    let mut result = report(plan, done, outcome, plan.stage);
    // Volumes for inspection have no stages, and there is nothing to undo: no member gets them.
    if !plan.cut_over {
        return result;
    }
    result.stage = Some(plan.stage);
    result.of_stages = Some(plan.stages.len());
    if !done.made.is_empty() {
        let made = volumes_by_member(&done.made);
        result.undo = Some(undo_of(&plan.etcd_cluster, made, &plan.retire));
    }
    result
}

/// What the answers to a plan and to an apply share. It shows the steps up to `last_stage`.
fn report(plan: &RestorePlan, done: &Done, outcome: Outcome, last_stage: usize) -> RestoreResult {
    RestoreResult {
        recovery_point: plan.slot.map(Slot::time),
        skew_ms: plan.skew.map(millis),
        set: plan.set.as_ref().map(SetReport::from),
        members: restored_members(plan, done),
        steps: restore_steps(plan, done, last_stage),
        acceptance: done.acceptance.clone(),
        warnings: plan
            .warnings
            .iter()
            .chain(&done.warnings)
            .cloned()
            .collect(),
        ..bare_result(&plan.etcd_cluster, outcome)
    }
}

/// The members that get a new volume, and then those that only lose their old ones.
fn restored_members(plan: &RestorePlan, done: &Done) -> Vec<MemberReport> {
    let mut reports = Vec::new();
    for member in &plan.members {
        let name = &member.member_ref.member;
        reports.push(MemberReport {
            member: name.to_string(),
            snapshot: Some(member.new.snapshot.to_string()),
            owner: Some(member.owner.clone()),
            zone: Some(member.new.zone.to_string()),
            old_volume: first_old_volume(&member.old, &member.retired),
            new_volume: done.made.get(name).map(ToString::to_string),
            stage: if plan.cut_over {
                Some(member.stage)
            } else {
                None
            },
        });
    }
    for member in &plan.emptied {
        reports.push(MemberReport {
            member: member.member_ref.member.to_string(),
            snapshot: None,
            owner: None,
            zone: None,
            old_volume: first_old_volume(&member.old, &member.retired),
            new_volume: None,
            stage: None,
        });
    }
    reports
}

/// A member's report has room for one old volume. The steps list all of them.
fn first_old_volume(to_retire: &[VolumeId], retired: &[VolumeId]) -> Option<String> {
    to_retire
        .first()
        .or(retired.first())
        .map(ToString::to_string)
}

/// How an undo ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UndoOutcome {
    /// It took all its steps.
    Finished,
    /// It stopped before its end, and the same event continues it.
    Interrupted,
}

/// The response to an undo.
#[must_use]
pub fn report_undo(plan: &UndoPlan, done: &Done, outcome: UndoOutcome) -> RestoreResult {
    let mut result = RestoreResult {
        members: plan.members.iter().map(undone_member).collect(),
        steps: undo_steps(plan, done),
        acceptance: done.acceptance.clone(),
        warnings: plan.warnings.clone(),
        ..bare_result(&plan.etcd_cluster, Outcome::Undone)
    };
    result
        .warnings
        .extend(not_accepted(&plan.etcd_cluster, done));
    match outcome {
        UndoOutcome::Finished => result.next_steps.clone_from(&plan.steps_after),
        UndoOutcome::Interrupted => {
            result.outcome = Outcome::Interrupted;
            let named = volumes_by_member(&plan.named);
            result.undo = Some(undo_of(&plan.etcd_cluster, named, &plan.named_old));
        }
    }
    result
}

fn undone_member(member: &UndoMember) -> MemberReport {
    MemberReport {
        member: member.member_ref.member.to_string(),
        snapshot: member
            .made_from
            .as_ref()
            .map(|origin| origin.snapshot.to_string()),
        owner: None,
        zone: member.zones().next().map(ToString::to_string),
        old_volume: member.old_ids().next().map(ToString::to_string),
        new_volume: member.new.as_ref().map(ToString::to_string),
        stage: None,
    }
}

/// The warning if kops' programs would not find the right volumes.
fn not_accepted(etcd_cluster: &EtcdClusterId, done: &Done) -> Option<Warning> {
    let acceptance = done.acceptance.as_ref()?;
    if acceptance.is_ok() {
        return None;
    }
    let message = format!(
        "kops or its components will not accept the volumes as they are: {}",
        complaints(acceptance)
    );
    Some(etcd_cluster.warning(WarningType::VolumesNotAccepted, message))
}

/// A response that only names its etcd cluster and its outcome.
fn bare_result(etcd_cluster: &EtcdClusterId, outcome: Outcome) -> RestoreResult {
    RestoreResult {
        outcome,
        cluster: etcd_cluster.cluster.to_string(),
        etcd_cluster: etcd_cluster.name.to_string(),
        recovery_point: None,
        skew_ms: None,
        set: None,
        stages: None,
        stage: None,
        of_stages: None,
        members: Vec::new(),
        steps: Vec::new(),
        acceptance: None,
        refusals: Vec::new(),
        next_steps: Steps::default(),
        warnings: Vec::new(),
        apply: None,
        then: None,
        undo: None,
    }
}
