//! When a cluster counts as deleted, and which recovery points are of a later cluster of its name.

use jiff::{SignedDuration, Timestamp};

use super::recovery_point::RecoveryPoint;
use crate::model::snapshot::OurSnapshot;

/// An etcd cluster that has had no volumes for this long counts as deleted on purpose.
pub(crate) const MISSED_FOR: SignedDuration = SignedDuration::from_hours(7 * 24);

/// When somebody said that the cluster was deleted on purpose after this point.
pub(crate) fn accepted_at(point: &RecoveryPoint) -> Option<Timestamp> {
    point
        .all_snapshots()
        .filter_map(|snapshot| snapshot.deletion_accepted.as_deref().copied())
        .max()
}

/// Whether the cluster with this last point counted as deleted when a volume of its name appeared.
pub(crate) fn was_deleted(last: &RecoveryPoint, appeared: Timestamp) -> bool {
    accepted_at(last).is_some() || appeared.duration_since(last.slot.time()) >= MISSED_FOR
}

/// Whether kops has made all of the point's volumes since the point before.
pub(crate) fn has_only_new_blank_volumes(point: &RecoveryPoint, before: &RecoveryPoint) -> bool {
    let is_new = |snapshot: &OurSnapshot| {
        before
            .snapshots
            .iter()
            .all(|earlier| earlier.volume.id != snapshot.volume.id)
    };
    point
        .snapshots
        .iter()
        .all(|snapshot| snapshot.volume.made_blank && is_new(snapshot))
}

/// Whether the point is the first of a cluster that has only its name in common with the point
/// before.
pub(super) fn begins_a_new_cluster(point: &RecoveryPoint, before: &RecoveryPoint) -> bool {
    was_deleted(before, point.slot.time()) && has_only_new_blank_volumes(point, before)
}

/// The points of each cluster that has had this name. All is sorted newest first.
pub(crate) fn by_cluster(
    points: &[RecoveryPoint],
) -> impl DoubleEndedIterator<Item = &[RecoveryPoint]> {
    points.chunk_by(|point, before| !begins_a_new_cluster(point, before))
}
