//! The local recovery flow: shows the plan, gets confirmation, and runs it.

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::warning::Warning;
use etcd_backup_contract::{restore, text};
use etcd_backup_core::recover::{
    self, RecoveryProposal, RecoveryRequest, Response, UnverifiedSurvivors,
};
use etcd_backup_operations::OperationError;
use etcd_backup_operations::aws::{credentials, time};
use etcd_backup_operations::recover::{RecoveryRunner, RecoveryStartError, SurvivorReadLimit};
use tokio::signal::ctrl_c;

use super::prompt::{ConfirmationMode, print_advice};
use crate::failure::interrupted_read_error;
use crate::session::CliSession;
use crate::workflows::ctrl_c::run_until_ctrl_c;

/// The state of one local run of `recover`.
pub(super) struct RecoveryFlow<'a> {
    pub(super) recovery: RecoveryRunner<'a>,
    pub(super) request: RecoveryRequest,
    pub(super) session: &'a CliSession,
    pub(super) temp_snapshots: TempSnapshotProgress,
}

/// The progress of the survivors' temporary snapshots in this run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TempSnapshotProgress {
    NotCreated,
    Pending,
    Inspected,
}

const TEMP_SNAPSHOTS_KEPT_MESSAGE: &str = "Only temporary snapshots were created, which the next recovery uses or \
                           deletes. To keep waiting for them";

impl RecoveryFlow<'_> {
    pub(super) async fn run(mut self, mode: ConfirmationMode) -> Result<Response, OperationError> {
        let confirmation = run_until_ctrl_c(Box::pin(self.get_confirmation(mode))).await;
        let confirmed = match confirmation {
            Some(Ok(proposal)) => proposal,
            Some(Err(RecoveryStartError::EarlyResponse(mut response))) => {
                // Keep pending temporary snapshots, so that the next run can resume waiting for
                // them.
                if !response.is_refused_for(RefusalKind::SnapshotNotCompleted) {
                    response.warnings.extend(self.clean_up().await);
                }
                if mode.can_confirm() {
                    let expired =
                        run_until_ctrl_c(Box::pin(self.recovery.delete_unused_temp_snapshots(&[])))
                            .await;
                    response.warnings.extend(expired.unwrap_or_default());
                }
                return Ok(*response);
            }
            Some(Err(RecoveryStartError::Failed(error))) => return Err(error),
            None => return Err(self.handle_interrupt().await),
        };
        let session = self.session;
        let advise = |advice| print_advice(session, advice);
        Ok(Box::pin(self.recovery.run(confirmed, &advise, ctrl_c())).await)
    }

    /// Deletes the survivors' temporary snapshots if this run has finished waiting for them.
    async fn clean_up(&mut self) -> Vec<Warning> {
        if self.temp_snapshots != TempSnapshotProgress::Inspected {
            return Vec::new();
        }
        let deleted =
            run_until_ctrl_c(Box::pin(self.recovery.delete_survivor_temp_snapshots())).await;
        deleted.unwrap_or_default()
    }

    async fn handle_interrupt(&mut self) -> OperationError {
        for warning in self.clean_up().await {
            print_advice(self.session, warning.message);
        }
        if self.temp_snapshots != TempSnapshotProgress::Pending {
            return interrupted_read_error();
        }
        OperationError::external(text![
            "interrupted. ",
            TEMP_SNAPSHOTS_KEPT_MESSAGE,
            ", ",
            Remedy::again()
        ])
    }

    /// Plans the recovery and returns the proposal once it is confirmed.
    async fn get_confirmation(
        &mut self,
        mode: ConfirmationMode,
    ) -> Result<RecoveryProposal, RecoveryStartError> {
        let mut shown = self.propose().await?;
        if !mode.can_confirm() {
            return Err(mode.unconfirmed_response(shown.response).into());
        }
        if let Some(unassessed) = &shown.unverified {
            self.inspect_survivors(unassessed).await?;
            shown = self.propose().await?;
        } else if !self.recovery.observed.last_writes.is_empty() {
            self.temp_snapshots = TempSnapshotProgress::Inspected;
        }
        let obtained = mode.confirm(&shown.response, self.session).await;
        obtained.map_err(|refusal| self.refuse(refusal))?;
        let confirmed = if mode == ConfirmationMode::Prompt {
            self.revalidate_proposal(&shown).await?
        } else {
            shown
        };
        self.recovery
            .check_auto_scaling_permissions(&confirmed)
            .await?;
        Ok(confirmed)
    }

    async fn inspect_survivors(
        &mut self,
        unassessed: &UnverifiedSurvivors,
    ) -> Result<(), RecoveryStartError> {
        let session = self.session;
        let advise = |advice| print_advice(session, advice);
        advise(unassessed.notice(&self.recovery.observed));
        self.temp_snapshots = TempSnapshotProgress::Pending;
        let inspection = self.recovery.snapshot_survivors(unassessed, &advise);
        if let Err(reason) = Box::pin(inspection).await {
            let reason = text![
                reason,
                ". ",
                TEMP_SNAPSHOTS_KEPT_MESSAGE,
                ", ",
                Remedy::again()
            ];
            return Err(self.refuse(Refusal::new(RefusalKind::SnapshotNotCompleted, reason)));
        }
        self.temp_snapshots = TempSnapshotProgress::Inspected;
        Ok(())
    }

    /// Plans again and refuses if the result differs. The prompt may have been open for a long
    /// time, and another recovery may have started.
    async fn revalidate_proposal(
        &mut self,
        shown: &RecoveryProposal,
    ) -> Result<RecoveryProposal, RecoveryStartError> {
        let latest = self.propose().await?;
        if latest.unverified.is_some() || !latest.record.has_same_sources(&shown.record) {
            let reason = text![
                "the recovery point has changed since you were asked. To see the new one, ",
                Remedy::again()
            ];
            return Err(self.refuse(Refusal::new(RefusalKind::PlanChanged, reason)));
        }
        Ok(latest)
    }

    /// Builds a proposal to confirm, without changing anything.
    async fn propose(&mut self) -> Result<RecoveryProposal, RecoveryStartError> {
        let mut proposal = match Box::pin(
            self.recovery
                .propose(&self.request, SurvivorReadLimit::None),
        )
        .await
        {
            Err(not_started) if self.recovery.is_cluster_missing(&not_started) => {
                return Err(self.unknown_cluster_error().await);
            }
            proposed => proposed?,
        };
        if let Some(expiry) = credentials::expiry(&self.session.profile()) {
            let warning =
                recover::credential_expiry_warning(&proposal.response, expiry, time::now());
            proposal.response.warnings.extend(warning);
        }
        Ok(proposal)
    }

    pub(super) async fn unknown_cluster_error(&self) -> RecoveryStartError {
        let event = restore::Event {
            cluster: Some(self.recovery.observed.cluster.to_string()),
            ..restore::Event::default()
        };
        match self.session.list(event).await {
            Ok(listed) => self
                .recovery
                .no_such_cluster(self.request.direction(), listed.response),
            Err(error) => RecoveryStartError::Failed(error),
        }
    }

    fn refuse(&self, refusal: Refusal) -> RecoveryStartError {
        self.recovery.refuse(self.request.direction(), refusal)
    }
}
