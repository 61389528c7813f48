//! The `etcd-backup status` command.

use std::collections::BTreeSet;

use clap::Args;
use etcd_backup_contract::advice::{Text, fields};
use etcd_backup_contract::console::Event;
use etcd_backup_contract::copy::CopyStatus;
use etcd_backup_contract::diagnosis::{group_by_diagnosis, shared_headline};
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::left_out::{self, LeftOutCluster};
use etcd_backup_contract::status::{self, EtcdClusterStatus, Need};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_core::status::{add_store_risks, unchecked_stores_warning};
use etcd_backup_operations::aws::autoscaling::AutoScalingClient;
use etcd_backup_operations::aws::config::{BackupConfig, EnvConfig as _, StoreConfig};
use etcd_backup_operations::aws::ec2::Ec2Client;
use etcd_backup_operations::status::{StatusService, list_stores, observe};
use etcd_backup_operations::{Operation, OperationError};
use jiff::Timestamp;

use super::copies;
use crate::command::CliCommand;
use crate::command_line::CommandLine;
use crate::deployed::parse_response;
use crate::flags::{ClusterFilterFlags, to_field};
use crate::input_file::InputJson;
use crate::output::CliOutput;
use crate::screen::{HeadlineTone, Screen, age_string, count, volume_count};
use crate::session::{CliSession, PruneOverride, ResponseWithJson};
use crate::settings::{SettingOverrides, SettingsFlags};
use crate::suggest::offers_replacement;

/// The EC2 concurrency limit, set higher than the listing needs.
const EC2_CONCURRENCY: u32 = 16;

/// Shows whether each cluster is backed up, and what to run if it is not
#[derive(Debug, Args)]
#[command(after_help = "\
This command changes nothing. It exits with 1 if action is needed. Without
--invoke, it also checks etcd-manager's backup store, whose location it takes
from --store, from the deployed stack, or from $KOPS_STATE_STORE.

Examples:
  etcd-backup status
  etcd-backup status --cluster k8s.example.com --verbose")]
pub(crate) struct StatusCommand {
    #[command(flatten)]
    only: ClusterFilterFlags,
    #[command(flatten)]
    settings: SettingsFlags<BackupConfig, StoreConfig>,
}

impl CliCommand for StatusCommand {
    fn name(&self) -> &'static str {
        "status"
    }

    fn settings(&self) -> SettingOverrides {
        self.settings.overrides.clone()
    }

    async fn run(
        self,
        session: &mut CliSession,
        _: InputJson,
    ) -> Result<CliOutput, OperationError> {
        session.needs_parsed_response = true;
        let event = Event {
            cluster: to_field(self.only.cluster),
            etcd_cluster: to_field(self.only.etcd_cluster),
            ..Event::default()
        };
        session.related.current = CommandLine::new("status").with_fields(&fields(&event));
        let ResponseWithJson { response, json } = fetch_status(session, event).await?;
        let mut expected = response
            .etcd_clusters
            .iter()
            .filter(|state| !state.deletion_accepted);
        let has_problem = (response.etcd_clusters.is_empty() && response.copies.is_empty())
            || copies::are_stale(&response.copies, &response.etcd_clusters)
            || expected
                .next()
                .is_some_and(|first| first.need.requires_action() || first.need == Need::Deleted)
            || not_found_warning(&response.warnings).is_some();
        Ok(CliOutput::Result {
            screen: render_status(&response, session),
            json,
            has_problem,
        })
    }
}

/// Fetches the status. The listing and the settings are fetched concurrently. Backup stores are
/// checked afterwards, because the listing provides their etcd clusters.
async fn fetch_status(
    session: &CliSession,
    event: Event,
) -> Result<ResponseWithJson<status::Status>, OperationError> {
    if session.options.invoke {
        let event = Event {
            status: Some(true),
            ..event
        };
        let json = session.invoke("console", &event).await?;
        return Ok(ResponseWithJson {
            response: parse_response(&json)?,
            json,
        });
    }
    let sdk = session.sdk().await?;
    let ec2 = Ec2Client::new(sdk, EC2_CONCURRENCY);
    let auto_scaling = AutoScalingClient::new(sdk);
    let run = session.run_context();
    // The stack never sets `SNAPSHOT_LOCKS`, so the listing need not wait for its settings.
    let locks = BackupConfig::read(|name| session.local_setting(name))?.locks;
    let listing = observe(&ec2, &auto_scaling, locks, run);
    let config = session.load_config("backup", PruneOverride::Preview);
    let store_config =
        Box::pin(async { Ok(session.load_config("export", PruneOverride::Preview).await) });
    let (config, observed, store_config) = tokio::try_join!(biased; config, listing, store_config)?;
    let overview = StatusService {
        config,
        ec2,
        auto_scaling,
    };
    let scope = overview
        .validate(event, run)
        .map_err(OperationError::invalid)?;
    let mut status = overview.evaluate(&observed, &scope);
    match store_config {
        Ok(StoreConfig {
            store: Some(template),
        }) => {
            let stores = list_stores(sdk, &template, &status).await;
            add_store_risks(&mut status, &stores);
        }
        Ok(StoreConfig { store: None }) => {}
        // For example, kops may keep its state outside S3.
        Err(invalid) => status
            .warnings
            .push(unchecked_stores_warning(invalid.message)),
    }
    Ok(status.into())
}

fn render_status(status: &status::Status, session: &CliSession) -> Screen {
    let headline = render_headline(&status.etcd_clusters, &status.copies, &status.warnings);
    let Some(mut screen) = headline else {
        return render_nothing_found(&status.warnings, &status.left_out);
    };
    if !status.etcd_clusters.is_empty() {
        screen.table(
            None,
            [
                "CLUSTER", "ETCD", "VOLUMES", "NEWEST", "VERIFIED", "PROBLEM",
            ],
            status
                .etcd_clusters
                .iter()
                .map(|state| status_row(state, status.at)),
        );
    }
    copies::add_table(&mut screen, &status.copies, status.at);
    add_left_out(&mut screen, &status.left_out);
    if session.options.verbose {
        add_all_steps(&mut screen, status, &session.related.current);
    } else {
        add_first_step(&mut screen, status, session);
    }
    screen
}

fn status_row(state: &EtcdClusterStatus, now: Timestamp) -> [String; 6] {
    let age =
        |time: Option<Timestamp>| time.map_or("none".to_owned(), |time| age_string(time, now));
    let problem = match state.need {
        // The VOLUMES column already shows lost volumes.
        Need::Restore | Need::Rejoin => "",
        Need::Nothing if state.finding.is_none() => "",
        _ => state.diagnosis().label(),
    };
    [
        state.cluster.clone(),
        state.etcd_cluster.clone(),
        format_volume_count(state),
        age(state.newest),
        age(state.verified),
        problem.into(),
    ]
}

/// Appends the warnings and every step for each etcd cluster.
fn add_all_steps(screen: &mut Screen, status: &status::Status, current: &CommandLine) {
    let all = &status.etcd_clusters;
    let is_repeated =
        |warning: &Warning| all.iter().any(|state| is_covered_by_steps(state, warning));
    screen.warn(
        status
            .warnings
            .iter()
            .filter(|warning| !is_repeated(warning)),
    );
    // Print the most urgent last, nearest the prompt.
    for state in all.iter().rev() {
        if !state.next_steps.is_empty() {
            let title = format!("For {} of {}", state.etcd_cluster, state.cluster);
            let verbose = true;
            screen.steps(title, &state.next_steps, verbose);
        }
    }
    if all.iter().any(|state| state.need.requires_action()) {
        screen.fallback_command("Then check again", current.clone());
    }
}

/// Appends the most urgent step or, if there is none, a command that shows more detail.
fn add_first_step(screen: &mut Screen, status: &status::Status, session: &CliSession) {
    // Missing AWS data makes the headline less reliable, and it omits what an undo has left behind.
    let (shown, hidden): (Vec<&Warning>, Vec<&Warning>) =
        status.warnings.iter().partition(|warning| {
            matches!(
                warning.kind,
                WarningType::StatusChecksUnknown
                    | WarningType::GroupsUnknown
                    | WarningType::StoreUnknown
                    | WarningType::LateUndo
            )
        });
    screen.warn(shown);
    if add_urgent_step(screen, &status.etcd_clusters, session) {
        return;
    }
    let current = session.related.current.clone();
    let first = status.etcd_clusters.first();
    if let Some(state) = first.filter(|it| it.need == Need::Nothing && !it.next_steps.is_empty()) {
        screen.command(
            format!("To see the steps that may be left for {}", state.cluster),
            CommandLine::status(Some(&state.cluster)).switch(flag::VERBOSE),
        );
    } else if hidden.is_empty() {
        let list = CommandLine {
            command: "list".into(),
            ..current
        };
        screen.command("To see the recovery points", list);
    } else {
        let purpose = format!("To see {}", count(hidden.len(), "warning"));
        screen.command(purpose, current.switch(flag::VERBOSE));
    }
}

/// Whether this etcd cluster's next steps already contain the warning's text.
fn is_covered_by_steps(state: &EtcdClusterStatus, warning: &Warning) -> bool {
    (warning.cluster.as_ref(), warning.etcd_cluster.as_ref())
        == (Some(&state.cluster), Some(&state.etcd_cluster))
        && matches!(
            (state.need, warning.kind),
            (Need::Migrate, WarningType::MigrationNeeded)
                | (Need::Compare, WarningType::DataReplaced)
                | (_, WarningType::StoreEndangersData)
        )
}

/// Finds the warning about a requested cluster that has neither volumes nor recovery points.
fn not_found_warning(warnings: &[Warning]) -> Option<&Warning> {
    warnings
        .iter()
        .find(|warning| warning.kind == WarningType::NotFound)
}

fn render_not_found(warning: &Warning) -> Screen {
    Screen::new(HeadlineTone::Bad, text!["Not found: ", &warning.message])
}

/// Renders the output for when no etcd cluster is found.
pub(super) fn render_nothing_found(warnings: &[Warning], left_out: &[LeftOutCluster]) -> Screen {
    let mut screen = match not_found_warning(warnings) {
        Some(warning) => render_not_found(warning),
        None if left_out.is_empty() => Screen::new(
            HeadlineTone::Bad,
            "Nothing is backed up: this account and region have no etcd volumes or recovery \
             points. Check --region and --profile",
        ),
        None => Screen::new(HeadlineTone::Bad, "Every cluster is left out."),
    };
    add_left_out(&mut screen, left_out);
    screen
}

pub(super) fn add_left_out(screen: &mut Screen, left_out: &[LeftOutCluster]) {
    if let Some(sentence) = left_out::sentence(left_out) {
        screen.paragraph(sentence);
    }
}

/// Creates a screen headed by the most urgent finding. Returns `None` if there is no etcd cluster.
pub(super) fn render_headline(
    all: &[EtcdClusterStatus],
    copied: &[CopyStatus],
    warnings: &[Warning],
) -> Option<Screen> {
    if all.is_empty() && copied.is_empty() {
        return None;
    }
    if !all.iter().any(|state| state.need.requires_action()) {
        if let Some(warning) = not_found_warning(warnings) {
            return Some(render_not_found(warning));
        }
        return copies::render_headline(copied, all).or_else(|| Some(render_no_action_needed(all)));
    }
    let more = match clusters_with_need(all, Need::requires_action).len() - 1 {
        0 => String::new(),
        1 => " 1 more cluster needs attention.".to_owned(),
        more => format!(" {more} more clusters need attention."),
    };
    let tone = if all.iter().any(|state| state.need.is_urgent()) {
        HeadlineTone::Bad
    } else {
        HeadlineTone::Attention
    };
    let headline = shared_headline(&group_by_diagnosis(all)[0]);
    Some(Screen::new(tone, text![headline, more]))
}

/// Renders the headline for when every etcd cluster is backed up or was deleted long ago.
fn render_no_action_needed(all: &[EtcdClusterStatus]) -> Screen {
    const WITHOUT_VOLUMES: &str = "an etcd without volumes, whose last backup is over a week old";
    let mut all = all.to_vec();
    all.retain(|state| !state.deletion_accepted);
    if all.is_empty() {
        return Screen::new(
            HeadlineTone::Good,
            "There is nothing to back up: every cluster was deleted on purpose.",
        );
    }

    let (deleted, healthy): (Vec<&str>, Vec<&str>) = {
        let with_deleted = clusters_with_need(&all, |need| need == Need::Deleted);
        let names: BTreeSet<&str> = all.iter().map(|state| state.cluster.as_str()).collect();
        names
            .into_iter()
            .partition(|name| with_deleted.contains(name))
    };
    let mut sentences = Vec::new();
    match healthy[..] {
        [] => {}
        [name] => sentences.push(format!("{name} is backed up.")),
        _ => sentences.push(format!("{} clusters are backed up.", healthy.len())),
    }
    match deleted[..] {
        [] => {}
        [name] => sentences.push(format!("{name} has {WITHOUT_VOLUMES}.")),
        _ => sentences.push(format!(
            "{} clusters have {WITHOUT_VOLUMES}.",
            deleted.len()
        )),
    }
    let tone = if deleted.is_empty() {
        HeadlineTone::Good
    } else {
        HeadlineTone::Attention
    };
    Screen::new(tone, Text::join(sentences, " "))
}

/// Returns the clusters that have an etcd cluster matching `has_need`.
fn clusters_with_need(all: &[EtcdClusterStatus], has_need: fn(Need) -> bool) -> BTreeSet<&str> {
    all.iter()
        .filter(|state| has_need(state.need))
        .map(|state| state.cluster.as_str())
        .collect()
}

/// Formats an etcd cluster's volume count, e.g. `3 of 3`.
pub(super) fn format_volume_count(
    EtcdClusterStatus {
        need,
        volumes,
        members,
        ..
    }: &EtcdClusterStatus,
) -> String {
    match need {
        _ if *members == 0 => "none".to_owned(),
        _ => volume_count(*volumes, *members, *need == Need::Restore),
    }
}

/// Appends the first step for the most urgent etcd cluster. Returns `false` if no action is needed.
pub(super) fn add_urgent_step(
    screen: &mut Screen,
    all: &[EtcdClusterStatus],
    session: &CliSession,
) -> bool {
    let all_deleted = all.iter().all(|state| state.need == Need::Deleted);
    let Some((state, step)) = all
        .iter()
        .filter(|state| state.need.requires_action() || all_deleted)
        .find_map(|state| Some((state, state.next_steps.first()?)))
    else {
        return false;
    };
    let status = CommandLine::status(Some(&state.cluster));
    // The alternative comes first, so that the screen ends with the recommended command.
    if offers_replacement(&step.what) {
        screen.command(
            "To see the steps for a manual replacement",
            status.clone().switch(flag::VERBOSE),
        );
    }
    // A user who can only invoke the Lambda functions cannot run `recover` locally, and needs the
    // manual restore steps.
    screen.paragraph(if session.options.invoke && state.need == Need::Restore {
        step.full_text()
    } else {
        step.what.clone()
    });
    if state.next_steps.len() > 1 || !step.details.is_empty() {
        screen.fallback_command("To see the detailed steps", status.switch(flag::VERBOSE));
    } else {
        screen.fallback_command("Then check again", status);
    }
    true
}
