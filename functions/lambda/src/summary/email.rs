//! The email sent when a recovery execution finishes.

use etcd_backup_contract::advice::{CopyableCommand, MessageBlock, Part, Remedy, Text};
use etcd_backup_contract::notification::Notice;
use etcd_backup_contract::recover::{Event, Mail, Outcome, Response, Way};
use etcd_backup_contract::{links, text};
use etcd_backup_operations::aws::links::DocsBaseUrl;
use jiff::Timestamp;

use super::recover::describe_new_data;

/// SNS requires a subject of fewer than 100 characters.
const MAX_SUBJECT_CHARS: usize = 99;
/// Maximum length of the email body before the link to the execution page, which has the full
/// result.
const MAX_BODY_CHARS: usize = 12_000;

pub(crate) fn compose(
    response: &Response,
    docs: &DocsBaseUrl,
    dashboard: &str,
    now: Timestamp,
) -> Mail {
    let prefix = match response.outage() {
        Some(outage) => outage.describe(),
        None => subject_prefix(response).to_owned(),
    };
    let subject = format!("{prefix}: {}", response.cluster);
    let refusals = response.refusals.iter().map(|refusal| &refusal.message);
    let reasons: Vec<&Text> = refusals.chain(&response.stopped).collect();
    let mut paragraphs = Vec::new();
    if let Some(first) = reasons.first() {
        paragraphs.push(text!["{subject}."]);
        if response.outage().is_none() {
            paragraphs.push(text!["Cause: ", Notice::new(&subject, first).cause]);
        }
    } else {
        paragraphs.push(response.completion_headline(now));
    }
    if !dashboard.is_empty() {
        paragraphs.push(text!["Dashboard: {dashboard}"]);
    }

    paragraphs.extend(response.nodes.as_ref().map(|nodes| nodes.describe().into()));
    for reason in reasons {
        paragraphs.push(text!["Details: ", reason]);
    }
    if matches!(response.outcome, Outcome::Recovered | Outcome::Undone) {
        paragraphs.extend(describe_result(response, now));
    }
    for warning in &response.warnings {
        paragraphs.push(text!["Warning: ", &warning.message]);
    }
    if !response.next_steps.is_empty() {
        paragraphs.push("Next steps:".into());
    }
    for step in response.next_steps.iter() {
        paragraphs.push(text!["- ", step.full_text()]);
    }
    let lines: Vec<String> = paragraphs
        .iter()
        .map(|paragraph| render_paragraph(paragraph, docs))
        .collect();
    let mut message: String = lines.join("\n\n").chars().take(MAX_BODY_CHARS).collect();
    if let Some(execution) = &response.execution {
        message.push_str("\n\nFull result: ");
        message.push_str(&execution.link);
    }
    Mail {
        subject: subject.chars().take(MAX_SUBJECT_CHARS).collect(),
        message,
    }
}

fn describe_result(response: &Response, now: Timestamp) -> Vec<Text> {
    if let Some(replacement) = &response.replacement {
        return vec![replacement.describe_result()];
    }
    let mut paragraphs = vec![describe_new_data(response, now).into()];
    paragraphs.extend(describe_unconfirmed_members(response));
    paragraphs.push(response.describe_downtime_and_health());
    paragraphs
}

/// Renders a paragraph with each command on its own line.
fn render_paragraph(paragraph: &Text, docs: &DocsBaseUrl) -> String {
    let mut lines = Vec::new();
    for block in paragraph.blocks(to_copyable) {
        let line = match block {
            MessageBlock::Paragraph(text) => docs.render_message(&text),
            MessageBlock::Command(command) => format!("    {command}"),
        };
        // Replace control characters, so that external text such as AWS error messages cannot
        // inject lines.
        lines.push(line.replace(char::is_control, " "));
    }
    lines.join("\n")
}

/// Returns a message part as a command that the reader can copy. A suggested recovery is shown as a
/// Lambda event, because the recovery that this email reports ran in the deployed stack, and the
/// reader may not have the CLI.
fn to_copyable(part: &Part) -> Option<CopyableCommand> {
    let Part::Do(Remedy::Recover(flags)) = part else {
        return CopyableCommand::from_part(part);
    };
    Some(CopyableCommand {
        intro: "send this event to the `recover` function".to_owned(),
        line: Event::from((**flags).clone()).to_string(),
    })
}

fn subject_prefix(response: &Response) -> &'static str {
    if response.replacement.is_some() {
        return match response.outcome {
            Outcome::Recovered => "etcd member replaced",
            Outcome::Refused => "etcd member replacement NOT started",
            _ => "etcd member replacement STOPPED",
        };
    }
    match (response.outcome, response.way) {
        (Outcome::Refused, Way::Forward) => "etcd recovery NOT started",
        (Outcome::Refused, Way::Back) => "Undo of etcd recovery NOT started",
        (Outcome::Stopped, Way::Forward) => "etcd recovery STOPPED",
        (Outcome::Stopped, Way::Back) => "Undo of etcd recovery STOPPED",
        (Outcome::Withdrawn, _) => "etcd recovery withdrawn",
        _ if response.is_success() => "etcd is running again",
        _ => "NOT all etcd members are confirmed running",
    }
}

fn describe_unconfirmed_members(response: &Response) -> Vec<Text> {
    let mut sentences = Vec::new();
    for etcd in &response.etcd_clusters {
        if let Some(members) = &etcd.unproven
            && !members.is_empty()
        {
            let (name, members) = (&etcd.etcd_cluster, members.join(", "));
            sentences.push(text![
                "First check that these members of {name} are running: {members} (",
                links::ETCDCTL_ON_NODE,
                "). Replace any that cannot start (",
                links::ONE_MEMBER_LOST,
                ")."
            ]);
        }
    }
    sentences
}
