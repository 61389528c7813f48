//! Renders recovery plans and results.

use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::{links, text};
use etcd_backup_core::recover::{Change, EtcdClusterReport, Outcome, Response, Way};
use jiff::Timestamp;

use crate::command_line::CommandLine;
use crate::screen::{HeadlineTone, Screen, volume_count};

/// Renders any `recover` response. `current` is the command that produced it.
pub(super) fn render(
    response: &Response,
    current: &CommandLine,
    verbose: bool,
    now: Timestamp,
) -> Screen {
    match response.outcome {
        Outcome::Planned => {
            let mut screen = render_proposal(response, now);
            screen.command(dry_run_footer(response), current.clone());
            screen
        }
        Outcome::Refused => render_refusal(response, current, now),
        Outcome::Stopped => render_stopped(response),
        Outcome::Waiting | Outcome::Started | Outcome::Running => render_detached(response),
        Outcome::Recovered | Outcome::Undone | Outcome::Withdrawn => {
            render_finished(response, verbose, now)
        }
    }
}

fn dry_run_footer(response: &Response) -> String {
    if response.unchecked.is_empty() {
        return "All checks passed. This dry run changed nothing. To proceed".to_owned();
    }
    format!(
        "This dry run found no blockers and changed nothing. It could not check {}. The real run \
         checks that before it stops a node. To proceed",
        response.unchecked.join(", or ")
    )
}

/// Renders the plan for the operator to confirm.
pub(super) fn render_proposal(response: &Response, now: Timestamp) -> Screen {
    let mut screen = Screen::new(HeadlineTone::Attention, response.proposal_headline(now));
    add_consequences(&mut screen, response, now);
    screen
}

/// Appends each etcd cluster's data source, the data that will be lost, and the effect on the
/// nodes.
fn add_consequences(screen: &mut Screen, response: &Response, now: Timestamp) {
    if let Some(replacement) = &response.replacement {
        for paragraph in replacement.consequences() {
            screen.paragraph(paragraph);
        }
        screen.warn(&response.warnings);
        return;
    }
    let row = |etcd: &EtcdClusterReport| {
        let volumes = volume_count(etcd.volumes, etcd.members, etcd.change == Change::Restore);
        let data = etcd
            .describe_new_data(response.way, now)
            .unwrap_or_else(|| "its current volumes".to_owned());
        [etcd.etcd_cluster.clone(), volumes, data]
    };
    let has_new_volumes = response.began.is_some() || response.way == Way::Back;
    let volumes = if has_new_volumes {
        "OLD VOLUMES"
    } else {
        "VOLUMES"
    };
    screen.table(
        None,
        ["ETCD", volumes, "DATA SOURCE"],
        response.etcd_clusters.iter().map(row),
    );

    screen.paragraph(response.consequences(now));
    if let Some(groups) = response.describe_stopped_groups() {
        screen.paragraph(groups);
    }
    screen.warn(&response.warnings);
}

fn render_refusal(response: &Response, current: &CommandLine, now: Timestamp) -> Screen {
    let mut messages = response.refusals.iter().map(|refusal| &refusal.message);
    let first = messages.next().cloned().unwrap_or_default();
    let mut screen = Screen::new(HeadlineTone::Bad, text!["Refused: ", first]);
    for message in messages {
        screen.paragraph(text!["Also, ", message]);
    }

    if lacks_only_confirmation(response) {
        add_consequences(&mut screen, response, now);
        screen.command(
            "Nothing was changed. To proceed without confirmation",
            current.clone().switch(flag::YES),
        );
        return screen;
    }
    screen.warn(&response.warnings);
    if !response.next_steps.is_empty() {
        screen.steps(
            "Nothing was changed. Next steps",
            &response.next_steps,
            true,
        );
        screen.fallback_command(
            "To check the status",
            CommandLine::status(Some(&response.cluster)),
        );
        return screen;
    }
    match response.refusals.last().map(|refusal| refusal.kind) {
        Some(
            RefusalKind::NothingLost | RefusalKind::NothingToUndo | RefusalKind::MemberRollback,
        ) => {
            screen.fallback_command(
                "To check the status",
                CommandLine::status(Some(&response.cluster)),
            );
        }
        Some(RefusalKind::NoSuchRecoveryPoint) => {
            screen.fallback_command("To see the recovery points", CommandLine::new("list"));
        }
        Some(RefusalKind::NotConfirmed) => {
            screen.fallback_command("Nothing was changed. To try again", current.clone());
        }
        _ => screen.fallback_command(
            "Nothing was changed. After fixing the problem",
            current.clone(),
        ),
    }
    screen
}

/// Returns whether a refused plan was valid, but there was no terminal to confirm it.
fn lacks_only_confirmation(response: &Response) -> bool {
    let has_plan = match &response.replacement {
        Some(replacement) => !replacement.volumes.is_empty(),
        None => !response.etcd_clusters.is_empty(),
    };
    has_plan && response.is_refused_for(RefusalKind::NotConfirmed)
}

/// Renders the notice that the command has stopped following an execution that is still running.
fn render_detached(response: &Response) -> Screen {
    let mut screen = Screen::new(
        HeadlineTone::Attention,
        format!(
            "The {} continues in AWS, but this command is no longer following it. The result will \
             be sent to the stack's alarm topic.",
            response.operation_name()
        ),
    );
    if let Some(execution) = &response.execution {
        screen.paragraph(format!("To watch or stop it: {}", execution.link));
    }
    screen.command(
        "To check the status",
        CommandLine::status(Some(&response.cluster)),
    );
    screen
}

fn render_stopped(response: &Response) -> Screen {
    let reason = response.stopped.clone().unwrap_or_default();
    let mut screen = Screen::new(HeadlineTone::Bad, text!["Stopped: ", reason]);
    screen.warn(&response.warnings);
    // A replacement's steps are a sequence, whereas a recovery's are alternatives.
    if response.replacement.is_some() {
        screen.steps("Next steps", &response.next_steps, true);
        return screen;
    }
    for step in response.next_steps.iter() {
        screen.paragraph(&step.what);
    }
    screen
}

fn render_finished(response: &Response, verbose: bool, now: Timestamp) -> Screen {
    let is_withdrawn = response.outcome == Outcome::Withdrawn;
    let leaves_etcd_lost = is_withdrawn && !response.names_without_old_quorum().is_empty();
    let tone = if response.is_success() && !leaves_etcd_lost {
        HeadlineTone::Good
    } else {
        HeadlineTone::Attention
    };
    let mut screen = Screen::new(tone, response.completion_headline(now));
    if let Some(replacement) = &response.replacement {
        screen.paragraph(replacement.describe_result());
    } else if !is_withdrawn {
        add_member_health(&mut screen, response, now);
    }
    screen.warn(&response.warnings);
    let hides_details = !verbose
        && response
            .next_steps
            .iter()
            .any(|step| !step.details.is_empty());
    let title = if hides_details {
        "Next steps (--verbose shows the details)"
    } else {
        "Next steps"
    };
    screen.steps(title, &response.next_steps, verbose);

    let status = CommandLine::status(Some(&response.cluster));
    if response.is_success() {
        screen.fallback_command("To check the status", status);
    } else {
        let first = text![
            "First make sure that all members are running (",
            links::ETCDCTL_ON_NODE,
            "), and replace any that cannot start (",
            links::ONE_MEMBER_LOST,
            "). To see their volumes"
        ];
        screen.command(first, status);
    }
    screen
}

/// Appends which members are confirmed healthy, and how long the Kubernetes API was down.
fn add_member_health(screen: &mut Screen, response: &Response, now: Timestamp) {
    let row = |etcd: &EtcdClusterReport| {
        let unconfirmed = etcd.unproven.as_deref().unwrap_or_default();
        let healthy = etcd.members.saturating_sub(unconfirmed.len());
        let data = etcd
            .describe_new_data(response.way, now)
            .unwrap_or_else(|| "unchanged".to_owned());
        [
            etcd.etcd_cluster.clone(),
            data,
            format!("{healthy} of {}", etcd.members),
            unconfirmed.join(", "),
        ]
    };
    screen.table(
        None,
        ["ETCD", "DATA", "UP", "UNKNOWN"],
        response.etcd_clusters.iter().map(row),
    );

    screen.paragraph(response.describe_downtime_and_health());
}
