//! The snapshots of members that outlived their peers. They form partial recovery points, and may
//! have the only copy of the last writes.

use std::collections::BTreeSet;

use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::Timestamp;

use super::recovery_point::{PointState, RecoveryPoint};
use super::retention::REPLACEMENT_RETENTION;
use super::time_limit::is_within_time_limit;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::raft::quorum;
use crate::model::raft::verdict::Verdict;
use crate::model::restore_tags::id::RestoreId;
use crate::model::snapshot::SnapshotState;

/// Returns whether a recovery took all of the point's snapshots, and they are too few to restore.
pub(crate) fn is_survivor_point(point: &RecoveryPoint) -> bool {
    let is_from_recovery = point
        .snapshots
        .iter()
        .all(|snapshot| RestoreId::parse(&snapshot.request).is_ok());
    is_from_recovery && point.started_snapshots().len() < quorum(point.expected_members().len())
}

/// Returns the partial points of the last 30 days that have a volume's last snapshot with intact
/// data, or the last one that may have. A volume's very last snapshot counts whatever its verdict,
/// because a verdict must never cause a deletion.
pub(crate) fn last_points_of_survivors(
    newest_first: &[RecoveryPoint],
    newest_usable: Option<Slot>,
) -> Vec<Slot> {
    let is_recent = |point: &&RecoveryPoint| {
        newest_usable.is_none_or(|newest| newest.since(point.slot) < REPLACEMENT_RETENTION)
    };
    let mut seen = BTreeSet::new();
    let mut seen_uncorrupted = BTreeSet::new();
    let mut seen_intact = BTreeSet::new();
    let mut slots = Vec::new();
    for point in newest_first.iter().take_while(is_recent) {
        let mut has_last_snapshot = false;
        for snapshot in &point.snapshots {
            if snapshot.state != SnapshotState::Completed {
                continue;
            }
            has_last_snapshot |= seen.insert(&snapshot.volume.id);
            if !snapshot.is_corrupt() {
                has_last_snapshot |= seen_uncorrupted.insert(&snapshot.volume.id);
            }
            if snapshot.verdict() == Some(Verdict::Ok) {
                has_last_snapshot |= seen_intact.insert(&snapshot.volume.id);
            }
        }
        if has_last_snapshot && point.state() == PointState::Partial {
            slots.push(point.slot);
        }
    }
    slots
}

/// Warns about a survivor's snapshot that is newer than the selected point and has outlived its
/// volume, because its data may exist nowhere else.
pub(crate) fn lost_survivor_warning(
    newest_first: &[RecoveryPoint],
    selected: Slot,
    at: Option<Timestamp>,
    volumes: &[Volume],
) -> Option<Warning> {
    let snapshot = newest_first
        .iter()
        .take_while(|point| point.slot > selected)
        .filter(|point| is_survivor_point(point) && is_within_time_limit(point, at))
        .flat_map(|point| point.selected_snapshots().into_values())
        .find(|snapshot| volumes.iter().all(|volume| volume.id != snapshot.volume.id))?;
    let message = format!(
        "an earlier recovery saved member {} as {} at {}, and that volume is gone. The snapshot \
         may hold the only copy of writes made after {selected}, which will not be restored",
        snapshot.member_ref.member, snapshot.id, snapshot.slot
    );
    let etcd_cluster = &snapshot.member_ref.etcd_cluster;
    Some(etcd_cluster.warning(WarningType::NewerPointPassedOver, message))
}
