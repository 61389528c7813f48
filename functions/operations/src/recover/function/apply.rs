//! Starts the execution for a confirmed plan, if the plan is still valid.

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::text;
use etcd_backup_core::model::restore_tags::id::RestoreId;
use etcd_backup_core::recover::function::PlanConfirmation;
use etcd_backup_core::recover::{Outcome, RecoveryProposal, Response, refused_response};

use super::clients::RecoverService;
use super::request::{ConfirmedRecovery, ExecutionCheckpoint, build_event};
use crate::recover::error::RecoveryStartError;
use crate::recover::propose::SurvivorReadLimit;
use crate::recover::recovery::RecoveryRunner;
use crate::recover::retry_state::RetryState;
use crate::{OperationError, RunContext};

impl RecoverService {
    pub(super) async fn apply(
        &self,
        confirmed: &ConfirmedRecovery,
        run: RunContext<'_>,
    ) -> Result<Response, OperationError> {
        let name = confirmed.execution_name();
        // Even if this misses an existing execution, Step Functions will not start a duplicate.
        if let Ok(details) = self.state_machine.describe(&name).await {
            return self.report(&name, details, run).await.map(as_started);
        }
        let flags = &confirmed.confirmation.flags;

        let started = self.start(confirmed, run).await;
        let response = started.or_else(RecoveryStartError::into_result)?;
        Ok(response.with_new_plans(flags))
    }

    async fn start(
        &self,
        confirmed: &ConfirmedRecovery,
        run: RunContext<'_>,
    ) -> Result<Response, RecoveryStartError> {
        let mut recovery = self
            .new_recovery(&confirmed.cluster, &confirmed.args, run)
            .await;

        if let Some(replacement) = confirmed.as_replacement() {
            let PlanConfirmation { id, flags, .. } = &confirmed.confirmation;
            if let Some(running) = self.find_running_execution(flags, None, run).await {
                return running.map(as_started).map_err(RecoveryStartError::Failed);
            }
            let plan = recovery.confirm_replacement(replacement).await?;
            return self.start_execution(confirmed, id.clone(), plan).await;
        }
        let proposal = recovery.revalidate(confirmed).await;
        let recovery_id = match &proposal {
            Ok(proposal) => Some(proposal.record.id.clone()),
            Err(_) => confirmed
                .confirmation
                .find_equivalent_recovery(&recovery.observed),
        };
        if let Some(id) = recovery_id
            && let Some(running) = self
                .find_running_execution(&confirmed.confirmation.flags, Some(id.as_str()), run)
                .await
        {
            return running.map(as_started).map_err(RecoveryStartError::Failed);
        }
        let proposal = proposal?;
        recovery.check_auto_scaling_permissions(&proposal).await?;
        self.start_execution(confirmed, proposal.record.id, proposal.response)
            .await
    }

    /// Starts the execution that works on `recovery`, and turns the plan's response into its own.
    async fn start_execution(
        &self,
        confirmed: &ConfirmedRecovery,
        recovery: RestoreId,
        plan: Response,
    ) -> Result<Response, RecoveryStartError> {
        let name = confirmed.execution_name();
        let first = ExecutionCheckpoint {
            recovery,
            run_state: None,
            retry_state: RetryState::default(),
        };
        let input = build_event(
            &confirmed.confirmation,
            &confirmed.cached_reads,
            Some(&first),
        );
        match self.state_machine.start(&name, input.to_string()).await {
            Ok(()) => Ok(Response {
                outcome: Outcome::Started,
                id: Some(first.recovery.to_string()),
                execution: Some(self.state_machine.execution(&name)),
                unchecked: Vec::new(),
                warnings: Vec::new(),
                ..plan
            }),
            Err(error) if error.is_transient() => {
                Err(RecoveryStartError::Failed(OperationError::external(text![
                    error.message,
                    ". The execution may have started. Send the same event again; it will not \
                     start a second one"
                ])))
            }
            Err(error) => {
                let command = &confirmed.confirmation.flags;
                let reason = text![
                    error.message,
                    ". The CLI works without the state machine: `{command}`"
                ];
                let refusals = vec![Refusal::new(RefusalKind::NotPermitted, reason)];
                Err(Response {
                    replacement: plan.replacement,
                    ..refused_response(&confirmed.cluster, plan.way, refusals)
                }
                .into())
            }
        }
    }
}

/// Reports a running execution as started, so that a repeated `apply` has the same outcome.
fn as_started(mut response: Response) -> Response {
    if response.outcome == Outcome::Running {
        response.outcome = Outcome::Started;
    }
    response
}

impl RecoveryRunner<'_> {
    /// Rebuilds the proposal, and checks that it matches the one that the operator confirmed.
    pub(super) async fn revalidate(
        &mut self,
        confirmed: &ConfirmedRecovery,
    ) -> Result<RecoveryProposal, RecoveryStartError> {
        let ConfirmedRecovery {
            args, confirmation, ..
        } = confirmed;
        let direction = args.request.direction();
        let observed = self.observe().await;
        observed.map_err(|error| self.preflight_error(direction, error, None))?;
        confirmed
            .cached_reads
            .clone()
            .merge_into(&mut self.observed);
        confirmation
            .check_age(self.ec2.now())
            .map_err(|refusal| self.refuse(direction, refusal))?;
        let limit = SurvivorReadLimit::Lambda(&confirmation.flags);
        let current = match Box::pin(self.build_proposal(&args.request, limit)).await {
            // The `SnapshotNotCompleted` refusal would suggest abandoning the survivor. Report the
            // plan as outdated instead, because a new plan simply takes a new temporary snapshot.
            Err(RecoveryStartError::EarlyResponse(response))
                if response.is_refused_for(RefusalKind::SnapshotNotCompleted) =>
            {
                return Err(self.refuse(direction, confirmation.outdated_refusal()));
            }
            current => current?,
        };
        confirmation
            .check(&current, &self.observed)
            .map_err(|refusal| self.refuse(direction, refusal))?;
        Ok(current)
    }
}
