//! The summary of a plan, an apply and an undo.

use etcd_backup_contract::advice::{Part, Remedy, Request, Text, join, merge_messages};
use etcd_backup_contract::restore::{
    Event, Mode, NextAction, Outcome, ResolvedRequest, Response, RestoreResult,
};
use etcd_backup_contract::summary::READ_WARNINGS;
use etcd_backup_contract::summary::{Summary, single_suggested_recovery};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::WarningType;
use jiff::Timestamp;

use super::events::with_suggestion;
use super::status;
use crate::model::point::time_limit::with_absolute_times;

/// The most words in a plan's summary, unless it takes more to name the data that would be lost. An
/// operator in an outage reads no more.
const MAX_PLAN_WORDS: usize = 80;

/// The gist of each warning that is a reason not to stop any node.
const URGENT_CAUTIONS: [(WarningType, &str); 1] = [(
    WarningType::OtherHistory,
    "Two regions have data, and this may be stale.",
)];

/// The gist of each other warning that may be a reason not to apply a plan.
const CAUTIONS: [(WarningType, &str); 5] = [
    (
        WarningType::MembersContradict,
        "A restored member's database has diverged.",
    ),
    (
        WarningType::VolumeReplaced,
        "kops has created blank volumes, on which etcd may have run.",
    ),
    (
        WarningType::NoProgress,
        "A restore will not fix stalled writes.",
    ),
    (
        WarningType::VotersMissing,
        "Without its missing voters, etcd may not elect a leader.",
    ),
    (
        WarningType::VolumeTagsUnclear,
        "An inherited tag marks a new volume for cleanup.",
    ),
];

/// Summarizes a restore response, given the event that produced it.
#[must_use]
pub fn summarize(response: &Response, event: &Event, now: Timestamp) -> Summary {
    let result = match response {
        Response::Restore(result) => result,
        Response::List(list) => return status::summarize_list(list).with_left_out(&list.left_out),
    };
    let mut summary = Summary::new(format!("{}.", result.headline(now).text.as_str()));
    if result.outcome == Outcome::Planned {
        let event = with_absolute_times(event.clone(), now);
        summary.plan = plan_again(result, &ResolvedRequest::from_plan(&event, result));
        return summarize_plan(summary, result);
    }
    if result.undo.is_some() {
        summary = summary.with_sentence("Save this response, which has the `undo` event.");
    }
    with_next_action(summary, result)
}

/// Adds the next action to a plan's headline, and between them as much as fits.
fn summarize_plan(mut summary: Summary, result: &RestoreResult) -> Summary {
    // One recovery covers all etcd clusters that have lost quorum.
    let recovery = result
        .parts()
        .find_map(|part| single_suggested_recovery(losses(result, part)));
    summary.recover = recovery.cloned();
    let words = |text: &str| text.split_whitespace().count();
    let limit = MAX_PLAN_WORDS - words(READ_WARNINGS);
    let is_too_long = words(&with_next_action(summary.clone(), result).sentences) > limit;
    let finish = if is_too_long {
        with_pointer_to_next_action
    } else {
        with_next_action
    };
    let room = limit.saturating_sub(words(&finish(summary.clone(), result).sentences));
    let fits = |shown: &[String], sentence: &str| words(&shown.join(" ")) + words(sentence) <= room;

    let mut urgent = gists(result, &URGENT_CAUTIONS);
    urgent.extend(result.of_each_part(|part| {
        let highlights = &part.highlights;
        let reasons = [&highlights.other_history, &highlights.split_zones];
        reasons.into_iter().flatten().cloned().collect()
    }));
    let add_fitting = |shown: &mut Vec<String>, sentences: Vec<String>| {
        for sentence in sentences {
            if fits(shown, &sentence) {
                shown.push(sentence);
            }
        }
    };
    let mut shown = Vec::new();
    add_fitting(&mut shown, urgent);
    shown.extend(lost_data(result));
    add_fitting(&mut shown, Vec::from_iter(result.describe_dry_run()));
    add_fitting(&mut shown, lesser_cautions(result));
    let state = result.describe_states().filter(|state| fits(&shown, state));
    for sentence in state.iter().chain(&shown) {
        summary = summary.with_sentence(sentence);
    }
    finish(summary, result)
}

/// Returns the messages about newer data on volumes that this part of the restore would discard.
fn losses<'a>(
    result: &'a RestoreResult,
    part: &'a RestoreResult,
) -> impl Iterator<Item = &'a Text> {
    let warnings = result.warnings.iter();
    warnings
        .filter(|warning| warning.kind.is_about_lost_writes())
        .filter(|warning| {
            warning
                .etcd_cluster
                .as_ref()
                .is_none_or(|name| *name == part.etcd_cluster)
        })
        .map(|warning| &warning.message)
}

pub(super) fn quote(loss: &Text) -> String {
    format!("Warning: {}.", loss.first_step().as_str())
}

fn gists(result: &RestoreResult, table: &[(WarningType, &str)]) -> Vec<String> {
    let found = table
        .iter()
        .filter(|(kind, _)| result.warnings.iter().any(|warning| warning.kind == *kind));
    found.map(|(_, caution)| (*caution).to_owned()).collect()
}

/// Returns whether the suggestion already says what is wrong with this plan's data.
fn is_about_other_data(result: &RestoreResult) -> bool {
    result.suggests_other_data() || result.suggestion.iter().any(Text::is_question)
}

/// Names the data that the plan would lose, leave out, or restore although it is later than the
/// requested time. No limit on words applies to it.
pub(super) fn lost_data(result: &RestoreResult) -> Vec<String> {
    let on_volumes = result.parts().flat_map(|part| losses(result, part));
    let on_volumes = on_volumes.filter(|loss| is_about_volume(loss));
    let on_volumes = merge_messages(on_volumes.map(Text::first_step), |loss| loss);
    let mut sentences: Vec<String> = on_volumes.iter().map(quote).collect();
    let unverified: Vec<_> = result
        .parts()
        .flat_map(|part| &part.highlights.unverified)
        .collect();
    if !unverified.is_empty() {
        let volumes = join(unverified);
        sentences.push(format!(
            "New volumes have not been verified: {volumes}. If the cluster works, back up instead."
        ));
    }
    sentences.extend(result.highlights.others.clone());
    sentences.extend(result.of_each_part(|part| skipped_data(result, part)));
    sentences
}

fn skipped_data(result: &RestoreResult, part: &RestoreResult) -> Vec<String> {
    let mut sentences = Vec::new();
    // A suggestion of other data says why.
    if !result.advises_against(part) && !result.suggestion.iter().any(Text::is_question) {
        sentences.extend(part.highlights.late_start.clone());
        sentences.extend(result.describe_newer_data(part));
        sentences.extend(part.highlights.skipped.clone());
        sentences.extend(part.highlights.newer_in_store.clone());
    }
    let kept_by_event = losses(result, part).filter(|it| !is_about_volume(it) && !offers_undo(it));
    let kept_by_event = merge_messages(kept_by_event.map(Text::first_step), |loss| loss);
    sentences.extend(kept_by_event.iter().map(quote));
    sentences
}

/// Returns the other reasons not to apply a plan, most important first.
fn lesser_cautions(result: &RestoreResult) -> Vec<String> {
    let mut cautions = Vec::new();
    let mut highlights = result.parts().map(|part| &part.highlights);
    if highlights.all(|it| it.newer.is_none() && it.skipped.is_none()) {
        let skipped = (
            WarningType::NewerPointPassedOver,
            "Newer snapshots were skipped.",
        );
        cautions.extend(gists(result, &[skipped]));
    }
    cautions.extend(result.of_each_part(|part| {
        let undos = losses(result, part).filter(|loss| offers_undo(loss));
        undos.map(quote).collect()
    }));
    if !is_about_other_data(result) {
        let replaced = (
            WarningType::DataReplaced,
            "Earlier points may have different data.",
        );
        cautions.extend(gists(result, &[replaced]));
    }
    cautions.extend(gists(result, &CAUTIONS));
    cautions
}

/// Returns whether the data is on a volume that a command or a recovery would keep. There may be one
/// such message for each member.
fn is_about_volume(message: &Text) -> bool {
    message.requests().next().is_none() && !offers_undo(message)
}

/// An undo brings back writes that a restore has already discarded.
fn offers_undo(message: &Text) -> bool {
    message.parts().any(|part| match part {
        Part::Do(Remedy::Recover(flags)) => flags.undo,
        Part::Do(Remedy::Send(request)) => {
            matches!(&**request, Request::Restore(event) if event.mode == Some(Mode::Undo))
        }
        _ => false,
    })
}

/// Refers to advice that is too long for a summary.
fn with_pointer_to_next_action(summary: Summary, result: &RestoreResult) -> Summary {
    let NextAction::Suggestion(advice) = result.next_action() else {
        return summary.with_sentence("Decide between the options in `refusals`.");
    };
    if advice.is_question() {
        return with_suggestion(summary, advice);
    }
    let send = advice
        .requests()
        .next()
        .map(|request| text!["Then ", Remedy::send(request.clone())]);
    with_suggestion(summary, &text!["Read `suggestion` first"].and(send))
}

/// Returns the event with which the operator plans again: to check policies, after stopping the
/// nodes, or after verifying a point.
fn plan_again(result: &RestoreResult, request: &ResolvedRequest) -> Option<Event> {
    match result.next_action() {
        NextAction::Steps(_) => Some(request.plan()),
        NextAction::Suggestion(advice) if advice.is_question() => None,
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
        NextAction::Steps(Some(Remedy::AskRestore)) => summary.with_sentence(
            "Stop no node yet, and fix the cause that `warnings` names. To check again, \
             send the event under `plan` to the `restore` function.",
        ),
        NextAction::Steps(Some(Remedy::Apply)) if result.parts().any(|part| part.nodes_running) => {
            summary.with_sentence(
                "First follow `next_steps` to stop the control-plane nodes that are still \
                 running. Only then send the event under `apply` to the `restore` function.",
            )
        }
        NextAction::Steps(Some(Remedy::Apply)) => summary.with_sentence(
            "Follow `next_steps` in order, and only then send the event under `apply` to the \
             `restore` function.",
        ),
        NextAction::Steps(Some(Remedy::NextStage)) => summary.with_sentence(
            "Follow `next_steps` to start the nodes. Only when the first-stage members are \
             healthy, send the event under `then` to the `restore` function.",
        ),
        NextAction::Steps(Some(_)) => {
            let is_joined = !result.highlights.joining.is_empty();
            let purpose = if is_joined {
                ", to plan them together"
            } else {
                ""
            };
            let stop = if result.is_healthy_rollback() {
                "Unless this is a rehearsal, follow `next_steps` to stop the control-plane nodes, \
                 which takes the API down"
            } else {
                "Follow `next_steps` to stop the control-plane nodes"
            };
            summary.with_sentence(&format!(
                "{stop}. Then send the event under `plan` to the `plan` function{purpose}."
            ))
        }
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
