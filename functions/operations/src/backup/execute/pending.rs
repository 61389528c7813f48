//! Starts an etcd cluster's snapshots only when all of them can be pending.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use etcd_backup_core::backup::{MemberOutcome, PendingLimit};
use etcd_backup_core::model::ec2::ids::SnapshotId;
use etcd_backup_core::model::snapshot::SnapshotState;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::aws::ec2::{Ec2, MOST_FILTER_VALUES, Permit};

/// How long the function waits before it asks EC2 again whether a snapshot is complete.
pub(super) const PAUSE: Duration = Duration::from_secs(1);

/// The pending snapshots of one run.
pub(super) struct Pending {
    begun: Instant,
    run: Mutex<Snapshots>,
    /// How many refused callers wait until a pending snapshot is complete.
    waiting: watch::Sender<usize>,
    /// Whether an etcd cluster or a member had to wait for a place. A snapshot that does not
    /// start in time gives this as its reason.
    met_limit: AtomicBool,
}

struct Snapshots {
    limit: PendingLimit,
    /// How many have started and have no outcome yet.
    started: usize,
    /// Those that EC2 did not list as complete so far.
    pending: BTreeSet<SnapshotId>,
}

impl Pending {
    /// `pending` are those of earlier runs.
    pub(super) fn new(pending: BTreeSet<SnapshotId>) -> Self {
        Self {
            begun: Instant::now(),
            run: Mutex::new(Snapshots {
                limit: PendingLimit::default(),
                started: 0,
                pending,
            }),
            waiting: watch::Sender::new(0),
            met_limit: AtomicBool::new(false),
        }
    }

    /// Waits until this many snapshots can be pending, and reserves their places.
    pub(super) async fn room(&self, snapshots: usize, ec2: &Ec2) {
        self.nobody_waits().await;
        while !self.take(snapshots) {
            self.met_limit.store(true, Ordering::Relaxed);
            if !self.forget_complete(ec2, &ec2.permit().await).await {
                sleep(PAUSE).await;
            }
            self.nobody_waits().await;
        }
    }

    /// Waits until each refused member has its snapshot, or has given up. Otherwise others would
    /// take the free places, and the snapshots of the refused member's etcd cluster would be
    /// minutes apart.
    async fn nobody_waits(&self) {
        // The sender lives as long as `self`, so waiting cannot fail.
        let _ = self
            .waiting
            .subscribe()
            .wait_for(|waiting| *waiting == 0)
            .await;
    }

    /// Whether a caller that got room can still start. Since then, EC2 may have refused another
    /// snapshot.
    pub(super) fn still_has_room(&self, snapshots: usize) -> bool {
        let run = self.run();
        let others = (run.started + run.pending.len()).saturating_sub(snapshots);
        *self.waiting.borrow() == 0 && run.limit.has_room(snapshots, others, self.begun.elapsed())
    }

    /// A caller that got room does not start.
    pub(super) fn give_back(&self, snapshots: usize) {
        let mut run = self.run();
        run.started = run.started.saturating_sub(snapshots);
    }

    fn take(&self, snapshots: usize) -> bool {
        let mut run = self.run();
        let has_room = run.limit.has_room(
            snapshots,
            run.started + run.pending.len(),
            self.begun.elapsed(),
        );
        if has_room {
            run.started += snapshots;
        }
        has_room
    }

    /// Counts an outcome: the snapshot is no longer starting. If it was taken, it is now pending.
    pub(super) fn ended(&self, outcome: &MemberOutcome) {
        let mut run = self.run();
        run.started = run.started.saturating_sub(1);
        if let MemberOutcome::Created(taken) = outcome {
            run.pending.insert(taken.snapshot.clone());
        }
    }

    /// A member waits for another reason than the account's limit, such as its volume's limit.
    /// Until the result is dropped, others may use its place.
    pub(super) fn lend_place(&self) -> LentPlace<'_> {
        self.give_back(1);
        LentPlace(self)
    }

    /// EC2 refused a snapshot, because too many are pending. No other etcd cluster starts until the
    /// result is dropped.
    pub(super) async fn refused(&self, ec2: &Ec2, permit: &Permit) -> RefusedMember<'_> {
        self.met_limit.store(true, Ordering::Relaxed);
        self.waiting.send_modify(|waiting| *waiting += 1);
        let refused = RefusedMember(&self.waiting);
        self.forget_complete(ec2, permit).await;
        let mut run = self.run();
        let pending = run.pending.len();
        run.limit.refused(pending, self.begun.elapsed());
        refused
    }

    pub(super) fn met_limit(&self) -> bool {
        self.met_limit.load(Ordering::Relaxed)
    }

    /// Asks EC2 which snapshots are still pending. Returns whether there are fewer than before. If
    /// EC2 does not answer, they count as pending.
    async fn forget_complete(&self, ec2: &Ec2, permit: &Permit) -> bool {
        let asked: BTreeSet<SnapshotId> = self
            .run()
            .pending
            .iter()
            .take(MOST_FILTER_VALUES)
            .cloned()
            .collect();
        if asked.is_empty() {
            return false;
        }
        let listed = match ec2.account_snapshots(&asked, permit).await {
            Ok((listed, _)) => listed,
            Err(failure) => {
                tracing::warn!("The pending snapshots could not be listed: {failure}");
                return false;
            }
        };
        let mut run = self.run();
        let before = run.pending.len();
        for snapshot in listed
            .iter()
            .filter(|snapshot| snapshot.state != SnapshotState::Pending)
        {
            run.pending.remove(&snapshot.id);
        }
        run.pending.len() < before
    }

    fn run(&self) -> MutexGuard<'_, Snapshots> {
        self.run.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// While this exists, a refused member waits for a place, and no other etcd cluster starts.
pub(super) struct RefusedMember<'a>(&'a watch::Sender<usize>);

impl Drop for RefusedMember<'_> {
    fn drop(&mut self) {
        self.0.send_modify(|waiting| *waiting -= 1);
    }
}

/// While this exists, others may use a member's place.
pub(super) struct LentPlace<'a>(&'a Pending);

impl Drop for LentPlace<'_> {
    fn drop(&mut self) {
        self.0.run().started += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_whose_volumes_are_at_their_limit_hold_up_no_others() {
        let pending = Pending::new(BTreeSet::new());
        assert!(pending.take(99) && !pending.take(3));
        let lent = [pending.lend_place(), pending.lend_place()];
        assert!(pending.take(3));
        drop(lent);
        assert!(!pending.take(1), "they are about to try again");
    }

    #[test]
    fn an_etcd_cluster_that_got_room_starts_only_if_ec2_has_refused_no_other_since() {
        let pending = Pending::new(
            ["snap-1", "snap-2"]
                .iter()
                .map(|id| SnapshotId::parse(id).expect("an id"))
                .collect(),
        );
        assert!(pending.take(3) && pending.still_has_room(3));
        pending.run().limit.refused(2, Duration::ZERO);
        assert!(!pending.still_has_room(3));
        pending.give_back(3);
        assert!(!pending.take(3) && pending.run().started == 0);
    }
}
