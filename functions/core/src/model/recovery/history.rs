//! Which of a cluster's records counts, and which recovery points the records keep.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::record::{Milestone, Record};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::slot::Slot;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::replaced_data::KEPT_FOR;

/// The record that is not ended. If two operators began at once, the one that has come to the nodes
/// wins, and otherwise the earlier one.
pub(crate) fn open<'r>(records: impl IntoIterator<Item = &'r Record>) -> Option<&'r Record> {
    records
        .into_iter()
        .filter(|record| !record.has(Milestone::Ended))
        .max_by_key(|record| (record.has_come_to_the_nodes(), Reverse(&record.id)))
}

/// The open record, or else the newest one that has come to the nodes.
pub(crate) fn last(records: &[Record]) -> Option<&Record> {
    if let Some(open) = open(records) {
        return Some(open);
    }
    records
        .iter()
        .filter(|record| record.has_come_to_the_nodes())
        .max_by_key(|record| &record.id)
}

/// The points that stay because of a recovery: the restored ones, which also hold its record, and
/// those of its survivors. `points` are sorted newest first.
pub(crate) fn kept(
    records: &[Record],
    etcd_cluster: &EtcdClusterId,
    points: &[RecoveryPoint],
) -> BTreeSet<Slot> {
    let mut kept = BTreeSet::new();
    let Some(newest) = points.iter().find(|point| point.counts()) else {
        return kept;
    };
    for record in records
        .iter()
        .filter(|record| record.cluster == etcd_cluster.cluster)
    {
        // Like all retention, this measures from the newest point, and not from now.
        let age = newest.slot.time().duration_since(record.began());
        if record.has(Milestone::Ended) && age >= KEPT_FOR {
            continue;
        }
        if let Some(restored) = record.intent.etcd.get(&etcd_cluster.name) {
            kept.insert(Slot::at(restored.point));
        }
        // The snapshot of a survivor names the recovery as the request that took it.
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
