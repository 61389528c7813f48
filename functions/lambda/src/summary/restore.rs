//! The summary of a plan, an apply and an undo.

use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::restore::{Acceptance, Event, Mode, Outcome, Response, RestoreResult};
use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::warning::{WarningType, caution};

use super::events::{list_event, plan_event, suggested_verify};
use super::{status, with_urgent_warnings, with_way_to_replaced_data};

/// `asked` is the event that has led to the response.
pub(crate) fn of(response: &Response, asked: &Event) -> Summary {
    let result = match response {
        Response::Restore(result) => result,
        Response::List(list) => return status::of_list(list),
    };
    let is_accepted = result.acceptance.as_ref().is_none_or(Acceptance::is_ok);
    match result.outcome {
        Outcome::Planned => planned(result, asked),
        _ if !is_accepted => Summary::new(format!(
            "Done, but {} would not start correctly with these volumes. Start no node before you \
             have corrected that.",
            etcd_cluster(result)
        )),
        Outcome::Applied | Outcome::Interrupted => applied(result),
        Outcome::Undone => undone(result),
    }
}

/// `main of k8s.example.com`
fn etcd_cluster(result: &RestoreResult) -> String {
    format!("{} of {}", result.etcd_cluster, result.cluster)
}

fn source(result: &RestoreResult) -> String {
    match result.recovery_point {
        Some(point) => point.to_string(),
        None => "the named snapshots".to_owned(),
    }
}

fn is_refused_for(result: &RestoreResult, kind: RefusalKind) -> bool {
    result.refusals.iter().any(|refusal| refusal.kind == kind)
}

fn warns_of(result: &RestoreResult, kind: WarningType) -> bool {
    result.warnings.iter().any(|warning| warning.kind == kind)
}

fn planned(result: &RestoreResult, asked: &Event) -> Summary {
    let same_plan = Event {
        mode: Some(Mode::Plan),
        ..asked.clone()
    };
    let (etcd, source) = (etcd_cluster(result), source(result));
    if result.refusals.is_empty() && asked.cut_over == Some(false) {
        return Summary::new(format!(
            "Ready: volumes for inspecting {etcd} can be made from {source}. Send the event under \
             `apply` to the function restore. No node has to stop."
        ))
        .with_plan(same_plan);
    }
    if is_refused_for(result, RefusalKind::RestoreInProgress) {
        return Summary::new(format!(
            "Refused: another restore of {etcd} is not finished. To see how it goes on, send the \
             event under `plan` to the function plan."
        ))
        .with_plan(list_event(&result.cluster, &result.etcd_cluster));
    }

    let verdict = if result.refusals.is_empty() {
        format!("Ready: {etcd} can be restored to {source}, which loses all later writes.")
    } else {
        format!("Refused: {etcd} cannot be restored to {source} yet.")
    };
    let mut summary = Summary::new(match caution(&result.warnings) {
        Some(caution) => format!("{caution} {verdict}"),
        None => verdict,
    });

    if let Some(summary) = with_way_to_replaced_data(&summary, &result.warnings) {
        return summary.and(if result.apply.is_some() {
            "If you do want this point, stop the control-plane nodes before you send `apply`."
        } else {
            "If you do want this point, follow `refusals`."
        });
    }
    summary = with_urgent_warnings(summary, &result.warnings);
    if warns_of(result, WarningType::WritesLost) {
        summary = summary.and(
            "A surviving member probably has newer data, from which `recover` can let \
             an etcd 3 continue.",
        );
    }
    if let Some(newer) = suggested_verify(result.next_steps.iter().map(|step| &step.what)) {
        summary = summary
            .and("For a newer point, first send the event under `verify` to the function verify.")
            .with_verify(newer);
    } else if warns_of(result, WarningType::NewerPointPassedOver) {
        summary = summary.and("This is not the newest point.");
    }
    match &result.apply {
        Some(apply) => summary.and(how_to_apply(apply)).with_plan(same_plan),
        None => with_way_on(summary, result, same_plan),
    }
}

fn how_to_apply(apply: &Event) -> &'static str {
    let is_later_stage = apply.stage.is_some_and(|stage| stage > 1);
    if is_later_stage {
        "When the members of the first stage are healthy, send the event under `apply` to the \
         function restore."
    } else {
        "Stop the control-plane nodes as `next_steps` says, and only then send the event under \
         `apply` to the function restore."
    }
}

/// Adds what leads from a refused plan to a better one. It never suggests an `allow_…` field, and
/// has the nodes stopped only when nothing else is in the way.
fn with_way_on(mut summary: Summary, result: &RestoreResult, same_plan: Event) -> Summary {
    let mut refusals = result.refusals.iter();
    if refusals.all(|refusal| refusal.kind == RefusalKind::VolumeAttached) {
        return summary
            .and(
                "Its volumes are attached. Stop the control-plane nodes as `next_steps` says, and \
                 then send the event under `plan` to the function plan.",
            )
            .with_plan(same_plan);
    }
    // Any other refused plan has steps only if lost members can join a quorum.
    if !result.next_steps.is_empty() {
        summary = summary.and(
            "A lost member needs no restore while the others are a quorum: replace it as \
             `next_steps` says.",
        );
    }

    let is_own_snapshot = same_plan.snapshot.is_some()
        && result.recovery_point.is_some()
        && same_plan.allow_foreign != Some(true)
        && !is_refused_for(result, RefusalKind::Foreign);
    if is_own_snapshot && is_refused_for(result, RefusalKind::MemberRollback) {
        let whole_point = plan_event(&result.cluster, &result.etcd_cluster, result.recovery_point);
        let other_wishes = Event {
            snapshot: None,
            member: None,
            zone: None,
            ..same_plan
        };
        return summary
            .and(
                "One member must not go back alone. To restore this snapshot with those of the \
                 other members, send the event under `plan` to the function plan.",
            )
            .with_plan(whole_point.or(other_wishes));
    }

    if let Some(unread) = suggested_verify(result.refusals.iter().map(|refusal| &refusal.message)) {
        return summary
            .and(
                "Send the event under `verify` to the function verify, and then this response's \
                 `plan` to the function plan.",
            )
            .with_verify(unread)
            .with_plan(same_plan);
    }

    if same_plan.replace != Some(true) && is_refused_for(result, RefusalKind::MemberClaimed) {
        return summary
            .and(
                "Members still have volumes. To give up the data on these, send the event under \
                 `plan` to the function plan.",
            )
            .with_plan(Event {
                replace: Some(true),
                ..same_plan
            });
    }
    summary.and("`refusals` says why, and what to do.")
}

fn applied(result: &RestoreResult) -> Summary {
    let (etcd, source) = (etcd_cluster(result), source(result));
    // Only volumes for inspection have no stages.
    let (Some(stage), Some(stages)) = (result.stage, result.of_stages) else {
        return Summary::new(format!("The volumes for inspecting {etcd} are ready."));
    };
    let mut summary = Summary::new(if result.then.is_some() {
        format!("Stage {stage} of {stages} of {etcd} is done.")
    } else {
        format!("Restored: the volumes of {etcd} are back to {source}.")
    });
    summary = summary.and(if stage == 1 {
        "Restore any other lost etcd cluster, and then start the control-plane nodes as \
         `next_steps` says."
    } else {
        "Finish with `next_steps`."
    });
    if result.then.is_some() {
        summary =
            summary.and("When etcd is healthy, send the event under `then` to this function.");
    }
    summary.and("Save `undo`, and send it only while the nodes are stopped.")
}

fn undone(result: &RestoreResult) -> Summary {
    let etcd = etcd_cluster(result);
    let mut members = result.members.iter();
    if members.all(|member| member.old_volume.is_some()) {
        return Summary::new(format!(
            "Undone: {etcd} has its old volumes again. Follow `next_steps`."
        ));
    }
    Summary::new(format!(
        "Undone: not every member of {etcd} has a volume, as before the restore. Before you start \
         nodes or run kops, send the event under `plan` to the function plan."
    ))
    .with_plan(list_event(&result.cluster, &result.etcd_cluster))
}
