//! `etcd-backup status`.

use std::collections::BTreeSet;

use clap::Args;
use etcd_backup_core::contract::advice::{Text, fields};
use etcd_backup_core::contract::console::Event;
use etcd_backup_core::contract::status::{self, EtcdClusterStatus, Need, TroubleKind};
use etcd_backup_core::contract::warning::{Warning, WarningType};
use etcd_backup_core::text;
use jiff::Timestamp;
use serde_json::Value;

use super::Command;
use crate::aws::config::BackupConfig;
use crate::aws::ec2::Ec2;
use crate::cli::flags::{Only, text};
use crate::cli::line::Line;
use crate::cli::output::Shown;
use crate::cli::saved::Saved;
use crate::cli::screen::{Screen, Tone, age, count};
use crate::cli::session::{Answered, Session};
use crate::cli::settings::{Given, Settings};
use crate::lambda::read_answer;
use crate::operations::status::{Overview, observe};
use crate::operations::{Operation, Stopped};

/// More than the listing makes at once.
const CALLS_AT_ONCE: u32 = 16;

/// Says whether each cluster is safe, and what to run if it is not
#[derive(Debug, Args)]
#[command(after_help = "\
It changes nothing. The exit code is 1 if somebody has to act.

Examples:
  etcd-backup status
  etcd-backup status --cluster k8s.example.com --verbose")]
pub(crate) struct Status {
    #[command(flatten)]
    only: Only,
    #[command(flatten)]
    settings: Settings<BackupConfig>,
}

impl Command for Status {
    fn name(&self) -> &'static str {
        "status"
    }

    fn settings(&self) -> Given {
        self.settings.given.clone()
    }

    async fn run(self, session: &mut Session, _: Saved) -> Result<Shown, Stopped> {
        session.must_judge = true;
        let (cluster, etcd_cluster) = (text(self.only.cluster), text(self.only.etcd_cluster));
        let event = Event {
            cluster,
            etcd_cluster,
            ..Event::default()
        };
        session.related.asked = Line::new("status").with(&fields(&event));
        let Answered { answer, json } = ask(session, event).await?;
        let is_trouble = answer
            .etcd_clusters
            .first()
            .is_none_or(|first| first.need.is_any() || first.need == Need::Deleted)
            || not_found(&answer.warnings).is_some();
        Ok(Shown::Result {
            screen: screen(&answer, session),
            json,
            is_trouble,
        })
    }
}

/// It lists while it fetches the settings, and so takes one round of calls, as the dashboard does.
async fn ask(session: &Session, event: Event) -> Result<Answered<status::Status>, Stopped> {
    if session.options.invoke {
        match session
            .invoke(
                "console",
                &Event {
                    status: Some(true),
                    ..event.clone()
                },
            )
            .await?
        {
            // Up to version 0.3, the function has only views.
            Value::String(_) => {
                session
                    .spinner
                    .note("The stack is too old for this, so your own permissions are used.");
            }
            json => {
                return Ok(Answered {
                    answer: read_answer(&json)?,
                    json,
                });
            }
        }
    }
    let (ec2, run) = (Ec2::new(session.sdk().await?, CALLS_AT_ONCE), session.run());
    let (config, observed) =
        tokio::try_join!(biased; session.config("backup", true), observe(&ec2, run))?;
    let overview = Overview { config, ec2 };
    let scope = overview.accept(event, run).map_err(Stopped::invalid)?;
    Ok(overview.judge(&observed, &scope).into())
}

fn screen(
    status::Status {
        at,
        etcd_clusters,
        warnings,
    }: &status::Status,
    session: &Session,
) -> Screen {
    let (asked, in_full) = (&session.related.asked, session.options.verbose);
    let Some(mut screen) = verdict(etcd_clusters, warnings, *at) else {
        return nothing(warnings);
    };
    let row = |one: &EtcdClusterStatus| {
        let age = |time: Option<Timestamp>| time.map_or("none".to_owned(), |time| age(time, *at));
        let is_told = matches!(one.need, Need::Restore | Need::Rejoin | Need::Nothing);
        let wrong = if is_told { "" } else { one.need.in_words() };
        [
            one.cluster.clone(),
            one.etcd_cluster.clone(),
            volumes(one),
            age(one.newest),
            age(one.verified),
            wrong.into(),
        ]
    };
    screen.table(
        None,
        [
            "CLUSTER", "ETCD", "VOLUMES", "NEWEST", "VERIFIED", "PROBLEM",
        ],
        etcd_clusters.iter().map(row),
    );
    if in_full {
        screen.warn(
            warnings
                .iter()
                .filter(|warning| !etcd_clusters.iter().any(|one| is_told_by(one, warning))),
        );
        // The most urgent comes last, where the eye is.
        for one in etcd_clusters
            .iter()
            .rev()
            .filter(|one| !one.next_steps.is_empty())
        {
            screen.steps(
                format!("For {} of {}", one.etcd_cluster, one.cluster),
                &one.next_steps,
                true,
            );
        }
        if etcd_clusters.iter().any(|one| one.need.is_any()) {
            screen.otherwise("Then look again", asked.clone());
        }
        return screen;
    }
    // Without EC2's status checks, the verdict is worth less. So this warning needs no --verbose.
    let (unseen, others): (Vec<&Warning>, Vec<&Warning>) = warnings
        .iter()
        .partition(|warning| warning.kind == WarningType::StatusChecksUnknown);
    screen.warn(unseen);
    if !next_step(&mut screen, etcd_clusters, session) {
        match others.len() {
            0 => screen.command(
                "To see the recovery points",
                Line {
                    command: "list".into(),
                    ..asked.clone()
                },
            ),
            some => screen.command(
                format!("To see {}", count(some, "warning")),
                asked.clone().switch("verbose"),
            ),
        }
    }
    screen
}

/// Whether the steps of this etcd cluster have the words of the warning.
fn is_told_by(one: &EtcdClusterStatus, warning: &Warning) -> bool {
    (warning.cluster.as_ref(), warning.etcd_cluster.as_ref())
        == (Some(&one.cluster), Some(&one.etcd_cluster))
        && matches!(
            (one.need, warning.kind),
            (Need::Migrate, WarningType::MigrationNeeded)
                | (Need::Compare, WarningType::DataReplaced)
        )
}

/// The warning about a cluster that somebody has named, and that has neither volumes nor recovery
/// points.
fn not_found(warnings: &[Warning]) -> Option<&Warning> {
    warnings
        .iter()
        .find(|warning| warning.kind == WarningType::NotFound)
}

/// The screen if there is no etcd cluster.
pub(super) fn nothing(warnings: &[Warning]) -> Screen {
    let at_all = "Nothing is backed up: this account and region has no etcd volumes and no \
                  recovery points. Check --region and --profile";
    Screen::new(
        Tone::Bad,
        not_found(warnings).map_or_else(|| at_all.into(), |one| text!["Not found: ", &one.message]),
    )
}

/// A screen that begins with what is most urgent. `None` if there is no etcd cluster.
pub(super) fn verdict(
    all: &[EtcdClusterStatus],
    warnings: &[Warning],
    now: Timestamp,
) -> Option<Screen> {
    let EtcdClusterStatus {
        cluster,
        etcd_cluster,
        need,
        newest,
        troubles,
        ..
    } = all.first()?;
    let impaired = troubles
        .iter()
        .filter(|one| one.trouble == TroubleKind::Impaired)
        .map(|one| one.zone.as_str());
    let zones = Vec::from_iter(impaired.collect::<BTreeSet<_>>()).join(" and ");
    let clusters = |counts: fn(Need) -> bool| {
        all.iter()
            .filter(|one| counts(one.need))
            .map(|one| one.cluster.as_str())
            .collect::<BTreeSet<_>>()
    };
    let what = match (need, newest) {
        (Need::FinishRestore, _) => format!("{cluster} has a restore that is not finished."),
        (Need::Restore, _) => match all
            .iter()
            .filter(|one| (&one.cluster, &one.need) == (cluster, need))
            .count()
        {
            1 => format!("{cluster} has lost etcd."),
            lost => format!("{cluster} has lost {lost} etcd clusters."),
        },
        (Need::Outage, _) if zones.is_empty() => {
            format!("{cluster} has too few working members of {etcd_cluster}.")
        }
        (Need::Outage, _) => format!("{cluster} has no quorum of etcd, with a fault in {zones}."),
        (Need::Enlarge, _) => format!("{cluster} has a full volume of etcd."),
        (Need::Impaired, _) => format!("{cluster} has a fault in {zones}, but still has a quorum."),
        (Need::Repair, _) => format!("{cluster} has a member of etcd that does not work."),
        (Need::Rejoin, _) => format!("{cluster} has lost a part of etcd, but still has a quorum."),
        (Need::Mend, _) => format!("{cluster} cannot be backed up completely."),
        (Need::Backup, None) => {
            format!("{cluster} has no usable recovery point of {etcd_cluster}.")
        }
        (Need::Backup, Some(time)) => format!("{cluster} was last backed up {}.", age(*time, now)),
        (Need::Verify, _) => format!("{cluster} is backed up, but no recent point is verified."),
        (Need::Migrate, _) => {
            format!("{cluster} has recovery points of version 0.1, which do not count.")
        }
        (Need::Compare, _) => format!("{cluster} has other data in etcd than before."),
        (Need::Recount, _) => format!("{cluster} has lost etcd, and none of its snapshots counts."),
        (Need::Nothing | Need::Deleted, _) if not_found(warnings).is_some() => {
            return Some(nothing(warnings));
        }
        (Need::Nothing | Need::Deleted, _) => {
            let gone = clusters(|need| need == Need::Deleted);
            let sentence = |names: Vec<&&str>, one: &str, several: &str| match names[..] {
                [] => None,
                [name] => Some(format!("{name} {one}.")),
                _ => Some(format!("{} clusters {several}.", names.len())),
            };
            let well = sentence(
                clusters(|_| true).difference(&gone).collect(),
                "is backed up",
                "are backed up",
            );
            let without = "an etcd without volumes, whose last backup is over a week old";
            let others = sentence(
                gone.iter().collect(),
                &format!("has {without}"),
                &format!("have {without}"),
            );
            let tone = if gone.is_empty() {
                Tone::Good
            } else {
                Tone::Attention
            };
            return Some(Screen::new(
                tone,
                Text::join(well.into_iter().chain(others), " "),
            ));
        }
    };
    let more = match clusters(Need::is_any).len() - 1 {
        0 => String::new(),
        1 => " 1 more cluster needs attention.".to_owned(),
        more => format!(" {more} more clusters need attention."),
    };
    Some(Screen::new(
        if need.is_urgent() {
            Tone::Bad
        } else {
            Tone::Attention
        },
        what + &more,
    ))
}

/// `3 of 3`.
pub(super) fn volumes(
    EtcdClusterStatus {
        need,
        volumes,
        members,
        ..
    }: &EtcdClusterStatus,
) -> String {
    match need {
        _ if *members == 0 => "none".to_owned(),
        Need::Restore => format!("{volumes} of {members} LOST"),
        _ => format!("{volumes} of {members}"),
    }
}

/// Ends the screen with the first step of the most urgent etcd cluster. `false` if nobody has to
/// act.
pub(super) fn next_step(screen: &mut Screen, all: &[EtcdClusterStatus], session: &Session) -> bool {
    let is_due = |one: &&EtcdClusterStatus| {
        one.need.is_any() || all.iter().all(|one| one.need == Need::Deleted)
    };
    let Some((one, step)) = all
        .iter()
        .filter(is_due)
        .find_map(|one| Some((one, one.next_steps.first()?)))
    else {
        return false;
    };
    // Who may only invoke functions cannot run `recover`, and needs the way by hand.
    screen.say(if session.options.invoke && one.need == Need::Restore {
        step.whole()
    } else {
        step.what.clone()
    });
    let status = Line::status(Some(&one.cluster));
    if one.next_steps.len() > 1 || !step.details.is_empty() {
        screen.otherwise("To see how", status.switch("verbose"));
    } else {
        screen.otherwise("Then look again", status);
    }
    true
}
