//! Backoff helpers for retrying EC2 calls.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::Deadline;
use crate::backoff::Backoff;

/// The wait after `SnapshotCreationPerVolumeRateExceeded`. EC2 needs 15 s between a volume's
/// snapshots (aws-sdk-go#1284), and may count a refused call (aws-ebs-csi-driver#1659).
pub(crate) const SNAPSHOT_INTERVAL: Duration = Duration::from_secs(16);

/// Returns the deadline for retrying an error that may persist: a fifth of the remaining time, so
/// that the alarm fires early.
pub(crate) fn early_retry_deadline(deadline: Deadline) -> Deadline {
    const DIVISOR: u32 = 5;
    deadline.at_most(deadline.remaining() / DIVISOR)
}

/// Returns the backoff for EC2 calls.
pub(crate) fn ec2_backoff() -> Backoff {
    Backoff::with_jitter(Duration::from_millis(500), Duration::from_secs(15))
}

/// Sleeps for this delay. Returns `false` immediately if that would pass the deadline.
pub(crate) async fn sleep_before_retry(delay: Duration, deadline: Deadline) -> bool {
    if Instant::now() + delay >= deadline.stop_starting {
        return false;
    }
    sleep(delay).await;
    true
}
