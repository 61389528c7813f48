//! The `etcd-backup verify` command.

use std::path::Path;

use clap::Args;
use etcd_backup_contract::advice::Text;
use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::restore::{self, ResolvedRequest};
use etcd_backup_contract::text;
use etcd_backup_contract::verify::{Event, MemberReport, Response, VerifyResult};
use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_core::model::time_input::format_as_typed;
use etcd_backup_core::verify::plan_with_typed_time;
use etcd_backup_operations::OperationError;
use etcd_backup_operations::aws::config::VerifyConfig;
use etcd_backup_operations::aws::time;
use etcd_backup_operations::verify::{VerifyService, with_plan_options};

use super::list::PREVIEW_RESTORE;
use crate::command::CliCommand;
use crate::command_line::CommandLine;
use crate::flags::{
    ClusterFlags, EventFileFlag, RecoveryPointFlags, SourceRegionFlag, to_field, trimmed,
};
use crate::input_file::{InputJson, parse_event};
use crate::output::CliOutput;
use crate::resolve::{point_fields, resolve_saved_time};
use crate::screen::{HeadlineTone, Screen, time_with_age};
use crate::session::{CliSession, ResponseWithJson};
use crate::settings::{SettingOverrides, SettingsFlags};

/// Verifies that a recovery point can be restored
#[derive(Debug, Args)]
#[command(after_help = "\
If the stack is deployed, add --invoke, so that the results raise its alarms.

Examples:
  etcd-backup verify
  etcd-backup verify --at 'yesterday 14:00' --deep --exit-code")]
pub(crate) struct VerifyCommand {
    #[command(flatten)]
    which: ClusterFlags,
    #[command(flatten)]
    when: RecoveryPointFlags,
    #[command(flatten)]
    source: SourceRegionFlag,
    /// Verifies only this EBS snapshot
    #[arg(long, value_name = "ID", value_parser = trimmed(SnapshotId::parse), hide_short_help = true)]
    snapshot: Option<SnapshotId>,
    /// Reads every page of the database and every record of the WAL
    #[arg(long)]
    deep: Option<bool>,
    /// Options to keep in the suggested `plan` command, as an event for the `plan` function
    #[arg(long, value_name = "JSON", value_parser = trimmed(parse_plan), hide_short_help = true)]
    plan: Option<Box<restore::Event>>,
    /// Exits with 1 unless every verdict is ok
    #[arg(long)]
    exit_code: bool,
    #[command(flatten)]
    settings: SettingsFlags<VerifyConfig>,
    #[command(flatten)]
    file: EventFileFlag,
}

impl CliCommand for VerifyCommand {
    fn name(&self) -> &'static str {
        "verify"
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
        session.needs_parsed_response = self.exit_code;
        let event = Event {
            snapshot: to_field(self.snapshot),
            cluster: to_field(self.which.cluster),
            etcd_cluster: to_field(self.which.etcd_cluster),
            source_region: to_field(self.source.source_region),
            recovery_point: self.when.recovery_point(),
            deep: self.deep,
            plan: self.plan,
            ..Event::default()
        };
        let mut event = event.or(parse_event(saved, Event::FIELDS)?);
        event.at = resolve_saved_time(event.at.as_deref(), &self.when)?;
        session.related.current = CommandLine::from_request(event.clone());
        session.source_region.clone_from(&event.source_region);
        let names_point =
            event.recovery_point.is_some() || event.at.is_some() || self.when.at.is_some();
        if event.snapshot.is_none() || self.when.at.is_some() {
            let at = session
                .resolve_point(point_fields!(event), self.when.at.as_deref())
                .await?;
            if let Some(at) = &at {
                at.note_later_points(session);
            }
            session.related.current = CommandLine::from_request(event.clone());
            if let (Some(at), Some(input)) = (at, &self.when.at)
                && at.later.is_some()
            {
                // The suggested plan keeps the time, so that it asks which point is meant.
                let as_typed = Event {
                    at: Some(format_as_typed(input, at.time)),
                    ..event.clone()
                };
                event.plan = plan_with_typed_time(&as_typed, time::now()).map(Box::new);
            }
        }
        // `verify` would only return this field, so the CLI applies it to the suggestion itself.
        let plan = event.plan.take_if(|plan| plan.is_plan());
        let plan = plan.as_deref();
        let ResponseWithJson { response, json } = session
            .run_operation::<VerifyService>(event)
            .await
            .map_err(|error| with_plan_options(error, plan))?;
        let is_ok = matches!(&response, Response::Point(point) if is_verified(point));
        let screen = match &response {
            Response::Point(point) => render_result(point, plan, names_point),
            Response::Nothing(nothing) => Screen::new(
                HeadlineTone::Attention,
                text!["Nothing was verified: ", &*nothing.reason],
            ),
            Response::Sweep(_) => Screen::new(HeadlineTone::Attention, "Nothing was verified"),
        };
        Ok(CliOutput::Result {
            screen,
            json,
            has_problem: !is_ok && self.exit_code,
        })
    }
}

fn parse_plan(json: &str) -> serde_json::Result<Box<restore::Event>> {
    serde_json::from_str(json)
}

/// Whether every member is `ok`, and none contradicts another.
fn is_verified(point: &VerifyResult) -> bool {
    point.worst_verdict() == Verdict::Ok && !point.members_contradict()
}

/// Renders a verification result. Suggests a restore plan if the user specified the point, since
/// that usually precedes a restore.
fn render_result(point: &VerifyResult, plan: Option<&restore::Event>, names_point: bool) -> Screen {
    let VerifyResult {
        cluster,
        etcd_cluster,
        recovery_point,
        ..
    } = point;
    let mut screen = render_headline(point);
    render_findings(&mut screen, point);
    let is_usable = point.worst_verdict().is_restorable() && !point.members_contradict();
    if plan.is_some() {
        let event = ResolvedRequest::from_verification(plan, point).plan();
        screen.command("To continue the restore", CommandLine::from_request(event));
    } else if !is_usable {
        screen.fallback_command(
            "To see the other recovery points",
            CommandLine::list(cluster, etcd_cluster),
        );
    } else if point.source_region.is_some() {
        let event = ResolvedRequest::from_verification(None, point).plan();
        screen.fallback_command(PREVIEW_RESTORE, CommandLine::from_request(event));
    } else if names_point {
        let event = restore::Event {
            cluster: Some(cluster.clone()),
            etcd_cluster: Some(etcd_cluster.clone()),
            recovery_point: Some(recovery_point.to_string()),
            ..restore::Event::default()
        };
        screen.fallback_command(PREVIEW_RESTORE, CommandLine::from_request(event));
    } else {
        screen.command("To check the status", CommandLine::status(Some(cluster)));
    }
    screen
}

/// Creates a screen headed by the recovery point's overall verdict.
fn render_headline(point: &VerifyResult) -> Screen {
    let VerifyResult {
        cluster,
        etcd_cluster,
        recovery_point,
        members,
        set,
        ..
    } = point;
    let from = match &members[..] {
        [only] if set.set.is_none() => {
            format!("member {} of {etcd_cluster} of {cluster}", only.member)
        }
        _ => format!("{etcd_cluster} of {cluster}"),
    };
    let at = time_with_age(*recovery_point, time::now());
    match point.worst_verdict() {
        Verdict::Corrupt => Screen::new(
            HeadlineTone::Bad,
            text![
                "Corrupt: {from} has a snapshot taken at ",
                at,
                " from which etcd cannot start"
            ],
        ),
        _ if point.members_contradict() => Screen::new(
            HeadlineTone::Bad,
            text![
                "Unusable: the members of {from} would not form a working etcd at ",
                at
            ],
        ),
        Verdict::Unsupported => Screen::new(
            HeadlineTone::Attention,
            text![
                "Unreadable: cannot tell whether {from} can be restored to ",
                at
            ],
        ),
        Verdict::Degraded => Screen::new(
            HeadlineTone::Attention,
            text![
                "Degraded: {from} can be restored to ",
                at,
                ", but has damage"
            ],
        ),
        Verdict::Ok => Screen::new(
            HeadlineTone::Good,
            text!["Verified: {from} can be restored to ", at],
        ),
    }
}

/// Renders a verification in which some snapshots could not be read.
pub(crate) fn render_failure(response: &Response, reason: &Text, current: &CommandLine) -> Screen {
    let mut screen = Screen::new(HeadlineTone::Bad, text!["Failed: ", reason]);
    for point in response.points() {
        render_findings(&mut screen, point);
    }
    screen.fallback_command("To try again", current.clone());
    screen
}

/// Renders the member table, the reasons for the verdicts, and the warnings.
fn render_findings(screen: &mut Screen, point: &VerifyResult) {
    screen.table(
        None,
        ["MEMBER", "VERDICT", "VERSION", "REVISION", "SNAPSHOT"],
        point.members.iter().map(member_row),
    );
    for MemberReport { member, found, .. } in &point.members {
        if let Some(reason) = &found.reason {
            screen.paragraph(format!("Member {member}: {reason}"));
        }
    }
    screen.warn(&point.warnings);
}

fn member_row(report: &MemberReport) -> [String; 5] {
    let findings = &report.found;
    let version = match (&findings.etcd_version, &findings.version_to_start) {
        (Some(data_version), Some(to_start)) => format!("{data_version} to {to_start}"),
        (Some(data_version), None) => data_version.clone(),
        (None, _) => String::new(),
    };
    [
        report.member.clone(),
        findings.verdict.to_string(),
        version,
        to_field(findings.revision).unwrap_or_default(),
        report.snapshot.clone(),
    ]
}

#[cfg(test)]
mod tests {
    use etcd_backup_contract::findings::Findings;

    use super::*;

    /// docs/restore.md tells the operator to look for this version format.
    #[test]
    fn member_mid_upgrade_shows_both_versions() {
        let [_, _, version, ..] = member_row(&MemberReport {
            member: "a".to_owned(),
            snapshot: "snap-a".to_owned(),
            found: Findings {
                etcd_version: Some("3.5".to_owned()),
                version_to_start: Some("3.6".to_owned()),
                ..Findings::default()
            },
            blocks_read: 0,
            seconds: 0.0,
        });
        assert_eq!(version, "3.5 to 3.6");
    }
}
