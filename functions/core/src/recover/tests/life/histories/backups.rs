//! The scheduled backups and verifications.

use jiff::SignedDuration;

use super::History;
use super::steps::Backup;
use super::storage::is_tagged;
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
    /// Plans the next scheduled backup. Its listing has no retired volumes.
    pub(super) fn plan_backup(&self) -> BackupPlan {
        let now = self.life.sim.now;
        let mut listing = self.life.listing();
        listing.volumes.retain(is_tagged);
        let trigger = BackupTrigger::Schedule(self.life.period.slot(now).time());
        let request = BackupRunRequest {
            prune: true,
            ..BackupRunRequest::new("schedule", trigger, ALL_CLUSTERS)
        };
        let policy = format!("keep-hourly=4,keep-daily={DAYS_KEPT}");
        let settings = BackupSettings::from_retention(&policy);
        backup::plan(listing, &request, &settings, now)
    }

    pub(super) fn back_up(&mut self, kind: Backup) -> Option<()> {
        for snapshot in &mut self.life.sim.aws.snapshots {
            snapshot.state = SnapshotState::Completed;
        }
        self.pass_seconds(HOUR - self.life.sim.now.as_second() % HOUR);
        let is_pending = kind == Backup::Pending;
        self.life.sim.latencies.snapshot = if is_pending { DAY } else { 5 };
        let plan = self.plan_backup();
        let best_write = |history: &Self| history.last_verified_wanted().map(|it| it.last_write);
        // A wipe that looks like progress may be accepted by the end of this step, and so be
        // forgotten as an excuse.
        let before_pruning = best_write(self).filter(|_| !self.has_overtaken_old_revision());
        self.life.execute_backup(&plan);
        self.leftovers.has_pruned_wanted |= best_write(self) < before_pruning;
        self.pass_seconds(90);
        if kind == Backup::Verified {
            let (every, slot) = (self.life.period, self.life.period);
            let policy = VerifyPolicy::Periodic(VerifySchedule { every, slot });
            self.life.verify(&VerifyRequest::Sweep, policy).unwrap();
        }
        let newest = self.usable_points().pop()?;
        if self.life.sim.now.duration_since(newest.slot).as_secs() < HOUR {
            self.leftovers.store_backup.get_or_insert(newest.last_write);
            self.leftovers.taken.insert(newest.slot, newest);
        }
        Some(())
    }

    pub(super) fn wait(&mut self, days: i64) -> Option<()> {
        for _ in 0..BACKUPS_PER_WAIT {
            self.pass_seconds(days * DAY / BACKUPS_PER_WAIT - HOUR);
            self.back_up(Backup::Verified)?;
            self.accept_by_age();
        }
        let last_backup = self.life.sim.aws.snapshots.last()?.started;
        (self.life.sim.now.duration_since(last_backup) < MAX_BACKUP_GAP).then_some(())
    }

    /// Accepts the last new etcd that was first backed up long enough ago.
    fn accept_by_age(&mut self) {
        let (now, etcds) = (self.life.sim.now, self.life.etcds());
        let unaccepted = &self.ledger.kept.unaccepted;
        if !unaccepted.contains(&etcds.last_writes["main"]) {
            return;
        }
        let old = self.leftovers.taken.values().rfind(|point| {
            unaccepted.contains(&point.last_write)
                && now.duration_since(point.slot) >= ACCEPTED_AFTER
        });
        if let Some(point) = old {
            self.ledger.record_acceptance(etcds, point.last_write);
        }
    }
}
