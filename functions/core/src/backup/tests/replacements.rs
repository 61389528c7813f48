//! Hour-by-hour retention tests after a volume is replaced, or etcd is wiped on its existing
//! volumes. The last point before the change is kept for thirty days while later points are pruned,
//! and is then deleted.

use jiff::SignedDuration;

use super::plans::run_prune;
use crate::model::ec2::slot::Slot;
use crate::model::fixtures::point;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::retention::KeepReason;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::SnapshotState::{Completed, Pending};

/// The revision of the old etcd. The new one reaches it after twenty days.
const OLD_REVISION: u64 = 490;

/// Returns the slot `hour` hours after the replacement. The last slot before it is hour -1.
fn slot(hour: i64) -> Slot {
    let first = Slot::parse("2026-03-01T10:00:00Z").expect("a slot");
    Slot::at(first.time() + SignedDuration::from_hours(hour))
}

/// Simulates hourly runs for 32 days. Each run's own snapshots are pending while it prunes, and
/// complete before the next run. `before` modifies the three old points, and `after` the new ones.
/// Returns the hours after which the last old point still existed, and the final points.
fn simulate_32_days(
    settings: &BackupSettings,
    before: impl Fn(RecoveryPoint) -> RecoveryPoint,
    after: impl Fn(i64, RecoveryPoint) -> RecoveryPoint,
) -> (Vec<i64>, Vec<RecoveryPoint>) {
    let mut points = [-1, -2, -3]
        .map(|hour| before(point(&slot(hour).to_string(), &[Completed; 3])))
        .to_vec();
    let mut kept_hours = Vec::new();
    for hour in 0..32 * 24 {
        let new_point = |state| after(hour, point(&slot(hour).to_string(), &[state; 3]));
        points.insert(0, new_point(Pending));
        points = run_prune(&points, slot(hour), settings).remaining;
        points[0] = new_point(Completed);
        if points
            .iter()
            .any(|point| point.slot == slot(-1) && point.snapshots.len() == 3)
        {
            kept_hours.push(hour);
        }
    }
    (kept_hours, points)
}

fn on_new_volume(_: i64, point: RecoveryPoint) -> RecoveryPoint {
    point.with_volume("a", "vol-new")
}

/// Ages are measured from the latest *complete* point, which is the previous hour's. Hour 721 is
/// therefore the first run in which the new volume's first point is a full thirty days old.
#[test]
fn slow_replaced_volume_point_expires_after_thirty_days() {
    // The final count is the points that the policy keeps, plus the last run's own.
    for (policy, max_prune, final_count) in [
        ("keep-last=3", usize::MAX, 4),
        ("keep-last=3", 6, 4),
        ("keep-last=3,keep-daily=7", usize::MAX, 10),
    ] {
        let settings = BackupSettings::from_retention(policy).with_max_prune(max_prune);
        let (kept_hours, remaining) = simulate_32_days(&settings, |point| point, on_new_volume);
        assert_eq!(
            kept_hours,
            (0..=30 * 24).collect::<Vec<_>>(),
            "{policy}, MAX_PRUNE={max_prune}"
        );
        assert_eq!(
            remaining.len(),
            final_count,
            "{policy}, MAX_PRUNE={max_prune}"
        );
    }
}

#[test]
fn pinned_old_point_keeps_only_first_replacement_point() {
    let settings = BackupSettings::from_retention("keep-last=3");
    let (_, points) = simulate_32_days(&settings, RecoveryPoint::pinned, on_new_volume);
    let plan = run_prune(&points, slot(32 * 24), &settings).plan;
    let held = plan
        .points
        .iter()
        .filter(|point| point.reasons.contains(&KeepReason::ReplacementVolume));
    assert_eq!(
        held.map(|point| point.slot).collect::<Vec<_>>(),
        [slot(0)],
        "only the first point after the replacement should be kept"
    );
}

/// `verify` reads the points of 12:00, 15:00, and so on.
#[test]
fn slow_replaced_data_point_expires_after_thirty_days() {
    for (policy, new_cluster) in [("keep-last=1", "c1"), ("keep-daily=3,keep-within=5h", "c2")] {
        let emptied = |hour, point: RecoveryPoint| {
            let revision = 10 + u64::try_from(hour).expect("a non-negative hour");
            if hour % 3 == 2 {
                point.with_etcd_state(new_cluster, revision)
            } else {
                point
            }
        };
        let before = |point: RecoveryPoint| point.with_etcd_state("c1", OLD_REVISION);
        let (kept_hours, remaining) =
            simulate_32_days(&BackupSettings::from_retention(policy), before, emptied);
        assert!(
            kept_hours == (0..=30 * 24 + 2).collect::<Vec<_>>(),
            "{policy}: until hour {:?}",
            kept_hours.last()
        );
        assert!(
            remaining.len() < 10,
            "{} points are left by {policy}",
            remaining.len()
        );
    }
}

/// A data replacement is detected by comparing a point with earlier points. Deleting an earlier
/// point must not remove the reason for keeping another point, or a second prune would delete more.
#[test]
fn first_new_data_point_expires_with_replacement_evidence() {
    let point_at_revision =
        |slot: &str, revision| point(slot, &[Completed; 3]).with_etcd_state("c1", revision);
    let points = [
        point_at_revision("2026-04-20T00:00:00Z", 140),
        point_at_revision("2026-03-02T00:00:00Z", 130),
        // The revision dropped from 150 to 120.
        point_at_revision("2026-03-01T11:00:00Z", 120),
        point_at_revision("2026-03-01T10:00:00Z", 150),
        point_at_revision("2026-02-27T00:00:00Z", 100),
    ];
    let settings = BackupSettings::from_retention("keep-monthly=3");
    let next = Slot::parse("2026-04-20T01:00:00Z").expect("a slot");
    let remaining = run_prune(&points, next, &settings).remaining;
    assert_eq!(
        remaining,
        [points[0].clone(), points[1].clone(), points[4].clone()]
    );
    assert_eq!(run_prune(&remaining, next, &settings).plan.deletions, []);
}

#[test]
fn verified_points_around_data_replacement_are_kept() {
    let at = |hour| point(&slot(hour).to_string(), &[Completed; 3]);
    let points = [
        at(4).with_etcd_state("c2", 40),
        at(3).with_etcd_state("c2", 30),
        at(2).with_etcd_state("c2", 20),
        at(1),
        at(0).with_etcd_state("c1", 900),
        at(-24).with_etcd_state("c1", 800),
        at(-25).with_etcd_state("c1", 700),
    ];
    let settings = BackupSettings::from_retention("keep-last=1");
    let plan = run_prune(&points, slot(5), &settings).plan;
    let reasons: Vec<Vec<KeepReason>> = plan.points[1..]
        .iter()
        .map(|point| point.reasons.iter().copied().collect())
        .collect();
    assert_eq!(
        reasons,
        [
            vec![],
            vec![KeepReason::ReplacementData],
            vec![KeepReason::MayBeLastGood],
            vec![KeepReason::DataReplaced],
            vec![KeepReason::MayBeLastGood],
            vec![],
        ]
    );
}
