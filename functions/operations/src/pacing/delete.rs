//! Deleting snapshots.

use etcd_backup_core::backup::{DeletionOutcome, SnapshotDeletion};
use tokio::time::{Instant, timeout_at};

use super::rate_limiter::RateLimiter;
use super::wait::{ec2_backoff, sleep_before_retry};
use crate::Deadline;
use crate::aws::ec2::Ec2Client;
use crate::aws::error::AwsErrorKind;

/// Maximum attempts at a deletion whose response is lost.
const MAX_ATTEMPTS: usize = 3;

/// Deletes a snapshot. Idempotent. A snapshot that is in use, locked or otherwise undeletable is
/// left for the next run.
pub(crate) async fn delete(
    deletion: &SnapshotDeletion,
    ec2: &Ec2Client,
    limiter: &RateLimiter,
    deadline: Deadline,
) -> DeletionOutcome {
    let SnapshotDeletion {
        snapshot,
        slot,
        reason,
        ..
    } = deletion;
    let mut backoff = ec2_backoff();
    let mut tries = 1;
    loop {
        let start = async {
            let _turn = limiter.wait_for_turn().await;
            limiter.acquire(1, ec2).await
        };
        let started = timeout_at(deadline.stop_starting, start).await;
        let Some(permit) = started.ok().and_then(|mut permits| permits.pop()) else {
            return DeletionOutcome::Skipped;
        };
        if Instant::now() >= deadline.stop_starting {
            return DeletionOutcome::Skipped;
        }
        let response = timeout_at(
            deadline.stop_waiting,
            ec2.delete_snapshot(snapshot, &permit),
        )
        .await;
        drop(permit);
        let error = match response {
            Ok(Ok(())) => {
                limiter.record_success();
                tracing::info!(%snapshot, recovery_point = %slot, "Deleted {snapshot}: {reason}");
                return DeletionOutcome::Deleted;
            }
            Ok(Err(error)) => error,
            Err(_) => {
                return DeletionOutcome::Refused(
                    "EC2 did not respond before the deadline".to_owned(),
                );
            }
        };
        match error.kind {
            AwsErrorKind::Throttled => limiter.record_throttled(),
            AwsErrorKind::Unknown
                if tries < MAX_ATTEMPTS
                    && sleep_before_retry(backoff.next_delay(), deadline).await =>
            {
                tries += 1;
            }
            _ => return DeletionOutcome::Refused(error.to_string()),
        }
    }
}
