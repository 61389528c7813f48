//! Selects a recovery point by a user-supplied time.

mod late_start;
mod minute;
#[cfg(test)]
mod tests;
mod timing;

use etcd_backup_contract::restore::ListedPoint;
use jiff::Timestamp;

pub use self::late_start::LateStart;
pub use self::minute::LaterInMinute;
pub use self::timing::PointTiming;
use super::usable::{is_at_or_before, unusable_reason};

/// Returns the latest usable point that `time` names, or that has no data from after it.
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
