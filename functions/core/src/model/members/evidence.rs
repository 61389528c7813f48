//! Cluster-wide evidence from snapshots: unfinished membership changes and stalled writes.

use std::collections::BTreeSet;

use etcd_backup_contract::status::TroubleKind;

use super::data::volume_cluster_ids;
use super::fault::HealthFault;
use super::member_list::MemberList;
use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::slot::Slot;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::symptom::{LogProgress, latest_inspected_snapshot, log_progress};
use crate::model::raft::{Voters, quorum};
use crate::model::snapshot::ManagedSnapshot;

/// The per-member results from which cluster-wide conditions are detected.
pub(super) struct MemberEvidence<'a> {
    pub etcd_cluster: &'a EtcdClusterId,
    pub member_list: &'a MemberList<'a>,
    /// The number of members, including lost ones.
    pub count: usize,
    pub has_lost_members: bool,
    /// The faults of members whose data is damaged.
    pub damaged: Vec<&'a HealthFault>,
    /// The faults that keep members from running.
    pub down: Vec<&'a HealthFault>,
}

/// An interrupted membership change, during which the tags imply the wrong quorum size.
#[derive(Debug, Clone)]
pub(super) struct PartialMembershipChange {
    /// The number of voting members according to etcd.
    pub voters: usize,
    /// The recovery point that shows the voter count.
    pub point: Slot,
    /// The members of the latest point that had a volume for every voter. Empty if there is no such
    /// point.
    pub known_voters: BTreeSet<Member>,
}

/// Two recovery points between which no member wrote anything.
#[derive(Debug, Clone, Copy)]
pub(super) struct WriteStall {
    pub from: Slot,
    pub to: Slot,
}

pub(super) fn detect_membership_change(
    members: &MemberEvidence<'_>,
    points: &[RecoveryPoint],
) -> Option<PartialMembershipChange> {
    let (snapshot, position) = members
        .member_list
        .volumes
        .iter()
        .filter_map(|(member, volume)| latest_inspected_snapshot(points, member, &volume.id))
        .filter_map(|snapshot| Some((snapshot, snapshot.position()?)))
        .max_by_key(|(snapshot, position)| (snapshot.slot, position.last))?;
    let voters = position.voters?;
    let point = points.iter().find(|point| point.slot == snapshot.slot)?;

    // The voter count comes from a snapshot, and a membership change may have completed since.
    // Compare it with the member count both at that time and now.
    let (point_count, current_count) = (point.expected_members().len(), members.count);
    let has_unlisted_voters = voters.count > point_count.max(current_count);
    let is_growing = voters.count < point_count.min(current_count)
        && only_new_members_are_damaged(members, points);
    // A member that etcd has removed stays listed in the volume tags until its node is gone.
    let is_shrinking = voters.count < current_count
        && !members.has_lost_members
        && only_removed_members_are_down(members, point);
    let has_smaller_quorum = quorum(voters.count) < quorum(current_count)
        && only_working_members_vote(members, point, voters);
    if !has_unlisted_voters && !is_growing && !is_shrinking && !has_smaller_quorum {
        return None;
    }

    let has_all_voters = |earlier: &&RecoveryPoint| {
        let positions = earlier
            .snapshots
            .iter()
            .filter_map(ManagedSnapshot::position);
        Voters::from_ids(positions.filter_map(|position| position.member)) == voters
    };
    let known_voters = points
        .iter()
        .find(has_all_voters)
        .map(RecoveryPoint::expected_members);
    Some(PartialMembershipChange {
        voters: voters.count,
        point: point.slot,
        known_voters: known_voters.into_iter().flatten().cloned().collect(),
    })
}

/// Returns whether the only damaged members are new ones that never joined. A blank volume counts
/// as damaged if its member does not join in time.
fn only_new_members_are_damaged(members: &MemberEvidence<'_>, points: &[RecoveryPoint]) -> bool {
    let has_never_joined = |HealthFault { volume, .. }: &HealthFault| {
        volume.was_created_blank() && volume_cluster_ids(&volume.id, points).is_empty()
    };
    let damaged = &members.damaged;
    !members.has_lost_members
        && !damaged.is_empty()
        && damaged.iter().copied().all(has_never_joined)
}

fn only_removed_members_are_down(members: &MemberEvidence<'_>, point: &RecoveryPoint) -> bool {
    let is_removed = |fault: &HealthFault| {
        point
            .leftover
            .iter()
            .any(|snapshot| snapshot.volume.id == fault.volume.id)
    };
    let down = &members.down;
    !down.is_empty() && down.iter().copied().all(is_removed)
}

/// Returns whether etcd has removed the IDs of all stalled and damaged members. They cannot have
/// joined since the point, because that takes a new volume. A lost member could have, but assuming
/// so would report an outage that no later point could disprove.
fn only_working_members_vote(
    members: &MemberEvidence<'_>,
    point: &RecoveryPoint,
    voters: Voters,
) -> bool {
    let is_stalled = |fault: &&HealthFault| fault.kind() == TroubleKind::Stalled;
    let is_working = |snapshot: &&ManagedSnapshot| {
        let id = &snapshot.volume.id;
        members
            .member_list
            .volumes
            .iter()
            .any(|(_, volume)| volume.id == *id)
            && members.down.iter().all(|fault| fault.volume.id != *id)
    };
    let working_ids = point
        .snapshots
        .iter()
        .filter(is_working)
        .filter_map(|snapshot| snapshot.position()?.member);
    // A stall proves that the other members were writing.
    members.down.iter().any(is_stalled)
        && members
            .down
            .iter()
            .all(|fault| is_stalled(fault) || fault.is_damaged())
        && Voters::from_ids(working_ids) == voters
}

/// Detects whether `main` has stopped writing. Kubernetes renews leases there every few seconds,
/// whereas other etcd clusters can be idle for hours.
pub(super) fn detect_write_stall(
    members: &MemberEvidence<'_>,
    points: &[RecoveryPoint],
) -> Option<WriteStall> {
    if !members.etcd_cluster.is_main() {
        return None;
    }
    let mut halted = Vec::new();
    for (member, volume) in &members.member_list.volumes {
        match log_progress(points, member, volume) {
            Some(LogProgress::Advanced) => return None,
            Some(LogProgress::Halted { from, to }) => halted.push(WriteStall { from, to }),
            None => {}
        }
    }
    // Require a quorum of halted members. Otherwise the members whose progress is unknown could
    // still form a working quorum.
    if halted.len() < quorum(members.count) {
        return None;
    }
    halted.into_iter().max_by_key(|stall| stall.to)
}
