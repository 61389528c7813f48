//! Decides which of a recovery point's snapshots go, once its reasons to stay are known.

use std::collections::{BTreeMap, BTreeSet};

use super::deletion::{PruneReason, SnapshotDeletion};
use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::point::recovery_point::{MEMBER_REMOVAL_GRACE_PERIOD, PointState, RecoveryPoint};
use crate::model::point::retention::KeepReason;
use crate::model::snapshot::{ManagedSnapshot, SnapshotState};

/// The reasons that keep all of a point's snapshots, including surplus and failed ones.
const KEEP_ALL_REASONS: [KeepReason; 6] = [
    KeepReason::Pinned,
    KeepReason::Locked,
    KeepReason::ThisRun,
    KeepReason::RestoreUnderWay,
    KeepReason::Recovery,
    KeepReason::AcceptsMembers,
];

/// Returns each volume's latest failed snapshot, which shows the operator why its backups fail.
pub(super) fn latest_failures(points: &[RecoveryPoint]) -> BTreeSet<&SnapshotId> {
    let mut failed: Vec<&ManagedSnapshot> = points
        .iter()
        .flat_map(|point| &point.snapshots)
        .filter(|snapshot| snapshot.state == SnapshotState::Error)
        .collect();
    failed.sort_by_key(|snapshot| (snapshot.started, &snapshot.id));
    let mut latest: BTreeMap<&VolumeId, &SnapshotId> = BTreeMap::new();
    for snapshot in failed {
        latest.insert(&snapshot.volume.id, &snapshot.id);
    }
    latest.into_values().collect()
}

/// Returns the point's snapshots to delete, given its keep `reasons`. Pending snapshots are never
/// deleted.
pub(super) fn expired_snapshots(
    point: &RecoveryPoint,
    points: &[RecoveryPoint],
    reasons: &BTreeSet<KeepReason>,
    newest_complete: Option<Slot>,
    latest_failures: &BTreeSet<&SnapshotId>,
) -> Vec<SnapshotDeletion> {
    if KEEP_ALL_REASONS
        .iter()
        .any(|reason| reasons.contains(reason))
    {
        return Vec::new();
    }
    let is_kept = !reasons.is_empty();
    let is_complete = point.state() == PointState::Complete;
    let is_superseded = newest_complete.is_some_and(|newest| newest > point.slot);
    let depends_on_failed = state_depends_on_failed_snapshots(point, points);
    let keeps_failed = is_kept && depends_on_failed;
    let can_prune_surplus = can_prune_surplus(point);
    let selected: BTreeSet<&SnapshotId> = point
        .selected_snapshots()
        .values()
        .map(|snapshot| &snapshot.id)
        .collect();

    let mut expired = Vec::new();
    for snapshot in &point.snapshots {
        let is_surplus = can_prune_surplus && !selected.contains(&snapshot.id);
        let is_outdated = is_superseded || !latest_failures.contains(&snapshot.id);
        let reason = match snapshot.state {
            SnapshotState::Error if is_outdated && !keeps_failed => PruneReason::Failed,
            SnapshotState::Completed if is_kept && is_surplus => PruneReason::Surplus,
            SnapshotState::Completed if is_kept => continue,
            SnapshotState::Completed if is_complete => PruneReason::Expired,
            SnapshotState::Completed => PruneReason::Partial,
            SnapshotState::Error | SnapshotState::Pending | SnapshotState::Other => continue,
        };
        expired.push(SnapshotDeletion {
            snapshot: snapshot.id.clone(),
            slot: point.slot,
            member: snapshot.member_ref.member.clone(),
            reason,
            is_unconditional: reason == PruneReason::Failed && !depends_on_failed,
        });
    }
    expired
}

/// Returns whether the point's surplus snapshots, which a restore would not select, can be deleted.
/// They must stay while a snapshot is pending, because once it completes, a different selection may
/// have less skew. They must also stay if a selected snapshot is corrupt or a member has several
/// volumes, because the surplus snapshots may then be the good ones.
fn can_prune_surplus(point: &RecoveryPoint) -> bool {
    point.is_valid()
        && point
            .snapshots
            .iter()
            .all(|snapshot| snapshot.state != SnapshotState::Pending)
}

/// Returns whether deleting the failed snapshots would make the point look better than it is. If some
/// members are listed only in the failed snapshots' tags, it would look complete, unless a recent
/// point shows that it has [shrunk](RecoveryPoint::shrunk).
fn state_depends_on_failed_snapshots(point: &RecoveryPoint, points: &[RecoveryPoint]) -> bool {
    let mut without_failed = point.clone();
    without_failed
        .snapshots
        .retain(|snapshot| snapshot.state != SnapshotState::Error);
    if without_failed.snapshots.is_empty() || without_failed.state() == point.state() {
        return false;
    }
    let mut earlier = points.iter().filter(|earlier| earlier.slot < point.slot);
    let last_whole = earlier
        .find(|earlier| earlier.state() == PointState::Complete && earlier.defect().is_none());
    let would_have_shrunk = last_whole.is_some_and(|whole| {
        whole.expected_members().len() > without_failed.expected_members().len()
            && point.slot.since(whole.slot) < MEMBER_REMOVAL_GRACE_PERIOD
    });
    !would_have_shrunk
        || point
            .snapshots
            .iter()
            .any(|snapshot| snapshot.accepts_members)
}
