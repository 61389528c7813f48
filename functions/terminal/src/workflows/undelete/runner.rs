//! Plans an `undelete` against a live cluster, checks the plan, and executes it.

use std::cell::Cell;
use std::mem;
use std::time::Duration;

use etcd_backup_contract::advice::{Remedy, enabled_flag};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::objects::Log;
use etcd_backup_contract::{printable, text};
use etcd_backup_etcd::files::DataError;
use etcd_backup_kubernetes::ObjectFilter;
use etcd_backup_kubernetes::timeline::{IncidentScope, RangeRevert, RevisionBounds};
use etcd_backup_kubernetes::undelete::{
    ClusterMatch, ClusterState, ErrorResponse, Permission, PlannerOptions, ReadyObject,
    ReconcileResult, UndeletePlan, UndeletePlanner, UndeleteReport, WriteQueue,
};
use etcd_backup_operations::blocks::run_blocking;
use etcd_backup_operations::objects::{HistorySegment, IndexedObjects, ObjectsError};
use etcd_backup_operations::sink::{ProgressUpdate, Sink};
use futures::{StreamExt, stream};
use tokio::time::sleep;

use super::proposal::{PlannedRange, PointInTimeReason, UndeleteProposal};
use crate::kubernetes::{ADMIN_ACCESS_HINT, API_CONCURRENCY, ApiError, ClusterClient};

/// The maximum number of permissions listed in a refusal.
const MAX_LISTED_PERMISSIONS: usize = 30;
/// The delay before retrying rejected objects, which lets the admission caches catch up.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Plans and executes one `undelete` against a cluster.
pub(crate) struct UndeleteRunner<'a> {
    cluster: &'a ClusterClient,
    /// The cluster's cached responses, shared by all snapshots in a search.
    state: ClusterState,
    options: PlannerOptions,
    /// Whether proposals list skipped churn instead of only counting it.
    pub(super) lists_churn: bool,
    sink: &'a dyn Sink,
}

/// Counts the objects whose writes have started, for progress reports.
struct WriteCounter {
    started: Cell<usize>,
    total: usize,
}

/// The results of writing a batch of objects.
#[derive(Default)]
struct BatchResult {
    results: Vec<ReconcileResult>,
    /// The error that prevents all further writes, if any.
    fatal_error: Option<String>,
}

impl<'a> UndeleteRunner<'a> {
    /// Connects to the cluster, so that an unreachable one is detected before any snapshot is
    /// downloaded.
    pub(crate) async fn connect(
        cluster: &'a ClusterClient,
        options: PlannerOptions,
        lists_churn: bool,
        sink: &'a dyn Sink,
    ) -> Result<Self, ObjectsError> {
        sink.progress(ProgressUpdate::Started("Connecting to Kubernetes"));
        let state = cluster
            .discover()
            .await
            .map_err(|error| query_error(cluster, error))?;
        Ok(Self {
            cluster,
            state,
            options,
            lists_churn,
            sink,
        })
    }

    pub(super) fn has_fresh_point(&self) -> bool {
        self.options.is_fresh_snapshot
    }

    pub(super) fn overwrites(&self) -> bool {
        self.options.overwrite
    }

    /// Returns the last revision to revert when the range has no explicit end, or `None` for no
    /// limit. A freshly taken recovery point already covers the whole incident, so changes made
    /// after it are not overwritten.
    pub(super) fn implicit_range_end(&self, part: &HistorySegment) -> Option<i64> {
        (self.options.is_fresh_snapshot && self.overwrites())
            .then(|| *part.timeline.revision_range().end())
    }

    /// Plans from the latest recovery point, where a search starts.
    pub(super) async fn plan_newest(
        &mut self,
        read: IndexedObjects,
    ) -> Result<UndeleteProposal, ObjectsError> {
        self.run_planner(read, None, self.options).await
    }

    /// Builds a plan that replaces nothing, but finishes an earlier run's incomplete writes.
    pub(super) async fn plan_without_overwrite(
        &mut self,
        read: IndexedObjects,
    ) -> Result<UndeleteProposal, ObjectsError> {
        let options = PlannerOptions {
            overwrite: false,
            ..self.options
        };
        self.run_planner(read, None, options).await
    }

    /// Plans the restore of all selected objects to one point in time.
    pub(crate) async fn plan(
        &mut self,
        read: IndexedObjects,
    ) -> Result<UndeleteProposal, ObjectsError> {
        let options = PlannerOptions {
            is_fresh_snapshot: false,
            ..self.options
        };
        self.run_planner(read, None, options).await
    }

    /// Plans the revert of a revision range within one part of the history.
    pub(super) async fn plan_range(
        &mut self,
        part: &HistorySegment,
        revisions: RevisionBounds,
        scope: IncidentScope,
        filter: &ObjectFilter,
    ) -> Result<UndeleteProposal, ObjectsError> {
        if self.overwrites() {
            part.timeline.check_has_changes_since(revisions.first)?;
        }
        let (read, range_revert) = part.read(revisions, scope, filter).await?;
        let is_reproducible = !range_revert.keeps_pre_deletion_change();
        let options = PlannerOptions {
            is_fresh_snapshot: false,
            is_search: false,
            ..self.options
        };
        let mut proposal = self.run_planner(read, Some(range_revert), options).await?;
        let clock = part.timeline.clock();
        proposal.period = Some(PlannedRange {
            revisions,
            is_reproducible,
            since: clock.time_at(revisions.first),
            until: revisions.last.and_then(|last| clock.time_at(last)),
            history_end: clock.moment(*part.timeline.revision_range().end()),
        });
        // Deduplicate the warnings, because several intervals and the index may report the same
        // one.
        let warnings = mem::take(&mut proposal.source_warnings);
        proposal.add_warnings(warnings);
        Ok(proposal)
    }

    /// Runs the planner, sending its queries to the cluster until the plan is complete.
    async fn run_planner(
        &mut self,
        read: IndexedObjects,
        range_revert: Option<RangeRevert>,
        options: PlannerOptions,
    ) -> Result<UndeleteProposal, ObjectsError> {
        let IndexedObjects {
            index,
            source,
            moment,
            snapshot_time,
            warnings,
        } = read;

        self.sink.progress(ProgressUpdate::Started(
            "Comparing the snapshot with the cluster",
        ));
        let mut planner =
            run_blocking(move || UndeletePlanner::new(index, range_revert, options)).await??;
        loop {
            // The planner reads the database, so it runs on a blocking thread, which must own the
            // planner and the state.
            let mut state = mem::take(&mut self.state);
            let queries;
            (queries, planner, self.state) =
                run_blocking(move || (planner.advance(&mut state), planner, state)).await?;
            let queries = queries?;
            if queries.is_empty() {
                return Ok(UndeleteProposal {
                    plan: planner.into_plan(),
                    source,
                    moment,
                    period: None,
                    snapshot_time,
                    is_before_restore: false,
                    source_warnings: warnings,
                    reason: PointInTimeReason::Explicit,
                    log: Log::default(),
                    covers_last_day: true,
                    version_choice: None,
                    lacks_older_history: false,
                    deleted_during_run: Vec::new(),
                });
            }
            let result = self.cluster.run_queries(queries, &mut self.state).await;
            result.map_err(|error| query_error(self.cluster, error))?;
        }
    }

    /// Refuses a plan that is for another cluster or needs permissions that the caller lacks. If
    /// the caller lacks only RBAC escalation permissions, returns a warning instead, because only
    /// the API server can determine whether those are needed.
    pub(crate) async fn check(&self, plan: &UndeletePlan) -> Result<Option<String>, ObjectsError> {
        if plan.has_requested_objects() {
            self.check_cluster(plan.cluster_match)?;
        }
        self.check_permissions(plan).await
    }

    /// Runs the checks before there is a plan, on the objects that the cluster has lost since the
    /// latest recovery point.
    pub(crate) async fn check_against(
        &mut self,
        latest: IndexedObjects,
    ) -> Result<(), ObjectsError> {
        let options = PlannerOptions {
            overwrite: false,
            is_search: false,
            ..self.options
        };
        let plan = self.run_planner(latest, None, options).await?.plan;
        // The selected objects may be newer than that point.
        if plan.cluster_match == ClusterMatch::Different {
            self.check_cluster(plan.cluster_match)?;
        }
        self.check(&plan).await.map(drop)
    }

    fn check_cluster(&self, cluster_match: ClusterMatch) -> Result<(), Refusal> {
        let relation = match cluster_match {
            ClusterMatch::Same => return Ok(()),
            ClusterMatch::Different => "belongs to a different cluster from",
            ClusterMatch::Unknown => {
                "has no kube-system namespace, so it may not belong to the cluster of"
            }
        };
        let context = printable::value(&self.cluster.context);
        let reason = text![
            "the snapshot {relation} context {context}. Check --context. If etcd has lost \
             its data, `etcd-backup status` says how to restore all of it. To write only these \
             objects there, ",
            Remedy::Again(enabled_flag(flag::OTHER_CLUSTER))
        ];
        Err(Refusal::new(RefusalKind::OtherCluster, reason))
    }

    async fn check_permissions(&self, plan: &UndeletePlan) -> Result<Option<String>, ObjectsError> {
        self.sink
            .progress(ProgressUpdate::Started("Checking your permissions"));
        let missing = self.cluster.missing_permissions(plan.permissions()).await;
        let missing = missing.map_err(|error| query_error(self.cluster, error))?;
        let (for_granting, needed): (Vec<_>, Vec<_>) =
            missing.into_iter().partition(Permission::is_escalation);
        if !needed.is_empty() {
            let names = format_permissions(&needed);
            let reason = text!["you lack permissions in the cluster: {names}. {ADMIN_ACCESS_HINT}"];
            return Err(Refusal::new(RefusalKind::NotPermitted, reason).into());
        }
        if for_granting.is_empty() {
            return Ok(None);
        }
        Ok(Some(format!(
            "a role or binding that grants more permissions than you have cannot be created, \
             because you are not allowed to {}",
            format_permissions(&for_granting)
        )))
    }

    /// Executes the plan, one batch at a time.
    pub(crate) async fn run(&self, plan: UndeletePlan) -> UndeleteReport {
        let counter = WriteCounter {
            started: Cell::new(0),
            total: plan.write_count(),
        };
        let mut queue = WriteQueue::new(plan, &self.state);
        while let Some(batch) = queue.next_batch() {
            if batch.starts_retry {
                self.sink
                    .progress(ProgressUpdate::Started("Retrying rejected objects"));
                sleep(RETRY_DELAY).await;
            }
            let BatchResult {
                results,
                fatal_error,
            } = self.run_batch(&queue, batch.objects, &counter).await;
            for result in results {
                queue.record(result);
            }
            if let Some(reason) = fatal_error {
                return queue.into_report(Some(&reason));
            }
        }
        queue.into_report(None)
    }

    /// Reconciles a batch concurrently. After a fatal error, objects in progress finish and no new
    /// ones start.
    async fn run_batch(
        &self,
        queue: &WriteQueue,
        batch: Vec<ReadyObject>,
        counter: &WriteCounter,
    ) -> BatchResult {
        let is_stopped = Cell::new(false);
        let objects = batch.into_iter().take_while(|_| !is_stopped.get());
        let mut in_flight = stream::iter(objects)
            .map(|object| self.reconcile(queue, object, counter))
            .buffer_unordered(API_CONCURRENCY);
        let mut batch_result = BatchResult::default();
        while let Some(outcome) = in_flight.next().await {
            match outcome {
                Ok(result) => batch_result.results.push(result),
                Err(reason) => {
                    is_stopped.set(true);
                    batch_result.fatal_error = Some(reason.to_string());
                }
            }
        }
        batch_result
    }

    /// Sends the API calls that restore one object.
    async fn reconcile(
        &self,
        queue: &WriteQueue,
        object: ReadyObject,
        counter: &WriteCounter,
    ) -> Result<ReconcileResult, FatalWriteError> {
        let mut reconciler = queue.reconciler(object)?;
        if queue.is_first_attempt(object) {
            counter.started.set(counter.started.get() + 1);
        }
        let activity = format!(
            "Writing object {} of {}",
            counter.started.get(),
            counter.total
        );
        self.sink.progress(ProgressUpdate::Started(&activity));
        while let Some(call) = reconciler.next_call() {
            let response = self.cluster.send(&call).await;
            for warning in &response.warnings {
                reconciler.handle_warning(warning);
            }
            match response.result {
                Ok(object) => reconciler.handle_response(Ok(object)),
                Err(ApiError::Rejected(rejection)) => reconciler.handle_response(Err(rejection)),
                Err(ApiError::Unavailable(reason)) => {
                    return Err(FatalWriteError::ApiServer(reason));
                }
            }
        }
        Ok(reconciler.into_result())
    }
}

/// An error that prevents all further writes.
#[derive(Debug, thiserror::Error)]
enum FatalWriteError {
    #[error(transparent)]
    Database(#[from] DataError),
    #[error("the API server cannot be used: {0}")]
    ApiServer(String),
}

fn format_permissions(permissions: &[Permission]) -> String {
    let names: Vec<String> = permissions.iter().map(ToString::to_string).collect();
    printable::join_truncated(&names, MAX_LISTED_PERMISSIONS, ", ")
}

/// Converts a failed cluster query into an error. All queries precede the first write, so nothing
/// has changed.
fn query_error(cluster: &ClusterClient, error: ApiError) -> ObjectsError {
    let ClusterClient {
        context, server, ..
    } = cluster;
    match error {
        ApiError::Rejected(ErrorResponse {
            code: ErrorResponse::FORBIDDEN,
            message,
            ..
        }) => {
            let message = printable::sentence(&message);
            let reason =
                format!("you lack a permission in the cluster: {message}. {ADMIN_ACCESS_HINT}");
            Refusal::new(RefusalKind::NotPermitted, reason).into()
        }
        ApiError::Rejected(ErrorResponse {
            message: reason, ..
        })
        | ApiError::Unavailable(reason) => {
            let reason = format!(
                "the API server at {server} (context {context}) cannot be used: {reason}. Nothing \
                 was changed. If the control plane is down, `etcd-backup status` says what to do"
            );
            ObjectsError::ReadFailed(printable::sentence(&reason).to_string())
        }
    }
}
