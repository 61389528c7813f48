//! `etcd-backup backup`.

use std::collections::BTreeMap;
use std::path::Path;

use clap::Args;
use etcd_backup_core::contract::advice::{Remedy, Text, switch};
use etcd_backup_core::contract::backup::{
    Action, Answer, BackupResult, Event, MigrationAnswer, Outcome, PointReport,
};
use etcd_backup_core::contract::error::{Refusal, RefusalKind};
use etcd_backup_core::contract::warning::WarningType;
use etcd_backup_core::text;

use super::Command;
use crate::aws::config::BackupConfig;
use crate::aws::time;
use crate::cli::flags::{FromFile, Only, text};
use crate::cli::line::{Line, Stack};
use crate::cli::output::Shown;
use crate::cli::saved::{Saved, typed};
use crate::cli::screen::{Screen, Tone, age, count, moment};
use crate::cli::session::{Answered, Session};
use crate::cli::settings::{Given, Settings};
use crate::operations::{self, Done, Stopped};
use etcd_backup_core::field;

const RARE: &str = "Pruning, and rare cases";

/// Takes a recovery point now
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  etcd-backup backup --dry-run      # What would be backed up, and what is wrong
  etcd-backup backup --keep         # A recovery point that is never pruned
  etcd-backup backup --dry-run --prune --verbose    # What stays, and why")]
pub(crate) struct Backup {
    #[command(flatten)]
    only: Only,
    /// Pins the recovery point: it stays until you remove the tag etcd-backup/keep
    #[arg(long)]
    keep: Option<bool>,
    /// Only says what it would do
    #[arg(long)]
    dry_run: Option<bool>,
    /// Exits with 1 if the dry run finds trouble
    #[arg(long)]
    exit_code: bool,
    /// Also deletes old recovery points. It needs --invoke or --dry-run
    #[arg(long, help_heading = RARE, hide_short_help = true)]
    prune: Option<bool>,
    /// Deletes old recovery points, and takes no snapshot. It needs --invoke or --dry-run
    #[arg(long, help_heading = RARE, hide_short_help = true)]
    only_prune: Option<bool>,
    /// Says that an etcd cluster has fewer members than before on purpose
    #[arg(long, help_heading = RARE, hide_short_help = true)]
    accept_members: Option<bool>,
    /// Takes over the recovery points of version 0.1, and does nothing else
    #[arg(long, help_heading = RARE, hide_short_help = true)]
    migrate: Option<bool>,
    #[command(flatten)]
    settings: Settings<BackupConfig>,
    #[command(flatten)]
    file: FromFile,
}

impl Command for Backup {
    fn name(&self) -> &'static str {
        "backup"
    }

    fn settings(&self) -> Given {
        self.settings.given.clone()
    }

    fn input(&self) -> Option<&Path> {
        self.file.path.as_deref()
    }

    async fn run(self, session: &mut Session, saved: Saved) -> Result<Shown, Stopped> {
        let Self {
            only,
            keep,
            dry_run,
            prune,
            only_prune,
            accept_members,
            migrate,
            exit_code,
            ..
        } = self;
        session.must_judge = exit_code;
        let (cluster, etcd_cluster) = (text(only.cluster), text(only.etcd_cluster));
        let event = Event {
            cluster,
            etcd_cluster,
            keep,
            prune,
            only_prune,
            accept_members,
            migrate,
            dry_run,
        };
        let event = event.or(typed(saved, Event::FIELDS)?);
        session.related.asked = Line::of(event.clone());
        if session.related.asked.stack == Stack::Always && !session.options.invoke {
            let why = "only the deployed function deletes snapshots, by its own settings: add \
                       --invoke. To see first what it would delete, ";
            return Err(Stopped::invalid(text![
                why,
                Remedy::Again(switch(field!(backup.dry_run)))
            ]));
        }
        let Answered { answer, json } = session
            .ask::<operations::backup::Backup>(event.clone())
            .await?;
        let for_real = Line::of(Event {
            dry_run: None,
            ..event.clone()
        });
        let (screen, is_trouble) = match &answer {
            Answer::Migration(result) => (migrated(result, for_real), false),
            Answer::Backup(result) => {
                // A script must not go on after a mistyped name.
                if let ([], [only], Some(_)) = (
                    &result.recovery_points[..],
                    &result.warnings[..],
                    &event.cluster,
                ) && only.kind == WarningType::NotFound
                {
                    let unknown = Refusal::new(RefusalKind::NoSuchRecoveryPoint, &only.message);
                    return Err(Stopped::from(unknown).after(Done::Other(json)));
                }
                let is_idle = result.recovery_points.is_empty() && event.only_prune != Some(true);
                let is_trouble =
                    is_idle || members(result, Action::Failed) > 0 || misses_cluster(result);
                (screen(result, is_idle, for_real, session), is_trouble)
            }
        };
        Ok(Shown::Result {
            screen,
            json,
            is_trouble: is_trouble && exit_code,
        })
    }
}

fn members(result: &BackupResult, action: Action) -> usize {
    result
        .recovery_points
        .iter()
        .flat_map(|point| &point.members)
        .filter(|member| member.action == action)
        .count()
}

/// Whether a cluster of the setting `CLUSTERS` has no volumes.
fn misses_cluster(result: &BackupResult) -> bool {
    result
        .warnings
        .iter()
        .any(|warning| warning.kind == WarningType::NotFound)
}

fn screen(result: &BackupResult, is_idle: bool, for_real: Line, session: &Session) -> Screen {
    let (is_dry, now) = (result.outcome == Outcome::Planned, time::now());
    let snapshots = |number| count(number, "snapshot");
    let (failed, deleted) = (
        members(result, Action::Failed),
        snapshots(result.pruned.len()),
    );
    let mut screen = match (is_dry, result.pruned.is_empty()) {
        _ if is_idle => Screen::new(
            Tone::Bad,
            "There is nothing to back up. Check --region and --profile",
        ),
        _ if failed > 0 => Screen::new(
            Tone::Bad,
            format!(
                "A backup would fail for {}. Nothing was changed",
                count(failed, "member")
            ),
        ),
        (true, _) if misses_cluster(result) => Screen::new(
            Tone::Bad,
            "A backup would miss a cluster. Nothing was changed",
        ),
        (true, is_kept) => {
            let (taken, deleted) = (
                snapshots(members(result, Action::Planned)),
                (!is_kept).then(|| format!(", and delete {deleted}")),
            );
            Screen::new(
                Tone::Good,
                format!(
                    "A backup would take {taken}{}. Nothing was changed",
                    deleted.unwrap_or_default()
                ),
            )
        }
        (false, _) if result.recovery_points.is_empty() => {
            Screen::new(Tone::Good, format!("Pruned: {deleted} deleted"))
        }
        (false, _) => Screen::new(
            Tone::Good,
            format!(
                "Backed up: the recovery point is {}",
                moment(result.slot, now)
            ),
        ),
    };
    points(&mut screen, result);
    let mut pruned: Vec<[String; 5]> = Vec::new();
    for one in &result.pruned {
        let (time, reason) = (one.recovery_point, one.reason.clone());
        pruned.push([
            one.cluster.clone(),
            one.etcd_cluster.clone(),
            time.to_string(),
            age(time, now),
            reason,
        ]);
    }
    pruned.dedup();
    let title = if is_dry {
        "It would delete:"
    } else {
        "Deleted:"
    };
    screen.table(
        Some(title.to_owned()),
        ["CLUSTER", "ETCD", "RECOVERY POINT", "AGE", "WHY"],
        pruned,
    );
    let kept = result
        .kept_points
        .iter()
        .flatten()
        .filter(|_| session.options.verbose)
        .map(|one| {
            let reasons: Vec<&str> = one.reasons.iter().map(|reason| reason.name()).collect();
            let time = one.recovery_point;
            [
                one.cluster.clone(),
                one.etcd_cluster.clone(),
                time.to_string(),
                age(time, now),
                reasons.join(", "),
            ]
        });
    screen.table(
        Some("It would keep:".to_owned()),
        ["CLUSTER", "ETCD", "RECOVERY POINT", "AGE", "WHY"],
        kept,
    );
    screen.warn(&result.warnings);
    let status = Line::status(for_real.value("cluster"));
    match (is_idle, failed, is_dry) {
        (true, ..) => {}
        (_, 1.., _) => screen.command("To see what to do", status),
        (_, 0, true) if for_real.stack == Stack::Always && !session.options.invoke => {
            let purpose = "Only a deployed stack deletes snapshots, by its own settings. To see \
                           what it would delete";
            screen.command(purpose, for_real.switch("dry_run"));
        }
        (_, 0, true) => screen.command("To do it", for_real),
        (_, 0, false) => {
            screen.command(
                "EBS copies the snapshots in the background. To see when they are complete",
                status,
            );
        }
    }
    screen
}

/// The screen of a backup that left a member without a snapshot.
pub(crate) fn failed(result: &BackupResult, why: &Text, asked: &Line) -> Screen {
    let failed = members(result, Action::Failed);
    // If no member has failed, only the error says what has.
    let verdict = if failed == 0 {
        why.clone()
    } else {
        format!("{} got no snapshot", count(failed, "member")).into()
    };
    let mut screen = Screen::new(Tone::Bad, text!["Failed: ", verdict]);
    points(&mut screen, result);
    screen.warn(
        result
            .warnings
            .iter()
            .filter(|warning| failed > 0 || warning.kind != WarningType::NotFound),
    );
    let status = Line::status(asked.value("cluster"));
    if failed == 0 {
        screen.otherwise("To see how things stand", status);
    } else {
        screen.command("To see what to do", status);
    }
    screen
}

/// The members of each etcd cluster, and then each reason for a failure once.
fn points(screen: &mut Screen, result: &BackupResult) {
    let names = |point: &PointReport, has_failed: bool| {
        let members = point
            .members
            .iter()
            .filter(|one| (one.action == Action::Failed) == has_failed);
        members
            .map(|one| one.member.as_deref().unwrap_or("?"))
            .collect::<Vec<_>>()
            .join(", ")
    };
    let row = |point: &PointReport| {
        [
            point.cluster.clone(),
            point.etcd_cluster.clone(),
            names(point, false),
            names(point, true),
        ]
    };
    screen.table(
        None,
        ["CLUSTER", "ETCD", "MEMBERS", "FAILED"],
        result.recovery_points.iter().map(row),
    );
    let mut reasons: BTreeMap<&Text, Vec<Text>> = BTreeMap::new();
    for point in &result.recovery_points {
        for why in point
            .members
            .iter()
            .filter_map(|member| member.error.as_ref())
        {
            let (of, name) = (
                reasons.entry(why).or_default(),
                format!("{} of {}", point.etcd_cluster, point.cluster),
            );
            of.push(name.into());
            of.dedup();
        }
    }
    for (why, of) in reasons {
        screen.say(text!["In ", Text::first_of(&of, 3, ", "), ": ", why]);
    }
}

fn migrated(result: &MigrationAnswer, for_real: Line) -> Screen {
    let (is_dry, points) = (
        result.outcome == Outcome::Planned,
        count(result.recovery_points.len(), "recovery point"),
    );
    let verdict = if is_dry {
        format!("It would take over {points}. Nothing was changed")
    } else {
        format!("Took over {points}")
    };
    let mut screen = Screen::new(Tone::Good, verdict);
    let rows = result.recovery_points.iter().map(|one| {
        [
            one.cluster.clone(),
            one.etcd_cluster.clone(),
            one.recovery_point.to_string(),
            age(one.recovery_point, time::now()),
        ]
    });
    screen.table(None, ["CLUSTER", "ETCD", "RECOVERY POINT", "AGE"], rows);
    screen.warn(&result.warnings);
    if is_dry {
        screen.command("To do it", for_real);
    } else {
        screen.command(
            "To see how things stand",
            Line::status(for_real.value("cluster")),
        );
    }
    screen
}
