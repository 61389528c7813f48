//! Fresh recovery points, which are taken on demand to read etcd's history up to the present.
//!
//! History is replayed from the previous point's database. A policy that keeps only the latest
//! point per hour would soon delete that point, so both are retained for a while.

use jiff::SignedDuration;

use super::recovery_point::RecoveryPoint;
use crate::model::ec2::slot::Slot;

/// The request ID prefix that identifies a fresh point in snapshot descriptions.
const REQUEST_PREFIX: &str = "fresh-";

/// A fresh point and its predecessor are kept until a valid point is this much newer than the fresh
/// one.
const FRESH_POINT_RETENTION: SignedDuration = SignedDuration::from_hours(24);

/// Builds the request ID for a fresh point. `unique` must not have been used by another request.
#[must_use]
pub fn request_id(unique: u128) -> String {
    format!("{REQUEST_PREFIX}{unique:032x}")
}

/// Returns the slots needed to replay history up to recent fresh points: each fresh point, and its
/// predecessors back to the nearest valid one.
pub(crate) fn history_slots(newest_first: &[RecoveryPoint]) -> Vec<Slot> {
    let newest = newest_first.iter().find(|point| point.is_valid());
    let mut needed = Vec::new();
    let mut lacks_earlier_point = false;
    for point in newest_first {
        let is_recent =
            newest.is_none_or(|newest| newest.slot.since(point.slot) < FRESH_POINT_RETENTION);
        if is_recent && is_fresh(point) {
            needed.push(point.slot);
            lacks_earlier_point = true;
        } else if lacks_earlier_point {
            needed.push(point.slot);
            lacks_earlier_point = !point.is_valid();
        }
    }
    needed
}

fn is_fresh(point: &RecoveryPoint) -> bool {
    point
        .snapshots
        .iter()
        .any(|snapshot| snapshot.request.starts_with(REQUEST_PREFIX))
}
