//! The screens of `recover`: before, and after.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::warning::WarningType;
use etcd_backup_contract::{links, text};
use etcd_backup_core::recover::{Change, EtcdClusterReport, GroupReport, Outcome, Response, Way};
use jiff::Timestamp;

use crate::cli::line::Line;
use crate::cli::screen::{Screen, Tone, age_text, count, moment, moment_text};

/// A recovery that has ended this many minutes ago is shown with its age.
const OLD_NEWS_AFTER_MINUTES: i64 = 2;

/// The screen of any result. `asked` is the command that has led to it.
pub(super) fn of(response: &Response, asked: &Line, in_full: bool, now: Timestamp) -> Screen {
    match response.outcome {
        Outcome::Planned => {
            let mut screen = proposal(response, now);
            screen.command(end_of_dry_run(response), asked.clone());
            screen
        }
        Outcome::Refused => refused(response, asked, now),
        Outcome::Stopped => stopped(response),
        Outcome::Recovered | Outcome::Undone | Outcome::Withdrawn => ended(response, in_full, now),
    }
}

fn end_of_dry_run(response: &Response) -> String {
    if response.unchecked.is_empty() {
        return "All checks have passed. This dry run changed nothing. To do it".to_owned();
    }
    format!(
        "This dry run found no obstacle, and changed nothing. It could not check {}. The real run \
         checks that before it stops a node. To do it",
        response.unchecked.join(", nor ")
    )
}

/// What a person confirms.
pub(super) fn proposal(response: &Response, now: Timestamp) -> Screen {
    let mut screen = Screen::new(Tone::Attention, headline_of_proposal(response, now));
    add_consequences(&mut screen, response, now);
    screen
}

fn headline_of_proposal(response: &Response, now: Timestamp) -> Text {
    let cluster = &response.cluster;
    if let Some(began) = response.began {
        let what = match response.way {
            Way::Forward => "a recovery",
            Way::Back => "an undo",
        };
        return text![
            "{cluster} has {what} that began ",
            age_text(began, now),
            ". This command continues it."
        ];
    }
    if response.way == Way::Back {
        let stay_lost = names_without_old_quorum(response);
        if stay_lost.is_empty() {
            return text!["This takes the recovery of {cluster} back."];
        }
        return text!["This withdraws the recovery of {cluster}, and leaves {stay_lost} lost."];
    }
    let rolled_back = names_with(Change::RollBack, response);
    if rolled_back.is_empty() {
        return headline_of_loss(response);
    }
    text!["This takes {rolled_back} of {cluster} back in time."]
}

fn headline_of_loss(response: &Response) -> Text {
    let cluster = &response.cluster;
    let continued = names(response, continues);
    let restored = names(response, |etcd| {
        etcd.change == Change::Restore && !continues(etcd)
    });
    if continued.is_empty() {
        return text!["{cluster} has lost etcd. This restores {restored}."];
    }
    let mut headline = text![
        "{cluster} has lost etcd's quorum. This lets {continued} continue from what has survived"
    ];
    if !restored.is_empty() {
        headline.push(text![", and restores {restored}"]);
    }
    text![headline, "."]
}

fn continues(etcd: &EtcdClusterReport) -> bool {
    !etcd.continued_from.is_empty()
}

/// Adds which data each etcd cluster gets, what is lost, and what happens to the nodes.
fn add_consequences(screen: &mut Screen, response: &Response, now: Timestamp) {
    let row = |etcd: &EtcdClusterReport| {
        let lost = if etcd.change == Change::Restore {
            " LOST"
        } else {
            ""
        };
        let volumes = format!("{} of {}{lost}", etcd.volumes, etcd.members);
        let data =
            new_data(etcd, response.way, now).unwrap_or_else(|| "its present volumes".to_owned());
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
        ["ETCD", volumes, "GETS THE DATA OF"],
        response.etcd_clusters.iter().map(row),
    );

    let mut sentences = Vec::new();
    sentences.extend(what_is_lost(response, now));
    sentences.extend(what_happens_to_the_nodes(response));
    if sentences.is_empty() {
        screen.say("No node is stopped.");
    } else {
        screen.say(Text::join(sentences, " "));
    }

    let found_at_zero: Vec<&str> = response
        .groups
        .iter()
        .filter(|group| group.found != group.starts)
        .map(|group| group.group.as_str())
        .collect();
    if !found_at_zero.is_empty() {
        screen.say(format!(
            "These Auto Scaling groups were found at size 0, and will start at size 1: {}",
            found_at_zero.join(", ")
        ));
    }
    screen.warn(&response.warnings);
}

fn what_is_lost(response: &Response, now: Timestamp) -> Option<Text> {
    if response.way == Way::Back {
        let since = response.loses_since?;
        return Some(text![
            "What was written from ",
            moment_text(since, now),
            " until now is lost. Only etcd goes back: what controllers have deleted in AWS stays \
             deleted."
        ]);
    }
    if response.etcd_clusters.iter().any(continues) {
        return Some(what_is_lost_beside_survivors(response));
    }
    let can_be_undone = response
        .etcd_clusters
        .iter()
        .all(|etcd| etcd.has_old_quorum);
    if can_be_undone {
        return Some(text![
            "Anything written after that time is lost, unless you take this recovery back with \
             --undo."
        ]);
    }
    Some(text!["Anything written after that time is lost."])
}

/// Nothing shows that a survivor was alive until the loss.
fn what_is_lost_beside_survivors(response: &Response) -> Text {
    const IF_BEHIND: &str = "If etcd took writes without it, those are lost, and you must replace \
                             the workers afterwards.";

    let restored = names(response, |etcd| {
        etcd.change == Change::Restore && !continues(etcd)
    });
    if restored.is_empty() {
        return text!["Every write that has reached a survivor stays. {IF_BEHIND}"];
    }
    let continued = names(response, continues);
    text![
        "Anything written to {restored} after its time is lost, even if a member still has it. \
         In {continued}, every write that has reached a survivor stays. {IF_BEHIND}"
    ]
}

fn what_happens_to_the_nodes(response: &Response) -> Option<Text> {
    if response.groups.is_empty() {
        return None;
    }
    if !response.stops_nodes {
        return Some(text![
            "No member has got a new volume yet. So this command only gives the Auto Scaling \
             groups their sizes back, and waits for no node."
        ]);
    }
    let (with_etcd, api_servers): (Vec<_>, Vec<_>) =
        response.groups.iter().partition(|group| group.runs_etcd);
    let mut nodes = count(nodes_of(&with_etcd), "control-plane node");
    if nodes_of(&api_servers) > 0 {
        nodes = format!(
            "{nodes} and {}",
            count(nodes_of(&api_servers), "API server node")
        );
    }
    Some(text![
        "This replaces {nodes}, and no worker. The Kubernetes API is down meanwhile. Pause \
         whatever runs `kops update cluster` or `terraform apply`."
    ])
}

fn nodes_of(groups: &[&GroupReport]) -> usize {
    groups
        .iter()
        .map(|group| group.starts.max(group.found) as usize)
        .sum()
}

/// Which data an etcd cluster has afterwards. `None` if it only restarts.
fn new_data(etcd: &EtcdClusterReport, way: Way, now: Timestamp) -> Option<String> {
    let point = etcd.recovery_point?;
    Some(match way {
        Way::Forward if continues(etcd) => data_of_survivors(etcd, now),
        Way::Forward => moment(point, now),
        Way::Back if etcd.has_old_quorum => "its old volumes".to_owned(),
        Way::Back => "nothing: it is lost".to_owned(),
    })
}

/// `member a, up to 2026-11-23 14:02:11 UTC (4m ago)`.
fn data_of_survivors(etcd: &EtcdClusterReport, now: Timestamp) -> String {
    let members = match &etcd.continued_from[..] {
        [only] => format!("member {only}"),
        several => format!("members {}", several.join(" and ")),
    };
    match etcd.as_of {
        Some(end) => format!("{members}, up to {}", moment(end, now)),
        None => members,
    }
}

/// The names of some etcd clusters: `main and events`.
fn names(response: &Response, is_meant: impl Fn(&EtcdClusterReport) -> bool) -> String {
    let names: Vec<&str> = response
        .etcd_clusters
        .iter()
        .filter(|etcd| is_meant(etcd))
        .map(|etcd| etcd.etcd_cluster.as_str())
        .collect();
    names.join(" and ")
}

fn names_with(change: Change, response: &Response) -> String {
    names(response, |etcd| etcd.change == change)
}

fn names_without_old_quorum(response: &Response) -> String {
    names(response, |etcd| !etcd.has_old_quorum)
}

fn refused(response: &Response, asked: &Line, now: Timestamp) -> Screen {
    let mut messages = response.refusals.iter().map(|refusal| &refusal.message);
    let first = messages.next().cloned().unwrap_or_default();
    let mut screen = Screen::new(Tone::Bad, text!["Refused: ", first]);
    for message in messages {
        screen.say(text!["Also, ", message]);
    }

    // Only a proposal that nobody could confirm is refused with its etcd clusters.
    if !response.etcd_clusters.is_empty() {
        add_consequences(&mut screen, response, now);
        screen.command(
            "Nothing was changed. To do this without being asked",
            asked.clone().switch(flag::YES),
        );
        return screen;
    }
    screen.warn(&response.warnings);
    match response.refusals.last().map(|refusal| refusal.kind) {
        Some(
            RefusalKind::NothingLost | RefusalKind::NothingToUndo | RefusalKind::MemberRollback,
        ) => {
            screen.otherwise(
                "To see how things stand",
                Line::status(Some(&response.cluster)),
            );
        }
        Some(RefusalKind::NoSuchRecoveryPoint) => {
            screen.otherwise("To see the recovery points", Line::new("list"));
        }
        Some(RefusalKind::NotConfirmed) => {
            screen.otherwise("Nothing was changed. To try again", asked.clone());
        }
        _ => screen.otherwise("Nothing was changed. When that is corrected", asked.clone()),
    }
    screen
}

fn stopped(response: &Response) -> Screen {
    let why = response.stopped.clone().unwrap_or_default();
    let mut screen = Screen::new(Tone::Bad, text!["Stopped: ", why]);
    screen.warn(&response.warnings);
    for step in response.next_steps.iter() {
        screen.say(&step.what);
    }
    screen
}

fn ended(response: &Response, in_full: bool, now: Timestamp) -> Screen {
    let is_withdrawn = response.outcome == Outcome::Withdrawn;
    let leaves_etcd_lost = is_withdrawn && !names_without_old_quorum(response).is_empty();
    let tone = if response.is_success() && !leaves_etcd_lost {
        Tone::Good
    } else {
        Tone::Attention
    };
    let mut screen = Screen::new(tone, headline_of_end(response, now));
    if !is_withdrawn {
        add_proof(&mut screen, response, now);
    }
    screen.warn(&response.warnings);
    screen.steps("What is left to do", &response.next_steps, in_full);

    let status = Line::status(Some(&response.cluster));
    if response.is_success() {
        screen.otherwise("To see how things stand", status);
    } else {
        let first = text![
            "First make sure that all members run (",
            links::ETCDCTL_ON_A_MASTER,
            "), and replace one that cannot start (",
            links::ONE_OF_THREE_MEMBERS_IS_LOST,
            "). To see their volumes"
        ];
        screen.command(first, status);
    }
    screen
}

fn headline_of_end(response: &Response, now: Timestamp) -> Text {
    let mut warnings = response.warnings.iter();
    let had_ended = warnings.any(|warning| warning.kind == WarningType::AlreadyEnded);
    let mut headline = Text::from(match response.outcome {
        Outcome::Withdrawn if had_ended => "Already withdrawn",
        Outcome::Undone if had_ended => "Already undone",
        _ if had_ended => "Already recovered",
        Outcome::Withdrawn => "Withdrawn",
        Outcome::Undone => "Undone",
        _ => "Recovered",
    });
    if let Some(ended) = response.ended
        && now.duration_since(ended).as_mins() >= OLD_NEWS_AFTER_MINUTES
    {
        headline.push(text![" ", age_text(ended, now)]);
    }

    let cluster = &response.cluster;
    let lost = names_without_old_quorum(response);
    let state = match response.outcome {
        Outcome::Withdrawn if lost.is_empty() => {
            format!("{cluster} has the same volumes as before the recovery")
        }
        Outcome::Withdrawn => format!("{cluster} has lost {lost}, and no recovery is under way"),
        _ if response.is_success() => format!("etcd of {cluster} runs again"),
        _ => format!("etcd of {cluster} has started, but not all members are proven to run"),
    };
    text![headline, ": {state}."]
}

/// Adds which members are proven to run, and for how long the API was down.
fn add_proof(screen: &mut Screen, response: &Response, now: Timestamp) {
    let row = |etcd: &EtcdClusterReport| {
        let unproven = etcd.unproven.as_deref().unwrap_or_default();
        let proven = etcd.members.saturating_sub(unproven.len());
        let data = new_data(etcd, response.way, now).unwrap_or_else(|| "unchanged".to_owned());
        [
            etcd.etcd_cluster.clone(),
            data,
            format!("{proven} of {}", etcd.members),
            unproven.join(", "),
        ]
    };
    screen.table(
        None,
        ["ETCD", "DATA", "PROVEN", "NOT PROVEN"],
        response.etcd_clusters.iter().map(row),
    );

    let down = response.down_seconds.unwrap_or_default();
    let mut duration = format!("{}m {:02}s", down / 60, down % 60);
    if response
        .etcd_clusters
        .iter()
        .any(|etcd| etcd.change == Change::Restore)
    {
        duration.push_str(", in addition to the outage since etcd was lost");
    }
    screen.say(text![
        "The API was down for about {duration}. Snapshots show that a new leader has written to \
         each proven member's log. They do not show that Kubernetes works: check `kubectl get \
         nodes`."
    ]);
}
