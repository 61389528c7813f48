//! Retries `CreateSnapshot` only when a retry cannot create a duplicate.
//!
//! The call has no client token, so SDK retries are disabled. After a transient rejection, this
//! module waits and retries. After a lost response, it looks for the snapshot instead.

use std::time::Duration;

use etcd_backup_contract::text;
use etcd_backup_core::backup::MemberBackupOutcome;
use etcd_backup_core::model::ec2::tags::Tags;
use etcd_backup_core::model::inventory::new_snapshot::PlannedSnapshot;
use tokio::time::{Instant, sleep, timeout_at};

use super::BackupContext;
use super::pending::{self, WaiterGuard};
use crate::Deadline;
use crate::aws::ec2::{Ec2Client, Permit};
use crate::aws::error::{AwsError, AwsErrorKind};
use crate::backoff::Backoff;
use crate::pacing::{SNAPSHOT_INTERVAL, early_retry_deadline, ec2_backoff, sleep_before_retry};

/// How long to look for a snapshot after a lost response. EC2's listings are eventually consistent.
const RECONCILE_TIMEOUT: Duration = Duration::from_secs(30);

/// The final result of the attempts to create a snapshot.
pub(super) enum AttemptResult {
    Finished(MemberBackupOutcome),
    /// A policy denied the call. The permit can be reused for an attempt with different tags.
    Denied(AwsError, Permit),
}

/// The retry state for creating one snapshot.
pub(super) struct SnapshotAttempts<'a> {
    snapshot: &'a PlannedSnapshot,
    context: &'a BackupContext<'a>,
    deadline: Deadline,
    /// A permit held for the next attempt, so that it does not have to queue.
    held_permit: Option<Permit>,
    last_error: Option<AwsError>,
    backoff: Backoff,
    /// How often EC2 has refused the snapshot as too soon.
    early_attempts: u32,
    /// The deadline for retrying errors that may persist. Set at the first such error.
    retry_deadline: Option<Deadline>,
    /// Blocks other etcd clusters from starting while this member waits for pending snapshot
    /// capacity.
    waiter_guard: Option<WaiterGuard<'a>>,
}

impl<'a> SnapshotAttempts<'a> {
    /// Creates the retry state, with the permit reserved for the first attempt, if any.
    pub(super) fn new(
        snapshot: &'a PlannedSnapshot,
        permit: Option<Permit>,
        context: &'a BackupContext<'a>,
        deadline: Deadline,
    ) -> Self {
        Self {
            snapshot,
            context,
            deadline,
            held_permit: permit,
            last_error: None,
            backoff: ec2_backoff(),
            early_attempts: 0,
            retry_deadline: None,
            waiter_guard: None,
        }
    }

    /// Takes the snapshot with these tags.
    pub(super) async fn run(mut self, tags: &Tags) -> AttemptResult {
        loop {
            let Some(permit) = self.acquire_permit().await else {
                return AttemptResult::Finished(self.timeout_outcome());
            };
            if let Some(outcome) = self.early_outcome(&permit).await {
                return AttemptResult::Finished(outcome);
            }
            let error = match self.try_create(tags, &permit).await {
                Ok(outcome) => return AttemptResult::Finished(outcome),
                Err(error) => error,
            };
            if error.kind != AwsErrorKind::PendingAtLimit {
                self.waiter_guard = None;
            }
            let can_retry = match error.kind {
                AwsErrorKind::Throttled => self.wait_after_throttling(&error, permit).await,
                AwsErrorKind::PendingAtLimit => self.wait_for_capacity(&error, permit).await,
                AwsErrorKind::VolumeAtLimit
                | AwsErrorKind::SnapshotTooSoon
                | AwsErrorKind::Busy
                | AwsErrorKind::CredentialsExpired => self.back_off(&error, permit).await,
                AwsErrorKind::Unknown => {
                    drop(permit);
                    let found =
                        reconcile(self.snapshot, &error, self.context.ec2, self.deadline).await;
                    return AttemptResult::Finished(found);
                }
                AwsErrorKind::Denied => return AttemptResult::Denied(error, permit),
                AwsErrorKind::NotFound
                | AwsErrorKind::AlreadyExists
                | AwsErrorKind::DryRunAccepted
                | AwsErrorKind::Refused
                | AwsErrorKind::TokenRejected
                | AwsErrorKind::KeyUnusable
                | AwsErrorKind::InvalidRequest => {
                    return AttemptResult::Finished(MemberBackupOutcome::Failed(error.message));
                }
            };
            self.last_error = Some(error);
            if !can_retry {
                return AttemptResult::Finished(self.timeout_outcome());
            }
        }
    }

    /// Returns a permit, or `None` if none is available before the deadline.
    async fn acquire_permit(&mut self) -> Option<Permit> {
        if let Some(permit) = self.held_permit.take() {
            return Some(permit);
        }
        let permit = self.context.ec2.permit();
        timeout_at(self.deadline.stop_starting, permit).await.ok()
    }

    /// Returns an outcome if no call is needed, because the snapshot already exists or it is too
    /// late to create it.
    async fn early_outcome(&self, permit: &Permit) -> Option<MemberBackupOutcome> {
        let ec2 = self.context.ec2;
        // The previous attempt may have been rejected because a duplicate delivery of the event
        // created the snapshot first.
        if self.last_error.is_some() {
            let listing = ec2.snapshots_in_slot(self.snapshot, permit);
            if let Ok(Ok(listed)) = timeout_at(self.deadline.stop_waiting, listing).await
                && let Some(found) = self.snapshot.find_existing(&listed)
            {
                return Some(found);
            }
        }
        if Instant::now() >= self.deadline.stop_starting {
            return Some(self.timeout_outcome());
        }
        self.snapshot.check_deadline(ec2.now())
    }

    async fn try_create(
        &self,
        tags: &Tags,
        permit: &Permit,
    ) -> Result<MemberBackupOutcome, AwsError> {
        let call = self
            .context
            .ec2
            .create_snapshot(self.snapshot, tags, permit);
        let Ok(response) = timeout_at(self.deadline.stop_waiting, call).await else {
            let reason = "EC2 did not respond before the deadline; a retry checks whether the \
                       snapshot was taken";
            return Ok(MemberBackupOutcome::Failed(reason.into()));
        };
        let created = response?;
        self.context.snapshot_limiter.record_success();
        Ok(MemberBackupOutcome::Created(created))
    }

    /// Waits after EC2 throttled the call. Holds the permit, so that this member retries before
    /// other etcd clusters start, which keeps the skew between members low.
    async fn wait_after_throttling(&mut self, error: &AwsError, permit: Permit) -> bool {
        self.context.snapshot_limiter.record_throttled();
        self.held_permit = Some(permit);
        self.log_wait(error);
        self.wait_for_rate_limit().await
    }

    /// Waits after the account reached its pending snapshot limit. The call rate is not reduced,
    /// because EC2 accepts the call as soon as another snapshot completes.
    async fn wait_for_capacity(&mut self, error: &AwsError, permit: Permit) -> bool {
        let until = self.deadline.stop_starting;
        let refused = self
            .context
            .pending
            .record_rejection(self.context.ec2, &permit);
        self.waiter_guard = timeout_at(until, refused).await.ok();
        self.held_permit = Some(permit);
        self.log_wait(error);
        let has_paused = timeout_at(until, sleep(pending::POLL_INTERVAL))
            .await
            .is_ok();
        has_paused && self.wait_for_rate_limit().await
    }

    /// Backs off after an error that is not an account limit. During the wait, other members may
    /// use this member's permit and its share of the pending snapshot limit.
    ///
    /// The error may clear by itself, but it may also need operator action, such as deleting failed
    /// snapshots. Retries therefore stop before the run's deadline, so that the alarm fires sooner.
    async fn back_off(&mut self, error: &AwsError, permit: Permit) -> bool {
        drop(permit);
        self.log_wait(error);
        let retry_deadline = *self
            .retry_deadline
            .get_or_insert_with(|| early_retry_deadline(self.deadline));
        let loan = self.context.pending.lend_reservation();
        let delay = if error.kind == AwsErrorKind::SnapshotTooSoon {
            // If two runs wait two intervals each, one of them finds a whole interval free. A random
            // wait would separate the snapshots of a point.
            self.early_attempts += 1;
            SNAPSHOT_INTERVAL * self.early_attempts
        } else {
            self.backoff.next_delay()
        };
        let has_paused = sleep_before_retry(delay, retry_deadline).await;
        drop(loan);
        has_paused && self.wait_for_rate_limit().await
    }

    /// Waits for the rate limiter. Returns `false` if the deadline passes first.
    async fn wait_for_rate_limit(&self) -> bool {
        let allowed = self.context.snapshot_limiter.acquire_retry();
        timeout_at(self.deadline.stop_starting, allowed)
            .await
            .is_ok()
    }

    fn log_wait(&self, error: &AwsError) {
        tracing::warn!(volume = %self.snapshot.volume, "Waiting to take the snapshot again: {error}");
    }

    fn timeout_outcome(&self) -> MemberBackupOutcome {
        let reason = match &self.last_error {
            Some(error) if error.kind == AwsErrorKind::VolumeAtLimit => format!(
                "{error}; the volume stayed at its limit, so the snapshot is left for a retry. \
                 Wait until its pending snapshots complete. Any failed ones also count toward \
                 this limit"
            ),
            Some(error) => {
                format!("{error}; the backup timed out waiting, and a retry takes the snapshot")
            }
            None if self.context.pending.limit_reached() => {
                let reason = "EC2 allows an account only 100 pending snapshots";
                format!(
                    "not started before the deadline, because {reason}; a retry takes the snapshot"
                )
            }
            None => {
                "not started, because the deadline is near; a retry takes the snapshot".to_owned()
            }
        };
        MemberBackupOutcome::Failed(reason.into())
    }
}

/// Polls for the snapshot after a lost response. If it never appears, creating it is left to
/// Lambda's retry of the invocation, because creating it here could produce a duplicate.
async fn reconcile(
    snapshot: &PlannedSnapshot,
    lost: &AwsError,
    ec2: &Ec2Client,
    deadline: Deadline,
) -> MemberBackupOutcome {
    tracing::warn!(volume = %snapshot.volume, "EC2's response was lost; checking whether the snapshot \
                                          exists: {lost}");
    let until = Instant::now() + RECONCILE_TIMEOUT;
    let mut backoff = ec2_backoff();
    loop {
        let lookup = async { ec2.snapshots_in_slot(snapshot, &ec2.permit().await).await };
        let reason = match timeout_at(deadline.stop_waiting, lookup).await {
            Ok(Ok(listed)) => match snapshot.find_existing(&listed) {
                Some(found) => return found,
                None => "EC2 did not list the snapshot".to_owned(),
            },
            Ok(Err(error)) => format!("the search for the snapshot failed: {error}"),
            Err(_) => "there was no time to look for the snapshot before the deadline".to_owned(),
        };
        if Instant::now() >= until || !sleep_before_retry(backoff.next_delay(), deadline).await {
            return MemberBackupOutcome::Failed(text!["{lost}; {reason}; a retry checks again"]);
        }
    }
}
