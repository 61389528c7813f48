//! The mail about the end of an execution.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::recover::{Mail, Outcome, Response, Way};
use etcd_backup_contract::{links, text};
use etcd_backup_operations::aws::links::Docs;
use jiff::Timestamp;

use super::recover::new_data;

/// SNS takes a subject of fewer than 100 characters.
const MOST_OF_SUBJECT: usize = 99;
/// The most characters before the link. The execution's page has the rest.
const MOST_OF_MESSAGE: usize = 12_000;

pub(crate) fn of(response: &Response, docs: &Docs, now: Timestamp) -> Mail {
    let subject = format!("{}: {}", verdict(response), response.cluster);
    let mut paragraphs = vec![match response.outcome {
        Outcome::Refused | Outcome::Stopped => text!["{subject}."],
        _ => response.headline_of_end(now),
    }];
    paragraphs.extend(response.nodes.as_ref().map(|nodes| nodes.in_words().into()));
    let refusals = response.refusals.iter().map(|refusal| &refusal.message);
    for why in refusals.chain(&response.stopped) {
        paragraphs.push(text!["Reason: ", why]);
    }
    if matches!(response.outcome, Outcome::Recovered | Outcome::Undone) {
        paragraphs.push(new_data(response, now).into());
        paragraphs.extend(unproven_members(response));
        paragraphs.push(response.outage_and_proof());
    }
    for warning in &response.warnings {
        paragraphs.push(text!["Warning: ", &warning.message]);
    }
    for step in response.next_steps.iter() {
        paragraphs.push(text!["- ", step.whole()]);
    }

    // What others have written, such as AWS's reasons, must not look like a paragraph of ours.
    let lines: Vec<String> = paragraphs
        .iter()
        .map(|paragraph| docs.in_message(paragraph).replace(char::is_control, " "))
        .collect();
    let mut message: String = lines.join("\n\n").chars().take(MOST_OF_MESSAGE).collect();
    if let Some(execution) = &response.execution {
        message.push_str("\n\nThe execution has the whole result: ");
        message.push_str(&execution.link);
    }
    Mail {
        subject: subject.chars().take(MOST_OF_SUBJECT).collect(),
        message,
    }
}

fn verdict(response: &Response) -> &'static str {
    match (response.outcome, response.way) {
        (Outcome::Refused, Way::Forward) => "The recovery of etcd has NOT begun",
        (Outcome::Refused, Way::Back) => "The undo of etcd's recovery has NOT begun",
        (Outcome::Stopped, Way::Forward) => "The recovery of etcd has STOPPED",
        (Outcome::Stopped, Way::Back) => "The undo of etcd's recovery has STOPPED",
        (Outcome::Withdrawn, _) => "The recovery of etcd is withdrawn",
        _ if response.is_success() => "etcd runs again",
        _ => "NOT all members of etcd are proven to run",
    }
}

fn unproven_members(response: &Response) -> Vec<Text> {
    let mut sentences = Vec::new();
    for etcd in &response.etcd_clusters {
        if let Some(members) = &etcd.unproven
            && !members.is_empty()
        {
            let (name, members) = (&etcd.etcd_cluster, members.join(", "));
            sentences.push(text![
                "First make sure that these members of {name} run: {members} (",
                links::ETCDCTL_ON_A_MASTER,
                "). Replace one that cannot start (",
                links::ONE_OF_THREE_MEMBERS_IS_LOST,
                ")."
            ]);
        }
    }
    sentences
}
