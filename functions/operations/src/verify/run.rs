//! The `verify` operation's main flow: observe, plan, execute and report.

use etcd_backup_contract::error::{FailureKind, Refusal};
use etcd_backup_contract::notification::DetailType;
use etcd_backup_contract::warning::Warning;
use etcd_backup_core::verify::{
    self, InspectionOutcome, InspectionPlan, KnownPoints, NewReplacement, ObservedSnapshots,
    Response, SnapshotInspection, SnapshotQuery, VerifyPlan, VerifyReport, VerifyRequest,
};
use serde::Serialize;
use tokio::time::timeout_at;
use tracing::info;

use super::clients::VerifyService;
use super::error::nothing_verified_error;
use super::inspect::inspect_all;
use super::{log, metrics, verdict_tag};
use crate::aws::error::AwsError;
use crate::aws::events::MAX_DETAIL_BYTES;
use crate::aws::links::DocsBaseUrl;
use crate::aws::time;
use crate::aws::truncate::truncated_json;
use crate::sink::ProgressUpdate;
use crate::{OperationError, PartialResult, RunContext};

/// The context for one `verify` run.
pub(super) struct VerifyRunner<'a> {
    pub(super) verify: &'a VerifyService,
    pub(super) run: RunContext<'a>,
}

/// The results of a plan's inspections.
pub(super) struct InspectionResults {
    pub(super) report: VerifyReport,
    /// The outcome of each inspection, in plan order.
    pub(super) outcomes: Vec<InspectionOutcome>,
}

impl VerifyRunner<'_> {
    /// Handles a request. If a required snapshot could not be inspected, fails after inspecting all
    /// others, which triggers Lambda's retry, the alarm and the failure destination. A corrupt
    /// snapshot is a normal result, not an error.
    pub(super) async fn respond(
        &self,
        request: &VerifyRequest,
    ) -> Result<Response, OperationError> {
        self.run.sink.progress(ProgressUpdate::LISTING);
        let settings = &self.verify.config.settings;
        let observed = self
            .observe_for(request)
            .await
            .map_err(|error| listing_error(&error))?;
        let mut plan = match verify::plan(&observed, request, settings, time::now()) {
            Ok(VerifyPlan::Inspect(plan)) => plan,
            Ok(VerifyPlan::Skip(reason)) => {
                info!("Nothing to do: {reason}");
                return Ok(Response::nothing_to_do(reason));
            }
            Err(refusal) => return Err(self.refusal_error(request, refusal).await),
        };
        let report = self.inspect(&mut plan, &observed).await.report;
        match report.error {
            None => Ok(report.response),
            Some(reason) => {
                let error = OperationError::failed(FailureKind::VerifyIncomplete, reason);
                Err(error.with_partial_result(PartialResult::Verify(report.response)))
            }
        }
    }

    /// Builds the error for a refused request. If the requested recovery point does not exist, the
    /// error suggests the available alternatives.
    async fn refusal_error(&self, request: &VerifyRequest, refusal: Refusal) -> OperationError {
        let VerifyRequest::Point { etcd_cluster, .. } = request else {
            return refusal.into();
        };
        let until = self.run.deadline.stop_waiting;
        Box::pin(
            self.verify
                .ec2
                .suggest_alternatives(refusal, etcd_cluster, None, until),
        )
        .await
        .into()
    }

    /// Lists the requested snapshots. For a single snapshot, also lists the others of its etcd
    /// cluster.
    async fn observe_for(&self, request: &VerifyRequest) -> Result<ObservedSnapshots, AwsError> {
        let observed = self
            .observe(&request.initial_query(&self.verify.config.settings))
            .await?;
        match request.follow_up_query(&observed) {
            SnapshotQuery::Nothing => Ok(observed),
            related => Ok(observed.merge(self.observe(&related).await?)),
        }
    }

    /// Lists the snapshots that the request needs. It stops waiting for EC2 shortly before the
    /// deadline.
    pub(super) async fn observe(
        &self,
        wanted: &SnapshotQuery,
    ) -> Result<ObservedSnapshots, AwsError> {
        let observed = timeout_at(self.run.deadline.stop_waiting, self.list(wanted)).await;
        observed.unwrap_or_else(|_| Err(AwsError::no_response("DescribeSnapshots")))
    }

    async fn list(&self, wanted: &SnapshotQuery) -> Result<ObservedSnapshots, AwsError> {
        let ec2 = &self.verify.ec2;
        let permit = ec2.permit().await;
        let (snapshots, unreadable) = match wanted {
            SnapshotQuery::Nothing => return Ok(ObservedSnapshots::default()),
            SnapshotQuery::Snapshots(ids) => ec2.account_snapshots(ids, &permit).await?,
            SnapshotQuery::Tagged(scope) => ec2.backup_snapshots(scope, &permit).await?,
        };
        Ok(ObservedSnapshots {
            snapshots,
            unreadable,
        })
    }

    /// Inspects recovery points sequentially.
    ///
    /// Each point's notification is sent before its verdicts are written, so that a crash causes a
    /// duplicate notification rather than a lost one. A snapshot that may have crashed an earlier
    /// run is inspected separately, so that it cannot delay other notifications.
    pub(super) async fn inspect(
        &self,
        plan: &mut InspectionPlan,
        observed: &ObservedSnapshots,
    ) -> InspectionResults {
        let mut known = KnownPoints::new(observed, &plan.list);
        let mut outcomes = Vec::new();
        let mut warnings = Vec::new();
        for list in plan.list.chunk_by_mut(is_same_group) {
            let earlier = outcomes.len();
            inspect_all(self.verify, list, plan.is_sweep, self.run, &mut outcomes).await;
            let found = &mut outcomes[earlier..];

            let point = InspectionPlan {
                list: list.to_vec(),
                is_sweep: plan.is_sweep,
                warnings: Vec::new(),
            };
            let replaced = known.add_findings(list, found, time::now());
            if replaced.is_none() && !plan.is_sweep {
                // The alarm is raised once, but whoever verifies the point again must know too.
                warnings.extend(known.new_etcd_warning(&list[0]));
            }
            let report = verify::report(&point, found);
            warnings.extend(self.publish_report(&report, replaced.as_slice()).await);
            verdict_tag::write_verdicts(self.verify, list, found, self.run.deadline).await;
        }
        let mut report = verify::report(plan, &outcomes);
        for warning in warnings {
            report.response.warn(warning);
        }
        log::warnings(&report.response);
        InspectionResults { report, outcomes }
    }

    /// Sends the metrics and the notifications of a point. A failure does not end the run, but
    /// becomes a warning.
    async fn publish_report(
        &self,
        report: &VerifyReport,
        replaced: &[NewReplacement],
    ) -> Vec<Warning> {
        let mut warnings = Vec::new();
        if let Err(warning) = metrics::emit_verdicts(&report.metrics, replaced.len(), self.run.sink)
        {
            warnings.push(warning);
        }
        for new in replaced {
            warnings.push(new.warning.clone());
        }
        for point in report.response.points() {
            if let Some(detail_type) = verify::detail_type(point)
                && let Err(warning) = self.publish(detail_type, point).await
            {
                warnings.push(warning);
            }
        }
        for new in replaced {
            let published = self.publish(DetailType::DataReplaced, &new.notification);
            if let Err(warning) = published.await {
                warnings.push(warning);
            }
        }
        warnings
    }

    async fn publish(
        &self,
        detail_type: DetailType,
        detail: &impl Serialize,
    ) -> Result<(), Warning> {
        let detail = truncated_json(&DocsBaseUrl::from_env().json(detail), MAX_DETAIL_BYTES);
        let time_left = self.run.deadline.remaining();
        self.verify
            .events
            .publish(detail_type, &detail, time_left)
            .await
    }
}

/// Returns whether two adjacent inspections in a plan are run and reported as one group.
fn is_same_group(first: &SnapshotInspection, second: &SnapshotInspection) -> bool {
    !first.is_retry && !second.is_retry && first.is_same_point(second)
}

/// The error if the snapshots could not be listed.
fn listing_error(error: &AwsError) -> OperationError {
    let advice = if error.is_transient() {
        "; try again, or wait for the next sweep"
    } else {
        ""
    };
    nothing_verified_error(format!("nothing was verified: {error}{advice}"))
}
