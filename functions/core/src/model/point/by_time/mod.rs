//! Selects a recovery point by a user-supplied time.

#[cfg(test)]
mod tests;

use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::restore::ListedMember;
use etcd_backup_contract::restore::ListedPoint;
use etcd_backup_contract::restore::{Event, ListedState};
use jiff::Timestamp;

use super::usable::{is_at_or_before, unusable_reason};
use crate::model::ec2::slot::Slot;
use crate::model::raft::quorum;
use crate::model::raft::verdict::VerdictTag;

/// Returns the latest usable point that contains no data from after `time`.
pub fn newest_at<'a>(
    points: impl IntoIterator<Item = &'a ListedPoint>,
    time: Timestamp,
) -> Option<&'a ListedPoint> {
    points
        .into_iter()
        .filter(|point| is_at_or_before(time, point.recovery_point, point.taken))
        .filter(|point| is_usable(point))
        .max_by_key(|point| point.recovery_point)
}

/// Limits a plan event to the data up to `time`, as the CLI's `--at` does.
///
/// The flag has always selected the newest usable point, even an unverified one, so the event names
/// it. If a later point may have a quorum, the event has `at` instead, and the function offers that.
#[must_use]
pub fn limit_plan(event: Event, points: &[ListedPoint], time: Timestamp) -> Event {
    let starts_all = event.cut_over != Some(false) && event.members.is_none();
    let candidates = points
        .iter()
        .filter(|point| !(starts_all && is_contradictory(point)));
    let named = newest_at(candidates, time).filter(|named| {
        let has_later_quorum = points.iter().any(|later| {
            later.recovery_point > named.recovery_point
                && is_at_or_before(time, later.recovery_point, later.taken)
                && may_have_quorum(later)
        });
        // With `at`, these options would get an `apply` event for an older point.
        let has_order = named.set.set.is_some() && !is_contradictory(named);
        let is_forced = event.allow_unordered == Some(true) || event.members.is_some();
        !has_later_quorum || (is_forced && !has_order)
    });
    let limit = Some(Slot::at(time).to_string());
    match named {
        Some(point) => Event {
            recovery_point: Some(point.recovery_point.to_string()),
            at: None,
            next_at: limit,
            ..event
        },
        None => Event {
            recovery_point: None,
            at: limit,
            next_at: None,
            ..event
        },
    }
}

fn may_have_quorum(point: &ListedPoint) -> bool {
    let may_be_usable = |member: &&ListedMember| {
        let verification = member.verified.as_deref().and_then(VerdictTag::parse);
        member.state == ListedState::Completed
            && verification.is_none_or(|verification| verification.verdict != Verdict::Corrupt)
    };
    point.members.iter().filter(may_be_usable).count() >= quorum(point.members.len())
}

/// Returns whether the point's members would not form a working etcd.
#[must_use]
pub fn is_contradictory(point: &ListedPoint) -> bool {
    point.set.set.as_ref().is_some_and(|set| set.contradicts)
}

/// Returns whether the point is complete, has no defect, and is not known to be corrupt.
#[must_use]
pub fn is_usable(point: &ListedPoint) -> bool {
    unusable_reason(point.state, point.flaw.as_ref(), point.verified).is_none()
}
