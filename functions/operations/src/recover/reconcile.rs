//! The reconciliation loop of a confirmed recovery: observe, decide and act.

use std::time::Duration;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::text;
use etcd_backup_core::model::recovery::consistency::MAX_LISTING_LAG;
use etcd_backup_core::recover::{
    CurrentPhase, ObservedCluster, PhaseAction, RecoveryAction, RecoveryJob, RecoveryPhase,
    RecoverySettings,
};
use jiff::{SignedDuration, Timestamp};
use tokio::time::sleep;

use super::error::RecoveryInterruption;
use super::recovery::RecoveryRunner;
use super::retry::SHORT_DELAY;
use super::streak::{RepeatStreak, WaitAdvisor, fingerprint};
use crate::aws::error::{AwsError, AwsErrorKind};
use crate::sink::ProgressUpdate;

/// The poll interval for phases in which faster polling would not shorten the Kubernetes API
/// outage.
const SLOW_POLL_INTERVAL: Duration = Duration::from_secs(3);
/// How long to retry a call that fails transiently or has no effect.
const RETRY_TIMEOUT: SignedDuration = SignedDuration::from_mins(15);

/// A pure function that decides the recovery's next action.
pub(super) type ActionPlanner<'a> =
    &'a dyn Fn(&ObservedCluster, &RecoveryJob, &RecoverySettings, Timestamp) -> PhaseAction;

/// A callback that shows advice to the operator during a long wait.
pub(super) type AdviceCallback<'a> = &'a dyn Fn(Text);

impl RecoveryRunner<'_> {
    /// Executes the actions that `decide` returns, until it reports completion or the run has to
    /// stop.
    pub(super) async fn reconcile(
        &mut self,
        decide: ActionPlanner<'_>,
        job: &mut RecoveryJob,
        advise: AdviceCallback<'_>,
    ) -> Result<(), RecoveryInterruption> {
        let result = self.reconcile_loop(decide, job, advise).await;
        // If a deadline cancels the loop, this reset is never reached, so the failure streaks carry
        // over to the execution's next step.
        self.retry_state.action_streak = RepeatStreak::Empty;
        self.retry_state.error_streak = RepeatStreak::Empty;
        result
    }

    /// Runs the loop, which always terminates. The planner bounds each wait, and this function
    /// bounds the retries of a call that fails or has no effect.
    async fn reconcile_loop(
        &mut self,
        decide: ActionPlanner<'_>,
        job: &mut RecoveryJob,
        advise: AdviceCallback<'_>,
    ) -> Result<(), RecoveryInterruption> {
        let mut long_wait = WaitAdvisor::new();
        loop {
            let PhaseAction { phase, action } = match self.observe_and_decide(decide, job).await {
                Ok(next) => next,
                Err(error) => {
                    self.delay_or_fail(error).await?;
                    continue;
                }
            };
            match action {
                RecoveryAction::Done => {
                    self.leave_phase(job, self.ec2.now());
                    return Ok(());
                }
                RecoveryAction::Stop {
                    reason,
                    temp_snapshots,
                } => {
                    self.delete_temp_snapshots(&temp_snapshots).await;
                    return Err(RecoveryInterruption::GaveUp(reason));
                }
                RecoveryAction::Refuse {
                    refusals,
                    temp_snapshots,
                } => {
                    self.delete_temp_snapshots(&temp_snapshots).await;
                    return Err(RecoveryInterruption::Refused(refusals));
                }
                RecoveryAction::Read(_)
                | RecoveryAction::ReadDeeply(_)
                | RecoveryAction::Call { .. }
                | RecoveryAction::Wait { .. }
                | RecoveryAction::Adopt(_) => {}
            }

            self.enter_phase(job, phase);
            if let Some(advice) = long_wait.advice(&action, self.ec2.now()) {
                advise(advice);
            }
            if let Some(repeated_for) = self
                .retry_state
                .action_streak
                .record(fingerprint(&action), self.ec2.now())
                && !matches!(action, RecoveryAction::Wait { .. })
            {
                sleep(SHORT_DELAY).await;
                // Give up here only if the call succeeds without effect. If it is failing,
                // `delay_or_fail` gives up instead, and reports the call's error.
                if repeated_for > RETRY_TIMEOUT && self.retry_state.error_streak.is_empty() {
                    let reason = "AWS accepted a change, but it has not taken effect. Is something \
                               else reverting it?";
                    return Err(RecoveryInterruption::GaveUp(reason.into()));
                }
            }
            match self.execute_action(action, job, phase).await {
                Ok(()) => self.retry_state.error_streak = RepeatStreak::Empty,
                Err(error) => self.delay_or_fail(error).await?,
            }
        }
    }

    /// Waits before the next attempt, or returns the error if it has persisted for too long.
    ///
    /// Every error is retried at least once. A concurrent run may have acted first, in which case
    /// the next observation leads to a different action. A request may also have expired while the
    /// operator's laptop was asleep.
    async fn delay_or_fail(&mut self, error: AwsError) -> Result<(), AwsError> {
        if let Some(elapsed) = self
            .retry_state
            .error_streak
            .record(error.kind, self.ec2.now())
        {
            let is_transient =
                error.is_transient() && error.kind != AwsErrorKind::CredentialsExpired;
            if !is_transient || elapsed > RETRY_TIMEOUT {
                return Err(error);
            }
        }
        self.sink.progress(ProgressUpdate::Waiting(&error.message));
        sleep(SHORT_DELAY).await;
        Ok(())
    }

    async fn observe_and_decide(
        &mut self,
        decide: ActionPlanner<'_>,
        job: &RecoveryJob,
    ) -> Result<PhaseAction, AwsError> {
        let phase = job.phase().unwrap_or(RecoveryPhase::Prepare);
        self.refresh(phase).await?;

        // Wait until new snapshots are listed, or the planner would request duplicates.
        let listed = &self.observed.snapshots;
        self.retry_state.unlisted.retain(|id, created_at| {
            let is_listed = listed.iter().any(|snapshot| snapshot.id == *id);
            !is_listed && Timestamp::now().duration_since(*created_at) < MAX_LISTING_LAG
        });
        if let Some(snapshot) = self.retry_state.unlisted.keys().next() {
            let action = RecoveryAction::Wait {
                reason: text!["EC2 does not list {snapshot} yet"],
                help: None,
            };
            return Ok(PhaseAction { phase, action });
        }
        Ok(decide(&self.observed, job, &self.settings, self.ec2.now()))
    }

    /// Executes an action that does not end the loop.
    async fn execute_action(
        &mut self,
        action: RecoveryAction,
        job: &mut RecoveryJob,
        phase: RecoveryPhase,
    ) -> Result<(), AwsError> {
        match action {
            RecoveryAction::Read(snapshots) => self.inspect_snapshots(&snapshots).await?,
            RecoveryAction::ReadDeeply(snapshot) => self.read_deeply(snapshot).await?,
            RecoveryAction::Call {
                dry_runs: preflight_calls,
                optional,
                required,
            } => {
                self.dry_run_all(&preflight_calls).await?;
                self.execute_optional(&optional, phase).await;
                self.execute_required(&required).await?;
            }
            RecoveryAction::Wait { reason, .. } => {
                self.sink.progress(ProgressUpdate::Waiting(&reason));
                sleep(poll_interval(phase)).await;
            }
            RecoveryAction::Adopt(other) => {
                job.id = other;
                // Forget the volumes that this run created before it adopted the other recovery. It
                // has already retired them.
                self.observed.created.clear();
            }
            RecoveryAction::Stop { .. } | RecoveryAction::Refuse { .. } | RecoveryAction::Done => {}
        }
        Ok(())
    }

    /// Switches to this phase if it is not the current one, and reports the transition as progress.
    fn enter_phase(&self, job: &mut RecoveryJob, phase: RecoveryPhase) {
        if job.phase() == Some(phase) {
            return;
        }
        let now = self.ec2.now();
        self.leave_phase(job, now);
        job.current = Some(CurrentPhase { phase, since: now });
        self.sink
            .progress(ProgressUpdate::Started(phase.title(job.direction)));
    }

    /// Reports the current phase as completed.
    fn leave_phase(&self, job: &mut RecoveryJob, now: Timestamp) {
        if let Some(CurrentPhase { phase, since }) = job.current.take() {
            let seconds = now.duration_since(since).as_secs().max(0);
            self.sink.progress(ProgressUpdate::PhaseFinished(
                phase.title(job.direction),
                seconds,
            ));
        }
    }
}

/// Returns a phase's poll interval. Polling is faster where any delay prolongs the Kubernetes API
/// outage.
fn poll_interval(phase: RecoveryPhase) -> Duration {
    match phase {
        RecoveryPhase::AssessSurvivors
        | RecoveryPhase::Stop
        | RecoveryPhase::RestoreGroupSizes
        | RecoveryPhase::Cutover => SHORT_DELAY,
        _ => SLOW_POLL_INTERVAL,
    }
}
