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
    let is_before = |point: &&ListedPoint| {
        point.recovery_point == time
            || (point.recovery_point < time && point.taken.is_none_or(|taken| taken <= time))
    };
    points
        .into_iter()
        .filter(is_before)
        .filter(|point| is_usable(point))
        .max_by_key(|point| point.recovery_point)
}

/// Whether it is complete, has no flaw, and is not known to be corrupt.
#[must_use]
pub fn is_usable(point: &ListedPoint) -> bool {
    point.state == PointState::Complete
        && point.flaw.is_none()
        && point.verified != Some(Verdict::Corrupt)
}
