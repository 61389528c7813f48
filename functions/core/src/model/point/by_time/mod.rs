//! Selects a recovery point by a user-supplied time.

#[cfg(test)]
mod tests;

use etcd_backup_contract::restore::ListedPoint;
use jiff::Timestamp;

use super::usable::{is_at_or_before, unusable_reason};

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

/// Returns whether the point is complete, has no defect, and is not known to be corrupt.
#[must_use]
pub fn is_usable(point: &ListedPoint) -> bool {
    unusable_reason(point.state, point.flaw.as_ref(), point.verified).is_none()
}
