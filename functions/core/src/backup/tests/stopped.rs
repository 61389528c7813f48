//! Pruning lags while a cluster is stopped.

use std::collections::BTreeSet;

use jiff::SignedDuration;

use super::plans::prune_with_protections;
use crate::model::ec2::slot::Slot;
use crate::model::fixtures::point;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::pruning::PruneProtections;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::SnapshotState::Completed;

const DEFAULT_POLICY: &str = "keep-last=3,keep-hourly=24,keep-daily=7,keep-weekly=4";
const DAY: i64 = 24 * 60;

/// An etcd cluster's points, newest first, as a schedule leaves them.
#[derive(Clone)]
struct Schedule {
    settings: BackupSettings,
    interval_minutes: i64,
    points: Vec<RecoveryPoint>,
}

impl Schedule {
    fn after_two_days(policy: &str, interval_minutes: i64) -> Self {
        let mut schedule = Self {
            settings: BackupSettings::from_retention(policy).with_max_prune(30),
            interval_minutes,
            points: vec![point("2026-03-01T00:00:00Z", &[Completed; 3])],
        };
        for _ in 0..2 * DAY / interval_minutes {
            schedule.run(false);
        }
        schedule
    }

    /// Returns the run's backlog.
    fn run(&mut self, is_stopped: bool) -> usize {
        let interval = SignedDuration::from_mins(self.interval_minutes);
        let slot = Slot::at(self.points[0].slot.time() + interval);
        let protections = PruneProtections {
            lacks_attached_quorum: is_stopped,
            ..PruneProtections::default()
        };
        let pruned = prune_with_protections(&protections, &self.points, slot, &self.settings);
        self.points = pruned.remaining;
        let new = point(&slot.to_string(), &[Completed; 3]);
        self.points.insert(0, new);
        pruned.plan.backlog
    }

    fn slots(&self) -> BTreeSet<Slot> {
        self.points.iter().map(|point| point.slot).collect()
    }
}

#[test]
fn every_point_outlasts_two_hours_or_two_backups() {
    for policy in [DEFAULT_POLICY, "keep-last=1", "keep-daily=7"] {
        for (interval, runs) in [(15, 8), (60, 2), (360, 2)] {
            let mut schedule = Schedule::after_two_days(policy, interval);
            let planned = schedule.slots();

            for _ in 0..runs {
                schedule.run(true);
            }

            assert!(
                schedule.slots().is_superset(&planned),
                "{policy} {interval}"
            );
        }
    }
}

#[test]
fn manual_backups_do_not_shorten_the_lag() {
    let mut schedule = Schedule::after_two_days("keep-last=1", 360);
    let planned = schedule.slots();
    for minutes in [300, 1] {
        let time = schedule.points[0].slot.time() + SignedDuration::from_mins(minutes);
        let mut manual = point(&Slot::at(time).to_string(), &[Completed; 3]);
        manual.snapshots.iter_mut().for_each(|it| it.manual = true);
        schedule.points.insert(0, manual);
    }

    schedule.run(true);

    assert!(schedule.slots().is_superset(&planned));
}

#[test]
fn slow_stopped_month_keeps_only_what_was_pruned_in_the_last_two_hours() {
    let mut running = Schedule::after_two_days(DEFAULT_POLICY, 60);
    let mut stopped = running.clone();
    let mut history = vec![running.slots(); 2];

    for _ in 0..30 * 24 {
        running.run(false);
        stopped.run(true);
        history.push(running.slots());
        let lately: BTreeSet<Slot> = history.iter().rev().take(3).flatten().copied().collect();
        assert_eq!(stopped.slots(), lately);
    }

    assert_eq!(stopped.run(false), 0);
    running.run(false);
    assert_eq!(stopped.slots(), running.slots());
}

/// The backlog alarm fires after three runs in a row have left a backlog.
#[test]
fn start_after_frequent_backups_raises_no_backlog_alarm() {
    let mut schedule = Schedule::after_two_days(DEFAULT_POLICY, 5);
    for _ in 0..DAY / 5 {
        schedule.run(true);
    }

    let backlogs = [(); 3].map(|()| schedule.run(false));

    assert!(backlogs.contains(&0), "{backlogs:?}");
}
