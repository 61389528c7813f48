//! Starts calls no faster than EC2 accepts them.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use etcd_backup_core::backup::{CallRate, TokenBucket};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep};

use crate::aws::ec2::{Ec2, Permit};

/// The pace of one kind of call in one run.
pub(super) struct Pace {
    bucket: Mutex<TokenBucket>,
    begun: Instant,
    /// Calls start in the order of their requests. Only one caller at a time waits for EC2's
    /// permits. So thousands of deletions never queue there before a member that still waits for
    /// its snapshot.
    turn: Semaphore,
}

impl Pace {
    pub(super) fn new(limit: CallRate) -> Self {
        Self {
            bucket: Mutex::new(TokenBucket::full(limit)),
            begun: Instant::now(),
            turn: Semaphore::new(1),
        }
    }

    /// Waits until all earlier callers have started. The caller has its turn until it drops the
    /// result.
    pub(super) async fn turn(&self) -> Option<SemaphorePermit<'_>> {
        self.turn.acquire().await.ok()
    }

    /// Waits until this many calls can start at the same moment. Returns a permit for each, or as
    /// many as exist. The caller must have its turn.
    pub(super) async fn start(&self, calls: usize, ec2: &Ec2) -> Vec<Permit> {
        let permits = ec2.reserve(calls).await;
        self.tokens(calls).await;
        permits
    }

    /// Waits until a call that EC2 refused can be repeated. It needs only one token, so it gets it
    /// before callers who wait to start several calls at the same moment.
    pub(super) async fn repeat(&self) {
        self.tokens(1).await;
    }

    pub(super) fn accepted(&self) {
        self.with_bucket(|bucket, _| bucket.accepted());
    }

    pub(super) fn refused(&self) {
        self.with_bucket(TokenBucket::refused);
    }

    async fn tokens(&self, calls: usize) {
        let calls = u32::try_from(calls).unwrap_or(u32::MAX);
        while let Err(wait) = self.with_bucket(|bucket, now| bucket.take(calls, now)) {
            // A rounding error can leave a wait of zero, with which this loop would spin.
            sleep(wait.max(Duration::from_millis(1))).await;
        }
    }

    fn with_bucket<T>(&self, ask: impl FnOnce(&mut TokenBucket, Duration) -> T) -> T {
        ask(
            &mut self.bucket.lock().unwrap_or_else(PoisonError::into_inner),
            self.begun.elapsed(),
        )
    }
}
