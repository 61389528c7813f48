//! The model's independent implementation of retention: which recovery points are kept, and why.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::points::{BackupModelPoint, BackupModelSnapshot, PointsBySlot};
use super::verdicts::RetentionVerdict;

const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;

/// The rules in `RETENTION`. `within` is in hours.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct ModelRetentionRules {
    pub(super) last: u32,
    pub(super) hourly: u32,
    pub(super) daily: u32,
    pub(super) weekly: u32,
    pub(super) within: u32,
}

impl fmt::Display for ModelRetentionRules {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            last,
            hourly,
            daily,
            weekly,
            within,
        } = self;
        write!(
            f,
            "keep-last={last},keep-hourly={hourly},keep-daily={daily},keep-weekly={weekly},keep-within={within}h"
        )
    }
}

impl ModelRetentionRules {
    /// Returns the slots that any rule keeps. `slots` lists the complete points, oldest first.
    fn keep(&self, slots: &[i64]) -> BTreeSet<i64> {
        let (Some(oldest), Some(newest)) = (slots.first(), slots.last()) else {
            return BTreeSet::new();
        };
        let mut kept: BTreeSet<i64> = slots
            .iter()
            .rev()
            .take(self.last as usize)
            .copied()
            .collect();
        kept.extend(
            slots
                .iter()
                .filter(|slot| newest - *slot < i64::from(self.within) * HOUR),
        );
        // The Unix epoch was a Thursday, and ISO weeks start on Monday.
        let week = |slot: i64| (slot.div_euclid(DAY) + 3).div_euclid(7);
        let buckets: [(u32, &dyn Fn(i64) -> i64); 3] = [
            (self.hourly, &|slot| slot.div_euclid(HOUR)),
            (self.daily, &|slot| slot.div_euclid(DAY)),
            (self.weekly, &week),
        ];
        for (count, bucket) in buckets {
            // The newest slot of a bucket replaces older ones.
            let latest_per_bucket: BTreeMap<i64, i64> =
                slots.iter().map(|slot| (bucket(*slot), *slot)).collect();
            kept.extend(latest_per_bucket.values().rev().take(count as usize));
            if latest_per_bucket.len() < count as usize {
                kept.insert(*oldest);
            }
        }
        kept
    }
}

/// The retention decision for a recovery point's completed snapshots.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum ExpectedRetention {
    /// All snapshots are kept, for the given reason.
    Keep(&'static str),
    /// The set with the smallest skew is kept, and duplicates are deleted.
    Deduplicate(&'static str),
    /// All snapshots are deleted.
    Delete,
}

/// The reason given for a point that is kept only because it is the latest verified one.
pub(super) const LATEST_VERIFIED: &str = "its point is the latest verified one";

const BEFORE_BLANK_VOLUMES: &str = "a quorum got blank volumes after it";

/// Returns the last slot by which most members had got new blank volumes since the complete point
/// before it. `backup` keeps all points up to it for 30 days, which is longer than any test case.
fn last_blank_quorum(points: &PointsBySlot) -> Option<i64> {
    let is_most = |count: usize, point: &BackupModelPoint| count > point.members().len() / 2;
    let (first_backup, _) = points.iter().find(|(_, it)| is_most(it.0.len(), it))?;
    let mut last = None;
    let mut members = BTreeSet::new();
    for (slot, point) in points.range(first_backup + 1..) {
        for snapshot in &point.0 {
            let mut earlier = points.range(..slot).flat_map(|(_, point)| &point.0);
            if snapshot.was_created_blank && earlier.all(|it| it.volume != snapshot.volume) {
                members.insert(&snapshot.member);
            }
        }
        if is_most(members.len(), point) {
            last = Some(*slot);
        }
        if last == Some(*slot) || point.is_complete() {
            members.clear();
        }
    }
    last
}

/// Returns the slot of the latest complete recovery point that has no defect.
pub(super) fn newest_complete(points: &PointsBySlot) -> Option<i64> {
    let counts = |point: &BackupModelPoint| point.is_complete() && !point.is_defective();
    points
        .iter()
        .rev()
        .find(|(_, point)| counts(point))
        .map(|(slot, _)| *slot)
}

/// Decides the retention of an etcd cluster's points in the run for slot `current_slot`. The rules
/// are applied three times: to all complete points, to those without conflicting volumes, and to
/// those without any defect. A point is kept if any pass keeps it.
pub(super) fn retention_decisions(
    points: &PointsBySlot,
    rules: &ModelRetentionRules,
    current_slot: i64,
) -> BTreeMap<i64, ExpectedRetention> {
    let complete = || {
        points
            .iter()
            .filter(|(_, point)| point.is_complete())
            .map(|(slot, point)| (*slot, point))
    };
    let intact: Vec<_> = complete()
        .filter(|(_, point)| !point.is_defective())
        .collect();
    let mut ignoring_verdicts = kept_slots(&complete().collect::<Vec<_>>(), rules);
    ignoring_verdicts.extend(kept_slots(
        &complete()
            .filter(|(_, point)| !point.has_conflicting_volumes())
            .collect::<Vec<_>>(),
        rules,
    ));
    let mut kept = kept_slots(&intact, rules);
    if let Some((slot, _)) = intact.iter().rev().find(|(_, point)| point.is_verified()) {
        kept.entry(*slot).or_insert(LATEST_VERIFIED);
    }
    let newest = newest_complete(points);
    for (slot, point) in complete() {
        if rules.hourly > 0 && point.is_manual() && newest.is_none_or(|newest| newest - slot < DAY)
        {
            kept.insert(slot, "its point is a manual backup");
        }
    }
    let held_until = last_blank_quorum(points);
    let has_last_snapshot = |slot: i64, point: &BackupModelPoint| {
        let later = || points.range(slot + 1..).flat_map(|(_, later)| &later.0);
        point.0.iter().any(|own| {
            let is_last = |is_good: fn(&BackupModelSnapshot) -> bool| {
                is_good(own) && !later().any(|it| it.volume == own.volume && is_good(it))
            };
            is_last(|it| it.state == "completed")
                || is_last(|it| it.state == "completed" && it.verdict != RetentionVerdict::Corrupt)
                || is_last(|it| it.verdict == RetentionVerdict::Ok)
        })
    };
    let decide = |slot: i64, point: &BackupModelPoint| match ignoring_verdicts
        .get(&slot)
        .or_else(|| kept.get(&slot))
    {
        _ if point.is_pinned() => ExpectedRetention::Keep("it is pinned"),
        _ if slot == current_slot => ExpectedRetention::Keep("it is in the current slot"),
        // Keep all of the point's snapshots, because a member's duplicate may be intact.
        Some(_) if point.is_defective() => {
            ExpectedRetention::Keep("its point would be kept if it had no known defect")
        }
        Some(reason) => ExpectedRetention::Deduplicate(reason),
        None if Some(slot) <= held_until && point.is_complete() && !point.is_defective() => {
            ExpectedRetention::Deduplicate(BEFORE_BLANK_VOLUMES)
        }
        None if Some(slot) <= held_until => ExpectedRetention::Keep(BEFORE_BLANK_VOLUMES),
        None if point.is_complete() => ExpectedRetention::Delete,
        None if point.is_pending() => ExpectedRetention::Keep("its point is pending"),
        None if newest.is_none_or(|newest| newest - slot < DAY) => ExpectedRetention::Keep(
            "its point is partial and less than a day older than the latest complete one",
        ),
        None if has_last_snapshot(slot, point) => {
            ExpectedRetention::Keep("its point is partial and has a volume's last snapshot")
        }
        None => ExpectedRetention::Delete,
    };
    points
        .iter()
        .map(|(slot, point)| (*slot, decide(*slot, point)))
        .collect()
}

/// Returns the slots to keep, each with its reason. `complete` is sorted oldest first.
fn kept_slots(
    complete: &[(i64, &BackupModelPoint)],
    rules: &ModelRetentionRules,
) -> BTreeMap<i64, &'static str> {
    let slots: Vec<i64> = complete.iter().map(|(slot, _)| *slot).collect();
    let mut kept: BTreeMap<i64, &str> = rules
        .keep(&slots)
        .into_iter()
        .map(|slot| (slot, "RETENTION keeps it"))
        .collect();
    // When a volume was replaced, keep the last point of the old volume. Also keep the first point
    // of the new volume, which shows when the replacement happened. `backup` keeps both for 30
    // days, which is longer than any test case.
    for pair in complete.windows(2) {
        let [(before, old), (after, new)] = pair else {
            unreachable!("`windows(2)` yields pairs")
        };
        if old
            .members()
            .iter()
            .any(|member| new.volume(member).is_some() && old.volume(member) != new.volume(member))
        {
            kept.insert(*before, "a volume was replaced after it");
            kept.insert(*after, "a volume was replaced before it");
        }
    }
    if let Some((slot, _)) = complete.last() {
        kept.insert(*slot, "its point is the latest complete one");
    }
    let scheduled = complete.iter().filter(|(_, point)| !point.is_manual());
    for slot in rules.keep(&scheduled.map(|(slot, _)| *slot).collect::<Vec<_>>()) {
        kept.insert(slot, "RETENTION keeps it among the scheduled points");
    }
    kept
}

/// Returns the slots that the rules keep among the points with a quorum of completed snapshots: among
/// all of them, those without conflicting volumes, and those whose quorum is also intact. The latest
/// verified quorum is kept too.
pub(super) fn kept_quorums(points: &PointsBySlot, rules: &ModelRetentionRules) -> BTreeSet<i64> {
    let passes: [fn(&BackupModelPoint) -> bool; 3] = [
        |point| point.has_quorum(|_| true),
        |point| point.has_quorum(|_| true) && !point.has_conflicting_volumes(),
        |point| {
            point.has_quorum(|snapshot| snapshot.verdict != RetentionVerdict::Corrupt)
                && !point.has_conflicting_volumes()
        },
    ];
    let mut kept = BTreeSet::new();
    for counts in passes {
        for is_scheduled_only in [false, true] {
            let counted = points
                .iter()
                .filter(|(_, point)| counts(point) && !(is_scheduled_only && point.is_manual()));
            kept.extend(rules.keep(&counted.map(|(slot, _)| *slot).collect::<Vec<_>>()));
        }
    }
    let mut newest_first = points.iter().rev();
    let verified = newest_first.find(|(_, point)| {
        point.has_quorum(|snapshot| snapshot.verdict == RetentionVerdict::Ok)
            && !point.has_conflicting_volumes()
    });
    kept.extend(verified.map(|(slot, _)| *slot));
    kept
}

/// Returns whether this point or a later one is corrupt, with no verified point after it. The point
/// may then be kept as a candidate for the last good point, or to show where the damage started.
/// This model has no periodic `verify` run, so the tests in `core` cover those rules.
pub(super) fn may_be_kept_for_corruption(points: &PointsBySlot, slot: i64) -> bool {
    let from_here = points.range(slot..).rev().map(|(_, point)| point);
    let mut since_verified =
        from_here.take_while(|point| !point.is_verified() || point.has_conflicting_volumes());
    points[&slot].is_complete() && since_verified.any(BackupModelPoint::is_corrupt)
}
