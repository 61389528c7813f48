//! The work done before a recovery is confirmed. It creates nothing except temporary snapshots of
//! survivors.

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::restore::ListResult;
use etcd_backup_contract::warning::Warning;
use etcd_backup_contract::{links, text};
use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_core::model::restore_tags::id::RestoreId;
use etcd_backup_core::recover::replacement::{SnapshotCleanup, snapshots_to_delete};
use etcd_backup_core::recover::{
    self, AwsCall, CurrentPhase, ObservedCluster, ProposalOutcome, Recover, RecoveryJob,
    RecoveryPhase, RecoveryProposal, RecoveryRequest, RecoverySettings, RequiredRead,
    UnverifiedSurvivors, Way,
};

use super::error::{RENEW_CREDENTIALS, RecoveryInterruption, RecoveryStartError};
use super::reconcile::{ActionPlanner, AdviceCallback};
use super::recovery::RecoveryRunner;
use super::retry::retry_on_timeout;
use crate::OperationError;
use crate::aws::error::{AwsError, AwsErrorKind};
use crate::sink::ProgressUpdate;

/// The limit on how much survivor data a proposal may read.
#[derive(Clone, Copy)]
pub enum SurvivorReadLimit<'a> {
    /// No limit.
    None,
    /// As much as one Lambda invocation can read. If there is more data, the proposal is refused
    /// with advice to run the CLI with these flags.
    Lambda(&'a Recover),
}

impl RecoveryRunner<'_> {
    /// Observes the cluster and builds a proposal for the operator to confirm. Changes nothing.
    pub async fn propose(
        &mut self,
        request: &RecoveryRequest,
        limit: SurvivorReadLimit<'_>,
    ) -> Result<RecoveryProposal, RecoveryStartError> {
        let observed = self.observe().await;
        observed.map_err(|error| self.preflight_error(request.direction(), error, None))?;
        let proposal = Box::pin(self.build_proposal(request, limit)).await?;
        self.check_permissions(&proposal, |call| !lacks_dry_run(call))
            .await?;
        Ok(proposal)
    }

    /// Runs the planner on the observed state, reading the snapshots that it requests, until it
    /// reaches a result.
    pub(super) async fn build_proposal(
        &mut self,
        request: &RecoveryRequest,
        limit: SurvivorReadLimit<'_>,
    ) -> Result<RecoveryProposal, RecoveryStartError> {
        self.observe_backups(request).await;
        let direction = request.direction();
        let mut survivor_bytes = 0;
        loop {
            let observed = &self.observed;
            let reads =
                match recover::propose(observed, request, &self.settings, &self.generate_id()) {
                    ProposalOutcome::NeedsReads(reads) => reads,
                    ProposalOutcome::Ready(proposal) => return Ok(*proposal),
                    ProposalOutcome::AlreadyFinished(record) => {
                        return Err(recover::already_finished_response(observed, &record).into());
                    }
                    ProposalOutcome::Refused(refusals) => {
                        return Err(recover::refused_response(
                            &observed.cluster,
                            direction,
                            refusals,
                        )
                        .into());
                    }
                };
            if let SurvivorReadLimit::Lambda(flags) = limit {
                survivor_bytes += self.survivor_data_size(&reads).await;
                recover::function::check_size(survivor_bytes, flags)
                    .map_err(|refusal| self.refuse(direction, refusal))?;
            }
            let read = Box::pin(self.read_for_proposal(reads)).await;
            read.map_err(|error| self.preflight_error(direction, error, None))?;
        }
    }

    /// Returns how much these reads fetch from survivors, and records those that cannot be read.
    async fn survivor_data_size(&mut self, reads: &[RequiredRead]) -> u64 {
        let mut bytes = 0;
        for request in reads {
            if let RequiredRead::Survivor(temp_snapshot) = request {
                match self.data_size(temp_snapshot).await {
                    Ok(size) => bytes += size,
                    Err(error) => self.mark_unreadable(temp_snapshot.clone(), error),
                }
            }
        }
        bytes
    }

    pub(super) fn generate_id(&self) -> RestoreId {
        RestoreId::new(self.ec2.now(), fastrand::u32(..))
    }

    /// Checks the Auto Scaling permissions. This is the last check before the first change, and
    /// runs after confirmation.
    pub async fn check_auto_scaling_permissions(
        &self,
        confirmed: &RecoveryProposal,
    ) -> Result<(), RecoveryStartError> {
        self.check_permissions(confirmed, lacks_dry_run).await
    }

    /// Checks that AWS would allow those of the proposal's calls that match the filter.
    async fn check_permissions(
        &self,
        proposal: &RecoveryProposal,
        filter: fn(&AwsCall) -> bool,
    ) -> Result<(), RecoveryStartError> {
        let calls = proposal.preflight_calls.iter().filter(|call| filter(call));
        let result =
            retry_on_timeout(self.sink, async || self.dry_run_all(calls.clone()).await).await;
        result.map_err(|error| self.preflight_error(proposal.response.way, error, Some(proposal)))
    }

    /// Takes temporary snapshots of these survivors and waits for them, so that the next proposal
    /// can assess the survivors.
    pub async fn snapshot_survivors(
        &mut self,
        unassessed: &UnverifiedSurvivors,
        advise: AdviceCallback<'_>,
    ) -> Result<(), Text> {
        let decide =
            |observed: &ObservedCluster, job: &RecoveryJob, settings: &RecoverySettings, now| {
                recover::await_survivor_snapshots(unassessed, observed, job, settings, now)
            };
        self.snapshot_survivors_with(&decide, self.survivor_snapshot_job(), advise)
            .await
    }

    /// Creates the job for snapshotting survivors. Its ID is arbitrary, because the snapshots
    /// belong to no recovery record.
    pub(super) fn survivor_snapshot_job(&self) -> RecoveryJob {
        let job = self.new_run_state(&self.generate_id(), Way::Forward).job;
        RecoveryJob {
            current: Some(CurrentPhase {
                phase: RecoveryPhase::AssessSurvivors,
                since: job.confirmed_at,
            }),
            ..job
        }
    }

    /// Takes temporary snapshots of the survivors, with `decide` controlling how long to wait.
    pub(super) async fn snapshot_survivors_with(
        &mut self,
        decide: ActionPlanner<'_>,
        mut job: RecoveryJob,
        advise: AdviceCallback<'_>,
    ) -> Result<(), Text> {
        self.sink.progress(ProgressUpdate::Started(
            RecoveryPhase::AssessSurvivors.title(job.direction),
        ));
        let waited = Box::pin(self.reconcile(decide, &mut job, advise)).await;
        waited.map_err(RecoveryInterruption::into_text)?;
        self.observed.has_waited_for_survivors = true;
        Ok(())
    }

    /// Returns the survivors' existing temporary snapshots, regardless of which run created them.
    pub(super) fn survivor_temp_snapshots(&self) -> Vec<SnapshotId> {
        let mut temp_snapshots = recover::survivor_temp_snapshots(&self.observed);
        temp_snapshots.extend(self.retry_state.temp_snapshots.clone());
        temp_snapshots
            .retain(|temp_snapshot| !self.observed.attempted_deletions.contains(temp_snapshot));
        temp_snapshots.sort();
        temp_snapshots.dedup();
        temp_snapshots
    }

    /// Deletes the survivors' temporary snapshots when no recovery will start. Returns a warning
    /// for each that could not be deleted.
    pub async fn delete_survivor_temp_snapshots(&mut self) -> Vec<Warning> {
        self.delete_unused_temp_snapshots(&self.survivor_temp_snapshots())
            .await
    }

    /// Deletes these temporary snapshots, and the expired ones of member replacements.
    pub async fn delete_unused_temp_snapshots(
        &mut self,
        temp_snapshots: &[SnapshotId],
    ) -> Vec<Warning> {
        // A recovery in progress needs these snapshots for its quorum check, and deletes them
        // itself.
        if !self.observed.has_open_record() {
            let mut unused =
                snapshots_to_delete(&self.observed, SnapshotCleanup::OnlyExpired, self.ec2.now());
            unused.extend_from_slice(temp_snapshots);
            self.delete_temp_snapshots(&unused).await;
        }
        std::mem::take(&mut self.retry_state.warnings)
    }

    /// Returns whether a proposal was refused because the cluster was not found.
    pub fn is_cluster_missing(&self, start_error: &RecoveryStartError) -> bool {
        let RecoveryStartError::EarlyResponse(response) = start_error else {
            return false;
        };
        let mut snapshots = self.observed.snapshots.iter();
        self.observed.etcd_clusters().is_empty()
            && !snapshots.any(|snapshot| snapshot.copy_description().is_some())
            && !response.is_refused_for(RefusalKind::NotPermitted)
    }

    /// Builds the refusal for an unknown cluster from the listing's warnings, which suggest similar
    /// names.
    pub fn no_such_cluster(&self, direction: Way, list: ListResult) -> RecoveryStartError {
        let reason = Text::join(
            list.warnings.into_iter().map(|warning| warning.message),
            ". ",
        );
        self.refuse(
            direction,
            Refusal::new(RefusalKind::NoSuchRecoveryPoint, reason),
        )
    }

    /// Converts an AWS error from before the first change. Permanent errors become refusals.
    pub(super) fn preflight_error(
        &self,
        direction: Way,
        error: AwsError,
        proposal: Option<&RecoveryProposal>,
    ) -> RecoveryStartError {
        if error.kind == AwsErrorKind::CredentialsExpired {
            return RecoveryStartError::Failed(OperationError::external(text![
                "nothing was changed: ",
                RENEW_CREDENTIALS,
                ". ",
                error.message
            ]));
        }
        if error.is_transient() {
            return RecoveryStartError::Failed(OperationError::external(text![
                "nothing was changed: ",
                error.message,
                "; ",
                Remedy::again()
            ]));
        }
        let alternative = manual_restore_advice(proposal);
        self.refuse(
            direction,
            not_permitted_refusal(error).and(Some(alternative)),
        )
    }

    /// Builds the result for a recovery that is refused before it starts.
    pub fn refuse(&self, direction: Way, refusal: Refusal) -> RecoveryStartError {
        recover::refused_response(&self.observed.cluster, direction, vec![refusal]).into()
    }
}

/// The refusal for a call that AWS will not allow.
pub(super) fn not_permitted_refusal(error: AwsError) -> Refusal {
    let mut message = error.message;
    if error.kind == AwsErrorKind::Denied {
        message.push(text![
            ". A recovery needs the stack's managed policy, and guardrails must trust your role \
             or the `recover` function's role (",
            links::RECOVER_PERMISSIONS,
            ")"
        ]);
    }
    Refusal::new(RefusalKind::NotPermitted, message)
}

/// Returns whether the call lacks a dry run mode. Auto Scaling permissions can only be tested with
/// a real no-op update, which is not sent until the operator has confirmed.
fn lacks_dry_run(call: &AwsCall) -> bool {
    matches!(call, AwsCall::Resize { .. })
}

/// Suggests `plan` and `apply`, which need fewer permissions. Includes the exact commands if the
/// recovery has not started.
fn manual_restore_advice(proposal: Option<&RecoveryProposal>) -> Text {
    match proposal {
        Some(RecoveryProposal {
            record, response, ..
        }) if response.began.is_none() && response.way == Way::Forward => {
            text![
                "With --invoke, `plan` and `apply` use the stack's permissions. ",
                recover::manual_recovery_advice(record)
            ]
        }
        _ => text![
            "`plan` and `apply` need fewer permissions, and with --invoke they use the stack's \
             permissions (",
            links::RESTORE,
            ")"
        ],
    }
}
