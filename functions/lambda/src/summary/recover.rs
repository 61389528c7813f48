//! Summarizes the plan, start and result of a recovery or member replacement.

use etcd_backup_contract::recover::{Outcome, Response, Way};
use etcd_backup_contract::summary::{Summary, single_suggested_recovery};
use etcd_backup_contract::warning::overwrite_caution;
use jiff::Timestamp;

use super::with_urgent_warnings;

pub(crate) fn summarize(response: &Response, now: Timestamp) -> Summary {
    let cluster = &response.cluster;
    let mut subject = response.operation_name();
    if let Some(first_letter) = subject.get_mut(..1) {
        first_letter.make_ascii_uppercase();
    }
    let mut summary = match response.outcome {
        Outcome::Planned => summarize_plan(response, now),
        Outcome::Waiting => Summary::new(format!(
            "Waiting for {} of {cluster}. Send the same event again in a minute.",
            response.describe_awaited_snapshots()
        )),
        Outcome::Started => Summary::new(format!(
            "{subject} of {cluster} started. You can close this page; the result will be sent to \
             the alarm topic."
        )),
        Outcome::Running => {
            let phase = response.phase.as_deref().unwrap_or_default();
            Summary::new(format!(
                "{subject} of {cluster} is running. Current phase: {phase}."
            ))
        }
        Outcome::Refused => summarize_refusal(response),
        Outcome::Stopped => {
            let reason = response.stopped.as_deref().unwrap_or_default();
            Summary::new(format!(
                "{subject} of {cluster} stopped: {reason}. See `next_steps`."
            ))
        }
        Outcome::Recovered | Outcome::Undone | Outcome::Withdrawn => {
            Summary::new(response.completion_headline(now).as_str())
                .with_sentence("Now follow `next_steps`.")
        }
    };
    if response
        .outage()
        .is_some_and(|outage| outage.needs_recovery)
        && let Some(recovery) =
            single_suggested_recovery(response.next_steps.iter().map(|step| &step.what))
    {
        summary = summary.with_recover(recovery.clone());
    }
    match &response.nodes {
        Some(nodes) => summary.with_sentence(&nodes.describe()),
        None => summary,
    }
}

/// Summarizes a plan. Includes everything that the CLI shows before its confirmation prompt,
/// because `apply` does not prompt.
fn summarize_plan(response: &Response, now: Timestamp) -> Summary {
    let lead = if overwrite_caution(&response.warnings).is_some() {
        "Check first:"
    } else {
        "Ready:"
    };
    let mut summary = Summary::new(lead).with_sentence(&response.proposal_headline(now));
    if response.replacement.is_none() {
        summary = summary.with_sentence(&describe_new_data(response, now));
    }
    summary = summary.with_sentence(&response.consequences(now));
    summary = with_urgent_warnings(summary, &response.warnings);
    if response.replacement.is_some() && !response.warnings.is_empty() {
        summary = summary.with_sentence("Read `warnings` before you start.");
    }
    if let Some(groups) = response.describe_stopped_groups() {
        summary = summary.with_sentence(&format!("{groups}."));
    }
    summary.with_sentence(if response.apply.is_some() {
        "To start, send the event under `apply` to this function."
    } else {
        "This dry run changed nothing. To get a plan that can be started, omit `dry_run`."
    })
}

/// Describes the data source of each etcd cluster whose data is replaced, one sentence each.
pub(crate) fn describe_new_data(response: &Response, now: Timestamp) -> String {
    let verb = if response.outcome == Outcome::Planned {
        "will use"
    } else {
        "uses"
    };
    let mut sentences = Vec::new();
    for etcd in &response.etcd_clusters {
        if let Some(data) = etcd.describe_new_data(response.way, now) {
            sentences.push(format!(
                "etcd {} {verb} the data from {data}.",
                etcd.etcd_cluster
            ));
        }
    }
    sentences.join(" ")
}

fn summarize_refusal(response: &Response) -> Summary {
    let cluster = &response.cluster;
    let mut summary = Summary::new(match (&response.replacement, response.way) {
        (Some(replacement), _) => {
            format!("Cannot replace member {} of {cluster}:", replacement.member)
        }
        (None, Way::Forward) => format!("Cannot recover {cluster}:"),
        (None, Way::Back) => format!("Cannot undo the recovery of {cluster}:"),
    });
    let messages: Vec<_> = response
        .refusals
        .iter()
        .map(|refusal| refusal.message.first_step())
        .collect();
    if let Some(first) = messages.first() {
        summary = summary.with_advice(first);
    }
    summary = summary.with_sentence("Nothing was changed. See `refusals` for details.");
    if !response.next_steps.is_empty() {
        summary = summary.with_sentence("`next_steps` says what to do instead.");
    }
    match single_suggested_recovery(&messages) {
        Some(recovery) => summary.with_recover(recovery.clone()),
        None => summary,
    }
}
