//! One step of an execution. A step runs until shortly before its deadline, then passes its state
//! to the next one. After an error, the state machine resends the same event.

use std::time::Duration;

use etcd_backup_core::recover::function::{
    CachedReads, JobStatus, job_status, running_response, summarize_nodes,
};
use etcd_backup_core::recover::{self, Response};
use tokio::time::{sleep, sleep_until};

use super::clients::RecoverService;
use super::follow::ABORTED_REASON;
use super::request::{ConfirmedRecovery, ExecutionCheckpoint, build_event};
use crate::aws::state_machine::SfnExecutionState;
use crate::recover::lifecycle::{CredentialsExpired, RunState};
use crate::recover::recovery::RecoveryRunner;
use crate::{OperationError, RunContext};

/// How often a step checks whether its execution was aborted.
const ABORT_POLL_INTERVAL: Duration = Duration::from_secs(3);

impl RecoverService {
    pub(super) async fn step(
        &self,
        confirmed: &ConfirmedRecovery,
        step: ExecutionCheckpoint,
        run: RunContext<'_>,
    ) -> Result<Response, OperationError> {
        if let Some(replacement) = confirmed.as_replacement() {
            return Box::pin(self.replacement_step(replacement, step, run)).await;
        }
        let name = confirmed.execution_name();
        let direction = confirmed.args.request.direction();
        let mut recovery = self
            .new_recovery(&confirmed.cluster, &confirmed.args, run)
            .await;
        recovery.retry_state = step.retry_state;
        let observed = recovery.observe_for_resume(&confirmed.cached_reads).await;
        observed.map_err(|error| OperationError::external(error.message))?;

        let is_first = step.run_state.is_none();
        let mut run_state = step
            .run_state
            .unwrap_or_else(|| recovery.new_run_state(&step.recovery, direction));
        // The work can be canceled at any point, because a recovery tolerates a crash after any
        // call.
        let end = tokio::select! {
            end = Box::pin(recovery.run_step(confirmed, &mut run_state, is_first)) => end?,
            () = self.wait_for_abort(&name) => Some(recovery.stopped_response(&run_state.job, ABORTED_REASON)),
            () = sleep_until(run.deadline.stop_waiting) => None,
        };

        let RecoveryRunner {
            observed,
            retry_state,
            ..
        } = recovery;
        let execution = Some(self.state_machine.execution(&name));
        if let Some(mut response) = end {
            response.warnings.extend(retry_state.warnings);
            return Ok(Response {
                execution,
                nodes: Some(summarize_nodes(&observed)),
                ..response.with_new_plans(&confirmed.confirmation.flags)
            });
        }
        let is_still_first = is_first && observed.record(&run_state.job.id).is_none();
        let next = ExecutionCheckpoint {
            recovery: run_state.job.id.clone(),
            run_state: if is_still_first {
                None
            } else {
                Some(run_state)
            },
            retry_state,
        };
        let cached_reads = CachedReads::for_step(&observed, &next.recovery);
        Ok(Response {
            execution,
            then: Some(build_event(
                &confirmed.confirmation,
                &cached_reads,
                Some(&next),
            )),
            ..running_response(&observed, &next.recovery, direction)
        })
    }

    /// Waits until the execution is aborted. Ignores errors, so that a Step Functions outage does
    /// not stop a recovery.
    pub(super) async fn wait_for_abort(&self, name: &str) {
        loop {
            if let Ok(details) = self.state_machine.describe(name).await
                && matches!(details.state, SfnExecutionState::Aborted)
            {
                return;
            }
            sleep(ABORT_POLL_INTERVAL).await;
        }
    }
}

impl RecoveryRunner<'_> {
    /// Runs one step. Returns the execution's final response, or `None` if another step is needed.
    async fn run_step(
        &mut self,
        confirmed: &ConfirmedRecovery,
        run_state: &mut RunState,
        is_first: bool,
    ) -> Result<Option<Response>, OperationError> {
        let has_started = match job_status(&self.observed, &run_state.job, self.ec2.now()) {
            JobStatus::Finished => return Ok(Some(self.finished_response(&run_state.job).await)),
            JobStatus::Superseded(reason) => {
                let own_reason = run_state.giving_up.take().map(|giving_up| giving_up.reason);
                return Ok(Some(self.stopped_response(
                    &run_state.job,
                    own_reason.unwrap_or_else(|| reason.into()),
                )));
            }
            JobStatus::Missing => !is_first,
            JobStatus::UndoNotStarted => false,
            JobStatus::InProgress => true,
        };
        if !has_started {
            let proposal = match self.revalidate(confirmed).await {
                Ok(proposal) => proposal,
                Err(_)
                    if let Some(concurrent_id) = confirmed
                        .confirmation
                        .find_equivalent_recovery(&self.observed)
                        && confirmed.confirmation.check_age(self.ec2.now()).is_ok() =>
                {
                    run_state.job.id = concurrent_id;
                    return Ok(None);
                }
                Err(start_error) => return start_error.into_result().map(Some),
            };
            // End the step right after writing the recovery record. That way, if the step is
            // retried before EC2 lists the record, the retry finds the Auto Scaling groups
            // unchanged and writes an identical record.
            if !proposal.start_calls.is_empty() {
                return match self.write_record(&proposal).await {
                    Ok(()) => Ok(None),
                    Err(error) if error.is_transient() => {
                        Err(OperationError::external(error.message))
                    }
                    Err(error) => Ok(Some(self.stopped_response(&run_state.job, error.message))),
                };
            }
        }
        match self
            .run_to_completion(&recover::next_action, run_state, &drop)
            .await
        {
            Ok(response) => Ok(Some(response)),
            // Lambda refreshes a function's credentials, so a retry can succeed.
            Err(CredentialsExpired(reason)) => Err(OperationError::external(reason)),
        }
    }
}
