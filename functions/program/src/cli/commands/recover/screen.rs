//! The screens of `recover`: before, and after.

use etcd_backup_core::contract::advice::Text;
use etcd_backup_core::contract::error::RefusalKind;
use etcd_backup_core::recover::{Answer, Change, EtcdClusterReport, GroupReport, Outcome, Way};
use etcd_backup_core::text;
use jiff::Timestamp;

use crate::cli::line::Line;
use crate::cli::screen::{Screen, Tone, age, count, moment};

pub(super) fn of(answer: &Answer, asked: &Line, in_full: bool, now: Timestamp) -> Screen {
    match answer.outcome {
        Outcome::Planned => {
            let mut screen = proposal(answer, now);
            screen.command(
                "Nothing is in the way, and nothing was changed. To do it",
                asked.clone(),
            );
            screen
        }
        Outcome::Refused => refused(answer, asked, now),
        Outcome::Stopped => {
            let mut screen = Screen::new(
                Tone::Bad,
                text!["Stopped: ", answer.stopped.clone().unwrap_or_default()],
            );
            screen.warn(&answer.warnings);
            answer
                .next_steps
                .iter()
                .for_each(|step| screen.say(&step.what));
            screen
        }
        Outcome::Recovered | Outcome::Undone | Outcome::Withdrawn => ended(answer, in_full, now),
    }
}

/// What a person confirms.
pub(super) fn proposal(answer: &Answer, now: Timestamp) -> Screen {
    let Answer {
        cluster,
        way,
        began,
        ..
    } = answer;
    let (lost, back) = (
        names(answer, Change::Restore),
        names(answer, Change::RollBack),
    );
    let left = without_old_quorum(answer);
    let verdict = match (way, began) {
        (Way::Forward, Some(began)) => {
            format!(
                "{cluster} has a recovery that began {}. This goes on with it.",
                age(*began, now)
            )
        }
        (Way::Back, Some(began)) => {
            format!(
                "{cluster} has an undo that began {}. This goes on with it.",
                age(*began, now)
            )
        }
        (Way::Back, None) if left.is_empty() => {
            format!("This takes the recovery of {cluster} back.")
        }
        (Way::Back, None) => {
            format!("This withdraws the recovery of {cluster}, and leaves {left} lost.")
        }
        (Way::Forward, None) if back.is_empty() => {
            format!("{cluster} has lost etcd. This restores {lost}.")
        }
        (Way::Forward, None) => format!("This takes {back} of {cluster} back in time."),
    };
    let mut screen = Screen::new(Tone::Attention, verdict);
    consequences(&mut screen, answer, now);
    screen
}

fn consequences(screen: &mut Screen, answer: &Answer, now: Timestamp) {
    let row = |one: &EtcdClusterReport| {
        let lost = if one.change == Change::Restore {
            " LOST"
        } else {
            ""
        };
        [
            one.etcd_cluster.clone(),
            format!("{} of {}{lost}", one.volumes, one.members),
            data(answer, one, now),
        ]
    };
    let volumes = if answer.began.is_some() || answer.way == Way::Back {
        "OLD VOLUMES"
    } else {
        "VOLUMES"
    };
    screen.table(
        None,
        ["ETCD", volumes, "GETS THE DATA OF"],
        answer.etcd_clusters.iter().map(row),
    );
    let loses = match (answer.way, answer.loses_since) {
        (Way::Forward, _) if without_old_quorum(answer).is_empty() => Some(
            "What was written since is lost, unless you take this back with --undo.".to_owned(),
        ),
        (Way::Forward, _) => Some("What was written since is lost.".to_owned()),
        (Way::Back, Some(since)) => Some(format!(
            "What was written from {} until now is lost. Only etcd goes back: what controllers \
             have deleted in AWS stays deleted.",
            moment(since, now)
        )),
        (Way::Back, None) => None,
    };
    let groups = |runs_etcd: bool| {
        answer
            .groups
            .iter()
            .filter(move |group| group.runs_etcd == runs_etcd)
    };
    let nodes = |runs_etcd| {
        groups(runs_etcd)
            .map(|group| group.starts.max(group.found) as usize)
            .sum::<usize>()
    };
    let replaced = (!answer.groups.is_empty()).then(|| {
        if !answer.stops_nodes {
            return "No member has got a new volume yet. So it only gives the groups their sizes \
                 back, and waits for no node."
                .to_owned();
        }
        let more = match nodes(false) {
            0 => String::new(),
            some => format!(" and {}", count(some, "API server node")),
        };
        format!(
            "It replaces {}{more}, and no worker. The Kubernetes API is down meanwhile. Pause \
             whatever runs `kops update cluster` or `terraform apply`.",
            count(nodes(true), "control-plane node")
        )
    });
    let said: Vec<String> = loses.into_iter().chain(replaced).collect();
    screen.say(if said.is_empty() {
        "No node is stopped.".to_owned()
    } else {
        said.join(" ")
    });
    let at_zero: Vec<&str> = answer
        .groups
        .iter()
        .filter(|GroupReport { found, starts, .. }| found != starts)
        .map(|one| one.group.as_str())
        .collect();
    if !at_zero.is_empty() {
        screen.say(format!(
            "These groups were found at 0, and start at 1: {}",
            at_zero.join(", ")
        ));
    }
    screen.warn(&answer.warnings);
}

/// Which data an etcd cluster has afterwards.
fn data(answer: &Answer, one: &EtcdClusterReport, now: Timestamp) -> String {
    match (one.recovery_point, answer.way) {
        (None, _) => "its own volumes, as now".to_owned(),
        (Some(point), Way::Forward) => moment(point, now),
        (Some(_), Way::Back) if one.has_old_quorum => "its old volumes".to_owned(),
        (Some(_), Way::Back) => "nothing: it is lost".to_owned(),
    }
}

/// `main and events`.
fn those(answer: &Answer, counts: impl Fn(&&EtcdClusterReport) -> bool) -> String {
    answer
        .etcd_clusters
        .iter()
        .filter(counts)
        .map(|one| one.etcd_cluster.as_str())
        .collect::<Vec<_>>()
        .join(" and ")
}

fn names(answer: &Answer, change: Change) -> String {
    those(answer, |one| one.change == change)
}

fn without_old_quorum(answer: &Answer) -> String {
    those(answer, |one| !one.has_old_quorum)
}

fn refused(answer: &Answer, asked: &Line, now: Timestamp) -> Screen {
    let mut messages = answer.refusals.iter().map(|refusal| &refusal.message);
    let mut screen = Screen::new(
        Tone::Bad,
        text!["Refused: ", messages.next().cloned().unwrap_or_default()],
    );
    messages.for_each(|message: &Text| screen.say(text!["Also, ", message]));
    match answer.refusals.last().map(|refusal| refusal.kind) {
        _ if !answer.etcd_clusters.is_empty() => {
            consequences(&mut screen, answer, now);
            screen.command(
                "Nothing was changed. To do this without being asked",
                asked.clone().switch("yes"),
            );
        }
        Some(
            RefusalKind::NothingLost | RefusalKind::NothingToUndo | RefusalKind::MemberRollback,
        ) => {
            screen.otherwise(
                "To see how things stand",
                Line::status(Some(&answer.cluster)),
            );
        }
        Some(RefusalKind::NoSuchRecoveryPoint) => {
            screen.otherwise("To see the recovery points", Line::new("list"))
        }
        Some(RefusalKind::NotConfirmed) => {
            screen.otherwise("Nothing was changed. To try again", asked.clone())
        }
        _ => screen.otherwise("Nothing was changed. When that is corrected", asked.clone()),
    }
    screen
}

fn ended(answer: &Answer, in_full: bool, now: Timestamp) -> Screen {
    let cluster = &answer.cluster;
    let earlier = answer
        .ended
        .filter(|ended| now.duration_since(*ended).as_mins() >= 2);
    let when = earlier
        .map(|ended| format!(" {}", age(ended, now)))
        .unwrap_or_default();
    let runs = if answer.is_success() {
        "runs again"
    } else {
        "has started, but not all members are proven to run"
    };
    let lost = without_old_quorum(answer);
    let verdict = match answer.outcome {
        Outcome::Withdrawn if lost.is_empty() => {
            format!("Withdrawn{when}: {cluster} has the volumes that the recovery found.")
        }
        Outcome::Withdrawn => {
            format!("Withdrawn{when}: {cluster} has lost {lost}, and no recovery is under way.")
        }
        Outcome::Undone => format!("Undone{when}: etcd of {cluster} {runs}."),
        _ => format!("Recovered{when}: etcd of {cluster} {runs}."),
    };
    let is_good = answer.is_success() && (answer.outcome != Outcome::Withdrawn || lost.is_empty());
    let mut screen = Screen::new(if is_good { Tone::Good } else { Tone::Attention }, verdict);
    if answer.outcome != Outcome::Withdrawn {
        let row = |one: &EtcdClusterReport| {
            let unproven = one.unproven.clone().unwrap_or_default();
            let data = if one.recovery_point.is_some() {
                data(answer, one, now)
            } else {
                "unchanged".to_owned()
            };
            [
                one.etcd_cluster.clone(),
                data,
                format!(
                    "{} of {}",
                    one.members.saturating_sub(unproven.len()),
                    one.members
                ),
                unproven.join(", "),
            ]
        };
        screen.table(
            None,
            ["ETCD", "DATA", "PROVEN", "NOT PROVEN"],
            answer.etcd_clusters.iter().map(row),
        );
        let down = answer.down_seconds.unwrap_or_default();
        let also = if names(answer, Change::Restore).is_empty() {
            ""
        } else {
            ", and before that since the loss"
        };
        screen.say(format!(
            "The API was down for about {}m {:02}s{also}. Snapshots show that a new leader has \
             written to each proven member's log. They do not show that Kubernetes works: check \
             `kubectl get nodes`.",
            down / 60,
            down % 60
        ));
    }
    screen.warn(&answer.warnings);
    screen.steps("What is left to do", &answer.next_steps, in_full);
    let status = Line::status(Some(cluster));
    if answer.is_success() {
        screen.otherwise("To see how things stand", status);
    } else {
        screen.command(
            "First make sure that all members run (docs/restore.md#etcdctl-on-a-master), and \
             replace one that cannot start (docs/restore.md#one-of-three-members-is-lost). To see \
             their volumes",
            status,
        );
    }
    screen
}
