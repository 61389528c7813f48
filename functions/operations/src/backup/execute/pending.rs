//! Starts an etcd cluster's snapshots only when all of them fit within EC2's pending snapshot
//! limit.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use etcd_backup_core::backup::{MemberBackupOutcome, PendingLimit};
use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_core::model::snapshot::SnapshotState;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::aws::ec2::{Ec2Client, MAX_FILTER_VALUES, Permit};

/// The interval between checks for completed snapshots.
pub(super) const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Keeps one run within the account's limit on pending snapshots.
pub(super) struct PendingLimiter {
    start_time: Instant,
    state: Mutex<PendingLimiterState>,
    /// The number of rejected callers waiting for a pending snapshot to complete.
    waiting: watch::Sender<usize>,
    /// Whether any etcd cluster or member had to wait for capacity. Reported as the reason when a
    /// snapshot does not start in time.
    limit_reached: AtomicBool,
}

struct PendingLimiterState {
    limit: PendingLimit,
    /// The number of snapshots that have reserved capacity but have no outcome yet.
    reserved: usize,
    /// The snapshots that EC2 has not yet reported as complete.
    pending: BTreeSet<SnapshotId>,
}

impl PendingLimiter {
    /// Creates a limiter, given the snapshots still pending from earlier runs.
    pub(super) fn new(pending: BTreeSet<SnapshotId>) -> Self {
        Self {
            start_time: Instant::now(),
            state: Mutex::new(PendingLimiterState {
                limit: PendingLimit::default(),
                reserved: 0,
                pending,
            }),
            waiting: watch::Sender::new(0),
            limit_reached: AtomicBool::new(false),
        }
    }

    /// Waits for and reserves capacity for this many pending snapshots.
    pub(super) async fn reserve(&self, snapshots: usize, ec2: &Ec2Client) {
        self.wait_for_rejected_members().await;
        while !self.try_reserve(snapshots) {
            self.limit_reached.store(true, Ordering::Relaxed);
            if !self.remove_completed(ec2, &ec2.permit().await).await {
                sleep(POLL_INTERVAL).await;
            }
            self.wait_for_rejected_members().await;
        }
    }

    /// Waits until every member whose snapshot EC2 rejected has a snapshot or has given up.
    /// Otherwise other callers would take the freed capacity, and a rejected member's snapshot
    /// would start minutes after the other snapshots of its etcd cluster.
    async fn wait_for_rejected_members(&self) {
        // The sender lives as long as `self`, so waiting cannot fail.
        let _ = self
            .waiting
            .subscribe()
            .wait_for(|waiting| *waiting == 0)
            .await;
    }

    /// Returns whether a reservation is still valid. It may no longer be valid if EC2 has rejected
    /// another snapshot since the reservation was made.
    pub(super) fn is_reservation_valid(&self, snapshots: usize) -> bool {
        let state = self.lock_state();
        let others = (state.reserved + state.pending.len()).saturating_sub(snapshots);
        *self.waiting.borrow() == 0
            && state
                .limit
                .has_capacity(snapshots, others, self.start_time.elapsed())
    }

    /// Releases an unused reservation.
    pub(super) fn release(&self, snapshots: usize) {
        let mut state = self.lock_state();
        state.reserved = state.reserved.saturating_sub(snapshots);
    }

    fn try_reserve(&self, snapshots: usize) -> bool {
        let mut state = self.lock_state();
        let has_capacity = state.limit.has_capacity(
            snapshots,
            state.reserved + state.pending.len(),
            self.start_time.elapsed(),
        );
        if has_capacity {
            state.reserved += snapshots;
        }
        has_capacity
    }

    /// Ends a snapshot's reservation, and tracks the snapshot as pending if it was created.
    pub(super) fn record_outcome(&self, outcome: &MemberBackupOutcome) {
        let mut state = self.lock_state();
        state.reserved = state.reserved.saturating_sub(1);
        if let MemberBackupOutcome::Created(created) = outcome {
            state.pending.insert(created.snapshot.clone());
        }
    }

    /// Releases a member's reservation until the guard is dropped. Used while the member waits for
    /// something other than the account limit, such as its volume's limit.
    pub(super) fn lend_reservation(&self) -> LentReservation<'_> {
        self.release(1);
        LentReservation(self)
    }

    /// Records that EC2 rejected a snapshot because too many are pending. No other etcd cluster
    /// starts until the guard is dropped.
    pub(super) async fn record_rejection(
        &self,
        ec2: &Ec2Client,
        permit: &Permit,
    ) -> WaiterGuard<'_> {
        self.limit_reached.store(true, Ordering::Relaxed);
        self.waiting.send_modify(|waiting| *waiting += 1);
        let guard = WaiterGuard(&self.waiting);
        self.remove_completed(ec2, permit).await;
        let mut state = self.lock_state();
        let pending = state.pending.len();
        state
            .limit
            .record_rejection(pending, self.start_time.elapsed());
        guard
    }

    pub(super) fn limit_reached(&self) -> bool {
        self.limit_reached.load(Ordering::Relaxed)
    }

    /// Stops tracking snapshots that EC2 no longer reports as pending, and returns whether there
    /// were any. If the call fails, all remain pending.
    async fn remove_completed(&self, ec2: &Ec2Client, permit: &Permit) -> bool {
        let ids: BTreeSet<SnapshotId> = self
            .lock_state()
            .pending
            .iter()
            .take(MAX_FILTER_VALUES)
            .cloned()
            .collect();
        if ids.is_empty() {
            return false;
        }
        let listed = match ec2.account_snapshots(&ids, permit).await {
            Ok((listed, _)) => listed,
            Err(error) => {
                tracing::warn!("The pending snapshots could not be listed: {error}");
                return false;
            }
        };
        let mut state = self.lock_state();
        let before = state.pending.len();
        for snapshot in listed
            .iter()
            .filter(|snapshot| snapshot.state != SnapshotState::Pending)
        {
            state.pending.remove(&snapshot.id);
        }
        state.pending.len() < before
    }

    fn lock_state(&self) -> MutexGuard<'_, PendingLimiterState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A guard that blocks other etcd clusters from starting while a rejected member waits for
/// capacity.
pub(super) struct WaiterGuard<'a>(&'a watch::Sender<usize>);

impl Drop for WaiterGuard<'_> {
    fn drop(&mut self) {
        self.0.send_modify(|waiting| *waiting -= 1);
    }
}

/// A guard that lends a member's reserved capacity to others until dropped.
pub(super) struct LentReservation<'a>(&'a PendingLimiter);

impl Drop for LentReservation<'_> {
    fn drop(&mut self) {
        self.0.lock_state().reserved += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lent_reservations_are_available_to_others() {
        let pending = PendingLimiter::new(BTreeSet::new());
        assert!(pending.try_reserve(99) && !pending.try_reserve(3));
        let lent = [pending.lend_reservation(), pending.lend_reservation()];
        assert!(pending.try_reserve(3));
        drop(lent);
        assert!(
            !pending.try_reserve(1),
            "reservations should be reclaimed for the retries"
        );
    }

    #[test]
    fn rejection_invalidates_earlier_reservation() {
        let pending = PendingLimiter::new(
            ["snap-1", "snap-2"]
                .iter()
                .map(|id| SnapshotId::parse(id).expect("the snapshot ID should be valid"))
                .collect(),
        );
        assert!(pending.try_reserve(3) && pending.is_reservation_valid(3));
        pending
            .lock_state()
            .limit
            .record_rejection(2, Duration::ZERO);
        assert!(!pending.is_reservation_valid(3));
        pending.release(3);
        assert!(!pending.try_reserve(3) && pending.lock_state().reserved == 0);
    }
}
