//! Decides what the operator should do next, where that is not simply to follow the steps.
//!
//! Following suggestions always ends. Each one verifies a point, selects an earlier one, adds
//! decisions to the event, or moves on to another etcd cluster.

use etcd_backup_contract::advice::{Remedy, Request, Text, enabled_flag};
use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::restore::Mode;
use etcd_backup_contract::warning::earlier_data_advice;
use etcd_backup_contract::{field, humanize, text};

use super::context::RestoreContext;
use super::correction::corrected_plan;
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
    repair_instead(plan, context)
        .or_else(|| earlier_data_advice(&plan.warnings))
        .or_else(|| verify_first(plan, selection))
        .or_else(|| corrected_plan(plan, context))
}

fn after_apply(plan: &RestorePlan, others: &OtherEtcdClusters) -> Option<Text> {
    if !plan.cut_over {
        return None;
    }
    if plan.stage == 1
        && let Some(advice) = others.next_plan()
    {
        return Some(advice);
    }
    if plan.next_stage.is_some() {
        return None;
    }
    others.next_stage()
}

/// Advises against a rollback if a quorum still has the latest data.
fn repair_instead(plan: &RestorePlan, context: &RestoreContext<'_>) -> Option<Text> {
    let health = context.members.as_ref()?;
    let lost = &health.names() - &health.survivors();
    if context.request.replace || lost.is_empty() || health.needs_recovery() {
        return None;
    }
    let names = humanize::members(&lost);
    let mut advice = text![
        "Do not restore: the other members are enough for quorum, and have newer data than any \
         snapshot. Replace {names} instead. Only a deliberate rollback needs ",
        enabled_flag(field!(restore.replace))
    ];
    if let Some(offer) = context.shared_nodes()?.replacement_offer() {
        advice.push(text![". ", offer]);
    } else if plan.replacement_steps.is_empty() {
        advice.push(text![
            ". For the replacement's steps, ",
            Remedy::send(plan.etcd_cluster.event(Mode::List))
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
    if selection.sources.expected.len() > 1 || source.verification().is_some() {
        return None;
    }
    let slot = source.snapshot.to_managed()?.slot;
    Some(text![
        "The snapshot has not been verified, so etcd may not start from it. To verify it first, ",
        Remedy::send(verify_event(&plan.etcd_cluster, slot))
    ])
}
