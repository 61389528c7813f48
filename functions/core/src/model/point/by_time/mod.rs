//! Selects a recovery point by a user-supplied time.

mod normalize;
mod parse;

#[cfg(test)]
mod tests;

use etcd_backup_contract::restore::ListedPoint;
use etcd_backup_contract::restore::{Event, ListedState};
use jiff::Timestamp;

pub use self::parse::{ParseTimeError, parse_start_time, parse_time};
use super::usable::{is_at_or_before, unusable_reason};
use crate::model::ec2::slot::Slot;
use crate::model::raft::quorum;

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
/// If the newest point with a quorum is whole, the event names it, because the flag has always
/// selected that point even if it is unverified. Otherwise the function chooses.
#[must_use]
pub fn limit_plan(event: Event, points: &[ListedPoint], time: Timestamp) -> Event {
    let has_quorum = |point: &&ListedPoint| {
        let completed = point
            .members
            .iter()
            .filter(|member| member.state == ListedState::Completed);
        completed.count() >= quorum(point.members.len())
    };
    let starts_all = event.cut_over != Some(false) && event.members.is_none();
    let newest = points
        .iter()
        .filter(|point| is_at_or_before(time, point.recovery_point, point.taken))
        .filter(has_quorum)
        .max_by_key(|point| point.recovery_point)
        .filter(|point| is_usable(point) && !(starts_all && is_contradictory(point)));
    let limit = Slot::at(time).to_string();
    match newest {
        Some(point) => Event {
            recovery_point: Some(point.recovery_point.to_string()),
            at: None,
            next_at: Some(limit),
            ..event
        },
        None => Event {
            recovery_point: None,
            at: Some(limit),
            next_at: None,
            ..event
        },
    }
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
