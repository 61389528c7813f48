//! The summary of a plan, an apply and an undo.

use etcd_backup_contract::advice::{Part, Remedy, Request, Text};
use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::restore::{Acceptance, Event, Mode, Outcome, Response, RestoreResult};
use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::verify;
use etcd_backup_contract::warning::WarningType;

use super::{plan_event, status};

/// `asked` is the event that has led to the response.
pub(in crate::lambda) fn of(response: &Response, asked: &Event) -> Summary {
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

    let mut summary = Summary::new(if result.refusals.is_empty() {
        format!("Ready: {etcd} can be restored to {source}, which loses all later writes.")
    } else {
        format!("Refused: {etcd} cannot be restored to {source} yet.")
    });
    let mut warnings = result.warnings.iter();
    if warnings.any(|warning| warning.kind == WarningType::WritesLost) {
        summary = summary.and(
            "A surviving member probably has newer data, which `etcd-backup recover` would keep.",
        );
    }
    if let Some(newer) = verify_event(result.next_steps.iter().map(|step| &step.what)) {
        summary = summary
            .and("For a newer point, first send the event under `verify` to the function verify.")
            .with_verify(newer);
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
fn with_way_on(summary: Summary, result: &RestoreResult, same_plan: Event) -> Summary {
    let kinds = || result.refusals.iter().map(|refusal| refusal.kind);
    if kinds().all(|kind| kind == RefusalKind::VolumeAttached) {
        return summary
            .and(
                "Its volumes are attached. Stop the control-plane nodes as `next_steps` says, and \
                 then send the event under `plan` to the function plan.",
            )
            .with_plan(same_plan);
    }

    let is_own_snapshot = same_plan.snapshot.is_some()
        && result.recovery_point.is_some()
        && same_plan.allow_foreign != Some(true)
        && kinds().all(|kind| kind != RefusalKind::Foreign);
    if is_own_snapshot && kinds().any(|kind| kind == RefusalKind::MemberRollback) {
        let whole_point = plan_event(&result.cluster, &result.etcd_cluster, result.recovery_point);
        return summary
            .and(
                "One member must not go back alone. To restore this snapshot with those of the \
                 other members, send the event under `plan` to the function plan.",
            )
            .with_plan(whole_point);
    }

    if let Some(unread) = verify_event(result.refusals.iter().map(|refusal| &refusal.message)) {
        return summary
            .and("First send the event under `verify` to the function verify.")
            .with_verify(unread);
    }

    if same_plan.replace != Some(true) && kinds().any(|kind| kind == RefusalKind::MemberClaimed) {
        return summary
            .and(
                "Members still have volumes. Only if these are blank, or etcd must go back in \
                 time, send the event under `plan` to the function plan.",
            )
            .with_plan(Event {
                replace: Some(true),
                ..same_plan
            });
    }
    summary.and("`refusals` says why, and what to do.")
}

/// The first event for `verify` that these texts suggest.
fn verify_event<'a>(texts: impl Iterator<Item = &'a Text>) -> Option<verify::Event> {
    for part in texts.flat_map(Text::parts) {
        if let Part::Do(Remedy::Send(request)) = part
            && let Request::Verify(event) = &**request
        {
            return Some(event.clone());
        }
    }
    None
}

fn applied(result: &RestoreResult) -> Summary {
    let (etcd, source) = (etcd_cluster(result), source(result));
    // Only volumes for inspection have no stages.
    let (Some(stage), Some(stages)) = (result.stage, result.of_stages) else {
        return Summary::new(format!("The volumes for inspecting {etcd} are ready."));
    };
    let verdict = if result.then.is_some() {
        format!(
            "Stage {stage} of {stages} of {etcd} is done. Start the control-plane nodes as \
             `next_steps` says, and when etcd is healthy, send the event under `then` to this \
             function."
        )
    } else if stage > 1 {
        format!("Restored: the volumes of {etcd} are back to {source}. Finish with `next_steps`.")
    } else {
        format!(
            "Restored: the volumes of {etcd} are back to {source}. Start the control-plane nodes \
             as `next_steps` says."
        )
    };
    Summary::new(verdict).and("Save `undo`, and send it only while the nodes are stopped.")
}

fn undone(result: &RestoreResult) -> Summary {
    let etcd = etcd_cluster(result);
    let mut members = result.members.iter();
    let verdict = if members.all(|member| member.old_volume.is_some()) {
        format!("Undone: {etcd} has its old volumes again.")
    } else {
        format!("Undone: members of {etcd} have no volume, as before the restore.")
    };
    Summary::new(verdict).and("Follow `next_steps`.")
}
