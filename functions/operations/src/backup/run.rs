//! The `backup` operation's main flow: observe, plan, execute and report.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::backup::{Event, Response};
use etcd_backup_contract::error::FailureKind;
use etcd_backup_contract::notification::DetailType;
use etcd_backup_contract::text;
use etcd_backup_core::backup::acceptance::AcceptanceTarget;
use etcd_backup_core::backup::{self, BackupReport, BackupRunRequest};
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::inventory::listing::Ec2Listing;
use tokio::time::{Instant, timeout_at};

use super::acceptance::record_acceptance;
use super::execute;
use super::migrate::migrate;
use super::{log, metrics, truncated_backup_json};
use crate::aws::clients::SdkConfig;
use crate::aws::config::BackupConfig;
use crate::aws::ec2::Ec2Client;
use crate::aws::events::{EventPublisher, MAX_DETAIL_BYTES};
use crate::aws::time;
use crate::aws::truncate::event_detail;
use crate::pacing::{early_retry_deadline, ec2_backoff, sleep_before_retry};
use crate::sink::ProgressUpdate;
use crate::{Operation, OperationError, PartialResult, RunContext};

/// The `backup` operation, with its configuration and clients.
pub struct BackupService {
    /// The operation's settings.
    pub config: BackupConfig,
    /// The client for the stack's region.
    pub ec2: Ec2Client,
    events: EventPublisher,
}

/// A validated request to the `backup` operation.
#[derive(Debug)]
pub enum BackupRequest {
    /// Create snapshots and prune old ones.
    Backup(BackupRunRequest),
    /// Migrate the recovery points of version 0.1.
    Migrate {
        /// The clusters whose recovery points to migrate.
        scope: Scope,
        /// Whether to report the changes without making them.
        dry_run: bool,
    },
    /// Mark a cluster as intentionally deleted.
    AcceptDeletion {
        /// The cluster or etcd cluster that was deleted.
        deleted: AcceptanceTarget,
        /// Whether to report the changes without making them.
        dry_run: bool,
    },
    /// Mark etcd's data as intentionally replaced.
    AcceptData {
        /// The cluster or etcd cluster whose data was replaced.
        replaced: AcceptanceTarget,
        /// Whether to report the changes without making them.
        dry_run: bool,
    },
}

impl Operation for BackupService {
    type Config = BackupConfig;
    type Event = Event;
    type Request = BackupRequest;
    type Response = Response;

    fn new(config: BackupConfig, sdk: &SdkConfig) -> Self {
        let ec2 = Ec2Client::new(sdk, config.shared.concurrency);
        let events = EventPublisher::new(sdk, config.shared.event_bus.clone());
        Self {
            config,
            ec2,
            events,
        }
    }

    fn validate(&self, event: Event, run: RunContext<'_>) -> Result<BackupRequest, Text> {
        let clusters = &self.config.shared.clusters;
        if event.migrate == Some(true) {
            let scope = BackupRunRequest::parse_migration(&event, clusters)?;
            return Ok(BackupRequest::Migrate {
                scope,
                dry_run: event.dry_run == Some(true),
            });
        }
        if event.accept_deletion == Some(true) {
            return Ok(BackupRequest::AcceptDeletion {
                deleted: BackupRunRequest::parse_accept_deletion(&event, clusters)?,
                dry_run: event.dry_run == Some(true),
            });
        }
        if event.accept_data == Some(true) {
            return Ok(BackupRequest::AcceptData {
                replaced: BackupRunRequest::parse_accept_data(&event, clusters)?,
                dry_run: event.dry_run == Some(true),
            });
        }
        BackupRunRequest::from_event(&event, run.id, clusters).map(BackupRequest::Backup)
    }

    /// Runs the request. If any member got no snapshot, fails after doing all other work, which
    /// triggers Lambda's retry, the alarm and the failure destination.
    async fn run(
        &self,
        request: BackupRequest,
        run: RunContext<'_>,
    ) -> Result<Response, OperationError> {
        let started = Instant::now();
        let request = match request {
            BackupRequest::Backup(request) => request,
            BackupRequest::Migrate { scope, dry_run } => {
                return migrate(&self.ec2, observe(self, run), &scope, dry_run, run)
                    .await
                    .map(Response::Migration);
            }
            BackupRequest::AcceptDeletion { deleted, dry_run } => {
                let listing = observe(self, run).await.map_err(OperationError::external)?;
                let (acceptance, mut response) =
                    backup::deletion::plan(listing, &deleted, self.ec2.now())?;
                response.outcome = record_acceptance(&self.ec2, &acceptance, dry_run, run).await?;
                return Ok(Response::Deletion(response));
            }
            BackupRequest::AcceptData { replaced, dry_run } => {
                let listing = observe(self, run).await.map_err(OperationError::external)?;
                let (acceptance, mut response) =
                    backup::new_data::plan(listing, &replaced, self.ec2.now())?;
                response.outcome = record_acceptance(&self.ec2, &acceptance, dry_run, run).await?;
                return Ok(Response::Data(response));
            }
        };
        let mut report = self.run_backup(&request, run).await;
        if !request.dry_run {
            self.publish_report(&request, &mut report, run).await;
        }
        log::log_report(&request, &report, &self.config.settings, started.elapsed());
        match report.failure {
            None => Ok(Response::Backup(report.result)),
            Some(reason) => Err(
                OperationError::failed(FailureKind::BackupIncomplete, reason)
                    .with_partial_result(PartialResult::Backup(report.result)),
            ),
        }
    }
}

/// Lists volumes and snapshots, retrying transient errors because a backup cannot run without the
/// listing. Gives up after a fifth of the remaining time, so that the alarm fires early. Lambda
/// then retries the invocation.
async fn observe(
    BackupService { config, ec2, .. }: &BackupService,
    RunContext { deadline, sink, .. }: RunContext<'_>,
) -> Result<Ec2Listing, Text> {
    sink.progress(ProgressUpdate::LISTING);
    let mut backoff = ec2_backoff();
    let retry_deadline = early_retry_deadline(deadline);
    loop {
        let listing = Box::pin(ec2.list_for_backup(config.locks));
        match timeout_at(deadline.stop_waiting, listing).await {
            Ok(Ok(observed)) => return Ok(observed),
            Ok(Err(error))
                if error.is_transient()
                    && sleep_before_retry(backoff.next_delay(), retry_deadline).await =>
            {
                sink.progress(ProgressUpdate::Waiting(&format!(
                    "listing the volumes and snapshots again: {error}"
                )));
            }
            Ok(Err(error)) if error.is_transient() => {
                return Err(text![error.message, "; try again"]);
            }
            Ok(Err(error)) => return Err(error.message),
            Err(_) => return Err("EC2 did not respond before the deadline; try again".into()),
        }
    }
}

impl BackupService {
    async fn run_backup(&self, request: &BackupRunRequest, run: RunContext<'_>) -> BackupReport {
        let settings = &self.config.settings;
        let ec2 = &self.ec2;
        let observed = match observe(self, run).await {
            Ok(observed) => observed,
            Err(reason) => {
                return backup::report_listing_failure(request.slot(settings, ec2.now()), reason);
            }
        };
        let now = ec2.now();
        let plan = backup::plan(observed, request, settings, now);
        let slot_deadline = request
            .time_left(settings, now)
            .map(|left| run.deadline.at_most(left));
        let deadline = slot_deadline.unwrap_or(run.deadline);
        if !plan.dry_run {
            let snapshots: usize = plan
                .etcd_clusters
                .iter()
                .map(|planned| planned.new_snapshots().count())
                .sum();
            let reason =
                format!("EC2 is taking {snapshots} snapshots, as fast as its limits allow");
            run.sink.progress(ProgressUpdate::Waiting(&reason));
        }
        let outcomes = execute::execute(&plan, ec2, self.config.snapshot_rate, deadline).await;
        backup::report(&plan, &outcomes, settings.max_skew, time::now())
    }

    /// Writes the metrics and sends the notification. If one of them fails, the backup still
    /// succeeds.
    async fn publish_report(
        &self,
        request: &BackupRunRequest,
        report: &mut BackupReport,
        run: RunContext<'_>,
    ) {
        let covers_all = request.scope.covers_all(&self.config.shared.clusters);
        let written = metrics::emit(report, covers_all, &self.config.settings, run.sink);
        report.result.warnings.extend(written.err());
        // A run that only prunes, or finds nothing in a standby, is not announced as a backup.
        let is_idle = self.config.settings.is_standby && report.result.recovery_points.is_empty();
        if (request.only_prune || is_idle) && report.failure.is_none() {
            return;
        }
        let detail_type = if report.failure.is_none() {
            DetailType::BackupTaken
        } else {
            DetailType::BackupFailed
        };

        let detail = event_detail(
            |max_bytes| truncated_backup_json(&report.result, max_bytes),
            report.failure.as_ref().zip(report.notice.as_ref()),
            MAX_DETAIL_BYTES,
        );
        let published = self
            .events
            .publish(detail_type, &detail, run.deadline.remaining())
            .await;
        report.result.warnings.extend(published.err());
    }
}
