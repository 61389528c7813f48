//! Builds the response from a plan and the run's progress.

use etcd_backup_contract::advice::{Remedy, Steps};
use etcd_backup_contract::point::SetReport;
use etcd_backup_contract::restore::Highlights;
use etcd_backup_contract::restore::{
    Event, MemberReport, Mode, Outcome, RestoreResult, StepName, StepReport,
};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};

use super::next_steps::{steps_after_apply, steps_for_plan};
use super::steps::{restore_steps, undo_steps};
use crate::model::ec2::ids::{EtcdClusterId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::kops::acceptance::describe_problems;
use crate::model::point::recovery_point::to_millis;
use crate::model::restore_tags::retirement::discovery_tags;
use crate::model::restores::events::{build_undo_event, stage_member_names, volumes_by_member};
use crate::model::volume_plan::member_plan::MemberRestoreState;
use crate::restore::advice::steps::facts::CutoverFacts;
use crate::restore::apply::progress::ApplyProgress;
use crate::restore::plan::restore_plan::RestorePlan;
use crate::restore::undo::steps::steps_after_undo;
use crate::restore::undo::undo_plan::{MemberUndoPlan, UndoPlan};

/// Builds the response to a plan request, listing the steps of all stages with their tags and
/// settings.
#[must_use]
pub fn report_plan(plan: &RestorePlan, volumes: &[Volume]) -> RestoreResult {
    let progress = ApplyProgress {
        created: plan.created_volumes(),
        ..ApplyProgress::default()
    };
    let mut result = base_report(plan, &progress, Outcome::Planned, plan.stages.len());
    for step in &mut result.steps {
        add_details(step, plan, volumes);
    }
    result.next_steps = steps_for_plan(&[plan]);
    result.highlights.clone_from(&plan.advice.highlights);
    result.diagnosis = result
        .highlights
        .describe(&result.cluster, &result.etcd_cluster);
    result.discouraged = plan.advice.is_discouraged;
    result.refusals.clone_from(&plan.refusals);
    result.suggestion.clone_from(&plan.advice.suggestion);
    if plan.refusals.is_empty() {
        result.apply = Some(event_to_apply(plan).clone());
        let cutover = plan.advice.cutover.as_ref();
        result.nodes_running =
            !plan.is_done() && cutover.is_some_and(CutoverFacts::has_running_node);
    }
    if plan.cut_over {
        result.acceptance = Some(plan.forecast.clone());
        if plan.members.len() > 1 {
            result.stages = Some(stage_member_names(&plan.stages));
        }
    }
    result
}

/// Fills in the settings and tags that a planned step writes, or the tags that it removes.
fn add_details(step: &mut StepReport, plan: &RestorePlan, volumes: &[Volume]) {
    let member = plan
        .members
        .iter()
        .find(|member| step.member.as_deref() == Some(member.member_ref.member.as_str()));
    match (step.step, member) {
        (StepName::Create, Some(member)) => {
            step.settings = Some(member.new.settings.clone());
            if !member.new.required_tags.is_empty() {
                step.tags = Some(member.new.required_tags.clone());
            }
        }
        (StepName::Tag, Some(member)) => step.tags = Some(member.final_tags.clone()),
        (StepName::Retire, _) => {
            let volume = volumes
                .iter()
                .find(|volume| step.volume.as_deref() == Some(volume.id.as_str()));
            step.tags = volume.map(|volume| discovery_tags(&volume.tags));
        }
        _ => {}
    }
}

/// Returns the event to send next: the plan's `apply`, or the second stage if the first is already
/// done.
fn event_to_apply(plan: &RestorePlan) -> &Event {
    match &plan.next_stage {
        Some(next_stage) if plan.is_done() => next_stage,
        _ => &plan.apply,
    }
}

/// Builds the response for a completed apply.
#[must_use]
pub fn report_applied(plan: &RestorePlan, progress: &ApplyProgress) -> RestoreResult {
    let mut result = report_apply(plan, progress, Outcome::Applied);
    result.suggestion.clone_from(&plan.advice.suggestion);
    let has_waiting_member = plan
        .members
        .iter()
        .any(|member| member.stage > plan.stage && member.state != MemberRestoreState::Live);
    if has_waiting_member {
        result.then.clone_from(&plan.next_stage);
    }
    result.next_steps = steps_after_apply(&[(plan, &progress.created)], result.then.is_some());
    if let Some(warning) = acceptance_warning(&plan.etcd_cluster, progress) {
        // The plan's forecast has placeholders for the new volumes.
        result
            .warnings
            .retain(|forecast| forecast.kind != warning.kind);
        result.warnings.push(warning);
    }
    result
}

/// Builds the response for an interrupted apply.
#[must_use]
pub fn report_interrupted(plan: &RestorePlan, progress: &ApplyProgress) -> RestoreResult {
    report_apply(plan, progress, Outcome::Interrupted)
}

/// Builds the part of an apply response that is common to all outcomes.
fn report_apply(plan: &RestorePlan, progress: &ApplyProgress, outcome: Outcome) -> RestoreResult {
    let mut result = base_report(plan, progress, outcome, plan.stage);
    // No member uses inspection volumes, so there are no stages and nothing to undo.
    if !plan.cut_over {
        return result;
    }
    result.stage = Some(plan.stage);
    result.of_stages = Some(plan.stages.len());
    if !progress.created.is_empty() && !progress.is_withdrawn {
        let created = volumes_by_member(&progress.created);
        result.undo = Some(build_undo_event(&plan.etcd_cluster, created, &plan.retire));
    }
    result
}

/// Builds the part of the response shared by plan and apply, with the steps up to `last_stage`.
fn base_report(
    plan: &RestorePlan,
    progress: &ApplyProgress,
    outcome: Outcome,
    last_stage: usize,
) -> RestoreResult {
    RestoreResult {
        recovery_point: plan.slot.map(Slot::time),
        source_region: plan.copied_from.as_ref().map(ToString::to_string),
        data_time: plan.data_time,
        skew_ms: plan.skew.map(to_millis),
        set: plan.start_order.as_ref().map(SetReport::from),
        members: member_reports(plan, progress),
        steps: restore_steps(plan, progress, last_stage),
        acceptance: progress.acceptance.clone(),
        warnings: plan
            .warnings
            .iter()
            .chain(&progress.warnings)
            .cloned()
            .collect(),
        ..empty_result(&plan.etcd_cluster, outcome)
    }
}

/// Reports the restored members, followed by those whose volumes are only retired.
fn member_reports(plan: &RestorePlan, progress: &ApplyProgress) -> Vec<MemberReport> {
    let mut reports = Vec::new();
    for member in &plan.members {
        let name = &member.member_ref.member;
        reports.push(MemberReport {
            member: name.to_string(),
            snapshot: Some(member.new.snapshot.to_string()),
            owner: Some(member.owner.clone()),
            zone: Some(member.new.zone.to_string()),
            old_volume: first_old_volume(&member.old, &member.retired),
            new_volume: progress.created.get(name).map(ToString::to_string),
            stage: if plan.cut_over {
                Some(member.stage)
            } else {
                None
            },
        });
    }
    for member in &plan.retire_only {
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

/// Returns the single old volume shown in a member's report. The steps list all of them.
fn first_old_volume(to_retire: &[VolumeId], retired: &[VolumeId]) -> Option<String> {
    to_retire
        .first()
        .or(retired.first())
        .map(ToString::to_string)
}

/// How an undo ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UndoOutcome {
    /// All steps completed.
    Finished,
    /// The undo stopped early. Resending the same event resumes it.
    Interrupted,
}

/// Builds the response for an undo.
#[must_use]
pub fn report_undo(
    plan: &UndoPlan,
    progress: &ApplyProgress,
    outcome: UndoOutcome,
) -> RestoreResult {
    let mut result = RestoreResult {
        members: plan.members.iter().map(undo_member_report).collect(),
        steps: undo_steps(plan, progress),
        acceptance: progress.acceptance.clone(),
        warnings: plan.warnings.clone(),
        ..empty_result(&plan.etcd_cluster, Outcome::Undone)
    };
    result
        .warnings
        .extend(acceptance_warning(&plan.etcd_cluster, progress));
    match outcome {
        UndoOutcome::Finished => {
            result.next_steps = steps_after_undo(&[plan]);
            if result
                .members
                .iter()
                .any(|member| member.old_volume.is_none())
            {
                let list = Remedy::send(plan.etcd_cluster.event(Mode::List));
                result.suggestion = Some(text!["Before you start nodes or run kops, ", list]);
            }
        }
        UndoOutcome::Interrupted => {
            result.outcome = Outcome::Interrupted;
            let requested = volumes_by_member(&plan.requested);
            result.undo = Some(build_undo_event(
                &plan.etcd_cluster,
                requested,
                &plan.requested_old,
            ));
        }
    }
    result
}

fn undo_member_report(member: &MemberUndoPlan) -> MemberReport {
    MemberReport {
        member: member.member_ref.member.to_string(),
        snapshot: member
            .origin
            .as_ref()
            .map(|origin| origin.snapshot.to_string()),
        owner: None,
        zone: member.zones().next().map(ToString::to_string),
        old_volume: member.volumes_after().next().map(ToString::to_string),
        new_volume: member.new.as_ref().map(ToString::to_string),
        stage: None,
    }
}

/// Returns a warning if protokube, etcd-manager or kops would not find the right volumes.
fn acceptance_warning(etcd_cluster: &EtcdClusterId, progress: &ApplyProgress) -> Option<Warning> {
    let acceptance = progress.acceptance.as_ref()?;
    if acceptance.is_ok() {
        return None;
    }
    let message = format!(
        "kops or its components will not accept the volumes as they are: {}",
        describe_problems(acceptance)
    );
    Some(etcd_cluster.warning(WarningType::VolumesNotAccepted, message))
}

/// Builds a response with only the etcd cluster and the outcome set.
fn empty_result(etcd_cluster: &EtcdClusterId, outcome: Outcome) -> RestoreResult {
    RestoreResult {
        outcome,
        cluster: etcd_cluster.cluster.to_string(),
        etcd_cluster: etcd_cluster.name.to_string(),
        recovery_point: None,
        source_region: None,
        data_time: None,
        skew_ms: None,
        set: None,
        stages: None,
        stage: None,
        of_stages: None,
        members: Vec::new(),
        steps: Vec::new(),
        acceptance: None,
        refusals: Vec::new(),
        diagnosis: None,
        highlights: Highlights::default(),
        suggestion: None,
        discouraged: false,
        nodes_running: false,
        next_steps: Steps::default(),
        warnings: Vec::new(),
        apply: None,
        then: None,
        undo: None,
        also: Vec::new(),
    }
}
