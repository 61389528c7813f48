//! The `copy` operation's main flow: observe, plan, execute and report.

use aws_config::Region;
use etcd_backup_contract::advice::Text;
use etcd_backup_contract::copy::{Action, Event, Response};
use etcd_backup_contract::error::FailureKind;
use etcd_backup_contract::text;
use etcd_backup_core::copy::{self, CopyObservation, CopyOutcome, CopyPlan, CopyRequest};
use etcd_backup_core::model::inventory::listing::Ec2Listing;
use etcd_backup_core::model::pruning::DeletionOutcome;
use futures::future::join_all;
use tokio::time::timeout_at;
use tracing::{error, info, warn};

use super::start::start_copies;
use crate::aws::clients::SdkConfig;
use crate::aws::config::{CopyConfig, SnapshotLocks};
use crate::aws::ec2::Ec2Client;
use crate::aws::error::AwsError;
use crate::pacing::{RateLimiter, delete};
use crate::sink::ProgressUpdate;
use crate::{Deadline, Operation, OperationError, PartialResult, RunContext};

/// The source may take a third of the run to answer. The rest is left for the work in this region.
const SOURCE_TIME_DIVISOR: u32 = 3;

/// The `copy` operation, with its configuration and clients.
pub struct CopyService {
    /// The operation's settings.
    pub config: CopyConfig,
    /// The client for the stack's region, which receives the copies.
    ec2: Ec2Client,
    /// The client for the source region, which is only read.
    source: Ec2Client,
}

impl Operation for CopyService {
    type Config = CopyConfig;
    type Event = Event;
    type Request = CopyRequest;
    type Response = Response;

    fn new(config: CopyConfig, sdk: &SdkConfig) -> Self {
        let region = Region::new(config.settings.source.to_string());
        let in_source = sdk.to_builder().region(region).build();
        Self {
            ec2: Ec2Client::new(sdk, config.shared.concurrency),
            source: Ec2Client::new(&in_source, config.shared.concurrency),
            config,
        }
    }

    fn validate(&self, event: Event, _: RunContext<'_>) -> Result<CopyRequest, Text> {
        CopyRequest::from_event(&event, &self.config.shared.clusters)
    }

    /// Runs the request. If there is a problem, fails after doing all other work, which triggers
    /// the alarm.
    async fn run(
        &self,
        request: CopyRequest,
        run: RunContext<'_>,
    ) -> Result<Response, OperationError> {
        run.sink.progress(ProgressUpdate::LISTING);
        let observed = Box::pin(self.observe(run.deadline))
            .await
            .map_err(failure)?;
        let settings = &self.config.settings;
        let plan = copy::plan(observed, &request, settings, self.ec2.now());

        let mut copies = vec![CopyOutcome::NotStarted; plan.copies.len()];
        let mut deletions = vec![DeletionOutcome::Skipped; plan.deletions.len()];
        let mut metrics_warning = None;
        if !request.dry_run {
            // Starting the copies comes last, because it may wait for the quota until the deadline.
            if request.scope.covers_all(&self.config.shared.clusters) {
                metrics_warning = run.sink.totals(&plan.metrics()).err();
            }
            deletions = self.prune(&plan, run.deadline).await;
            copies = start_copies(
                &self.ec2,
                &self.source,
                &plan.copies,
                settings,
                source_deadline(run.deadline),
                run.deadline,
            )
            .await;
        }

        let mut report = copy::report(&plan, &copies, &deletions, &request, settings);
        report.response.warnings.extend(metrics_warning);
        log_response(&report.response);
        match report.failure {
            None => Ok(report.response),
            Some(reason) => {
                Err(failure(reason).with_partial_result(PartialResult::Copy(report.response)))
            }
        }
    }
}

impl CopyService {
    /// Lists both regions. This region comes last, so that the copies are as fresh as possible.
    async fn observe(&self, deadline: Deadline) -> Result<CopyObservation, Text> {
        let source = self.list_source(deadline).await;
        let both = async {
            let local = Box::pin(self.ec2.list_for_backup(self.config.locks));
            tokio::try_join!(local, Box::pin(self.ec2.scheduled_copies()))
        };
        let listed = timeout_at(deadline.stop_waiting, both).await;
        let (local, (copies, unreadable)) = listed
            .unwrap_or_else(|_| Err(AwsError::no_response("DescribeSnapshots")))
            .map_err(|error| text!["this region could not be listed: ", error.message])?;
        // A copy that is missing from the listing would be made again by every run.
        if let Some(warning) = unreadable.first() {
            return Err(text!["a copy could not be listed: ", &warning.message]);
        }
        Ok(CopyObservation {
            source,
            local,
            copies,
        })
    }

    async fn list_source(&self, deadline: Deadline) -> Result<Ec2Listing, Text> {
        let deadline = source_deadline(deadline);
        let listing = Box::pin(self.source.list_for_backup(SnapshotLocks::Ignore));
        let listed = timeout_at(deadline.stop_waiting, listing).await;
        listed
            .unwrap_or_else(|_| Err(AwsError::no_response("DescribeSnapshots")))
            .map_err(|error| error.message)
    }

    async fn prune(&self, plan: &CopyPlan, deadline: Deadline) -> Vec<DeletionOutcome> {
        let limiter = RateLimiter::new(self.config.snapshot_rate);
        // Deletions that hang or are throttled must leave time for the copies.
        let deadline = deadline.at_most(deadline.remaining() / 2);
        let deletions = plan.deletions.iter();
        join_all(deletions.map(|(_, deletion)| delete(deletion, &self.ec2, &limiter, deadline)))
            .await
    }
}

fn source_deadline(deadline: Deadline) -> Deadline {
    deadline.at_most(deadline.remaining() / SOURCE_TIME_DIVISOR)
}

fn failure(reason: Text) -> OperationError {
    error!("Copy incomplete: {}", reason.as_str());
    OperationError::failed(FailureKind::CopyIncomplete, reason)
}

fn log_response(response: &Response) {
    for warning in &response.warnings {
        warn!("{warning}");
    }
    let started = response.count_copies(Action::Started);
    let waiting = response.count_copies(Action::Waiting);
    let failed = response.count_copies(Action::Failed);
    let pruned = response.pruned.len();
    info!(
        outcome = ?response.outcome,
        started,
        waiting,
        failed,
        pruned,
        "{started} copies started, {waiting} waiting, {failed} failed; {pruned} pruned"
    );
}
