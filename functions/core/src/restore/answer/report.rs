//! Makes the answer from a plan and from what was done.

use crate::contract::advice::Steps;
use crate::contract::point::SetReport;
use crate::contract::restore::{
    Event, MemberReport, Outcome, RestoreResult, StepName, StepReport, StepState,
};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdClusterId, Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::kops::acceptance::complaints;
use crate::model::point::recovery_point::millis;
use crate::model::restore_marks::parking::discovery;
use crate::model::restores::events::{names, undo_of};
use crate::restore::apply::done::Done;
use crate::restore::plan::restore_plan::{
    EmptiedPlan, MemberPlan, MemberState, NewVolumes, RestorePlan,
};
use crate::restore::undo::undo_plan::{UndoMember, UndoPlan};

/// The answer to a plan.
#[must_use]
pub fn report_plan(plan: &RestorePlan, volumes: &[Volume]) -> RestoreResult {
    let done = Done {
        made: plan.made(),
        ..Done::default()
    };
    let mut result = report(plan, &done, Outcome::Planned, plan.stages.len());
    for step in &mut result.steps {
        let planned = plan
            .members
            .iter()
            .find(|one| step.member.as_deref() == Some(one.lineage.member.as_str()));
        match (step.step, planned) {
            (StepName::Create, Some(member)) => {
                step.settings = Some(member.new.settings.clone());
                step.tags =
                    Some(member.new.required.clone()).filter(|required| !required.is_empty());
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
    result.acceptance = plan.cut_over.then(|| plan.forecast.clone());
    result.next_steps = plan.next_steps();
    result.refusals.clone_from(&plan.refusals);
    // If the first stage is already tagged, the restore continues with the second one.
    let next = plan
        .then
        .as_ref()
        .filter(|_| plan.is_done())
        .unwrap_or(&plan.apply);
    result.apply = plan.refusals.is_empty().then(|| next.clone());
    result.stages = (plan.cut_over && plan.members.len() > 1).then(|| names(&plan.stages));
    result.undo = None;
    result
}

/// The answer to an apply that finished.
#[must_use]
pub fn report_applied(plan: &RestorePlan, done: &Done) -> RestoreResult {
    let mut result = report(plan, done, Outcome::Applied, plan.stage);
    result.next_steps = plan.steps_after(&done.made);
    let is_last = plan
        .members
        .iter()
        .all(|member| member.stage <= plan.stage || member.state == MemberState::Live);
    result.then = plan.then.clone().filter(|_| !is_last);
    count_stages(plan, &mut result);
    result
        .warnings
        .extend(not_accepted(&plan.etcd_cluster, done));
    result
}

pub(crate) fn not_accepted(etcd_cluster: &EtcdClusterId, done: &Done) -> Option<Warning> {
    let complaints = done
        .acceptance
        .as_ref()
        .filter(|said| !said.is_ok())
        .map(complaints)?;
    let message = format!("kops' programs do not accept the volumes as they are: {complaints}");
    Some(etcd_cluster.warning(WarningType::VolumesNotAccepted, message))
}

/// The answer to an apply that was interrupted.
#[must_use]
pub fn report_interrupted(plan: &RestorePlan, done: &Done) -> RestoreResult {
    let mut result = report(plan, done, Outcome::Interrupted, plan.stage);
    count_stages(plan, &mut result);
    result
}

fn count_stages(plan: &RestorePlan, result: &mut RestoreResult) {
    if plan.cut_over {
        result.stage = Some(plan.stage);
        result.of_stages = Some(plan.stages.len());
    }
}

/// `up_to`: the last stage whose steps are shown.
fn report(plan: &RestorePlan, done: &Done, outcome: Outcome, up_to: usize) -> RestoreResult {
    let member = |one: &MemberPlan| MemberReport {
        member: one.lineage.member.to_string(),
        snapshot: Some(one.new.snapshot.to_string()),
        owner: Some(one.owner.clone()),
        zone: Some(one.new.zone.to_string()),
        old_volume: one
            .old
            .first()
            .or(one.retired.first())
            .map(ToString::to_string),
        new_volume: done.made.get(&one.lineage.member).map(ToString::to_string),
        stage: plan.cut_over.then_some(one.stage),
    };
    let emptied = |one: &EmptiedPlan| MemberReport {
        member: one.lineage.member.to_string(),
        snapshot: None,
        owner: None,
        zone: None,
        old_volume: one
            .old
            .first()
            .or(one.retired.first())
            .map(ToString::to_string),
        new_volume: None,
        stage: None,
    };
    RestoreResult {
        outcome,
        cluster: plan.etcd_cluster.cluster.to_string(),
        etcd_cluster: plan.etcd_cluster.name.to_string(),
        recovery_point: plan.slot.map(Slot::time),
        skew_ms: plan.skew.map(millis),
        set: plan.set.as_ref().map(SetReport::from),
        stages: None,
        stage: None,
        of_stages: None,
        members: plan
            .members
            .iter()
            .map(member)
            .chain(plan.emptied.iter().map(emptied))
            .collect(),
        steps: steps(plan, done, up_to),
        acceptance: done.acceptance.clone(),
        refusals: Vec::new(),
        next_steps: Steps::default(),
        warnings: plan
            .warnings
            .iter()
            .chain(&done.warnings)
            .cloned()
            .collect(),
        apply: None,
        then: None,
        undo: undo_event(plan, &done.made),
    }
}

/// There is nothing to undo while no volume exists, or if no member gets the volumes.
fn undo_event(plan: &RestorePlan, made: &NewVolumes) -> Option<Event> {
    let volumes = made
        .iter()
        .map(|(member, volume)| (member.to_string(), volume.to_string()));
    (plan.cut_over && !made.is_empty())
        .then(|| undo_of(&plan.etcd_cluster, volumes.collect(), &plan.retire))
}

/// The answer to an undo. `interrupted`: it stopped before its end, and the same event continues
/// it.
#[must_use]
pub fn report_undo(plan: &UndoPlan, done: &Done, interrupted: bool) -> RestoreResult {
    let member = |one: &UndoMember| MemberReport {
        member: one.lineage.member.to_string(),
        snapshot: one
            .made_from
            .as_ref()
            .map(|(snapshot, _)| snapshot.to_string()),
        owner: None,
        zone: one
            .old
            .first()
            .map(|(_, zone)| zone)
            .or(one.made_from.as_ref().map(|(_, zone)| zone))
            .map(ToString::to_string),
        old_volume: one.old.first().map(|(old, _)| old.to_string()),
        new_volume: one.new.as_ref().map(ToString::to_string),
        stage: None,
    };
    let mut steps: Vec<StepReport> = Vec::new();
    for one in &plan.members {
        let member = &one.lineage.member;
        let state = done.state(StepName::Retire, Some(member), !one.retire);
        steps.extend(
            one.new
                .iter()
                .map(|new| step(StepName::Retire, Some(member), Some(new), state)),
        );
    }
    for one in &plan.members {
        let member = &one.lineage.member;
        for (old, _) in &one.old {
            steps.push(step(
                StepName::Tag,
                Some(member),
                Some(old),
                done.state(StepName::Tag, Some(member), false),
            ));
        }
    }
    steps.push(step(
        StepName::Accept,
        None,
        None,
        done.state(StepName::Accept, None, false),
    ));
    let volumes = plan
        .named
        .iter()
        .map(|(member, volume)| (member.to_string(), volume.to_string()));
    RestoreResult {
        outcome: if interrupted {
            Outcome::Interrupted
        } else {
            Outcome::Undone
        },
        cluster: plan.etcd_cluster.cluster.to_string(),
        etcd_cluster: plan.etcd_cluster.name.to_string(),
        recovery_point: None,
        skew_ms: None,
        set: None,
        stages: None,
        stage: None,
        of_stages: None,
        members: plan.members.iter().map(member).collect(),
        steps,
        acceptance: done.acceptance.clone(),
        refusals: Vec::new(),
        next_steps: if interrupted {
            Steps::default()
        } else {
            plan.steps_after.clone()
        },
        warnings: plan
            .warnings
            .iter()
            .cloned()
            .chain(not_accepted(&plan.etcd_cluster, done))
            .collect(),
        apply: None,
        then: None,
        undo: interrupted.then(|| undo_of(&plan.etcd_cluster, volumes.collect(), &plan.named_old)),
    }
}

/// The steps of all stages up to this one.
pub(crate) fn steps(plan: &RestorePlan, done: &Done, up_to: usize) -> Vec<StepReport> {
    let mut steps = Vec::new();
    for (name, from) in [
        (StepName::Create, MemberState::Creating),
        (StepName::Wait, MemberState::Available),
    ] {
        for one in &plan.members {
            let member = &one.lineage.member;
            let state = done.state(name, Some(member), one.state >= from);
            steps.push(step(name, Some(member), done.made.get(member), state));
        }
    }
    if !plan.cut_over {
        return steps;
    }
    let replaced = plan
        .members
        .iter()
        .map(|one| (&one.lineage.member, &one.old, &one.retired));
    let emptied = plan
        .emptied
        .iter()
        .map(|one| (&one.lineage.member, &one.old, &one.retired));
    for (member, old, retired) in replaced.chain(emptied) {
        let state = done.state(StepName::Retire, Some(member), false);
        let retired = retired.iter().map(|volume| (volume, StepState::Already));
        let all = retired.chain(old.iter().map(|volume| (volume, state)));
        steps.extend(
            all.map(|(volume, state)| step(StepName::Retire, Some(member), Some(volume), state)),
        );
    }
    for stage in 1..=up_to {
        steps.extend(of_stage(plan, done, stage));
    }
    steps
}

fn of_stage(plan: &RestorePlan, done: &Done, stage: usize) -> Vec<StepReport> {
    // This run's progress says nothing about another stage.
    let how_far = |name, member: Option<&Member>, before| match (stage == plan.stage, before) {
        (true, _) => done.state(name, member, before),
        (false, true) => StepState::Already,
        (false, false) => StepState::Planned,
    };
    let mut steps = Vec::new();
    for one in plan.members.iter().filter(|one| one.stage == stage) {
        let member = &one.lineage.member;
        let tagged = how_far(StepName::Tag, Some(member), one.state == MemberState::Live);
        steps.push(step(
            StepName::Tag,
            Some(member),
            done.made.get(member),
            tagged,
        ));
    }
    let is_live = plan
        .members
        .iter()
        .all(|one| one.stage > stage || one.state == MemberState::Live);
    let accepted = if stage == plan.stage {
        plan.is_done()
    } else {
        is_live
    };
    steps.push(step(
        StepName::Accept,
        None,
        None,
        how_far(StepName::Accept, None, accepted),
    ));
    if plan.stages.len() > 1 {
        for step in &mut steps {
            step.stage = Some(stage);
        }
    }
    steps
}

pub(crate) fn step(
    step: StepName,
    member: Option<&Member>,
    volume: Option<&VolumeId>,
    state: StepState,
) -> StepReport {
    StepReport {
        step,
        member: member.map(ToString::to_string),
        volume: volume.map(ToString::to_string),
        stage: None,
        state,
        settings: None,
        tags: None,
    }
}
