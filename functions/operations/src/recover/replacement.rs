//! Plans and runs a member replacement, with a recovery's reconciliation loop.

use std::cell::Cell;
use std::time::Duration;

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::text;
use etcd_backup_core::recover::replacement::{
    self, Ending, ReplacementPlan, ReplacementProposal, ReplacementRequest, SnapshotCleanup,
};
use etcd_backup_core::recover::{
    ObservedCluster, Outcome, RecoveryAction, RecoveryJob, RecoverySettings, Response, Way,
};
use tokio::time::{Instant, timeout};

use super::error::{RecoveryInterruption, RecoveryStartError};
use super::lifecycle::CredentialsExpired;
use super::propose::not_permitted_refusal;
use super::recovery::RecoveryRunner;
use super::retry::retry_on_timeout;
use crate::aws::error::{AwsError, AwsErrorKind};

/// How long a plan may inspect the members, even if something keeps deleting its snapshots.
const INSPECTION_TIMEOUT: Duration = Duration::from_mins(20);
/// How long an operator waits for calls that the result does not need.
const OPTIONAL_CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns which temporary snapshots to delete after planning has ended with this response.
fn cleanup_without_plan<'a>(
    request: &'a ReplacementRequest,
    response: &Response,
) -> SnapshotCleanup<'a> {
    if response.outcome == Outcome::Waiting {
        return SnapshotCleanup::OnlyExpired;
    }
    // The member may have joined after its run was killed.
    if response.outcome == Outcome::Recovered || response.is_refused_for(RefusalKind::NothingLost) {
        return SnapshotCleanup::Member(&request.member);
    }
    SnapshotCleanup::Plan(&request.member)
}

impl RecoveryRunner<'_> {
    /// Plans a replacement, and returns it with the response that shows it. Responds with `waiting`
    /// if its temporary snapshots are not ready by `until`.
    pub async fn propose_replacement(
        &mut self,
        request: &ReplacementRequest,
        until: Option<Instant>,
    ) -> Result<(ReplacementPlan, Response), RecoveryStartError> {
        let mut planned = Box::pin(self.plan_replacement(request, until)).await;
        let cleanup = match &planned {
            Err(RecoveryStartError::EarlyResponse(response)) => {
                cleanup_without_plan(request, response)
            }
            _ => SnapshotCleanup::Plan(&request.member),
        };
        if !request.dry_run {
            self.clean_up_replacement(cleanup).await;
        }
        match &mut planned {
            Ok((_, response)) => self.report_cleanup(response),
            Err(RecoveryStartError::EarlyResponse(response)) => self.report_cleanup(response),
            Err(RecoveryStartError::Failed(_)) => {}
        }
        planned
    }

    async fn plan_replacement(
        &mut self,
        request: &ReplacementRequest,
        until: Option<Instant>,
    ) -> Result<(ReplacementPlan, Response), RecoveryStartError> {
        self.observe_for_replacement(request).await?;
        replacement::check_cluster(&self.observed, request)
            .map_err(|refusal| self.refuse_replacement(request, refusal))?;
        if !request.dry_run {
            self.inspect_members(request, until).await?;
            let listed = self.list_untagged_volumes().await;
            listed.map_err(|error| self.replacement_error(request, error))?;
        }
        let proposal =
            replacement::propose(&self.observed, request, &self.settings, self.ec2.now())
                .map_err(|refusal| self.refuse_replacement(request, refusal))?;
        let (plan, calls) = match proposal {
            ReplacementProposal::Ready(plan, calls) => (plan, calls),
            ReplacementProposal::Joined(plan) => {
                return Err(self
                    .replacement_response(request, Ending::Joined(&plan))
                    .into());
            }
        };
        retry_on_timeout(self.sink, async || self.dry_run_all(&calls).await)
            .await
            .map_err(|error| self.replacement_error(request, error))?;
        let response = replacement::plan_response(&self.observed, request, &plan, &self.settings);
        Ok((plan, response))
    }

    /// The loop lists only tagged volumes, but one that has lost its tags matters too.
    async fn list_untagged_volumes(&mut self) -> Result<(), AwsError> {
        let untagged = self
            .ec2
            .volumes_by_id(&self.observed.unlisted_volumes())
            .await?;
        self.observed.volumes.extend(untagged);
        Ok(())
    }

    async fn inspect_members(
        &mut self,
        request: &ReplacementRequest,
        until: Option<Instant>,
    ) -> Result<(), RecoveryStartError> {
        let is_pending = Cell::new(false);
        let decide =
            |observed: &ObservedCluster, _: &RecoveryJob, settings: &RecoverySettings, now| {
                let mut next = replacement::next_planning_action(observed, request, settings, now);
                if until.is_some_and(|until| Instant::now() >= until)
                    && let RecoveryAction::Wait { reason, .. } = next.action
                {
                    is_pending.set(true);
                    next.action = RecoveryAction::Stop {
                        reason,
                        temp_snapshots: Vec::new(),
                    };
                }
                next
            };
        let mut job = self.new_run_state(&self.generate_id(), Way::Forward).job;
        let inspection = Box::pin(self.reconcile(&decide, &mut job, &drop));
        let reason = match timeout(INSPECTION_TIMEOUT, inspection).await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(interruption)) => interruption.into_text(),
            Err(_) => "their temporary snapshots gave no result in time".into(),
        };
        let ending = if is_pending.get() {
            Ending::Waiting(reason)
        } else {
            let message = text!["the members could not be inspected: ", reason];
            Ending::Refused(Refusal::new(RefusalKind::SnapshotNotCompleted, message))
        };
        Err(self.replacement_response(request, ending).into())
    }

    /// Checks that a confirmed plan still applies. The run repeats the checks that need snapshots.
    pub async fn revalidate_replacement(
        &mut self,
        request: &ReplacementRequest,
        plan: &ReplacementPlan,
    ) -> Result<(), RecoveryStartError> {
        self.observe_for_replacement(request).await?;
        replacement::check_cluster(&self.observed, request)
            .and_then(|()| plan.check_unchanged(&self.observed))
            .map_err(|refusal| self.refuse_replacement(request, refusal))
    }

    /// Runs a confirmed replacement until the member has joined, or the run stops or is interrupted.
    pub async fn replace_member(
        &mut self,
        request: &ReplacementRequest,
        plan: &ReplacementPlan,
        interruption: impl Future,
    ) -> Response {
        let mut job = self.new_run_state(&self.generate_id(), Way::Forward).job;
        let reason = tokio::select! {
            result = Box::pin(self.run_replacement(request, plan, &mut job)) => match result {
                Ok(response) => return response,
                Err(CredentialsExpired(reason)) => reason,
            },
            _ = interruption => "you interrupted it".into(),
        };
        let cleanup = self.clean_up_replacement(SnapshotCleanup::Run(&request.member, &job.id));
        // The next replacement or recovery deletes whatever is left.
        timeout(OPTIONAL_CALL_TIMEOUT, cleanup).await.ok();
        self.replacement_response(request, Ending::Stopped(plan, reason))
    }

    pub(super) async fn run_replacement(
        &mut self,
        request: &ReplacementRequest,
        plan: &ReplacementPlan,
        job: &mut RecoveryJob,
    ) -> Result<Response, CredentialsExpired> {
        let decide =
            |observed: &ObservedCluster, job: &RecoveryJob, settings: &RecoverySettings, now| {
                replacement::next_action(plan, observed, job, settings, now)
            };
        let ending = match self.reconcile(&decide, job, &drop).await {
            Ok(()) => Ending::Joined(plan),
            Err(RecoveryInterruption::CredentialsExpired(reason)) => {
                return Err(CredentialsExpired(reason));
            }
            Err(interruption) => Ending::Stopped(plan, interruption.into_text()),
        };
        Ok(self.end_replacement(request, job, ending).await)
    }

    /// Deletes the run's temporary snapshots, and builds its last response.
    pub(super) async fn end_replacement(
        &mut self,
        request: &ReplacementRequest,
        job: &RecoveryJob,
        ending: Ending<'_>,
    ) -> Response {
        let cleanup = match ending {
            Ending::Joined(_) => SnapshotCleanup::Member(&request.member),
            _ => SnapshotCleanup::Run(&request.member, &job.id),
        };
        // The result must not depend on this listing, which only refines its advice.
        timeout(OPTIONAL_CALL_TIMEOUT, self.list_untagged_volumes())
            .await
            .ok();
        self.clean_up_replacement(cleanup).await;
        let mut response = self.replacement_response(request, ending);
        response.id = Some(job.id.to_string());
        self.report_cleanup(&mut response);
        response
    }

    pub(super) fn replacement_response(
        &self,
        request: &ReplacementRequest,
        ending: Ending<'_>,
    ) -> Response {
        replacement::response(&self.observed, request, ending, self.ec2.now())
    }

    async fn clean_up_replacement(&mut self, cleanup: SnapshotCleanup<'_>) {
        let mut snapshots =
            replacement::snapshots_to_delete(&self.observed, cleanup, self.ec2.now());
        if !matches!(cleanup, SnapshotCleanup::OnlyExpired) {
            // A stale listing may miss some that this run has created.
            let created = self.retry_state.temp_snapshots.drain(..);
            snapshots.extend(created.filter(|id| self.observed.snapshot(id).is_none()));
        }
        self.delete_temp_snapshots(&snapshots).await;
    }

    /// Adds the temporary snapshots that remain, and any failure to delete one.
    fn report_cleanup(&mut self, response: &mut Response) {
        let remaining = replacement::all_temp_snapshots(&self.observed);
        response.probes = remaining.iter().map(ToString::to_string).collect();
        response.warnings.append(&mut self.retry_state.warnings);
    }

    async fn observe_for_replacement(
        &mut self,
        request: &ReplacementRequest,
    ) -> Result<(), RecoveryStartError> {
        let observed = self.observe().await;
        observed.map_err(|error| self.replacement_error(request, error))
    }

    fn replacement_error(
        &self,
        request: &ReplacementRequest,
        error: AwsError,
    ) -> RecoveryStartError {
        if error.is_transient() || error.kind == AwsErrorKind::CredentialsExpired {
            return self.preflight_error(Way::Forward, error, None);
        }
        let is_denied = error.kind == AwsErrorKind::Denied;
        let mut refusal = not_permitted_refusal(error);
        if is_denied {
            refusal.message.push(text![". A blank volume also needs the policy in the stack's ReplaceMemberPolicyArn output"]);
        }
        self.refuse_replacement(request, refusal)
    }

    /// Builds the result for a replacement that is refused before it starts.
    pub fn refuse_replacement(
        &self,
        request: &ReplacementRequest,
        refusal: Refusal,
    ) -> RecoveryStartError {
        self.replacement_response(request, Ending::Refused(refusal))
            .into()
    }
}
