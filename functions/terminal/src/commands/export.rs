//! The `etcd-backup export` command.

use std::path::Path;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use etcd_backup_contract::advice::Part;
use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::export::{
    BackupData, Event, ExportResult, ListResult, Listed, ListedBackup, Mode, Outcome, Response,
    RestoreResponse,
};
use etcd_backup_contract::text;
use etcd_backup_core::model::ec2::ids::{Member, SnapshotId};
use etcd_backup_operations::OperationError;
use etcd_backup_operations::aws::config::ExportConfig;
use etcd_backup_operations::aws::time;
use indicatif::HumanBytes;
use jiff::Timestamp;

use super::restore_common;
use crate::command::CliCommand;
use crate::command_line::CommandLine;
use crate::failure::suggest_next_step;
use crate::flags::{
    ClusterFlags, EventFileFlag, RecoveryPointFlags, string_parser, to_field, trimmed,
};
use crate::input_file::{InputJson, parse_event};
use crate::output::CliOutput;
use crate::resolve::point_fields;
use crate::screen::{HeadlineTone, Screen, age_string, count, time_with_age};
use crate::session::{CliSession, ResponseWithJson};
use crate::settings::{SettingOverrides, SettingsFlags};

/// Copies a snapshot's database into etcd-manager's backup store, or makes etcd-manager restore a
/// backup from that store
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  export STORE='s3://my-state/{cluster}/backups/etcd/{etcd_cluster}'
  etcd-backup export                    # Lists the backups in the store
  etcd-backup export --at '2h ago'      # Copies a recovery point there
  etcd-backup export --mode restore --backup NAME --save plan.json")]
pub(crate) struct ExportCommand {
    /// What to do [default: export if you name a cluster, a point or a snapshot; otherwise list]
    #[arg(long, value_name = "WHAT", ignore_case = true, value_parser = mode_parser())]
    mode: Option<Mode>,
    #[command(flatten)]
    which: ClusterFlags,
    #[command(flatten)]
    when: RecoveryPointFlags,
    /// The backup to restore, as shown by --mode list
    #[arg(long, value_name = "NAME", value_parser = string_parser(), conflicts_with = "at")]
    backup: Option<String>,
    /// The member whose database is exported [default: the member with the newest intact data]
    #[arg(long, value_name = "NAME", value_parser = trimmed(Member::parse), hide_short_help = true)]
    member: Option<Member>,
    /// Exports this EBS snapshot instead of a recovery point
    #[arg(long, value_name = "ID", value_parser = trimmed(SnapshotId::parse), hide_short_help = true)]
    snapshot: Option<SnapshotId>,
    /// The maximum number of backups, and of recovery points, to list for each etcd cluster
    /// [default: 10]
    #[arg(long, value_name = "NUMBER", hide_short_help = true)]
    limit: Option<u32>,
    /// Identifies the plan to apply. You rarely need this flag, because `etcd-backup apply` reads
    /// the value from the saved plan
    #[arg(long, value_name = "ID", value_parser = string_parser(), hide_short_help = true)]
    plan: Option<String>,
    /// Exports a snapshot even if `verify` found it degraded
    #[arg(long, hide_short_help = true)]
    allow_degraded: Option<bool>,
    /// Restores the backup even though the store does not show whether your version of etcd-manager
    /// can restore it
    #[arg(long, hide_short_help = true)]
    allow_unknown_etcd_manager: Option<bool>,
    #[command(flatten)]
    settings: SettingsFlags<ExportConfig>,
    #[command(flatten)]
    file: EventFileFlag,
}

/// Returns a case-insensitive parser for `--mode`.
fn mode_parser() -> impl TypedValueParser<Value = Mode> {
    let find_mode = |name: String| {
        Mode::ALL
            .iter()
            .copied()
            .find(|mode| mode.name().eq_ignore_ascii_case(&name))
    };
    PossibleValuesParser::new(Mode::ALL.iter().map(|mode| mode.name()))
        .try_map(move |name| find_mode(name).ok_or("unknown"))
}

impl CliCommand for ExportCommand {
    fn name(&self) -> &'static str {
        "export"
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
        let event = Event {
            mode: self.mode,
            cluster: to_field(self.which.cluster),
            etcd_cluster: to_field(self.which.etcd_cluster),
            recovery_point: self.when.recovery_point(),
            member: to_field(self.member),
            snapshot: to_field(self.snapshot),
            allow_degraded: self.allow_degraded,
            limit: self.limit,
            backup: self.backup,
            allow_unknown_etcd_manager: self.allow_unknown_etcd_manager,
            plan: self.plan,
        };
        let mut event = event.or(parse_event(saved, Event::FIELDS)?);
        // `--limit` implies list mode.
        if event.mode.is_none() && event.limit.is_some() {
            event.mode = Some(Mode::List);
        }
        let save = session.options.save.clone();
        session.related.current = CommandLine::from_request(event.clone()).save_to(save.as_deref());
        let is_list = event == Event::default() || event.mode == Some(Mode::List);
        let needs_etcd_cluster = !is_list && event.snapshot.is_none();
        if needs_etcd_cluster || self.when.at.is_some() {
            let at = session
                .resolve_point(point_fields!(event), self.when.at.as_deref())
                .await?;
            if let Some(at) = at {
                at.check_minute()?;
            }
        }
        session.related = restore_common::plan_follow_ups(
            CommandLine::from_request(event.clone()),
            save.as_deref(),
        );
        if event.mode == Some(Mode::Apply) {
            session.related.plan = Some(CommandLine::from_request(Event {
                mode: Some(Mode::Restore),
                plan: None,
                ..event.clone()
            }));
        }
        let response = session
            .run_operation::<etcd_backup_operations::export::ExportService>(event)
            .await?;
        Ok(render_response(response, session))
    }
}

/// Renders an `export` response.
pub(super) fn render_response(
    ResponseWithJson { response, json }: ResponseWithJson<Response>,
    session: &CliSession,
) -> CliOutput {
    let verbose = session.options.verbose;
    let screen = match &response {
        Response::Export(result) => render_export(result, verbose),
        Response::Restore(result) => render_restore(result, &session.related.current, verbose),
        Response::List(result) => render_list(result),
        Response::Nothing(nothing) => Screen::new(
            HeadlineTone::Good,
            text!["There is nothing to do: ", &*nothing.reason],
        ),
        Response::Watch(_) => Screen::new(HeadlineTone::Good, "The stores were checked"),
    };
    CliOutput::Result {
        screen,
        json,
        has_problem: false,
    }
}

/// Renders a completed export.
fn render_export(result: &ExportResult, verbose: bool) -> Screen {
    let ExportResult {
        cluster,
        etcd_cluster,
        recovery_point,
        member,
        backup,
        bytes,
        next_steps,
        ..
    } = result;
    let at = time_with_age(*recovery_point, time::now());
    let mut screen = Screen::new(
        HeadlineTone::Good,
        text!["Exported: {etcd_cluster} of {cluster}, as of ", at],
    );
    let row = [
        backup.clone(),
        member.clone(),
        result.etcd_version.clone(),
        HumanBytes(*bytes).to_string(),
    ];
    screen.table(None, ["BACKUP", "MEMBER", "VERSION", "SIZE"], [row]);
    screen.warn(&result.warnings);
    let first_command = next_steps
        .iter()
        .position(|step| step.what.parts().any(|part| !matches!(part, Part::Run(_))));
    if !verbose && let Some(last) = first_command {
        // Omit the later steps, which the restore plan repeats.
        for step in &next_steps[..=last] {
            screen.paragraph(&step.what);
        }
    } else {
        let with_details = true;
        screen.steps("Next steps", next_steps, with_details);
    }
    screen
}

/// Renders an etcd-manager restore, either planned or with its command already written.
fn render_restore(result: &RestoreResponse, current: &CommandLine, verbose: bool) -> Screen {
    let RestoreResponse {
        cluster,
        etcd_cluster,
        backup,
        refusals,
        next_steps,
        ..
    } = result;
    let subject = format!("{etcd_cluster} of {cluster} from {backup}");
    let is_written = result.outcome == Outcome::Commanded;
    let mut screen = match refusals.first() {
        Some(_) => Screen::new(
            HeadlineTone::Bad,
            format!("Refused: etcd-manager must not restore {subject}. Nothing was changed"),
        ),
        None if is_written => Screen::new(
            HeadlineTone::Attention,
            format!("Command written: etcd-manager will restore {subject}"),
        ),
        None => Screen::new(
            HeadlineTone::Good,
            format!("Ready: etcd-manager can restore {subject}. Nothing has changed yet"),
        ),
    };
    screen.warn(&result.warnings);
    restore_common::render_refusals(&mut screen, refusals, verbose);
    match refusals.first() {
        Some(first) => suggest_next_step(&mut screen, first.kind, current),
        None if is_written => {
            screen.steps("Next steps", next_steps, verbose);
            screen.command("To check the status", CommandLine::status(Some(cluster)));
        }
        None => restore_common::render_steps(
            &mut screen,
            next_steps,
            Some(Remedy::WriteCommand),
            verbose,
        ),
    }
    screen
}

/// Renders the backup list, with one table per etcd cluster.
fn render_list(result: &ListResult) -> Screen {
    let now = time::now();
    let mut backups: Vec<&ListedBackup> = Vec::new();
    for entry in &result.backups {
        if let Listed::Backup(backup) = entry {
            backups.push(backup);
        }
    }
    let mut screen = match backups.iter().filter_map(|backup| backup.at).max() {
        Some(newest) => Screen::new(
            HeadlineTone::Good,
            text![
                "The store has backups. The newest is from ",
                time_with_age(newest, now)
            ],
        ),
        None => Screen::new(
            HeadlineTone::Attention,
            format!("The store has {}", count(backups.len(), "backup")),
        ),
    };
    for entries in result
        .backups
        .chunk_by(|a, b| table_title(a) == table_title(b))
    {
        let rows = entries.iter().map(|entry| table_row(entry, now));
        screen.table(
            Some(table_title(&entries[0])),
            ["NAME", "AGE", "WHAT"],
            rows,
        );
    }
    screen.warn(&result.warnings);
    if let Some(newest) = suggested_backup(&backups) {
        let plan = CommandLine::from_request(Event {
            mode: Some(Mode::Restore),
            cluster: Some(newest.cluster.clone()),
            etcd_cluster: Some(newest.etcd_cluster.clone()),
            backup: Some(newest.backup.clone()),
            ..Event::default()
        });
        screen.fallback_command("To preview a restore by etcd-manager", plan);
    }
    screen
}

/// Returns the latest backup of `main`, or else of the first etcd cluster. After a recovery,
/// returns the latest backup of the lost data instead. The newest backup would not help then,
/// because etcd-manager immediately backs up the restored data, which is older.
fn suggested_backup<'b>(backups: &[&'b ListedBackup]) -> Option<&'b ListedBackup> {
    // The backups of each etcd cluster are listed newest first.
    let latest_main = backups.iter().find(|backup| backup.etcd_cluster == "main");
    let newest = *latest_main.or(backups.first())?;
    let lost_data_backup = backups.iter().copied().find(|backup| {
        backup.data == Some(BackupData::Lost)
            && (&backup.cluster, &backup.etcd_cluster) == (&newest.cluster, &newest.etcd_cluster)
    });
    lost_data_backup.or(Some(newest).filter(|newest| newest.data.is_none()))
}

/// Returns the title of the table that contains this entry.
fn table_title(entry: &Listed) -> String {
    match entry {
        Listed::Backup(backup) => format!("{} of {}", backup.etcd_cluster, backup.cluster),
        Listed::RecoveryPoint(point) => format!("{} of {}", point.etcd_cluster, point.cluster),
    }
}

fn table_row(entry: &Listed, now: Timestamp) -> [String; 3] {
    match entry {
        Listed::Backup(backup) => [
            backup.backup.clone(),
            backup.at.map(|at| age_string(at, now)).unwrap_or_default(),
            match backup.data {
                Some(data) => format!("backup of the {data} data, {}", HumanBytes(backup.bytes)),
                None if backup.in_export_store => {
                    format!("in the export store, {}", HumanBytes(backup.bytes))
                }
                None => format!("backup, {}", HumanBytes(backup.bytes)),
            },
        ],
        Listed::RecoveryPoint(point) => [
            point.recovery_point.to_string(),
            age_string(point.recovery_point, now),
            format!("recovery point, {}", point.state),
        ],
    }
}
