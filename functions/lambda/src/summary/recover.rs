//! The summary of a recovery's plan, of its start, and of its end.

use etcd_backup_contract::recover::{Outcome, Response};
use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::warning::caution;
use jiff::Timestamp;

use super::events::suggested_recoveries;
use super::with_urgent_warnings;

pub(crate) fn of(response: &Response, now: Timestamp) -> Summary {
    let cluster = &response.cluster;
    let summary = match response.outcome {
        Outcome::Planned => planned(response, now),
        Outcome::Waiting => Summary::new(format!(
            "Waiting: to judge what has survived of {cluster}, the function needs a probe (a \
             temporary snapshot), which is not completed yet. Send the same event again."
        )),
        Outcome::Started => Summary::new(format!(
            "Started: the stack carries out the plan for {cluster}, and you can close this page. \
             The end goes to the stack's alarm topic."
        )),
        Outcome::Running => {
            let phase = response.phase.as_deref().unwrap_or_default();
            Summary::new(format!(
                "Running: the execution for {cluster} is in this phase: {phase}."
            ))
        }
        Outcome::Refused => refused(response),
        Outcome::Stopped => Summary::new(format!(
            "Stopped: the execution for {cluster} has not finished its work. `stopped` says why, \
             and `next_steps` how to go on."
        )),
        Outcome::Recovered | Outcome::Undone | Outcome::Withdrawn => {
            Summary::new(response.headline_of_end(now).as_str())
                .and("`next_steps` has what is left to do.")
        }
    };
    match &response.nodes {
        Some(nodes) => summary.and(&nodes.in_words()),
        None => summary,
    }
}

/// It has all that the terminal shows before it asks, because `apply` asks nothing.
fn planned(response: &Response, now: Timestamp) -> Summary {
    let lead = if caution(&response.warnings).is_some() {
        "Check first:"
    } else {
        "Ready:"
    };
    let mut summary = Summary::new(lead)
        .and(&response.headline_of_proposal(now))
        .and(&new_data(response, now))
        .and(&response.consequences(now));
    summary = with_urgent_warnings(summary, &response.warnings);
    if let Some(groups) = response.groups_found_at_zero() {
        summary = summary.and(&format!("{groups}."));
    }
    summary.and(if response.apply.is_some() {
        "To start, send the event under `apply` to this function."
    } else {
        "This dry run changed nothing. For a plan that can start, leave out `dry_run`."
    })
}

/// A sentence for each etcd cluster that gets other data.
pub(crate) fn new_data(response: &Response, now: Timestamp) -> String {
    let verb = if response.outcome == Outcome::Planned {
        "gets"
    } else {
        "has"
    };
    let mut sentences = Vec::new();
    for etcd in &response.etcd_clusters {
        if let Some(data) = etcd.new_data(response.way, now) {
            sentences.push(format!("{} {verb} the data of {data}.", etcd.etcd_cluster));
        }
    }
    sentences.join(" ")
}

fn refused(response: &Response) -> Summary {
    let cluster = &response.cluster;
    let summary = Summary::new(format!(
        "Refused: this has begun nothing in {cluster}. `refusals` says why, and what to do."
    ));
    let messages = response.refusals.iter().map(|refusal| &refusal.message);
    // Among several, only the operator can choose.
    match suggested_recoveries(messages)[..] {
        [only] => summary
            .and("The event that it names is under `recover`.")
            .with_recover(only.clone()),
        _ => summary,
    }
}
