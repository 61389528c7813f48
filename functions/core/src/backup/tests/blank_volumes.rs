//! Retention after a quorum of the members gets blank volumes. The simulated histories cover why the
//! points are held, and these tests for how long.

use std::sync::Arc;

use jiff::SignedDuration;

use super::plans::run_prune;
use crate::model::ec2::slot::Slot;
use crate::model::fixtures::{MEMBERS, point};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::SnapshotState::{Completed, Pending};

const RUNS_PER_DAY: i64 = 4;
/// The first run in which a valid point is 30 days after run 0. A run's own point is still pending.
const RELEASE: i64 = 30 * RUNS_PER_DAY + 1;
/// Only `keep-last` keeps this point, because it is not the last of its volumes.
const OLD_RUN: i64 = -2 * RUNS_PER_DAY;

fn slot(run: i64) -> Slot {
    let first = Slot::parse("2026-03-01T06:00:00Z").unwrap();
    Slot::at(first.time() + SignedDuration::from_hours(run * 24 / RUNS_PER_DAY))
}

/// Gives these members the volumes of this generation, which were created blank.
fn on_blank_volumes(mut point: RecoveryPoint, members: &[&str], generation: i64) -> RecoveryPoint {
    for member in members {
        point = point.with_volume(member, &format!("vol-{member}{generation}"));
    }
    for snapshot in &mut point.snapshots {
        Arc::make_mut(&mut snapshot.volume).created_blank = true;
    }
    point
}

fn without_etcd(point: RecoveryPoint) -> RecoveryPoint {
    let verdict = "corrupt at=2026-03-01T06:01:07Z reason=no file system";
    MEMBERS
        .into_iter()
        .fold(point, |point, member| point.with_verdict(member, verdict))
}

/// Prunes in each of the runs, with `volumes` applied to its point. Returns the slots that exist
/// after each run.
fn simulate(
    runs: impl Iterator<Item = i64>,
    volumes: impl Fn(i64, RecoveryPoint) -> RecoveryPoint,
) -> Vec<Vec<Slot>> {
    let settings = BackupSettings::from_retention("keep-last=3");
    let take = |run, state| point(&slot(run).to_string(), &[state; 3]);
    let old = [-1, OLD_RUN, OLD_RUN - 1].map(|run| on_blank_volumes(take(run, Completed), &[], 0));
    let mut points = old.to_vec();
    let mut slots = Vec::new();
    for run in runs {
        points.insert(0, volumes(run, take(run, Pending)));
        points = run_prune(&points, slot(run), &settings).remaining;
        points[0] = volumes(run, take(run, Completed));
        slots.push(points.iter().map(|point| point.slot).collect());
    }
    slots
}

/// Returns the run that deletes the point of [`OLD_RUN`].
fn deleting_run(volumes: impl Fn(i64, RecoveryPoint) -> RecoveryPoint) -> Option<i64> {
    let mut runs = (0..).zip(simulate(0..RELEASE + 2, volumes));
    let deleting = runs.find(|(_, slots)| !slots.contains(&slot(OLD_RUN)));
    deleting.map(|(run, _)| run)
}

#[test]
fn earlier_points_stay_for_thirty_days() {
    let blank = |_, point| on_blank_volumes(point, &["a", "c"], 1);
    assert_eq!(deleting_run(blank), Some(RELEASE));
}

#[test]
fn blank_minority_or_restored_volumes_hold_nothing() {
    let by_policy = deleting_run(|_, point| point);
    let minority = |_, point| on_blank_volumes(point, &["a"], 1);
    let restored = |_, point: RecoveryPoint| {
        let point = point.with_volume("a", "vol-a1");
        point.with_volume("b", "vol-b1").with_volume("c", "vol-c1")
    };
    let one_by_one = |run, point| {
        let members: &[&str] = if run == 0 { &["a"] } else { &["a", "c"] };
        on_blank_volumes(point, members, 1)
    };
    assert!(by_policy < Some(RUNS_PER_DAY));
    assert_eq!(deleting_run(minority), by_policy);
    assert_eq!(deleting_run(restored), by_policy);
    // With a complete point in between, the first member has had a quorum to join.
    assert_eq!(deleting_run(one_by_one), by_policy);
}

#[test]
fn volumes_that_kops_creates_in_two_runs_count_together() {
    let in_two_runs = |run, point| {
        let mut point = on_blank_volumes(point, &["a", "c"], 1);
        if run == 0 {
            point
                .snapshots
                .retain(|it| it.member_ref.member.as_str() != "c");
        }
        point
    };
    assert_eq!(deleting_run(in_two_runs), Some(RELEASE + 1));
}

#[test]
fn hold_does_not_end_without_a_valid_point() {
    let never_starts = |_, point| without_etcd(on_blank_volumes(point, &MEMBERS, 1));
    assert_eq!(deleting_run(never_starts), None);
}

#[test]
fn later_blank_volumes_do_not_extend_a_hold() {
    let daily = |run, point| on_blank_volumes(point, &MEMBERS, run / RUNS_PER_DAY);
    assert_eq!(deleting_run(daily), Some(RELEASE));
}

/// The backlog alarm fires after three runs in a row have left a backlog.
#[test]
fn end_of_a_hold_raises_no_backlog_alarm() {
    let policy = "keep-last=3,keep-hourly=24,keep-daily=7,keep-weekly=4";
    let settings = BackupSettings::from_retention(policy).with_max_prune(30);
    let at = |hour| Slot::at(slot(0).time() + SignedDuration::from_hours(hour));
    let take = |hour: i64| {
        let point = point(&at(hour).to_string(), &[Completed; 3]);
        on_blank_volumes(point, &MEMBERS, i64::from(hour >= 0))
    };
    let end = 30 * 24;
    let held_days = [-28, -21, -14, -7, -6, -5, -4, -3, -2].map(|day| day * 24);
    let later_days = [7, 14, 21, 23, 24, 25, 26, 27, 28].map(|day| day * 24);
    let held = held_days.into_iter().chain(-24..=0);
    let hours = held.chain(later_days).chain(end - 24..end);
    let mut points: Vec<_> = hours.rev().map(take).collect();

    let mut runs_with_backlog = 0;
    for hour in end..end + 30 {
        let pruned = run_prune(&points, at(hour), &settings);
        runs_with_backlog += usize::from(pruned.plan.backlog > 0);
        points = pruned.remaining;
        points.insert(0, take(hour));
    }

    assert!(runs_with_backlog < 3);
    assert!(points.iter().all(|point| point.slot != at(-2)));
}

#[test]
fn slow_blank_volumes_every_day_for_a_year_keep_a_month_of_points() {
    let twice_a_day = (0..365 * RUNS_PER_DAY).step_by(2);
    let daily = |run, point| on_blank_volumes(point, &MEMBERS, run / RUNS_PER_DAY);
    let most = simulate(twice_a_day, daily).iter().map(Vec::len).max();
    assert!(most <= Some(2 * 33), "{most:?} points");
}

#[test]
fn hold_of_a_point_without_etcd_ends_without_a_valid_point() {
    let two_events =
        |run: i64, point| without_etcd(on_blank_volumes(point, &MEMBERS, i64::from(run >= 3) + 1));
    let slots = simulate(0..RELEASE + 2 * RUNS_PER_DAY, two_events);
    // Run 1's point is neither the first nor the last of its volumes.
    assert!(slots[slots.len() / 2].contains(&slot(1)));
    assert!(!slots.last().unwrap().contains(&slot(1)));
}
