//! Client-side rate limiting for EC2 calls.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use etcd_backup_core::backup::{CallRate, TokenBucket};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep};

use crate::aws::ec2::{Ec2Client, Permit};

/// Limits the rate of one kind of EC2 call during a run.
pub(crate) struct RateLimiter {
    bucket: Mutex<TokenBucket>,
    start_time: Instant,
    /// Admits callers one at a time in FIFO order. Only the admitted caller waits for EC2 permits,
    /// so thousands of deletions cannot queue for permits ahead of a member's snapshot.
    queue: Semaphore,
}

impl RateLimiter {
    pub(crate) fn new(limit: CallRate) -> Self {
        Self {
            bucket: Mutex::new(TokenBucket::new(limit)),
            start_time: Instant::now(),
            queue: Semaphore::new(1),
        }
    }

    /// Waits until all earlier callers have started. Later callers wait until the returned guard is
    /// dropped.
    pub(crate) async fn wait_for_turn(&self) -> Option<SemaphorePermit<'_>> {
        self.queue.acquire().await.ok()
    }

    /// Waits until this many calls can start simultaneously. Returns a permit for each, up to the
    /// concurrency limit. The caller must be at the front of the queue.
    pub(crate) async fn acquire(&self, calls: usize, ec2: &Ec2Client) -> Vec<Permit> {
        let permits = ec2.reserve(calls).await;
        self.acquire_tokens(calls).await;
        permits
    }

    /// Waits until a rejected call can be retried. A retry needs only one token, so it goes ahead
    /// of callers that need several.
    pub(crate) async fn acquire_retry(&self) {
        self.acquire_tokens(1).await;
    }

    pub(crate) fn record_success(&self) {
        self.with_bucket(|bucket, _| bucket.record_success());
    }

    pub(crate) fn record_throttled(&self) {
        self.with_bucket(TokenBucket::record_throttle);
    }

    async fn acquire_tokens(&self, calls: usize) {
        let calls = u32::try_from(calls).unwrap_or(u32::MAX);
        while let Err(wait) = self.with_bucket(|bucket, now| bucket.try_acquire(calls, now)) {
            // A rounding error can leave a wait of zero, with which this loop would spin.
            sleep(wait.max(Duration::from_millis(1))).await;
        }
    }

    fn with_bucket<T>(&self, f: impl FnOnce(&mut TokenBucket, Duration) -> T) -> T {
        f(
            &mut self.bucket.lock().unwrap_or_else(PoisonError::into_inner),
            self.start_time.elapsed(),
        )
    }
}
