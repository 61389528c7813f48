//! Groups snapshots into recovery points.

use std::collections::BTreeMap;

use super::deletion::starts_new_cluster;
use super::recovery_point::{
    MAX_SNAPSHOTS_PER_SLOT, MEMBER_REMOVAL_GRACE_PERIOD, PointState, RecoveryPoint,
};
use super::{removal, self_listed};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::slot::Slot;
use crate::model::snapshot::ManagedSnapshot;

/// Groups snapshots into recovery points, newest first, excluding members that etcd had removed.
#[must_use]
pub fn group_points(
    snapshots: Vec<ManagedSnapshot>,
) -> BTreeMap<EtcdClusterId, Vec<RecoveryPoint>> {
    let mut grouped = group_raw_points(snapshots);
    for points in grouped.values_mut() {
        if let Some(corrected) = exclude_leftovers(points) {
            *points = corrected;
        }
    }
    grouped
}

/// Returns the points with the snapshots of leftover volumes set aside, or `None` if nothing would
/// change. In the result, a point does not count as shrunk merely because its leftovers were set
/// aside, or because a deleted cluster of the same name had more members. Member lists that name no
/// peers are [completed](self_listed).
pub(crate) fn exclude_leftovers(raw_points: &[RecoveryPoint]) -> Option<Vec<RecoveryPoint>> {
    if !raw_points
        .iter()
        .any(|point| point.shrunk || removal::member_lists_differ(point))
    {
        return None;
    }
    let mut points: Vec<RecoveryPoint> = raw_points.iter().rev().cloned().collect();
    removal::separate_leftovers(&mut points);
    for cluster_points in points.chunk_by_mut(|before, point| !starts_new_cluster(point, before)) {
        mark_shrunk(cluster_points);
        self_listed::complete_member_lists(cluster_points);
    }
    points.reverse();
    Some(points)
}

/// Groups snapshots by their backup tags alone, newest first. Deletions must be based on these
/// points, because a control-plane node could forge the evidence that [`exclude_leftovers`] uses.
pub(crate) fn group_raw_points(
    snapshots: Vec<ManagedSnapshot>,
) -> BTreeMap<EtcdClusterId, Vec<RecoveryPoint>> {
    let mut by_etcd_cluster: BTreeMap<EtcdClusterId, BTreeMap<Slot, Vec<ManagedSnapshot>>> =
        BTreeMap::new();
    for snapshot in snapshots {
        let by_slot = by_etcd_cluster
            .entry(snapshot.member_ref.etcd_cluster.clone())
            .or_default();
        // A `Vec` initially allocates four elements, which wastes megabytes in a large account.
        let capacity = snapshot.members.len().min(MAX_SNAPSHOTS_PER_SLOT);
        by_slot
            .entry(snapshot.slot)
            .or_insert_with(|| Vec::with_capacity(capacity))
            .push(snapshot);
    }
    by_etcd_cluster
        .into_iter()
        .map(|(etcd_cluster, by_slot)| (etcd_cluster, points_newest_first(by_slot)))
        .collect()
}

/// Builds one etcd cluster's recovery points, newest first.
fn points_newest_first(by_slot: BTreeMap<Slot, Vec<ManagedSnapshot>>) -> Vec<RecoveryPoint> {
    let mut points: Vec<RecoveryPoint> = by_slot
        .into_iter()
        .map(|(slot, snapshots)| RecoveryPoint::new(slot, snapshots))
        .collect();
    mark_shrunk(&mut points);
    points.reverse();
    points
}

/// The member count of a complete point without defects.
#[derive(Clone, Copy)]
struct MemberCount {
    slot: Slot,
    members: usize,
}

/// Marks points that have fewer members than a complete point from the previous seven days.
/// `points` must be sorted oldest first. Points with the smaller membership stop being marked after
/// seven days, or once an operator accepts the change.
fn mark_shrunk(points: &mut [RecoveryPoint]) {
    let mut last_valid: Option<MemberCount> = None;
    for point in points {
        let members = point.expected_members().len();
        let has_fewer = last_valid.is_some_and(|before| {
            members < before.members && point.slot.since(before.slot) < MEMBER_REMOVAL_GRACE_PERIOD
        });
        let is_accepted = point
            .snapshots
            .iter()
            .any(|snapshot| snapshot.accepts_members);
        point.shrunk = has_fewer && !is_accepted && point.leftover.is_empty();
        if !point.shrunk && point.state() == PointState::Complete && point.defect().is_none() {
            last_valid = Some(MemberCount {
                slot: point.slot,
                members,
            });
        }
    }
}
