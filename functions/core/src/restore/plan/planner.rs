//! Builds the restore plan and its refusals from the observed state, the request and `now`.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::field_error;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::field;
use etcd_backup_contract::restore::Acceptance;
use jiff::Timestamp;

use super::confirmation::{confirmed_plan, enforce_confirmed_plan};
use super::context::RestoreContext;
use super::events::{apply_event, next_stage_event, with_confirmed_plan};
use super::joint_events::{JointEvents, JointPart};
use super::members::{plan_restored_members, plan_retire_only_members};
use super::phase::RestorePhase;
use super::restore_plan::RestorePlan;
use super::resume::{check_can_create_volumes, check_legacy_apply_started, with_undo_advice};
use super::settings::derive_settings;
use super::shared_zones::refuse_split_nodes;
use super::stages::{StagePlan, plan_stages};
use super::{cutover, later_stage, zones};
use crate::model::ec2::ids::{EtcdClusterId, Member, VolumeId};
use crate::model::evidence::ClusterEvidence;
use crate::model::kops::generation::KopsGeneration;
use crate::model::settings::RestoreSettings;
use crate::model::volume_plan::member_plan::{MemberRestorePlan, MemberRestorePlans};
use crate::model::volume_plan::planned_volume::{VolumePurpose, VolumeTemplate};
use crate::model::volume_plan::stages::Stages;
use crate::model::volume_plan::warnings::{
    custom_tag_warnings, discovery_warning, predict_discovery,
};
use crate::restore::advice::explanation::{PlanAdvice, selection_warnings, with_advice};
use crate::restore::advice::other_history;
use crate::restore::advice::steps::settings::settings_steps;
use crate::restore::advice::{split_zones, zone_outage};
use crate::restore::observed::RestoreObservation;
use crate::restore::request::validated::{AllowedRisk, RestoreRequest, SourceSelector};
use crate::restore::selection::history::SelectedHistory;
use crate::restore::selection::select::{select, target_etcd_cluster};
use crate::restore::selection::selected::RestoreSelection;
use crate::restore::situation::Situation;

/// Plans a restore. Returns an error only if nothing can be planned: the request is invalid, the
/// recovery point does not exist, or the snapshot's member cannot be identified.
pub fn plan(
    observed: &RestoreObservation,
    request: &RestoreRequest,
    settings: &RestoreSettings,
    now: Timestamp,
) -> Result<RestorePlan, Refusal> {
    plan_part(observed, request, &[], &[], settings, now)
}

/// Plans each etcd cluster's part of an event from its own observation.
#[must_use]
pub fn plan_parts(
    parts: &[(&RestoreObservation, &RestoreRequest)],
    settings: &RestoreSettings,
    now: Timestamp,
) -> Vec<Result<RestorePlan, Refusal>> {
    // The event may leave an etcd cluster's name to a snapshot's tags.
    let targets: Vec<_> = parts
        .iter()
        .map(|(observed, request)| target_etcd_cluster(request, observed, settings).ok())
        .collect();
    let all: Vec<EtcdClusterId> = targets.iter().flatten().cloned().collect();
    let mut plans = Vec::new();
    for (index, (observed, request)) in parts.iter().enumerate() {
        let earlier = targets[..index].iter().flatten();
        let conflict = targets[index]
            .as_ref()
            .and_then(|own| find_conflict(own, earlier));
        let mut others: Vec<&RestoreRequest> = parts.iter().map(|(_, it)| *it).collect();
        others.remove(index);
        plans.push(match conflict {
            Some(refusal) => Err(refusal),
            None => plan_part(observed, request, &all, &others, settings, now),
        });
    }
    if parts.len() == 1 {
        return plans;
    }

    let mut joint = JointEvents(Vec::new());
    for ((target, plan), (_, request)) in targets.into_iter().zip(&plans).zip(parts) {
        joint
            .0
            .push(JointPart::new(target, plan, request.plan_event()));
    }
    for (index, plan) in plans.iter_mut().enumerate() {
        joint.rewrite(index, plan);
    }
    // An apply does what its plan showed, even if an earlier version made that plan.
    let is_plan = parts.iter().all(|(_, request)| request.apply.is_none());
    if is_plan
        && let Ok(mut plans) = plans
            .iter_mut()
            .map(Result::as_mut)
            .collect::<Result<Vec<_>, _>>()
    {
        let is_allowed =
            |(_, request): &(_, &RestoreRequest)| request.allows(AllowedRisk::SplitZones);
        if !parts.iter().any(is_allowed) {
            refuse_split_nodes(&mut plans);
        }
    }
    plans
}

fn find_conflict<'a>(
    own: &EtcdClusterId,
    mut earlier: impl Iterator<Item = &'a EtcdClusterId>,
) -> Option<Refusal> {
    let other = earlier.find(|other| *other == own || other.cluster != own.cluster)?;
    let reason = format!(
        "each part must restore another etcd cluster of the same cluster, but they restore {other} \
         and {own}"
    );
    Some(Refusal::invalid(field_error(field!(restore.also), reason)))
}

fn plan_part(
    observed: &RestoreObservation,
    request: &RestoreRequest,
    parts: &[EtcdClusterId],
    other_requests: &[&RestoreRequest],
    settings: &RestoreSettings,
    now: Timestamp,
) -> Result<RestorePlan, Refusal> {
    check_legacy_apply_started(request, &observed.volumes)?;
    let etcd_cluster = target_etcd_cluster(request, observed, settings)?;
    let snapshots = observed.snapshots.classified();
    let evidence =
        ClusterEvidence::collect(observed.signals(request), snapshots, &etcd_cluster, now);
    // The recovery point may have been pruned after the restore started.
    let with_undo = |refusal| with_undo_advice(refusal, observed, request, &etcd_cluster);
    let history = SelectedHistory::new(request, observed, &etcd_cluster).map_err(with_undo)?;
    let selection = select(
        &history.request,
        &history.observed,
        &evidence.own.catalog,
        settings,
        now,
    );
    let mut situation = Situation::new(
        &history,
        &observed.snapshots,
        &evidence,
        parts,
        selection.as_ref().ok(),
        settings,
        now,
    );
    situation.other_requests = other_requests;
    match selection {
        Ok(selection) => plan_selection(&situation, &selection),
        Err(refusal) => Err(with_undo(with_advice(refusal, &situation))),
    }
}

fn drop_misleading_refusals(refusals: &mut Vec<Refusal>) {
    for (cause, misleading) in [
        // It says to stop the nodes.
        (RefusalKind::ZoneImpaired, RefusalKind::VolumeAttached),
        // The pending members are only late, so the rollback is not of some members alone.
        (
            RefusalKind::SnapshotNotCompleted,
            RefusalKind::MemberRollback,
        ),
    ] {
        if refusals.iter().any(|it| it.kind == cause) {
            refusals.retain(|it| it.kind != misleading);
        }
    }
}

fn plan_selection(
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
) -> Result<RestorePlan, Refusal> {
    let Situation {
        observed,
        request,
        settings,
        now,
        ..
    } = *situation;
    let sources = &selection.sources;
    let staging = plan_stages(request, selection)?;

    let mut request = request.clone();
    let derived = derive_settings(&mut request, sources, observed);
    let context = RestoreContext {
        request: &request,
        sources,
        volumes: &observed.volumes,
        snapshots: &observed.snapshots,
        situation,
        now,
    };
    let template = volume_template(&context, observed, settings, &staging.stages);

    let mut refusals = Vec::from_iter(other_history::refusal(situation));
    let restored = plan_restored_members(&context, &template, &mut refusals)?;
    let phase = RestorePhase::detect(&request, &restored);
    check_can_create_volumes(&context, phase, &restored)?;
    check_saved_tags(&refusals)?;
    let retire_only = plan_retire_only_members(&context, &restored, &mut refusals);
    let plans = MemberRestorePlans {
        restored,
        retire_only,
    };
    refusals.extend(phase_refusals(
        phase,
        &context,
        selection,
        &staging,
        &plans.restored,
    ));

    drop_misleading_refusals(&mut refusals);

    let mut warnings = selection_warnings(situation, selection);
    warnings.extend(derived.warning);
    warnings.extend(staging.warning);
    if phase != RestorePhase::LaterStage {
        warnings.extend(custom_tag_warnings(&sources.etcd_cluster, &plans.restored));
        warnings.extend(cutover::warnings(&context, &plans));
    }
    let forecast = forecast_acceptance(&context, &plans);
    // An unfinished restore's volumes would show up as duplicates, which nobody needs to fix.
    let is_blocked = refusals
        .iter()
        .any(|it| it.kind == RefusalKind::RestoreInProgress);
    if request.cut_over && !is_blocked {
        warnings.extend(discovery_warning(&sources.etcd_cluster, &forecast));
    }

    let mut plan = RestorePlan {
        id: request.id.clone(),
        etcd_cluster: sources.etcd_cluster.clone(),
        slot: selection.slot,
        copied_from: situation.copies.map(|copies| copies.region.clone()),
        data_time: selection.data_time(),
        skew: selection.skew,
        cut_over: request.cut_over,
        allow_attached: request.allows(AllowedRisk::Attached),
        apply: apply_event(&request, selection, &staging.stages),
        next_stage: None,
        retire: volumes_to_retire(&request, &plans),
        members: plans.restored.clone(),
        expected_members: sources.expected.clone(),
        retire_only: plans.retire_only.clone(),
        stages: staging.stages.0.clone(),
        stage: request.apply.as_ref().map_or(1, |apply| apply.stage),
        start_order: selection.start_order.clone(),
        lost: situation.lost(),
        refusals,
        warnings,
        forecast,
        advice: PlanAdvice::default(),
        is_unconfirmed: false,
    };

    // This can change `plan.retire`, so add the confirmed plan to the events only afterward.
    let superseded = selection.superseded.as_deref();
    enforce_confirmed_plan(&mut plan, &request, superseded, observed);
    let confirmed = confirmed_plan(&plan, observed);
    plan.apply = with_confirmed_plan(plan.apply, &confirmed);
    plan.next_stage = next_stage_event(&plan, &confirmed);
    plan.carry_options(&situation.resolved);
    plan.advice = PlanAdvice::new(
        situation,
        selection,
        &plans,
        &staging.stages,
        &plan.refusals,
    );
    if let Some(cutover) = &mut plan.advice.cutover {
        cutover.settings = settings_steps(&plans.restored, sources, &derived.unmatched);
    }
    if let Some(refusal) = plan.advice.data_refusal.clone() {
        plan.refuse_data(refusal);
    }
    Ok(plan)
}

fn volume_template<'a>(
    context: &RestoreContext<'a>,
    observed: &'a RestoreObservation,
    settings: &'a RestoreSettings,
    stages: &'a Stages,
) -> VolumeTemplate<'a> {
    let request = context.request;
    let etcd_cluster = &context.sources.etcd_cluster;
    VolumeTemplate {
        id: &request.id,
        etcd_cluster,
        purpose: if request.cut_over {
            VolumePurpose::Cutover
        } else {
            VolumePurpose::Inspection
        },
        stages,
        overrides: &request.overrides,
        settings,
        default_encryption: observed.encryption.as_ref(),
        generation: kops_generation(context),
        now: context.now,
    }
}

/// Detects the kops version that the new volumes' tags must suit. For snapshots named by ID, other
/// snapshots are ignored, because the tags are part of the digests of released versions.
fn kops_generation(context: &RestoreContext<'_>) -> KopsGeneration {
    let cluster = &context.sources.etcd_cluster.cluster;
    if matches!(context.request.selector, SourceSelector::Point { .. }) {
        return KopsGeneration::detect(context.volumes, context.snapshots, cluster);
    }
    let sources = context.sources.members.iter();
    let named: Vec<_> = sources.map(|source| source.snapshot.clone()).collect();
    KopsGeneration::detect(context.volumes, &named, cluster)
}

/// Fails if the tags that an earlier attempt saved on an old volume have been modified, since
/// nothing can be planned then. This case is recognized by the kind `NotOurs`, which no other
/// member refusal has.
fn check_saved_tags(member_refusals: &[Refusal]) -> Result<(), Refusal> {
    match member_refusals
        .iter()
        .find(|refusal| refusal.kind == RefusalKind::NotOurs)
    {
        Some(refusal) => Err(refusal.clone()),
        None => Ok(()),
    }
}

/// Returns the restore-wide refusals that apply in this phase.
fn phase_refusals(
    phase: RestorePhase,
    context: &RestoreContext<'_>,
    selection: &RestoreSelection<'_>,
    staging: &StagePlan,
    members: &[MemberRestorePlan],
) -> Vec<Refusal> {
    match phase {
        RestorePhase::CreatingVolumes => {
            let mut refusals = selection.refusals.clone();
            refusals.extend(zones::refusal(context));
            refusals.extend(zone_outage::refusal(context.situation, context.sources));
            refusals.extend(split_zones::refusal(context.situation, members));
            refusals.extend_from_slice(&staging.refusals);
            refusals.extend(cutover::refusals(context));
            refusals
        }
        // The volumes already exist, so their snapshots are not checked again.
        RestorePhase::VolumesCreated => cutover::refusals(context),
        RestorePhase::LaterStage => {
            // Skip the snapshot checks here too, unless they explain why a member no longer has a
            // snapshot.
            let is_planned = |name: &Member| {
                members
                    .iter()
                    .any(|member| member.member_ref.member == *name)
            };
            let mut staged = staging.stages.0.iter().flatten();
            let mut refusals = Vec::new();
            if members.is_empty() || !staged.all(is_planned) {
                refusals.extend_from_slice(&selection.refusals);
            }
            refusals.extend(later_stage::refusals(context, members));
            refusals
        }
    }
}

/// Predicts whether protokube, etcd-manager and kops will accept the volumes after the restore.
/// Inspection volumes are invisible to them.
fn forecast_acceptance(context: &RestoreContext<'_>, plans: &MemberRestorePlans) -> Acceptance {
    let restored: &[MemberRestorePlan] = if context.request.cut_over {
        &plans.restored
    } else {
        &[]
    };
    predict_discovery(context.volumes, restored, &plans.retire_only, context.now)
}

/// Computes [`RestorePlan::retire`]. A later stage retires nothing, and carries over the list from
/// its event.
fn volumes_to_retire(request: &RestoreRequest, plans: &MemberRestorePlans) -> BTreeSet<VolumeId> {
    match &request.apply {
        Some(apply) if apply.is_later_stage() => apply.confirmed.retire.clone(),
        _ => plans.all_old_volumes().cloned().collect(),
    }
}
