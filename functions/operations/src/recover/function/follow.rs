//! Reports an execution's progress or result, without changing anything.

use etcd_backup_contract::advice::field_error;
use etcd_backup_contract::recover::Recover as Flags;
use etcd_backup_contract::{field, printable, text};
use etcd_backup_core::recover::Response;
use etcd_backup_core::recover::function::{
    effective_recovery_id, fallback_response, running_response, summarize_nodes,
};

use super::clients::RecoverService;
use super::request::{ConfirmedRecovery, ExecutionCheckpoint, RecoverFunctionRequest};
use crate::aws::state_machine::{ExecutionDetails, SfnExecutionState};
use crate::{OperationError, RunContext};

/// The stop reason reported for an aborted execution.
pub(super) const ABORTED_REASON: &str = "the execution was aborted or timed out";

impl RecoverService {
    pub(super) async fn follow(
        &self,
        name: &str,
        run: RunContext<'_>,
    ) -> Result<Response, OperationError> {
        let details = self.state_machine.describe(name).await;
        let details = details.map_err(|error| OperationError::external(error.message))?;
        self.report(name, details, run).await
    }

    /// Returns the progress of a running execution that has the same flags or works on the same
    /// recovery. Returns `None` if executions cannot be listed, since a duplicate execution is
    /// harmless.
    pub(super) async fn find_running_execution(
        &self,
        flags: &Flags,
        recovery: Option<&str>,
        run: RunContext<'_>,
    ) -> Option<Result<Response, OperationError>> {
        for (name, details) in self.state_machine.running().await? {
            let Some((confirmed, step)) = self.parse_execution_input(&details.input) else {
                continue;
            };
            let running_flags = &confirmed.confirmation.flags;
            let is_same_recovery =
                running_flags.undo == flags.undo && recovery == Some(step.recovery.as_str());
            if running_flags == flags || is_same_recovery {
                return Some(self.report(&name, details, run).await);
            }
        }
        None
    }

    fn parse_execution_input(
        &self,
        input: &str,
    ) -> Option<(Box<ConfirmedRecovery>, Box<ExecutionCheckpoint>)> {
        let event = serde_json::from_str(input).ok()?;
        match RecoverFunctionRequest::from_event(&event, self) {
            Ok(RecoverFunctionRequest::Step(confirmed, step)) => Some((confirmed, step)),
            _ => None,
        }
    }

    pub(super) async fn report(
        &self,
        name: &str,
        ExecutionDetails { state, input }: ExecutionDetails,
        run: RunContext<'_>,
    ) -> Result<Response, OperationError> {
        let end_reason = match state {
            SfnExecutionState::Running => None,
            SfnExecutionState::Finished(json) => match serde_json::from_str(&json) {
                Ok(response) => {
                    return Ok(Response {
                        mail: None,
                        failed: None,
                        ..response
                    });
                }
                Err(_) => Some(text![
                    "the execution has ended; see its Step Functions page for the result"
                ]),
            },
            SfnExecutionState::Aborted => Some(ABORTED_REASON.into()),
            SfnExecutionState::Failed(error) => {
                let error = printable::value(&error);
                Some(text![
                    "the execution failed with `{error}`; see its Step Functions page for the \
                     cause"
                ])
            }
        };
        let Some((confirmed, step)) = self.parse_execution_input(&input) else {
            return Err(OperationError::invalid(field_error(
                field!(recover.follow),
                "this execution was not started by an `apply` for one of this stack's clusters",
            )));
        };
        let mut recovery = self
            .new_recovery(&confirmed.cluster, &confirmed.args, run)
            .await;
        let observed = recovery.observe_for_resume(&confirmed.cached_reads).await;
        observed.map_err(|error| OperationError::external(error.message))?;

        let observed = &recovery.observed;
        let execution = Some(self.state_machine.execution(name));
        let direction = confirmed.args.request.direction();
        if let Some(replacement) = confirmed.as_replacement() {
            let job = recovery.new_run_state(&step.recovery, direction).job;
            return Ok(Response {
                execution,
                ..recovery.replacement_progress(replacement, &job, end_reason)
            });
        }
        let id = confirmed
            .confirmation
            .find_equivalent_recovery(observed)
            .unwrap_or_else(|| effective_recovery_id(observed, &step.recovery, direction));
        let job = recovery.new_run_state(&id, direction).job;
        let Some(reason) = end_reason else {
            return Ok(Response {
                execution,
                ..running_response(observed, &job.id, job.direction)
            });
        };
        let flags = &confirmed.confirmation.flags;
        let response = fallback_response(
            observed,
            &job,
            reason,
            flags,
            &recovery.settings,
            recovery.ec2.now(),
        );
        Ok(Response {
            execution,
            nodes: Some(summarize_nodes(observed)),
            ..response.with_new_plans(flags)
        })
    }
}
