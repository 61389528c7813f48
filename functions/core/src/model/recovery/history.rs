//! Selects a cluster's current recovery record, and the recovery points that records protect from
//! pruning.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::record::{Milestone, RecoveryRecord};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::slot::Slot;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::retention::REPLACEMENT_RETENTION;

/// Returns the unfinished record. If two recoveries started concurrently, prefers one that has
/// begun stopping nodes, and otherwise the earlier one.
pub(crate) fn active_record<'r>(
    records: impl IntoIterator<Item = &'r RecoveryRecord>,
) -> Option<&'r RecoveryRecord> {
    records
        .into_iter()
        .filter(|record| !record.has_reached(Milestone::Finished))
        .max_by_key(|record| (record.may_have_stopped_nodes(), Reverse(&record.id)))
}

/// Returns the unfinished record, or else the latest one that began stopping nodes.
pub(crate) fn last_record(records: &[RecoveryRecord]) -> Option<&RecoveryRecord> {
    if let Some(active) = active_record(records) {
        return Some(active);
    }
    records
        .iter()
        .filter(|record| record.may_have_stopped_nodes())
        .max_by_key(|record| &record.id)
}

/// Returns the slots of the points that are retained because of a recovery. These are the restored
/// points, whose snapshots also store the recovery record, and the points with snapshots of
/// surviving members. `points` must be sorted newest first.
pub(crate) fn retained_slots(
    records: &[RecoveryRecord],
    etcd_cluster: &EtcdClusterId,
    points: &[RecoveryPoint],
) -> BTreeSet<Slot> {
    let mut kept = BTreeSet::new();
    let Some(newest) = points.iter().find(|point| point.is_valid()) else {
        return kept;
    };
    for record in records
        .iter()
        .filter(|record| record.cluster == etcd_cluster.cluster)
    {
        // Like all retention, this measures from the newest point, and not from now.
        let age = newest.slot.time().duration_since(record.started_at());
        if record.has_reached(Milestone::Finished) && age >= REPLACEMENT_RETENTION {
            continue;
        }
        if let Some(restored) = record.intent.etcd.get(&etcd_cluster.name) {
            kept.insert(Slot::at(restored.point));
        }
        // A survivor's snapshot has the recovery ID as its request ID.
        for point in points {
            if point
                .snapshots
                .iter()
                .any(|snapshot| snapshot.request == record.id.as_str())
            {
                kept.insert(point.slot);
            }
        }
    }
    kept
}
