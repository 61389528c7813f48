//! One run of a list, a plan, an apply or an undo: observe, plan, execute, report.

use etcd_backup_contract::advice::Request;
use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::error::FailureKind;
use etcd_backup_contract::field;
use etcd_backup_contract::metric::Metric;
use etcd_backup_contract::notification::DetailType;
use etcd_backup_contract::restore::Response;
use etcd_backup_core::model::ec2::ids::VolumeId;
use etcd_backup_core::model::ec2::volume::Volume;
use etcd_backup_core::model::inventory::list::{ListOptions, list_points};
use etcd_backup_core::model::restore_tags::id::RestoreId;
use etcd_backup_core::model::snapshot::Snapshot;
use etcd_backup_core::restore::{
    self, Event, ListRequest, ListResult, Mode, Refusal, RefusalKind, RegionZones,
    RestoreOperation, RestorePlan, RestoreRequest, RestoreResult, SourceSelector, UndoOutcome,
    UndoPlan, UndoRequest,
};
use etcd_backup_core::status;
use tokio::time::{sleep, timeout_at};

use super::error::{listing_error, not_started_error};
use super::execute::{self, ExecutionOutcome, PollBackoff};
use super::log;
use super::observe::{self, ListObservation};
use crate::aws::clients::SdkConfig;
use crate::aws::config::{AllowedModes, RestoreConfig};
use crate::aws::ec2::Ec2Client;
use crate::aws::error::AwsError;
use crate::aws::events::{EventPublisher, MAX_DETAIL_BYTES};
use crate::aws::links::DocsBaseUrl;
use crate::aws::time;
use crate::aws::truncate::truncated_json;
use crate::sink::ProgressUpdate;
use crate::{Operation, OperationError, PartialResult, RunContext};

/// The `restore` operation, with its configuration and clients.
pub struct RestoreService {
    /// The operation's settings.
    pub config: RestoreConfig,
    /// The client for the stack's region.
    pub ec2: Ec2Client,
    events: EventPublisher,
}

impl Operation for RestoreService {
    type Config = RestoreConfig;
    type Event = Event;
    type Request = RestoreOperation;
    type Response = Response;

    fn new(config: RestoreConfig, sdk: &SdkConfig) -> Self {
        let ec2 = Ec2Client::new(sdk, config.shared.concurrency);
        let events = EventPublisher::new(sdk, config.shared.event_bus.clone());
        Self {
            config,
            ec2,
            events,
        }
    }

    fn validate(&self, event: Event, _: RunContext<'_>) -> Result<RestoreOperation, Text> {
        let is_mutating = matches!(event.mode, Some(Mode::Apply | Mode::Undo));
        if is_mutating && self.config.modes == AllowedModes::ReadOnly {
            return Err(field_error(
                field!(restore.mode),
                "the `plan` function is read-only; send this to the `restore` function",
            ));
        }
        let fresh = RestoreId::new(time::now(), fastrand::u32(..));
        RestoreOperation::from_event(event, &self.config.shared.clusters, fresh)
    }

    async fn run(
        &self,
        request: RestoreOperation,
        run: RunContext<'_>,
    ) -> Result<Response, OperationError> {
        let runner = RestoreRunner { restore: self, run };
        run.sink.progress(ProgressUpdate::LISTING);
        let result = match &request {
            RestoreOperation::List(request) => {
                return runner.list(request).await.map(Response::List);
            }
            RestoreOperation::Plan(request) => runner.show_plan(request).await,
            RestoreOperation::Apply(request) => runner.apply(request).await,
            RestoreOperation::Undo(request) => runner.undo(request).await,
        };
        result.map(|result| Response::Restore(Box::new(result)))
    }
}

/// A plan and the volume listing that it was built from.
struct PlanWithVolumes<P> {
    plan: P,
    volumes: Vec<Volume>,
}

/// The context for handling one restore request.
struct RestoreRunner<'a> {
    restore: &'a RestoreService,
    run: RunContext<'a>,
}

impl RestoreRunner<'_> {
    async fn list(&self, request: &ListRequest) -> Result<ListResult, OperationError> {
        let ListRequest { scope, limit, .. } = request;
        let ListObservation {
            observed,
            has_volumes,
        } = self
            .with_deadline(Box::pin(observe::for_list(&self.restore.ec2)))
            .await?;
        let config = &self.restore.config;
        let now = time::now();
        let etcd_clusters = if has_volumes {
            status::list_statuses(&observed, scope, config.period, now)
        } else {
            Vec::new()
        };
        let ec2 = &self.restore.ec2;
        let region = ec2.region();
        let here = RegionZones {
            region: region.as_deref(),
            zones: &observe::zones_for_copies(ec2, &observed.snapshots.copies).await,
        };
        let settings = &config.settings;
        let suggestion = has_volumes
            .then(|| {
                restore::suggest_restore(&observed, &etcd_clusters, request, here, settings, now)
            })
            .flatten();
        let max_skew = config.settings.max_skew;
        let listed = list_points(
            observed,
            ListOptions {
                scope,
                limit: *limit,
                max_skew,
            },
            now,
        );
        request.check_source_region(&listed, region.as_deref())?;
        Ok(ListResult {
            etcd_clusters,
            suggestion,
            ..listed
        })
    }

    /// Builds and reports a plan, without changing anything.
    async fn show_plan(&self, request: &RestoreRequest) -> Result<RestoreResult, OperationError> {
        let PlanWithVolumes { mut plan, volumes } = self.plan(request).await?;
        // The operator stops the control-plane nodes next, and should know beforehand whether a
        // policy would deny the apply. Only the function with write permissions can check that.
        if plan.can_apply_once_detached() {
            match self.restore.config.modes {
                AllowedModes::ReadOnly => plan.add_permission_check_step(),
                AllowedModes::All => {
                    let denied = execute::dry_run_plan(
                        &plan,
                        &volumes,
                        &self.restore.ec2,
                        self.run.deadline,
                    )
                    .await;
                    plan.warnings.extend(denied);
                }
            }
        }
        Ok(restore::report_plan(&plan, &volumes))
    }

    /// Observes AWS and builds a plan, which may contain refusals. Fails if no plan can be built.
    async fn plan(
        &self,
        request: &RestoreRequest,
    ) -> Result<PlanWithVolumes<RestorePlan>, OperationError> {
        let ec2 = &self.restore.ec2;
        let settings = &self.restore.config.settings;
        let observed = self
            .with_deadline(Box::pin(observe::for_restore(ec2, request, settings)))
            .await?;
        let mut refusal = match restore::plan(&observed, request, settings, time::now()) {
            Ok(plan) => {
                let volumes = observed.volumes;
                return Ok(PlanWithVolumes { plan, volumes });
            }
            Err(refusal) => refusal,
        };
        let offers_other_snapshots = refusal.message.requests().any(|request| match request {
            Request::Restore(event) => event.snapshots.is_some() || event.source_region.is_some(),
            Request::Verify(event) => event.source_region.is_some(),
            _ => false,
        });
        let is_in_copies = request.source_region.as_ref().is_some_and(|region| {
            let mut copies = observed
                .snapshots
                .iter()
                .filter_map(Snapshot::copy_description);
            copies.any(|copy| copy.region == *region)
        });
        if let SourceSelector::Point { etcd_cluster, .. } = &request.selector
            && !offers_other_snapshots
            && !is_in_copies
        {
            let until = self.run.deadline.stop_waiting;
            let limit = request.selector.time_limit();
            refusal = Box::pin(ec2.suggest_alternatives(refusal, etcd_cluster, limit, until)).await;
        }
        Err(refusal.into())
    }

    async fn apply(&self, request: &RestoreRequest) -> Result<RestoreResult, OperationError> {
        let PlanWithVolumes { plan, volumes } = self.plan(request).await?;
        if let Some(refusal) = Refusal::combine(&plan.refusals) {
            if plan.is_unconfirmed {
                return Err(not_started_error(refusal.message));
            }
            return Err(refusal.into());
        }
        let ExecutionOutcome {
            progress,
            stop_reason,
        } = execute::apply(&plan, volumes, &self.restore.ec2, self.run).await;
        if let Some(reason) = stop_reason {
            return Err(
                self.report_interruption(restore::report_interrupted(&plan, &progress), reason)
            );
        }
        let result = restore::report_applied(&plan, &progress);
        Ok(self
            .report_success(result, Metric::RestoresApplied, DetailType::RestoreApplied)
            .await)
    }

    /// Plans an undo. If EC2 does not list a restored volume, waits for the propagation timeout
    /// before treating that volume as deleted. Otherwise the volume could appear after the undo,
    /// and its member would start with the snapshot's older data alongside the other members.
    async fn plan_undo(
        &self,
        request: &UndoRequest,
    ) -> Result<PlanWithVolumes<UndoPlan>, OperationError> {
        let mut backoff = PollBackoff::for_volumes();
        loop {
            let observed = observe::for_undo(&self.restore.ec2, request).await?;
            let plan = restore::plan_undo(&observed, request)
                .map_err(|refusals| combine_undo_refusals(&refusals))?;
            let volumes = observed.volumes;
            let is_listed = |id: &VolumeId| volumes.iter().any(|volume| volume.id == *id);
            if request.volumes.values().all(is_listed) || backoff.is_expired() {
                return Ok(PlanWithVolumes { plan, volumes });
            }
            self.run.sink.progress(ProgressUpdate::Waiting(
                "EC2 does not list all restored volumes",
            ));
            sleep(backoff.next_delay()).await;
        }
    }

    async fn undo(&self, request: &UndoRequest) -> Result<RestoreResult, OperationError> {
        let PlanWithVolumes { plan, volumes } = self
            .with_deadline(Box::pin(self.plan_undo(request)))
            .await?;
        let ExecutionOutcome {
            progress,
            stop_reason,
        } = execute::undo(&plan, volumes, &self.restore.ec2, self.run).await;
        if let Some(reason) = stop_reason {
            let result = restore::report_undo(&plan, &progress, UndoOutcome::Interrupted);
            return Err(self.report_interruption(result, reason));
        }
        let result = restore::report_undo(&plan, &progress, UndoOutcome::Finished);
        Ok(self
            .report_success(result, Metric::RestoresUndone, DetailType::RestoreUndone)
            .await)
    }

    /// Reports a completed apply or undo: emits the metric, sends the notification and logs the
    /// result. Failures to do so become warnings.
    async fn report_success(
        &self,
        mut result: RestoreResult,
        metric: Metric,
        notification: DetailType,
    ) -> RestoreResult {
        let written = self.run.sink.totals(&[(metric, 1.0)]);
        let detail = truncated_json(&DocsBaseUrl::from_env().json(&result), MAX_DETAIL_BYTES);
        let published = self
            .restore
            .events
            .publish(notification, &detail, self.run.deadline.remaining())
            .await;
        result.warnings.extend(written.err());
        result.warnings.extend(published.err());
        log::result(&result);
        result
    }

    /// Reports an interrupted apply or undo: emits the metric and logs the result. The returned
    /// error includes the result, which contains the undo event.
    fn report_interruption(&self, mut result: RestoreResult, reason: Text) -> OperationError {
        let written = self.run.sink.totals(&[(Metric::RestoresInterrupted, 1.0)]);
        result.warnings.extend(written.err());
        log::result(&result);
        OperationError::failed(FailureKind::RestoreInterrupted, reason)
            .with_partial_result(PartialResult::Restore(result))
    }

    /// Awaits a future until the deadline. Use only for read-only calls.
    async fn with_deadline<T>(
        &self,
        future: impl Future<Output = Result<T, OperationError>>,
    ) -> Result<T, OperationError> {
        let result = timeout_at(self.run.deadline.stop_waiting, future).await;
        result.unwrap_or_else(|_| Err(listing_error(AwsError::no_response("EC2"))))
    }
}

/// Combines an undo's refusals into one.
fn combine_undo_refusals(refusals: &[Refusal]) -> Refusal {
    Refusal::combine(refusals)
        .unwrap_or_else(|| Refusal::new(RefusalKind::NothingToUndo, "there is nothing to undo"))
}
