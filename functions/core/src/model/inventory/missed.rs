//! For how long an etcd cluster without volumes is missed.

use jiff::{SignedDuration, Timestamp};

/// For this long, an etcd cluster without volumes fails the run, even if no setting names its
/// cluster. Then it counts as deleted on purpose.
pub(crate) const MISSED_FOR: SignedDuration = SignedDuration::from_hours(7 * 24);

/// Whether an etcd cluster that had a snapshot at this time is still missed if it has no volumes.
pub(crate) fn is_recent(newest: Timestamp, now: Timestamp) -> bool {
    now.duration_since(newest) < MISSED_FOR
}
