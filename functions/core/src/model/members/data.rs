//! Determines whether a member's volume holds its data or is a blank replacement created by kops.

use std::collections::{BTreeMap, BTreeSet};

use jiff::SignedDuration;

use super::member_list::MemberList;
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::volume::is_blank;
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::lineage::{Continuity, Lineage, LineageSources};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::symptom::{JOIN_TIMEOUT, latest_inspected_snapshot};
use crate::model::raft::quorum;
use crate::model::snapshot::ManagedSnapshot;

/// How far back to look for a verified point. Older verdicts are not used to decide whether a
/// volume has data.
const MAX_VERDICT_AGE: SignedDuration = SignedDuration::from_hours(7 * 24);

/// Returns the point that shows which volumes had data: the latest point in which `verify` found
/// the same etcd on every volume, or else the latest valid point. The verified point is preferred
/// because an unverified backup of blank volumes also looks valid, and would hide the data loss.
/// `points` must be sorted newest first.
pub(crate) fn latest_point_with_data(points: &[RecoveryPoint]) -> Option<&RecoveryPoint> {
    let newest = points.iter().find(|point| point.is_valid())?;
    for point in points {
        if newest.slot.since(point.slot) >= MAX_VERDICT_AGE {
            break;
        }
        if point.is_valid() && has_same_etcd_on_all_volumes(point) {
            return Some(point);
        }
    }
    Some(newest)
}

/// Returns the snapshots that show which volume had each member's data. Without a valid point, as
/// after a failover, any snapshot of a restored volume shows that, even a pending one.
pub(super) fn snapshots_with_data(points: &[RecoveryPoint]) -> BTreeMap<&Member, &ManagedSnapshot> {
    if let Some(point) = latest_point_with_data(points) {
        return point.selected_snapshots();
    }
    let oldest_first = points.iter().rev().flat_map(|point| &point.snapshots);
    oldest_first
        .filter(|snapshot| snapshot.volume.source.is_some())
        .map(|snapshot| (&snapshot.member_ref.member, snapshot))
        .collect()
}

fn has_same_etcd_on_all_volumes(point: &RecoveryPoint) -> bool {
    let cluster_ids: Option<BTreeSet<Option<u64>>> = point
        .selected_snapshots()
        .values()
        .map(|snapshot| Some(snapshot.position()?.cluster))
        .collect();
    cluster_ids.is_some_and(|ids| ids.iter().flatten().count() <= 1)
}

/// Returns whether `volume` may hold the member's data. `before` is from
/// [`snapshots_with_data`].
pub(super) fn has_data(
    member: &Member,
    volume: &Volume,
    member_list: &MemberList<'_>,
    before: &BTreeMap<&Member, &ManagedSnapshot>,
    points: &[RecoveryPoint],
) -> bool {
    if volume.is_deleting_or_deleted() || volume.state == VolumeState::Error {
        return false;
    }
    let is_blank_replacement = before.get(member).is_some_and(|before| {
        before.volume.id != volume.id
            && (is_blank(volume, before.started)
                || was_left_blank(volume, before, member_list, points))
    });
    if !is_blank_replacement {
        return true;
    }
    // The volume was created blank, so it has data only if the member has since joined etcd. In
    // that case, the etcd cluster ID on this volume matches the ID on an earlier volume.
    let cluster_ids = volume_cluster_ids(&volume.id, points);
    before
        .values()
        .any(|earlier| !volume_cluster_ids(&earlier.volume.id, points).is_disjoint(&cluster_ids))
}

/// Returns whether an undo has brought back a blank volume. Such a volume had no data when a restore
/// replaced it. `restored` is a backup of its replacement.
fn was_left_blank(
    volume: &Volume,
    restored: &ManagedSnapshot,
    member_list: &MemberList<'_>,
    points: &[RecoveryPoint],
) -> bool {
    let was_replaced_by_restore = restored.volume.source.is_some();
    if !volume.was_created_blank() || !was_replaced_by_restore || has_held_data(volume, points) {
        return false;
    }
    let member = &restored.member_ref.member;
    if latest_inspected_snapshot(points, member, &volume.id).is_some() {
        return true;
    }
    // Without a verdict, the member may have joined a peer whose data has come back too.
    let has_returned_with_data = |(_, peer): &(Member, &Volume)| {
        peer.created <= volume.created && !volume_cluster_ids(&peer.id, points).is_empty()
    };
    !member_list.volumes.iter().any(has_returned_with_data)
}

/// Returns whether any backup shows etcd's data on this volume.
fn has_held_data(volume: &Volume, points: &[RecoveryPoint]) -> bool {
    let has_volume = |point: &RecoveryPoint| point.source_volumes().contains(&volume.id);
    let has_run_etcd = points
        .iter()
        .any(|point| has_volume(point) && point.is_valid() && has_same_etcd_on_all_volumes(point));
    let last_backup = points.iter().position(has_volume);
    let last_with_data = last_backup.and_then(|index| latest_point_with_data(&points[index..]));
    has_run_etcd || last_with_data.is_some_and(has_volume)
}

/// Returns the volumes on which a member runs another etcd than the continuing quorum.
pub(super) fn stray_volumes(
    members: &MemberList<'_>,
    points: &[RecoveryPoint],
) -> BTreeSet<VolumeId> {
    let volumes = members.volumes.iter();
    let latest: Vec<&ManagedSnapshot> = volumes
        .filter_map(|(member, volume)| latest_inspected_snapshot(points, member, &volume.id))
        .collect();
    // The peers that a member differed from may have been lost since.
    let has_mixed_point = || points.iter().any(|it| has_several_etcds(&it.snapshots));
    if !has_several_etcds(latest.iter().copied()) && !has_mixed_point() {
        return BTreeSet::new();
    }
    let lineage = Lineage::without_volumes(points, LineageSources::default());
    let branch = lineage.branch(None);
    latest
        .into_iter()
        // Beside a new etcd, the member that differs has the data.
        .filter(|snapshot| branch.continuity(snapshot.slot) != Continuity::Replaced)
        .filter(|snapshot| lineage.is_stray(snapshot.slot, &snapshot.member_ref.member))
        .map(|snapshot| snapshot.volume.id.clone())
        .collect()
}

fn has_several_etcds<'s>(snapshots: impl IntoIterator<Item = &'s ManagedSnapshot>) -> bool {
    let snapshots = snapshots.into_iter();
    let ids: BTreeSet<u64> = snapshots.filter_map(|it| it.position()?.cluster).collect();
    ids.len() > 1
}

/// Returns whether a volume that counts as blank could hold etcd data. Either `verify` has never
/// read it, or its member was about to join when it did.
pub(super) fn is_unverified(volume: &Volume, member: &Member, points: &[RecoveryPoint]) -> bool {
    if !volume.state.can_be_snapshotted() {
        return false;
    }
    let Some(inspected) = latest_inspected_snapshot(points, member, &volume.id) else {
        return true;
    };
    let has_intact_quorum = |point: &RecoveryPoint| {
        let snapshots = point.selected_snapshots().into_values();
        snapshots.filter_map(ManagedSnapshot::position).count()
            >= quorum(point.expected_members().len())
    };
    inspected.started.duration_since(volume.created) < JOIN_TIMEOUT
        && volume_cluster_ids(&volume.id, points).is_empty()
        && points
            .iter()
            .any(|point| point.slot == inspected.slot && has_intact_quorum(point))
}

/// Returns the etcd cluster IDs that `verify` has found on this volume. Also searches invalid
/// points, since a point may be invalid only because another member is lost or damaged.
pub(super) fn volume_cluster_ids(
    volume: &VolumeId,
    points: &[RecoveryPoint],
) -> BTreeSet<Option<u64>> {
    points
        .iter()
        .flat_map(|point| &point.snapshots)
        .filter(|snapshot| snapshot.volume.id == *volume)
        .filter_map(ManagedSnapshot::position)
        .map(|position| position.cluster)
        .collect()
}
