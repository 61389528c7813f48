//! Detects deleted clusters, and separates their recovery points from those of later clusters with
//! the same name.

use jiff::{SignedDuration, Timestamp};

use super::recovery_point::RecoveryPoint;
use crate::model::snapshot::ManagedSnapshot;

/// How long an etcd cluster without volumes is reported as missing before it is treated as
/// intentionally deleted.
pub(crate) const ASSUME_DELETED_AFTER: SignedDuration = SignedDuration::from_hours(7 * 24);

/// Returns when an operator confirmed that the cluster was deleted intentionally after this point.
pub(crate) fn accepted_at(point: &RecoveryPoint) -> Option<Timestamp> {
    point
        .all_snapshots()
        .filter_map(|snapshot| snapshot.deletion_accepted.as_deref().copied())
        .max()
}

/// Returns whether the cluster whose final point is `last` already counted as deleted when a new
/// volume with its name appeared.
pub(crate) fn was_deleted(last: &RecoveryPoint, appeared: Timestamp) -> bool {
    accepted_at(last).is_some() || appeared.duration_since(last.slot.time()) >= ASSUME_DELETED_AFTER
}

/// Returns whether kops created all of the point's volumes blank since the previous point.
pub(crate) fn has_only_new_blank_volumes(point: &RecoveryPoint, previous: &RecoveryPoint) -> bool {
    let is_new = |snapshot: &ManagedSnapshot| {
        previous
            .snapshots
            .iter()
            .all(|earlier| earlier.volume.id != snapshot.volume.id)
    };
    point
        .snapshots
        .iter()
        .all(|snapshot| snapshot.volume.created_blank && is_new(snapshot))
}

/// Returns whether `point` is the first of a new cluster that shares only its name with the
/// previous point's cluster.
pub(crate) fn starts_new_cluster(point: &RecoveryPoint, previous: &RecoveryPoint) -> bool {
    was_deleted(previous, point.slot.time()) && has_only_new_blank_volumes(point, previous)
}

/// Splits the points among the successive clusters that used this name. Input and output are newest
/// first.
pub(crate) fn split_by_cluster(
    points: &[RecoveryPoint],
) -> impl DoubleEndedIterator<Item = &[RecoveryPoint]> {
    points.chunk_by(|point, previous| !starts_new_cluster(point, previous))
}
