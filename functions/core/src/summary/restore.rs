//! The summary of a plan, an apply and an undo.

use etcd_backup_contract::advice::{Remedy, Request};
use etcd_backup_contract::restore::{
    Event, NextAction, Outcome, ResolvedRequest, Response, RestoreResult,
};
use etcd_backup_contract::summary::{Summary, single_suggested_recovery};
use etcd_backup_contract::warning::{UNVERIFIED_VOLUMES_CAUTION, WarningType};
use jiff::Timestamp;

use super::events::with_suggestion;
use super::status;
use crate::model::point::time_limit::with_absolute_times;

/// The gist of each warning that may be a reason not to apply a plan.
const CAUTIONS: [(WarningType, &str); 9] = [
    (WarningType::VolumesUnread, UNVERIFIED_VOLUMES_CAUTION),
    (
        WarningType::TimeInFuture,
        "`at` is in the future: check the time zone, which is UTC by default.",
    ),
    (
        WarningType::NewerPointPassedOver,
        "Newer snapshots were skipped.",
    ),
    (
        WarningType::DataReplaced,
        "Earlier points have different data.",
    ),
    (
        WarningType::VolumeReplaced,
        "kops has created blank volumes, on which etcd may have run.",
    ),
    (
        WarningType::NoProgress,
        "etcd has stopped writing, which a restore will not fix.",
    ),
    (
        WarningType::VotersMissing,
        "etcd is missing voters, so it may not elect a leader.",
    ),
    (
        WarningType::VolumeTagsUnclear,
        "An inherited tag marks a new volume for cleanup.",
    ),
    (
        WarningType::ApplyWouldFail,
        "EC2 would deny this restore, so do not stop any node yet.",
    ),
];

/// Summarizes a restore response, given the event that produced it.
#[must_use]
pub fn summarize(response: &Response, event: &Event, now: Timestamp) -> Summary {
    let result = match response {
        Response::Restore(result) => result,
        Response::List(list) => return status::summarize_list(list),
    };
    let mut summary = Summary::new(format!("{}.", result.headline(now).text.as_str()));
    if result.outcome == Outcome::Planned {
        if let Some(diagnosis) = &result.diagnosis {
            summary = summary.with_sentence(diagnosis);
        }
        for warning in &result.warnings {
            if warning.kind == WarningType::WritesLost {
                summary.recover = single_suggested_recovery([&warning.message]).cloned();
                summary = summary
                    .with_sentence("Warning:")
                    .with_advice(&warning.message.first_step());
            }
        }
        for (kind, caution) in CAUTIONS {
            if result.warnings.iter().any(|warning| warning.kind == kind) {
                summary = summary.with_sentence(caution);
            }
        }
        let event = with_absolute_times(event.clone(), now);
        summary.plan = plan_again(result, &ResolvedRequest::from_plan(event, result));
    }
    if result.undo.is_some() {
        summary = summary.with_sentence("Save this response, which has the `undo` event.");
    }
    with_next_action(summary, result)
}

/// Returns the event with which the operator plans again: to check policies, after stopping the
/// nodes, or after verifying a point.
fn plan_again(result: &RestoreResult, request: &ResolvedRequest) -> Option<Event> {
    match result.next_action() {
        NextAction::Steps(_) => Some(request.plan()),
        NextAction::Suggestion(advice) => match advice.requests().next() {
            Some(Request::Verify(verify)) => Some(request.plan_after(verify)),
            _ => result.apply.is_some().then(|| request.plan()),
        },
        NextAction::Decide(_) | NextAction::FixVolumes => None,
    }
}

fn with_next_action(summary: Summary, result: &RestoreResult) -> Summary {
    match result.next_action() {
        NextAction::Suggestion(advice)
            if advice.requests().next().is_none()
                && result.apply.is_none()
                && !result.next_steps.is_empty() =>
        {
            summary
                .with_advice(advice)
                .with_sentence("See `next_steps`.")
        }
        NextAction::Suggestion(advice) => with_suggestion(summary, advice),
        NextAction::Steps(Some(Remedy::Apply)) => summary.with_sentence(
            "Follow `next_steps` in order. They say when to send the event under `apply` to the \
             `restore` function.",
        ),
        NextAction::Steps(Some(Remedy::NextStage)) => summary.with_sentence(
            "Follow `next_steps` to start the nodes. Only when the first-stage members are \
             healthy, send the event under `then` to the `restore` function.",
        ),
        NextAction::Steps(Some(_)) => summary.with_sentence(
            "The restore would lose all later writes. Follow `next_steps` to stop the \
             control-plane nodes. Then send the event under `plan` to the `plan` function.",
        ),
        NextAction::Steps(None) => summary.with_sentence("Follow `next_steps` in order."),
        // Each option has its own event, and a summary names at most one.
        NextAction::Decide(refusal) if refusal.message.requests().next().is_some() => {
            summary.with_sentence("Decide between the options in `refusals`.")
        }
        NextAction::Decide(refusal) => {
            let summary = summary
                .with_sentence("Decide how to continue:")
                .with_advice(&refusal.message);
            if result
                .refusals
                .iter()
                .all(|other| other.kind == refusal.kind)
            {
                return summary;
            }
            summary.with_sentence("`refusals` lists what else is needed.")
        }
        NextAction::FixVolumes => summary.with_sentence("See `acceptance`."),
    }
}
