//! Chooses a recovery point by a time, as people type it.

#[cfg(test)]
mod tests;
mod typed;

use jiff::Timestamp;

pub use self::typed::{NotATime, read_time};
use crate::contract::point::{PointState, Verdict};
use crate::contract::restore::ListedPoint;

/// The newest usable point that has nothing from after this time. Somebody who types a slot's own
/// time means that slot, although its snapshots began some seconds later.
pub fn newest_at<'a>(
    points: impl IntoIterator<Item = &'a ListedPoint>,
    time: Timestamp,
) -> Option<&'a ListedPoint> {
    points
        .into_iter()
        .filter(|point| has_nothing_after(point, time) && is_usable(point))
        .max_by_key(|point| point.recovery_point)
}

/// Whether this is the slot of exactly that time, or an earlier one that was taken by then.
fn has_nothing_after(point: &ListedPoint, time: Timestamp) -> bool {
    if point.recovery_point == time {
        return true;
    }
    point.recovery_point < time && point.taken.is_none_or(|taken| taken <= time)
}

/// Whether it is complete, has no flaw, and is not known to be corrupt.
#[must_use]
pub fn is_usable(point: &ListedPoint) -> bool {
    point.state == PointState::Complete
        && point.flaw.is_none()
        && point.verified != Some(Verdict::Corrupt)
}
