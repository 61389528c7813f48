//! `verify` does not read every point. When it finds a loss, the last good point may be one that it
//! has skipped. So the sweep reads those, and they are not pruned until then.

use std::collections::BTreeSet;

use jiff::SignedDuration;

use super::recovery_point::{PointState, RecoveryPoint};
use super::removal;
use super::replaced_data::{KEPT_FOR, Replacement, replacements, volumes};
use crate::model::ec2::slot::Slot;
use crate::model::snapshot::OurSnapshot;

/// A point that was read later than this was skipped at first. That shows also when pruning has
/// taken the first damaged point, which dates the loss.
const READ_IN_TURN_WITHIN: SignedDuration = SignedDuration::from_hours(1);

/// The unread points between a good point and one that shows a loss. The points must be sorted
/// newest first.
pub(crate) fn candidates(points: &[RecoveryPoint]) -> BTreeSet<Slot> {
    let mut candidates = before_the_damage(points);
    // Until this one is read, no point since the control plane shrank can be restored.
    candidates.extend(removal::to_read(points).map(|point| point.slot));
    for replacement in recent_replacements(points) {
        candidates.extend(replacement.unread);
    }
    candidates
}

/// For each loss, the last point that was known to be good when it happened. It stays although
/// a later one turns out to be sound: whoever caused the loss may have written that one's data.
pub(crate) fn known_before_a_loss(points: &[RecoveryPoint]) -> Vec<Slot> {
    let mut losses: Vec<Slot> = recent_replacements(points)
        .iter()
        .map(|replacement| replacement.after)
        .collect();
    let since_verified = points.iter().take_while(|point| !point.is_verified());
    losses.extend(
        since_verified
            .filter(|point| is_damaged(point))
            .last()
            .map(|point| point.slot),
    );

    let known_before = |loss: Slot| {
        let was_read = |snapshot: &OurSnapshot| {
            snapshot.verified_at().is_some_and(|at| {
                at < loss.time() && at.duration_since(snapshot.started) < READ_IN_TURN_WITHIN
            })
        };
        points.iter().find(|point| {
            point.slot < loss && point.counts() && point.chosen().into_values().all(was_read)
        })
    };
    losses
        .into_iter()
        .filter_map(known_before)
        .map(|point| point.slot)
        .collect()
}

fn recent_replacements(points: &[RecoveryPoint]) -> Vec<Replacement> {
    let newest = points.iter().find(|point| point.counts());
    let mut all = replacements(points);
    all.retain(|replacement| {
        newest.is_some_and(|newest| newest.slot.since(replacement.after) < KEPT_FOR)
    });
    all
}

fn is_damaged(point: &RecoveryPoint) -> bool {
    let is_unfit = point.is_corrupt() || point.set().contradiction().is_some();
    is_unfit && point.state() == PointState::Complete
}

/// Those just before a point that is the first of its volumes that cannot be restored. They do not
/// matter once a later point is verified.
fn before_the_damage(points: &[RecoveryPoint]) -> BTreeSet<Slot> {
    let verified = points
        .iter()
        .position(RecoveryPoint::is_verified)
        .unwrap_or(points.len());
    let mut candidates = BTreeSet::new();
    let mut unread = Vec::new();
    let mut last_damaged = None;
    // A scheduled backup may come late, after one by hand with a later slot.
    let mut as_they_came: Vec<&RecoveryPoint> = points[..verified].iter().collect();
    as_they_came.sort_by_key(|point| {
        point
            .snapshots
            .iter()
            .map(|snapshot| snapshot.started)
            .max()
    });
    for point in as_they_came {
        if is_damaged(point) {
            if last_damaged != Some(volumes(point)) {
                candidates.extend(&unread);
            }
            last_damaged = Some(volumes(point));
            unread.clear();
        } else if point.counts() && point.is_unread() {
            unread.push(point.slot);
        } else if point.counts() {
            last_damaged = None;
            unread.clear();
        }
    }
    candidates
}
