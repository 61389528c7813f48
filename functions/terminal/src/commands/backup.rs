//! The `etcd-backup backup` command.

use std::collections::BTreeMap;
use std::path::Path;

use clap::Args;
use etcd_backup_contract::advice::{Part, Remedy, Request, Text, enabled_flag};
use etcd_backup_contract::backup::{
    Action, BackupResult, DataResponse, DeletionResponse, Event, MigrationResponse, Outcome,
    PointReport, Response,
};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{field, text};
use etcd_backup_operations::aws::config::BackupConfig;
use etcd_backup_operations::aws::time;
use etcd_backup_operations::{OperationError, PartialResult};
use jiff::Timestamp;

use crate::command::CliCommand;
use crate::command_line::{CommandLine, InvokePolicy};
use crate::flags::{ClusterFilterFlags, EventFileFlag, to_field};
use crate::input_file::{InputJson, parse_event};
use crate::output::CliOutput;
use crate::screen::{HeadlineTone, Screen, age_string, count, time_with_age};
use crate::session::{CliSession, ResponseWithJson};
use crate::settings::{SettingOverrides, SettingsFlags};

const POINT_COLUMNS: [&str; 5] = ["CLUSTER", "ETCD", "RECOVERY POINT", "AGE", "WHY"];

/// The maximum number of etcd clusters listed per failure reason.
const MAX_LISTED_CLUSTERS: usize = 3;

const ADVANCED_HEADING: &str = "Pruning and advanced options";

/// Takes a recovery point now: a snapshot of each etcd volume
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  etcd-backup backup --dry-run      # What would be backed up, and what is wrong
  etcd-backup backup --keep         # A recovery point that is never pruned
  etcd-backup backup --dry-run --prune --verbose    # What is kept, and why")]
pub(crate) struct BackupCommand {
    #[command(flatten)]
    only: ClusterFilterFlags,
    /// Pins the recovery point: it stays until you remove the etcd-backup/keep tag
    #[arg(long)]
    keep: Option<bool>,
    /// Shows what a backup would do, and changes nothing
    #[arg(long)]
    dry_run: Option<bool>,
    /// Exits with 1 if the dry run finds a problem
    #[arg(long)]
    exit_code: bool,
    /// Also deletes old recovery points. Requires --invoke or --dry-run
    #[arg(long, help_heading = ADVANCED_HEADING, hide_short_help = true)]
    prune: Option<bool>,
    /// Deletes old recovery points, and takes no snapshot. Requires --invoke or --dry-run
    #[arg(long, help_heading = ADVANCED_HEADING, hide_short_help = true)]
    only_prune: Option<bool>,
    /// Confirms that you removed members from an etcd cluster on purpose
    #[arg(long, help_heading = ADVANCED_HEADING, hide_short_help = true)]
    accept_members: Option<bool>,
    /// Confirms that you deleted the cluster on purpose, and takes no backup. Requires --cluster
    #[arg(long, help_heading = ADVANCED_HEADING, hide_short_help = true)]
    accept_deletion: Option<bool>,
    /// Confirms that etcd's data was replaced on purpose, and takes no backup. Requires --cluster
    #[arg(long, help_heading = ADVANCED_HEADING, hide_short_help = true)]
    accept_data: Option<bool>,

    /// Migrates recovery points from version 0.1, and takes no backup
    #[arg(long, help_heading = ADVANCED_HEADING, hide_short_help = true)]
    migrate: Option<bool>,
    #[command(flatten)]
    settings: SettingsFlags<BackupConfig>,
    #[command(flatten)]
    file: EventFileFlag,
}

impl CliCommand for BackupCommand {
    fn name(&self) -> &'static str {
        "backup"
    }

    fn settings(&self) -> SettingOverrides {
        self.settings.overrides.clone()
    }

    fn input(&self) -> Option<&Path> {
        self.file.path.as_deref()
    }

    async fn run(
        self,
        session: &mut CliSession,
        saved: InputJson,
    ) -> Result<CliOutput, OperationError> {
        let Self {
            only,
            keep,
            dry_run,
            prune,
            only_prune,
            accept_members,
            accept_deletion,
            accept_data,
            migrate,
            exit_code,
            ..
        } = self;
        session.needs_parsed_response = exit_code;
        let event = Event {
            cluster: to_field(only.cluster),
            etcd_cluster: to_field(only.etcd_cluster),
            keep,
            prune,
            only_prune,
            accept_members,
            accept_deletion,
            accept_data,
            migrate,
            dry_run,
        };
        let event = event.or(parse_event(saved, Event::FIELDS)?);
        session.related.current = CommandLine::from_request(event.clone());
        if session.related.current.invoke == InvokePolicy::Always && !session.options.invoke {
            let reason = "only the deployed function deletes snapshots, using its own settings: add \
                       --invoke. To preview what it would delete, ";
            return Err(OperationError::invalid(text![
                reason,
                Remedy::Again(enabled_flag(field!(backup.dry_run)))
            ]));
        }
        let ResponseWithJson { response, json } = session
            .run_operation::<etcd_backup_operations::backup::BackupService>(event.clone())
            .await?;
        let real_run = CommandLine::from_request(Event {
            dry_run: None,
            ..event.clone()
        });
        let (screen, has_problem) = match &response {
            Response::Migration(result) => (render_migration(result, real_run), false),
            Response::Deletion(result) => (render_deletion_accepted(result, real_run), false),
            Response::Data(result) => (render_data_accepted(result, real_run), false),
            Response::Backup(result) => {
                // Fail, so that a script stops after a mistyped cluster name.
                if event.cluster.is_some()
                    && let Some(not_found) = sole_not_found_warning(result)
                {
                    let unknown =
                        Refusal::new(RefusalKind::NoSuchRecoveryPoint, &not_found.message);
                    return Err(OperationError::from(unknown)
                        .with_partial_result(PartialResult::Other(json)));
                }
                let is_idle = result.recovery_points.is_empty() && event.only_prune != Some(true);
                let has_problem = is_idle
                    || result.count_members(Action::Failed) > 0
                    || has_missing_cluster(result);
                (
                    render_backup(result, is_idle, real_run, session),
                    has_problem,
                )
            }
        };
        Ok(CliOutput::Result {
            screen,
            json,
            has_problem: has_problem && exit_code,
        })
    }
}

/// Whether a cluster listed in `CLUSTERS` has no volumes.
fn has_missing_cluster(result: &BackupResult) -> bool {
    result
        .warnings
        .iter()
        .any(|warning| warning.kind == WarningType::NotFound)
}

/// Returns the `NotFound` warning if it is all that the result contains.
fn sole_not_found_warning(result: &BackupResult) -> Option<&Warning> {
    match &result.warnings[..] {
        [only] if only.kind == WarningType::NotFound && result.recovery_points.is_empty() => {
            Some(only)
        }
        _ => None,
    }
}

/// Renders a backup result. `is_idle` means that there was nothing to back up, and `real_run` is
/// the same command without `--dry-run`.
fn render_backup(
    result: &BackupResult,
    is_idle: bool,
    real_run: CommandLine,
    session: &CliSession,
) -> Screen {
    let now = time::now();
    let mut screen = if is_idle && result.kept > 0 {
        Screen::new(
            HeadlineTone::Attention,
            "There is nothing to back up: only recovery points are left",
        )
    } else if is_idle {
        Screen::new(
            HeadlineTone::Bad,
            "There is nothing to back up. Check --region and --profile",
        )
    } else {
        render_headline(result, now)
    };
    render_points(&mut screen, result);
    render_pruned_points(&mut screen, result, now);
    if session.options.verbose {
        render_kept_points(&mut screen, result, now);
    }
    super::status::add_left_out(&mut screen, &result.left_out);
    screen.warn(&result.warnings);
    if !is_idle {
        suggest_next_command(&mut screen, result, real_run, session);
    }
    screen
}

/// Creates a screen whose headline says what the run did or would do.
fn render_headline(result: &BackupResult, now: Timestamp) -> Screen {
    let failed = result.count_members(Action::Failed);
    if failed > 0 {
        let failed = count(failed, "member");
        return Screen::new(
            HeadlineTone::Bad,
            format!("A backup would fail for {failed}. Nothing was changed"),
        );
    }
    let deleted = count(result.pruned.len(), "snapshot");
    if result.outcome != Outcome::Planned {
        let headline = if result.recovery_points.is_empty() {
            text!["Pruned: {deleted} deleted"]
        } else {
            text![
                "Backed up: the recovery point is ",
                time_with_age(result.slot, now)
            ]
        };
        return Screen::new(HeadlineTone::Good, headline);
    }
    if has_missing_cluster(result) {
        return Screen::new(
            HeadlineTone::Bad,
            "A backup would miss a cluster. Nothing was changed",
        );
    }
    let taken = count(result.count_members(Action::Planned), "snapshot");
    let planned = if result.pruned.is_empty() {
        format!("A backup would take {taken}. Nothing was changed")
    } else {
        format!("A backup would take {taken}, and delete {deleted}. Nothing was changed")
    };
    Screen::new(HeadlineTone::Good, planned)
}

fn render_pruned_points(screen: &mut Screen, result: &BackupResult, now: Timestamp) {
    let mut rows = Vec::new();
    for pruned in &result.pruned {
        rows.push([
            pruned.cluster.clone(),
            pruned.etcd_cluster.clone(),
            pruned.recovery_point.to_string(),
            age_string(pruned.recovery_point, now),
            pruned.reason.clone(),
        ]);
    }
    // The result has an entry for each pruned snapshot, but the table needs only one row per
    // recovery point.
    rows.dedup();
    let title = if result.outcome == Outcome::Planned {
        "It would delete:"
    } else {
        "Deleted:"
    };
    screen.table(Some(title.to_owned()), POINT_COLUMNS, rows);
    if let Some(points) = result.pruned_later {
        let points = count(points, "more recovery point");
        screen.paragraph(format!(
            "{points} that no rule keeps must wait for a later run"
        ));
    }
}

fn render_kept_points(screen: &mut Screen, result: &BackupResult, now: Timestamp) {
    let mut rows = Vec::new();
    for kept in result.kept_points.iter().flatten() {
        let reasons: Vec<&str> = kept.reasons.iter().map(|reason| reason.name()).collect();
        rows.push([
            kept.cluster.clone(),
            kept.etcd_cluster.clone(),
            kept.recovery_point.to_string(),
            age_string(kept.recovery_point, now),
            reasons.join(", "),
        ]);
    }
    screen.table(Some("It would keep:".to_owned()), POINT_COLUMNS, rows);
}

fn suggest_next_command(
    screen: &mut Screen,
    result: &BackupResult,
    real_run: CommandLine,
    session: &CliSession,
) {
    let status = status_command(&real_run);
    if result.count_members(Action::Failed) > 0 {
        screen.command("To see what to do", status);
    } else if result.outcome != Outcome::Planned {
        let purpose = "EBS copies the snapshots in the background. To see when they are complete";
        screen.command(purpose, status);
    } else if real_run.invoke == InvokePolicy::Always && !session.options.invoke {
        let purpose = "Only a deployed stack deletes snapshots, using its own settings. To see \
                       what it would delete";
        screen.command(purpose, real_run.switch(field!(backup.dry_run)));
    } else {
        screen.command("To do it", real_run);
    }
}

/// Builds a `status` command for the same cluster as `backup`, if it names one.
fn status_command(backup: &CommandLine) -> CommandLine {
    CommandLine::status(backup.value(field!(backup.cluster)))
}

/// Renders the result of a failed backup.
pub(crate) fn render_failure(
    result: &BackupResult,
    reason: &Text,
    current: &CommandLine,
) -> Screen {
    let failed = result.count_members(Action::Failed);
    // If no member failed, only the error message explains the failure.
    let headline = if failed == 0 {
        reason.clone()
    } else {
        format!("{} got no snapshot", count(failed, "member")).into()
    };
    let mut screen = Screen::new(HeadlineTone::Bad, text!["Failed: ", headline]);
    render_points(&mut screen, result);
    screen.warn(
        result
            .warnings
            .iter()
            .filter(|warning| failed > 0 || warning.kind != WarningType::NotFound),
    );
    let status = status_command(current);
    if failed == 0 {
        screen.fallback_command("To check the status", status);
    } else {
        if let Some(event) = reason.parts().find_map(accept_deletion_event) {
            screen.fallback_command(
                "If you deleted it on purpose",
                CommandLine::from_request(event.clone()),
            );
        }
        screen.command("To see what to do", status);
    }
    screen
}

fn accept_deletion_event(part: &Part) -> Option<&Event> {
    if let Part::Do(Remedy::Send(request)) = part
        && let Request::Backup(event) = &**request
        && event.accept_deletion == Some(true)
    {
        return Some(event);
    }
    None
}

/// Renders each etcd cluster's members, followed by the distinct failure reasons.
fn render_points(screen: &mut Screen, result: &BackupResult) {
    let row = |point: &PointReport| {
        let mut succeeded = Vec::new();
        let mut failed = Vec::new();
        for member in &point.members {
            let name = member.member.as_deref().unwrap_or("?");
            if member.action == Action::Failed {
                failed.push(name);
            } else {
                succeeded.push(name);
            }
        }
        [
            point.cluster.clone(),
            point.etcd_cluster.clone(),
            succeeded.join(", "),
            failed.join(", "),
        ]
    };
    screen.table(
        None,
        ["CLUSTER", "ETCD", "MEMBERS", "FAILED"],
        result.recovery_points.iter().map(row),
    );
    let mut reasons: BTreeMap<&Text, Vec<Text>> = BTreeMap::new();
    for point in &result.recovery_points {
        for reason in point
            .members
            .iter()
            .filter_map(|member| member.error.as_ref())
        {
            let etcd_clusters = reasons.entry(reason).or_default();
            etcd_clusters.push(format!("{} of {}", point.etcd_cluster, point.cluster).into());
            etcd_clusters.dedup();
        }
    }
    for (reason, etcd_clusters) in reasons {
        let names = Text::join_limited(&etcd_clusters, MAX_LISTED_CLUSTERS, ", ");
        screen.paragraph(text!["In ", names, ": ", reason]);
    }
}

/// Renders a migration result.
fn render_migration(result: &MigrationResponse, real_run: CommandLine) -> Screen {
    let is_dry = result.outcome == Outcome::Planned;
    let points = count(result.recovery_points.len(), "recovery point");
    let headline = if is_dry {
        format!("This would migrate {points}. Nothing was changed")
    } else {
        format!("Migrated {points}")
    };
    let mut screen = Screen::new(HeadlineTone::Good, headline);
    let rows = result.recovery_points.iter().map(|point| {
        [
            point.cluster.clone(),
            point.etcd_cluster.clone(),
            point.recovery_point.to_string(),
            age_string(point.recovery_point, time::now()),
        ]
    });
    screen.table(None, ["CLUSTER", "ETCD", "RECOVERY POINT", "AGE"], rows);
    screen.warn(&result.warnings);
    with_next_command(screen, result.outcome, real_run)
}

fn render_deletion_accepted(result: &DeletionResponse, real_run: CommandLine) -> Screen {
    let mut screen = Screen::new(HeadlineTone::Good, result.describe());
    let rows = result.last_points.iter().map(|(name, point)| {
        [
            name.clone(),
            point.to_string(),
            age_string(*point, time::now()),
        ]
    });
    screen.table(None, ["ETCD", "LAST POINT", "AGE"], rows);
    with_next_command(screen, result.outcome, real_run)
}

fn render_data_accepted(result: &DataResponse, real_run: CommandLine) -> Screen {
    let mut screen = Screen::new(HeadlineTone::Good, result.describe());
    let rows = result.replacements.iter().map(|(name, replacement)| {
        [
            name.clone(),
            replacement.last_before.to_string(),
            replacement.recovery_point.to_string(),
        ]
    });
    screen.table(None, ["ETCD", "OLD DATA UNTIL", "NEW DATA SINCE"], rows);
    screen.warn(&result.warnings);
    with_next_command(screen, result.outcome, real_run)
}

/// Appends the suggested next command to the output of a command that only changes tags.
fn with_next_command(mut screen: Screen, outcome: Outcome, real_run: CommandLine) -> Screen {
    if outcome == Outcome::Planned {
        screen.command("To do it", real_run);
    } else {
        screen.command("To check the status", status_command(&real_run));
    }
    screen
}
