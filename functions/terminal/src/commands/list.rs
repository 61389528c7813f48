//! The `etcd-backup list` command.

use std::path::Path;

use clap::Args;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::field;
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::recover::Recover;
use etcd_backup_contract::restore::{Event, ListResult, ListedPoint, ListedState, Mode};
use etcd_backup_contract::status::{EtcdClusterStatus, Need};
use etcd_backup_contract::warning::WarningType;
use etcd_backup_core::model::point::by_time::is_usable;
use etcd_backup_operations::aws::config::RestoreConfig;
use etcd_backup_operations::aws::time;
use etcd_backup_operations::{OperationError, PartialResult};
use jiff::Timestamp;

use super::status;
use crate::command::CliCommand;
use crate::command_line::CommandLine;
use crate::flags::{ClusterFilterFlags, EventFileFlag, SourceRegionFlag, to_field};
use crate::input_file::{InputJson, parse_event};
use crate::output::CliOutput;
use crate::resolve::listing_time;
use crate::screen::{HeadlineTone, Screen, age_string, count};
use crate::session::{CliSession, ResponseWithJson};
use crate::settings::{SettingOverrides, SettingsFlags};

pub(super) const PREVIEW_RESTORE: &str = "To preview a restore (this changes nothing)";

/// Lists the recovery points, newest first
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  etcd-backup list
  etcd-backup list --cluster k8s.example.com --etcd-cluster main --limit 50")]
pub(crate) struct ListCommand {
    #[command(flatten)]
    only: ClusterFilterFlags,
    #[command(flatten)]
    source: SourceRegionFlag,
    /// The maximum number of recovery points to show for each etcd cluster [default: 10]
    #[arg(long, value_name = "NUMBER")]
    limit: Option<u32>,
    #[command(flatten)]
    settings: SettingsFlags<RestoreConfig>,
    #[command(flatten)]
    file: EventFileFlag,
}

impl CliCommand for ListCommand {
    fn name(&self) -> &'static str {
        "list"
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
            mode: Some(Mode::List),
            cluster: to_field(self.only.cluster),
            etcd_cluster: to_field(self.only.etcd_cluster),
            source_region: to_field(self.source.source_region),
            limit: self.limit,
            ..Event::default()
        };
        let event = event.or(parse_event(saved, Event::FIELDS)?);
        session.related.current = CommandLine::from_request(event.clone());
        let names_cluster = event.cluster.is_some();
        let ResponseWithJson { response, json } = session.list(event).await?;
        // Treat an unknown cluster as a failure, so that a script stops after a mistyped name. The
        // Lambda function only warns about it.
        let has_problem = names_cluster
            && response.recovery_points.is_empty()
            && matches!(&response.warnings[..], [only] if only.kind == WarningType::NotFound);
        if has_problem && response.etcd_clusters.is_empty() {
            let unknown = Refusal::new(
                RefusalKind::NoSuchRecoveryPoint,
                &response.warnings[0].message,
            );
            return Err(
                OperationError::from(unknown).with_partial_result(PartialResult::Other(json))
            );
        }
        Ok(CliOutput::Result {
            screen: render_list(&response, session),
            json,
            has_problem,
        })
    }
}

fn render_list(result: &ListResult, session: &CliSession) -> Screen {
    let ListResult {
        recovery_points,
        etcd_clusters,
        copies,
        warnings,
        ..
    } = result;
    let copied = copies.iter().flat_map(|copies| &copies.recovery_points);
    let any_point = recovery_points.iter().chain(copied).next();
    let now = any_point.map_or_else(time::now, listing_time);
    let mut screen = match status::render_headline(etcd_clusters, copies, warnings) {
        Some(screen) => screen,
        None if recovery_points.is_empty() => {
            let mut screen = status::render_nothing_found(warnings, &result.left_out);
            screen.warn(
                warnings
                    .iter()
                    .filter(|warning| warning.kind != WarningType::NotFound),
            );
            return screen;
        }
        None => {
            let points = count(recovery_points.len(), "recovery point");
            Screen::new(
                HeadlineTone::Attention,
                format!("{points} found. The volumes were not checked"),
            )
        }
    };

    let mut limit_for_all = None;
    for points in
        recovery_points.chunk_by(|a, b| a.cluster == b.cluster && a.etcd_cluster == b.etcd_cluster)
    {
        let state = etcd_clusters.iter().find(|state| {
            state.cluster == points[0].cluster && state.etcd_cluster == points[0].etcd_cluster
        });
        render_points(&mut screen, title(points, state), points, now);
        if let Some(state) = state
            && state.points > points.len()
        {
            limit_for_all = limit_for_all.max(Some(state.points));
        }
    }
    for copied in copies {
        let (etcd_cluster, cluster) = (&copied.etcd_cluster, &copied.cluster);
        let title = format!(
            "{etcd_cluster} of {cluster}: copied from {}",
            copied.source_region
        );
        render_points(&mut screen, title, &copied.recovery_points, now);
        if copied.points > copied.recovery_points.len() {
            limit_for_all = limit_for_all.max(Some(copied.points));
        }
    }
    if limit_for_all.is_some() {
        let current = session.related.current.clone();
        screen.command(
            "To see all recovery points",
            current.flag(field!(restore.limit), limit_for_all),
        );
    }
    status::add_left_out(&mut screen, &result.left_out);
    screen.warn(warnings);
    add_next_step(&mut screen, result, session);
    screen
}

/// Returns the title for one etcd cluster's recovery points. `points` must not be empty.
fn title(points: &[ListedPoint], state: Option<&EtcdClusterStatus>) -> String {
    let ListedPoint {
        cluster,
        etcd_cluster,
        ..
    } = &points[0];
    match state {
        None => format!("{etcd_cluster} of {cluster}"),
        Some(state) => {
            let volumes = status::format_volume_count(state);
            let mut shown = count(state.points, "point");
            if state.points > points.len() {
                shown = format!("the newest {} of {shown}", points.len());
            }
            format!("{etcd_cluster} of {cluster}: volumes {volumes}, {shown}")
        }
    }
}

/// Renders one etcd cluster's recovery points and their defects.
fn render_points(screen: &mut Screen, title: String, points: &[ListedPoint], now: Timestamp) {
    let rows = points.iter().map(|point| {
        let verified = point
            .verified
            .map_or("not yet".to_owned(), |verdict| verdict.to_string());
        [
            point.recovery_point.to_string(),
            age_string(point.recovery_point, now),
            point.state.to_string(),
            verified,
            point_notes(point),
        ]
    });
    screen.table(
        Some(title),
        ["RECOVERY POINT", "AGE", "STATE", "VERIFIED", "NOTES"],
        rows,
    );
    for point in points {
        if let Some(defect) = &point.flaw {
            screen.paragraph(format!("Problem with {}: {defect}", point.recovery_point));
        }
    }
}

/// Appends the most urgent next step. If there is none and all points belong to one cluster,
/// suggests a recovery dry run, preferably of `main`.
fn add_next_step(screen: &mut Screen, result: &ListResult, session: &CliSession) {
    let ListResult {
        recovery_points,
        etcd_clusters,
        warnings,
        ..
    } = result;
    if let Some(advice) = result.copies_suggestion() {
        screen.paragraph(advice);
        return;
    }
    // The warning about an unfinished restore already includes the commands.
    let is_restoring = etcd_clusters
        .first()
        .is_some_and(|first| first.need == Need::FinishRestore);
    if is_restoring
        && warnings
            .iter()
            .any(|warning| warning.kind == WarningType::RestoreUnderWay)
    {
        return;
    }
    let has_step = status::add_urgent_step(screen, etcd_clusters, session);
    let has_several_clusters = recovery_points
        .iter()
        .any(|point| point.cluster != recovery_points[0].cluster);
    if has_step || has_several_clusters {
        return;
    }
    let newest = recovery_points
        .iter()
        .filter(|point| is_usable(point))
        .min_by_key(|point| point.etcd_cluster != "main");
    let Some(point) = newest else {
        return;
    };
    // These name no time, because the newest point may be of a new etcd, and its time would choose it.
    let cluster = Some(point.cluster.clone());
    let etcd_cluster = Some(point.etcd_cluster.clone());
    // A user who can only invoke the Lambda functions cannot run `recover` locally.
    if session.options.invoke {
        let plan = Event {
            mode: Some(Mode::Plan),
            cluster,
            etcd_cluster,
            ..Event::default()
        };
        screen.fallback_command(PREVIEW_RESTORE, CommandLine::from_request(plan));
        return;
    }
    let roll_back = Recover {
        cluster,
        etcd_cluster,
        replace: true,
        ..Recover::default()
    };
    screen.fallback_command(
        "To preview a rollback (this changes nothing)",
        CommandLine::recover(&roll_back).switch(flag::DRY_RUN),
    );
}

fn point_notes(point: &ListedPoint) -> String {
    let is_missing = |state| !matches!(state, ListedState::Completed | ListedState::Pending);
    let missing: Vec<&str> = point
        .members
        .iter()
        .filter(|member| is_missing(member.state))
        .map(|member| member.member.as_str())
        .collect();
    let mut notes = Vec::new();
    if point.flaw.is_some() {
        notes.push("FLAWED".to_owned());
    }
    if point.set.set.as_ref().is_some_and(|set| set.contradicts) {
        notes.push("would not start".to_owned());
    }
    if !missing.is_empty() {
        notes.push(format!("lacks {}", missing.join(", ")));
    }
    if point.skewed {
        notes.push("skewed".to_owned());
    }
    if point.pinned {
        notes.push("pinned".to_owned());
    }
    notes.join("; ")
}
