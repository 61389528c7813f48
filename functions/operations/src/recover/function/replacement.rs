//! A member replacement's plan, `apply` and execution steps.

use std::time::Duration;

use etcd_backup_contract::advice::Text;
use etcd_backup_core::recover::function::{CachedReads, PlanConfirmation};
use etcd_backup_core::recover::replacement::{self, Ending, ReplacementPlan, ReplacementRequest};
use etcd_backup_core::recover::{Outcome, Recover, RecoveryJob, Response, Way};
use tokio::time::{Instant, sleep_until};

use super::clients::RecoverService;
use super::follow::ABORTED_REASON;
use super::request::{ConfirmedRecovery, ExecutionCheckpoint, build_event};
use crate::recover::error::RecoveryStartError;
use crate::recover::lifecycle::CredentialsExpired;
use crate::recover::recovery::RecoveryRunner;
use crate::{OperationError, RunContext};

/// How long a plan waits for its temporary snapshots. It covers the start of both rounds.
const PLAN_TIMEOUT: Duration = Duration::from_secs(25);

/// The request and plan in an `apply` or `then` event.
#[derive(Clone, Copy)]
pub(super) struct ConfirmedReplacement<'a> {
    confirmed: &'a ConfirmedRecovery,
    request: &'a ReplacementRequest,
    plan: &'a ReplacementPlan,
}

impl ConfirmedRecovery {
    pub(super) fn as_replacement(&self) -> Option<ConfirmedReplacement<'_>> {
        Some(ConfirmedReplacement {
            confirmed: self,
            request: self.args.replacement.as_ref()?,
            plan: self.cached_reads.replacement.as_ref()?,
        })
    }
}

impl RecoveryRunner<'_> {
    /// Plans a replacement, and adds the event that confirms it.
    pub(super) async fn offer_replacement(
        &mut self,
        request: &ReplacementRequest,
        flags: Recover,
        run: RunContext<'_>,
    ) -> Result<Response, RecoveryStartError> {
        let until = Instant::now() + PLAN_TIMEOUT.min(run.deadline.remaining() / 3);
        let (plan, mut response) = self.propose_replacement(request, Some(until)).await?;
        if !request.dry_run {
            let confirmation = PlanConfirmation::for_replacement(&plan, flags, self.generate_id());
            let known = CachedReads::default().with_replacement(plan);
            response.apply = Some(build_event(&confirmation, &known, None));
        }
        Ok(response)
    }

    /// Checks that an `apply` may start, and returns the response that shows its plan.
    pub(super) async fn confirm_replacement(
        &mut self,
        replacement: ConfirmedReplacement<'_>,
    ) -> Result<Response, RecoveryStartError> {
        let ConfirmedReplacement {
            confirmed,
            request,
            plan,
        } = replacement;
        self.revalidate_replacement(request, plan).await?;
        confirmed
            .confirmation
            .check_age(self.ec2.now())
            .map_err(|refusal| self.refuse_replacement(request, refusal))?;
        Ok(replacement::plan_response(
            &self.observed,
            request,
            plan,
            &self.settings,
        ))
    }

    /// Reports an execution that is running or, with an `end_reason`, has ended without a result.
    pub(super) fn replacement_progress(
        &self,
        replacement: ConfirmedReplacement<'_>,
        job: &RecoveryJob,
        end_reason: Option<Text>,
    ) -> Response {
        let ConfirmedReplacement { request, plan, .. } = replacement;
        let ending = if let Some(reason) = end_reason {
            Ending::Stopped(plan, reason)
        } else {
            let next =
                replacement::next_action(plan, &self.observed, job, &self.settings, self.ec2.now());
            Ending::Running(plan, next.phase)
        };
        Response {
            id: Some(job.id.to_string()),
            ..self.replacement_response(request, ending)
        }
    }
}

impl RecoverService {
    pub(super) async fn replacement_step(
        &self,
        replacement: ConfirmedReplacement<'_>,
        step: ExecutionCheckpoint,
        run: RunContext<'_>,
    ) -> Result<Response, OperationError> {
        let ConfirmedReplacement {
            confirmed,
            request,
            plan,
        } = replacement;
        let name = confirmed.execution_name();
        let mut runner = self
            .new_recovery(&confirmed.cluster, &confirmed.args, run)
            .await;
        runner.retry_state = step.retry_state;
        runner
            .observe()
            .await
            .map_err(|error| OperationError::external(error.message))?;
        confirmed
            .cached_reads
            .clone()
            .merge_into(&mut runner.observed);

        let mut run_state = step
            .run_state
            .unwrap_or_else(|| runner.new_run_state(&step.recovery, Way::Forward));
        let mut response = tokio::select! {
            end = Box::pin(runner.run_replacement(request, plan, &mut run_state.job)) => {
                // Lambda refreshes a function's credentials, so a retry can succeed.
                end.map_err(|CredentialsExpired(reason)| OperationError::external(reason))?
            }
            () = self.wait_for_abort(&name) => {
                let aborted = Ending::Stopped(plan, ABORTED_REASON.into());
                runner.end_replacement(request, &run_state.job, aborted).await
            }
            () = sleep_until(run.deadline.stop_waiting) => {
                runner.replacement_progress(replacement, &run_state.job, None)
            }
        };
        if response.outcome == Outcome::Running {
            let known = CachedReads::for_step(&runner.observed, &step.recovery)
                .with_replacement(plan.clone());
            let next = ExecutionCheckpoint {
                recovery: step.recovery,
                run_state: Some(run_state),
                retry_state: runner.retry_state,
            };
            response.then = Some(build_event(&confirmed.confirmation, &known, Some(&next)));
        }
        response.execution = Some(self.state_machine.execution(&name));
        Ok(response)
    }
}
