//! Lets pruning lag while too few volumes are attached for a quorum.
//!
//! The nodes of a rollback are stopped after its point was chosen, and before any volume records
//! that choice. Until then, only the stopped nodes show that an expired point may be needed.

use jiff::SignedDuration;

use crate::model::ec2::slot::Slot;
use crate::model::point::recovery_point::RecoveryPoint;

const LAG: SignedDuration = SignedDuration::from_hours(2);
/// The lag with a backup interval of more than an hour.
const MIN_LAG_POINTS: usize = 2;

/// Splits the points into the most recent ones, which must not make any point expire, and the rest.
/// A retried run finds its own point, and perhaps later ones, so the lag counts only earlier points.
pub(super) fn split_at_lag(
    newest_first: &[RecoveryPoint],
    run: Slot,
) -> (&[RecoveryPoint], &[RecoveryPoint]) {
    let since_run = newest_first.partition_point(|point| point.slot >= run);
    let earlier = &newest_first[since_run..];
    let mut recent = earlier.partition_point(|point| earlier[0].slot.since(point.slot) < LAG);
    // Manual backups before a rollback must not use up the lag.
    let scheduled = (1..).zip(earlier).filter(|(_, it)| !it.is_manual());
    for (count, _) in scheduled.take(MIN_LAG_POINTS) {
        recent = recent.max(count);
    }
    newest_first.split_at(since_run + recent)
}
