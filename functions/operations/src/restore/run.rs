//! One run of a list, a plan, an apply or an undo: observe, plan, execute, report.

use etcd_backup_contract::advice::Request;
use etcd_backup_contract::advice::{Part, Remedy};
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
use etcd_backup_core::restore::StepName;
use etcd_backup_core::restore::{
    self, Event, EventPart, JointOperation, ListRequest, ListResult, Mode, Refusal, RegionZones,
    RestoreObservation, RestorePlan, RestoreRequest, RestoreResult, SourceSelector, UndoOutcome,
    UndoPlan, UndoRequest,
};
use etcd_backup_core::status;
use futures::future::{join_all, try_join_all};
use tokio::time::{sleep, timeout_at};

use super::error::{listing_error, not_started_error};
use super::execute::ExecutionOutcome;
use super::execute::{self, PollBackoff, describe_stops};
use super::log;
use super::observe::{self, ListObservation};
use crate::aws::autoscaling::AutoScalingClient;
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
    pub(super) auto_scaling: AutoScalingClient,
    events: EventPublisher,
}

impl Operation for RestoreService {
    type Config = RestoreConfig;
    type Event = Event;
    type Request = JointOperation;
    type Response = Response;

    fn new(config: RestoreConfig, sdk: &SdkConfig) -> Self {
        let ec2 = Ec2Client::new(sdk, config.shared.concurrency);
        let events = EventPublisher::new(sdk, config.shared.event_bus.clone());
        Self {
            config,
            ec2,
            auto_scaling: AutoScalingClient::new(sdk),
            events,
        }
    }

    fn validate(&self, event: Event, _: RunContext<'_>) -> Result<JointOperation, Text> {
        let is_mutating = matches!(event.mode, Some(Mode::Apply | Mode::Undo));
        if is_mutating && self.config.modes == AllowedModes::ReadOnly {
            return Err(field_error(
                field!(restore.mode),
                "the `plan` function is read-only; send this to the `restore` function",
            ));
        }
        let fresh = RestoreId::new(time::now(), fastrand::u32(..));
        JointOperation::from_event(&event, &self.config.shared.clusters, &fresh)
    }

    async fn run(
        &self,
        request: JointOperation,
        run: RunContext<'_>,
    ) -> Result<Response, OperationError> {
        let runner = RestoreRunner { restore: self, run };
        run.sink.progress(ProgressUpdate::LISTING);
        let result = match &request {
            JointOperation::List(request) => {
                return runner.list(request).await.map(Response::List);
            }
            JointOperation::Plan(parts) => runner.show_plan(parts).await,
            JointOperation::Apply(parts) => runner.apply(parts).await,
            JointOperation::Undo(parts) => runner.undo(parts).await,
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
            mut observed,
            has_volumes,
        } = self
            .with_deadline(Box::pin(observe::for_list(
                &self.restore.ec2,
                &self.restore.auto_scaling,
            )))
            .await?;
        let config = &self.restore.config;
        observed.is_recover_off = config.is_recover_off;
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
        let mut listed = list_points(
            observed,
            ListOptions {
                scope,
                limit: *limit,
                max_skew,
            },
            now,
        );
        request.check_source_region(&listed, region.as_deref())?;
        listed.etcd_clusters = etcd_clusters;
        if let Some(suggestion) = suggestion {
            suggestion.add_to(&mut listed);
        }
        Ok(listed)
    }

    /// Builds and reports a plan, without changing anything.
    async fn show_plan(
        &self,
        parts: &[EventPart<RestoreRequest>],
    ) -> Result<RestoreResult, OperationError> {
        let mut planned = self.plan(parts).await?;
        // The operator stops the control-plane nodes next, and should know beforehand whether a
        // policy would deny the apply.
        if planned
            .iter()
            .all(|part| part.plan.can_apply_once_detached())
        {
            join_all(planned.iter_mut().map(|part| self.check_permissions(part))).await;
        }
        let plans: Vec<&RestorePlan> = planned.iter().map(|part| &part.plan).collect();
        let results = planned
            .iter()
            .map(|part| restore::report_plan(&part.plan, &part.volumes));
        Ok(restore::join_plans(&plans, results.collect()))
    }

    /// Only the function with write permissions can ask EC2.
    async fn check_permissions(&self, part: &mut PlanWithVolumes<RestorePlan>) {
        let PlanWithVolumes { plan, volumes } = part;
        match self.restore.config.modes {
            AllowedModes::ReadOnly => plan.add_permission_check_step(),
            AllowedModes::All => {
                let (ec2, deadline) = (&self.restore.ec2, self.run.deadline);
                let denied = execute::dry_run_plan(plan, volumes, ec2, deadline).await;
                plan.add_dry_run(denied);
            }
        }
    }

    /// Observes AWS and builds each part's plan, which may contain refusals. Fails if one cannot be
    /// built.
    async fn plan(
        &self,
        parts: &[EventPart<RestoreRequest>],
    ) -> Result<Vec<PlanWithVolumes<RestorePlan>>, OperationError> {
        let ec2 = &self.restore.ec2;
        let settings = &self.restore.config.settings;
        let requests = || parts.iter().map(|part| &part.request);
        let observe = |request| Box::pin(observe::for_restore(ec2, request, settings));
        let auto_scaling = &self.restore.auto_scaling;
        let starts_nodes =
            requests().any(|it| it.cut_over && it.apply.is_some() && !it.is_later_stage());
        let groups = async {
            if starts_nodes {
                return Ok(observe::groups_to_start(auto_scaling).await);
            }
            Ok((None, None))
        };
        let (mut observed, (groups, mut warning)) = tokio::try_join!(
            self.with_deadline(try_join_all(requests().map(observe))),
            groups
        )?;
        for part in &mut observed {
            part.groups.clone_from(&groups);
            part.warnings.extend(warning.take());
            part.is_recover_off = self.restore.config.is_recover_off;
        }
        if let Some((request, first)) = requests().zip(&observed).next()
            && request.apply.is_none()
            && request.cut_over
            && let Ok(id) = restore::target_etcd_cluster(request, first, settings)
        {
            Box::pin(observe::add_node_health(
                &mut observed,
                ec2,
                auto_scaling,
                &id.cluster,
            ))
            .await;
        }
        let inputs: Vec<_> = observed.iter().zip(requests()).collect();
        let plans = restore::plan_parts(&inputs, settings, time::now());
        let mut outcomes = Vec::new();
        for ((plan, observed), request) in plans.into_iter().zip(observed).zip(requests()) {
            outcomes.push(match plan {
                Ok(plan) => Ok(PlanWithVolumes {
                    plan,
                    volumes: observed.volumes,
                }),
                Err(refusal) => Err(self.with_alternatives(refusal, request, &observed).await),
            });
        }
        Ok(restore::accept_all(parts, outcomes)?)
    }

    /// Looks for other snapshots to offer, unless the refusal or the request already has some.
    async fn with_alternatives(
        &self,
        refusal: Refusal,
        request: &RestoreRequest,
        observed: &RestoreObservation,
    ) -> Refusal {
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
            let (ec2, until) = (&self.restore.ec2, self.run.deadline.stop_waiting);
            let limit = request.selector.time_limit();
            return Box::pin(ec2.suggest_alternatives(refusal, etcd_cluster, limit, until)).await;
        }
        refusal
    }

    async fn apply(
        &self,
        parts: &[EventPart<RestoreRequest>],
    ) -> Result<RestoreResult, OperationError> {
        let planned = self.plan(parts).await?;
        let is_unconfirmed = planned
            .iter()
            .all(|it| it.plan.is_unconfirmed || it.plan.refusals.is_empty());
        let checked = planned
            .into_iter()
            .map(|part| match Refusal::combine(&part.plan.refusals) {
                Some(refusal) => Err(refusal),
                None => Ok((part.plan, part.volumes)),
            });
        let (plans, volumes): (Vec<_>, Vec<_>) = match restore::accept_all(parts, checked.collect())
        {
            Ok(accepted) => accepted.into_iter().unzip(),
            Err(refusal) if is_unconfirmed => return Err(not_started_error(refusal.message)),
            Err(refusal) => return Err(refusal.into()),
        };
        let inputs = plans.iter().zip(volumes).collect();
        let outcomes = execute::apply(inputs, &self.restore.ec2, self.run).await;

        let stop_reason = describe_stops(plans.iter().map(|plan| &plan.etcd_cluster), &outcomes)
            .map(|reason| with_key_advice(reason, parts, &plans, &outcomes));
        let progress: Vec<_> = plans
            .iter()
            .zip(outcomes.iter().map(|it| &it.progress))
            .collect();
        let mut results = Vec::new();
        if stop_reason.is_some() {
            // The run that finishes the restore notifies for all of its parts.
            for (plan, progress) in &progress {
                results.push(restore::report_interrupted(plan, progress));
            }
        } else {
            for result in restore::report_applied_parts(&progress) {
                let notified =
                    self.notify(result, Metric::RestoresApplied, DetailType::RestoreApplied);
                results.push(notified.await);
            }
        }
        self.finish(restore::join_applies(parts, results), stop_reason)
    }

    /// Plans an undo. If EC2 does not list a restored volume, waits for the propagation timeout
    /// before treating that volume as deleted. Otherwise the volume could appear after the undo,
    /// and its member would start with the snapshot's older data alongside the other members.
    async fn plan_undo(
        &self,
        request: &UndoRequest,
    ) -> Result<Result<PlanWithVolumes<UndoPlan>, restore::RefusedUndo>, OperationError> {
        let mut backoff = PollBackoff::for_volumes();
        loop {
            let (observed, (groups, warning)) = tokio::join!(
                Box::pin(observe::for_undo(&self.restore.ec2, request)),
                observe::groups_to_start(&self.restore.auto_scaling)
            );
            let mut observed = observed?;
            observed.groups = groups;
            observed.warnings.extend(warning);
            let plan = restore::plan_undo(&observed, request);
            let volumes = observed.volumes;
            let is_listed = |id: &VolumeId| volumes.iter().any(|volume| volume.id == *id);
            if plan.is_err() || request.volumes.values().all(is_listed) || backoff.is_expired() {
                return Ok(match plan {
                    Ok(plan) => Ok(PlanWithVolumes { plan, volumes }),
                    Err(refusals) => Err(restore::RefusedUndo::new(refusals, request, &volumes)),
                });
            }
            self.run.sink.progress(ProgressUpdate::Waiting(
                "EC2 does not list all restored volumes",
            ));
            sleep(backoff.next_delay()).await;
        }
    }

    async fn undo(
        &self,
        parts: &[EventPart<UndoRequest>],
    ) -> Result<RestoreResult, OperationError> {
        let planning = parts
            .iter()
            .map(|part| Box::pin(self.plan_undo(&part.request)));
        let planned = self.with_deadline(try_join_all(planning)).await?;
        let (planned, warnings) = restore::accept_undos(parts, planned)?;
        let (plans, volumes): (Vec<_>, Vec<_>) =
            planned.into_iter().map(|it| (it.plan, it.volumes)).unzip();
        let undos = plans.iter().zip(volumes);
        let undos =
            undos.map(|(plan, volumes)| execute::undo(plan, volumes, &self.restore.ec2, self.run));
        let outcomes = join_all(undos).await;

        let mut undone = Vec::new();
        for (plan, outcome) in plans.iter().zip(&outcomes) {
            let end = match outcome.stop_reason {
                Some(_) => UndoOutcome::Interrupted,
                None => UndoOutcome::Finished,
            };
            undone.push((plan, &outcome.progress, end));
        }
        let mut results = Vec::new();
        for mut result in restore::report_undo_parts(&undone) {
            // A later run skips a finished part, so it is notified now.
            if result.outcome == restore::Outcome::Undone {
                let notified =
                    self.notify(result, Metric::RestoresUndone, DetailType::RestoreUndone);
                result = notified.await;
            }
            results.push(result);
        }
        let stop_reason = describe_stops(plans.iter().map(|plan| &plan.etcd_cluster), &outcomes);
        let mut result = restore::join_undos(results);
        result.warnings.extend(warnings);
        self.finish(result, stop_reason)
    }

    /// Emits the metric and sends the notification for one etcd cluster's completed apply or undo.
    /// Failures to do so become warnings.
    async fn notify(
        &self,
        mut result: RestoreResult,
        metric: Metric,
        notification: DetailType,
    ) -> RestoreResult {
        // The notification is repeated, because the run that made the change may have died before it.
        let count = f64::from(u8::from(result.has_changed_volumes()));
        let written = self.run.sink.totals(&[(metric, count)]);
        let detail = truncated_json(&DocsBaseUrl::from_env().json(&result), MAX_DETAIL_BYTES);
        let published = self
            .restore
            .events
            .publish(notification, &detail, self.run.deadline.remaining())
            .await;
        result.warnings.extend(written.err());
        result.warnings.extend(published.err());
        result
    }

    /// Logs the result of an apply or an undo. If it was interrupted, emits the metric, and returns
    /// an error that includes the result with its undo event.
    fn finish(
        &self,
        mut result: RestoreResult,
        stop_reason: Option<Text>,
    ) -> Result<RestoreResult, OperationError> {
        let Some(reason) = stop_reason else {
            log::result(&result);
            return Ok(result);
        };
        let written = self.run.sink.totals(&[(Metric::RestoresInterrupted, 1.0)]);
        result.warnings.extend(written.err());
        log::result(&result);
        Err(
            OperationError::failed(FailureKind::RestoreInterrupted, reason)
                .with_partial_result(PartialResult::Restore(result)),
        )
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

/// Adds the way past a key that does not work, if a part has stopped before its volumes could be
/// used. EC2 refuses to create such a volume, or deletes it.
fn with_key_advice(
    reason: Text,
    parts: &[EventPart<RestoreRequest>],
    plans: &[RestorePlan],
    outcomes: &[ExecutionOutcome],
) -> Text {
    let apply = Event::join(parts.iter().map(|part| part.event.clone())).unwrap_or_default();
    let is_before_use = |it: &ExecutionOutcome| it.progress.last_completed < Some(StepName::Wait);
    let stopped = plans.iter().zip(outcomes);
    let mut stopped = stopped.filter(|(_, it)| it.stop_reason.is_some() && is_before_use(it));
    let Some(advice) = stopped.find_map(|(plan, _)| plan.snapshot_key_advice(&apply)) else {
        return reason;
    };
    // With two plans to choose from, each event must stand beside its purpose.
    let reason = reason.map_parts(|part| match part {
        Part::Do(Remedy::PlanAgain(_)) => Remedy::send(apply.to_plan()).into(),
        other => other.clone(),
    });
    reason.and(Some(advice))
}
