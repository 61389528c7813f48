//! Decides what the operator should do next, where that is not simply to follow the steps.
//!
//! Following suggestions always ends. Each one pins or verifies a point, selects an earlier one,
//! adds decisions to the event, or moves on to another etcd cluster.

use etcd_backup_contract::advice::{Remedy, Request, Text, enabled_flag, field_value};
use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::warning::earlier_data_advice;
use etcd_backup_contract::{defaults, field, text};

use super::context::RestoreContext;
use super::correction::corrected_plan;
use super::diagnosis::untagged_volumes;
use super::other_point::{fall_back, later_quorum};
use super::restore_plan::RestorePlan;
use crate::model::point::advice::verify_event;
use crate::restore::selection::selected::RestoreSelection;
use crate::restore::steps::other_clusters::OtherEtcdClusters;

pub(super) fn suggest(
    plan: &RestorePlan,
    context: &RestoreContext<'_>,
    selection: &RestoreSelection<'_>,
    others: &OtherEtcdClusters,
) -> Option<Text> {
    if context.request.apply.is_some() {
        return after_apply(plan, others);
    }
    if !plan.cut_over {
        return corrected_plan(plan, context);
    }
    if plan
        .refusals
        .iter()
        .any(|refusal| refusal.kind == RefusalKind::RestoreInProgress)
    {
        return Some(text![
            "To see how to finish or undo that restore, ",
            Remedy::send(plan.etcd_cluster.event(Mode::List))
        ]);
    }
    lost_etcd_cluster_instead(plan, context, others)
        .or_else(|| retag_instead(context))
        .or_else(|| repair_instead(plan, context, others))
        .or_else(|| earlier_data(plan))
        .or_else(|| later_quorum(context, selection))
        .or_else(|| {
            verify_first(plan, selection).map(|advice| context.resolved.carry_into(&advice))
        })
        .or_else(|| fall_back(plan, context, selection))
        .or_else(|| corrected_plan(plan, context))
}

fn after_apply(plan: &RestorePlan, others: &OtherEtcdClusters) -> Option<Text> {
    if !plan.cut_over {
        return None;
    }
    if plan.stage == 1
        && let Some(advice) = others.next_plan()
    {
        let names = others.lost_names();
        return Some(text![
            "Do not start any node yet, because etcd {names} also lost quorum. Keep these steps for \
             later. ",
            advice
        ]);
    }
    if plan.next_stage.is_some() {
        return None;
    }
    others.next_stage()
}

/// Leads to the etcd cluster that has lost quorum, if `main` has not and was only the default.
fn lost_etcd_cluster_instead(
    plan: &RestorePlan,
    context: &RestoreContext<'_>,
    others: &OtherEtcdClusters,
) -> Option<Text> {
    if !context.request.is_main_implied
        || context.diagnosis.as_ref()?.is_lost()
        || earlier_data_advice(&plan.warnings).is_some()
    {
        return None;
    }
    Some(text![
        "main needs no restore. Only a deliberate rollback needs ",
        field_value(field!(restore.etcd_cluster), defaults::ETCD_CLUSTER),
        ". ",
        others.next_plan()?
    ])
}

/// Advises against a restore if a volume has only lost its tags.
fn retag_instead(context: &RestoreContext<'_>) -> Option<Text> {
    if context.request.replace || untagged_volumes(context).is_empty() {
        return None;
    }
    Some(text![
        "Put the tags back instead of restoring, with the command in the warning. Only a \
         deliberate rollback needs ",
        enabled_flag(field!(restore.replace))
    ])
}

/// Advises against a rollback if a repair would keep the latest data.
fn repair_instead(
    plan: &RestorePlan,
    context: &RestoreContext<'_>,
    others: &OtherEtcdClusters,
) -> Option<Text> {
    let diagnosis = context.diagnosis.as_ref()?;
    if context.request.replace {
        return None;
    }
    let mut advice = text![
        plan.repair_steps.first()?,
        ". Only a deliberate rollback needs ",
        enabled_flag(field!(restore.replace))
    ];
    if diagnosis.wait.is_some() {
        if let Some(restore_first) = others.next_plan() {
            return Some(text![advice, ". ", restore_first]);
        }
        let list = Event {
            etcd_cluster: None,
            ..plan.etcd_cluster.event(Mode::List)
        };
        advice.push(text![". To see what comes first, ", Remedy::send(list)]);
    } else if let Some(offer) = diagnosis.nodes.replacement_offer() {
        advice.push(text![". ", offer]);
    }
    Some(advice)
}

/// Leads to the data from before a replacement.
fn earlier_data(plan: &RestorePlan) -> Option<Text> {
    let advice = earlier_data_advice(&plan.warnings)?;
    let moves_members = plan.apply.zone.is_some() || plan.apply.zones.is_some();
    if moves_members && plan.expected_members.len() > 1 {
        return Some(text![
            "etcd's data was replaced before this point, so it may be empty. To restore the earlier \
             data in your zones, name a snapshot of the point in the warning"
        ]);
    }
    Some(advice)
}

/// Suggests verifying a newer point, or the selected one if nothing else rules it out.
fn verify_first(plan: &RestorePlan, selection: &RestoreSelection<'_>) -> Option<Text> {
    if let Some(newer) = selection.newer_unverified {
        return Some(text![
            "The newer point {newer} has not been verified. To lose fewer writes, verify it and \
             then plan again. To verify it, ",
            Remedy::send(verify_event(&plan.etcd_cluster, newer))
        ]);
    }
    let mut verify = None;
    for refusal in &plan.refusals {
        if !matches!(
            refusal.kind,
            RefusalKind::VolumeAttached | RefusalKind::MemberClaimed
        ) {
            let mut requests = refusal.message.requests();
            verify = Some(requests.find(|request| matches!(request, Request::Verify(_)))?);
        }
    }
    let Some(verify) = verify else {
        return verify_only_member(plan, selection);
    };
    Some(text![
        "Verify the point and then plan again. To verify it, ",
        Remedy::send(verify.clone())
    ])
}

/// Suggests verifying a single-member cluster's snapshot. It needs no start order, so no refusal
/// would keep the operator from restoring it although it is corrupt.
fn verify_only_member(plan: &RestorePlan, selection: &RestoreSelection<'_>) -> Option<Text> {
    let source = selection.sources.members.first()?;
    // This is how the operator declines, if `verify` cannot read the snapshot.
    if plan.apply.allow_unordered == Some(true) {
        return None;
    }
    // Ask for `replace` first, so that it is offered even if `verify` cannot read the snapshot.
    if !plan.can_apply_once_detached() {
        return None;
    }
    if selection.sources.expected.len() > 1 || source.verification().is_some() {
        return None;
    }
    let slot = source.snapshot.to_managed()?.slot;
    Some(text![
        "The snapshot has not been verified, so etcd may not start from it. To verify it first, ",
        Remedy::send(verify_event(&plan.etcd_cluster, slot))
    ])
}
