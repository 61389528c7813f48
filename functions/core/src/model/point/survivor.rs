//! The snapshots that a recovery takes of surviving members. They look like a partial recovery
//! point, but no backup has failed.

use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::Timestamp;

use super::recovery_point::RecoveryPoint;
use super::time_limit::is_within_time_limit;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::raft::quorum;
use crate::model::restore_tags::id::RestoreId;

/// Returns whether a recovery took all of the point's snapshots, and they are too few to restore.
pub(crate) fn is_survivor_point(point: &RecoveryPoint) -> bool {
    let is_from_recovery = point
        .snapshots
        .iter()
        .all(|snapshot| RestoreId::parse(&snapshot.request).is_ok());
    is_from_recovery && point.started_snapshots().len() < quorum(point.expected_members().len())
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
