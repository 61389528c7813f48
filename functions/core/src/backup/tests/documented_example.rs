//! The manual's example of the default retention policy.

use etcd_backup_contract::backup::KeepReason;
use etcd_backup_contract::variable;
use jiff::{Timestamp, ToSpan};

use super::plans::run_prune;
use crate::model::ec2::slot::Slot;
use crate::model::fixtures::point;
use crate::model::pruning::PointRetention;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::SnapshotState::Completed;

const MANUAL: &str = include_str!("../../../../../docs/reference/backup.md");
const FIRST: &str = "2026-09-10T09:00:00Z";
const LAST: &str = "2026-11-25T14:00:00Z";
/// A longer list is shown as its first two points and its last.
const MAX_LISTED: usize = 4;

/// Returns what the run after the last of the hourly points keeps.
fn kept_points(policy: &str) -> Vec<PointRetention> {
    let [first, last]: [Timestamp; 2] = [FIRST, LAST].map(|time| time.parse().unwrap());
    let times = last.series(-1.hour()).take_while(|time| *time >= first);
    let points: Vec<_> = times
        .map(|time| point(&time.to_string(), &[Completed; 3]))
        .collect();
    let settings = BackupSettings::from_retention(policy);
    let pruned = run_prune(&points, Slot::at(last + 1.hour()), &settings);
    let mut kept = pruned.plan.points;
    kept.retain(|it| !it.reasons.is_empty());
    kept
}

#[test]
fn example_shows_what_the_default_policy_keeps() {
    let policy = variable::RETENTION.default.value().unwrap();
    let kept = kept_points(&policy);

    for rule in policy.split(',') {
        let (name, _) = rule.split_once('=').unwrap();
        let is_rule = |reason: &KeepReason| reason.name() == name;
        let points = kept.iter().filter(|it| it.reasons.iter().any(is_rule));
        let mut times: Vec<String> = points
            .map(|it| it.slot.time().strftime("%b %-d %R").to_string())
            .collect();
        if times.len() > MAX_LISTED {
            times.splice(2..times.len() - 1, ["…".to_owned()]);
        }
        let row = format!("| `{rule}` | {} |", times.join(", "));
        assert!(MANUAL.contains(&row), "{row}");
    }
    let total = format!("{} points remain", kept.len());
    assert!(MANUAL.contains(&total), "{total}");
}
