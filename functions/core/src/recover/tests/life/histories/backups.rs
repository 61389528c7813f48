//! The scheduled backups and verifications.

use jiff::SignedDuration;

use super::History;
use super::steps::Backup;
use super::storage::UsablePoint;
use crate::backup::{self, BackupPlan, BackupRunRequest, BackupTrigger};
use crate::model::settings::BackupSettings;
use crate::model::snapshot::SnapshotState;
use crate::recover::tests::life::functions::ALL_CLUSTERS;
use crate::verify::{VerifyPolicy, VerifyRequest, VerifySchedule};

/// The `keep-daily` count. An incomplete point lasts a day in any case, so two would hide a loss.
pub(super) const DAYS_KEPT: usize = 3;

const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;

/// How many backups are taken while days pass. They fill the hourly retention.
const BACKUPS_PER_WAIT: i64 = 8;

/// After this time, a new etcd counts as accepted.
const ACCEPTED_AFTER: SignedDuration = SignedDuration::from_secs(30 * DAY);

/// A cluster that has had no backup for a week counts as deleted, and other tests cover that.
const MAX_BACKUP_GAP: SignedDuration = SignedDuration::from_secs(6 * DAY);

impl History {
    /// Plans the next scheduled backup.
    pub(super) fn plan_backup(&self) -> BackupPlan {
        let now = self.life.sim.now;
        let trigger = BackupTrigger::Schedule(self.life.period.slot(now).time());
        let request = BackupRunRequest {
            prune: true,
            ..BackupRunRequest::new("schedule", trigger, ALL_CLUSTERS)
        };
        let policy = format!("keep-hourly=4,keep-daily={DAYS_KEPT}");
        let settings = BackupSettings::from_retention(&policy);
        backup::plan(self.life.listing_for_backup(), &request, &settings, now)
    }

    /// Runs the next hour's schedules in both regions.
    pub(super) fn back_up(&mut self, kind: Backup) {
        self.pass_seconds(HOUR - self.life.sim.now.as_second() % HOUR);
        self.back_up_here(kind);
        // If this point has made a new etcd old enough, `copy` may prune the earlier data at once.
        self.accept_verified_by_age();
        self.in_other_region(|other| {
            other.pass_seconds(0);
            if !other.member_volumes().is_empty() {
                other.back_up_here(Backup::Verified);
                // The wanted data has moved on, so these points age out.
                other.leftovers.has_pruned_wanted = false;
            }
            other.run_copy(false);
        });
        self.run_copy(false);
    }

    pub(super) fn complete_snapshots(&mut self) {
        for snapshot in &mut self.life.sim.aws.snapshots {
            snapshot.state = SnapshotState::Completed;
        }
    }

    fn back_up_here(&mut self, kind: Backup) {
        self.complete_snapshots();
        let is_pending = kind == Backup::Pending;
        self.life.sim.latencies.snapshot = if is_pending { DAY } else { 5 };
        let plan = self.plan_backup();
        let before_pruning = self.best_verified_write();
        let had_usable_point = !self.usable_points_and_copies().is_empty();
        self.life.execute_backup(&plan);
        let after_pruning = self.last_verified_wanted().map(|it| it.last_write);
        let has_pruned_all = self.usable_points_and_copies().is_empty() && had_usable_point;
        self.leftovers.has_pruned_wanted |= after_pruning < before_pruning || has_pruned_all;
        self.pass_seconds(90);
        if kind == Backup::Verified {
            let (every, slot) = (self.life.period, self.life.period);
            let policy = VerifyPolicy::Periodic(VerifySchedule { every, slot });
            self.life.verify(&VerifyRequest::Sweep, policy).unwrap();
        }
        if let Some(newest) = self.usable_points().pop()
            && self.life.sim.now.duration_since(newest.slot).as_secs() < HOUR
        {
            self.leftovers.store_backup.get_or_insert(newest.last_write);
            self.leftovers.taken.insert(newest.slot, newest);
        }
    }

    pub(super) fn wait(&mut self, days: i64) -> Option<()> {
        for index in 0..BACKUPS_PER_WAIT {
            if index > 0 && self.is_region_checked() {
                self.note_undecidable();
                let violations = self.check_alarms();
                self.earlier_violations.extend(violations);
                self.life.data_alarms.clear();
            }
            self.pass_seconds(days * DAY / BACKUPS_PER_WAIT - HOUR);
            self.back_up(Backup::Verified);
            self.accept_by_age(self.leftovers.taken.values().cloned().collect());
        }
        let last_backup = self.own_snapshots().last()?.started;
        (self.life.sim.now.duration_since(last_backup) < MAX_BACKUP_GAP).then_some(())
    }

    pub(super) fn accept_verified_by_age(&mut self) {
        let mut verified = self.usable_points();
        verified.retain(|point| point.is_verified);
        self.accept_by_age(verified);
    }

    /// Accepts the last new etcd that one of these points has held for long enough.
    fn accept_by_age(&mut self, points: Vec<UsablePoint>) {
        let (now, etcds) = (self.life.sim.now, self.life.etcds());
        let unaccepted = &self.ledger.kept.unaccepted;
        // Damaged volumes that have returned hold an etcd too, although it writes nothing.
        let stopped = self.live_data().pop_last().filter(|_| !self.is_running());
        let mut current = etcds.last_writes.get("main").into_iter().chain(&stopped);
        if !current.any(|last| unaccepted.contains(last)) {
            return;
        }
        let old = points.into_iter().rfind(|point| {
            unaccepted.contains(&point.last_write)
                && now.duration_since(point.slot) >= ACCEPTED_AFTER
        });
        if let Some(point) = old {
            self.ledger.record_acceptance(etcds, point.last_write);
        }
    }
}
