//! Finds the recovery points that are worth restoring, as a whole or from a quorum of members.

use std::collections::BTreeSet;

use super::recovery_point::{PointState, RecoveryPoint};
use super::replaced_data::{find_recent, is_data_replaced, source_volumes};
use super::startable::{needs_only_verification, startup_blocker};
use super::symptom::latest_inspected_snapshot;
use crate::model::ec2::ids::Member;
use crate::model::raft::quorum;
use crate::model::snapshot::ManagedSnapshot;

/// A recovery point from which a quorum can start, as far as is known.
pub(crate) struct RestoreCandidate<'a> {
    pub point: &'a RecoveryPoint,
    pub members: BTreeSet<Member>,
}

/// Returns the candidates among these points, in the same order.
pub(crate) fn restore_candidates(
    newest_first: &[RecoveryPoint],
) -> impl Iterator<Item = RestoreCandidate<'_>> {
    (0..newest_first.len()).filter_map(|index| RestoreCandidate::assess(&newest_first[index..]))
}

impl<'a> RestoreCandidate<'a> {
    /// Assesses the first of these points.
    fn assess(newest_first: &'a [RecoveryPoint]) -> Option<Self> {
        let (point, earlier) = newest_first.split_first()?;
        if needs_only_verification(point) || (point.is_valid() && startup_blocker(point).is_none())
        {
            let members = point.expected_members().into_iter().cloned().collect();
            return Some(Self { point, members });
        }
        if point.state() == PointState::Pending || point.defect().is_some() {
            return None;
        }
        let consistent = point.restorable_quorum();
        let mut members = BTreeSet::new();
        for (member, snapshot) in point.selected_snapshots() {
            let is_usable = if point.lacks_verdict() {
                may_have_data(snapshot, newest_first)
            } else {
                consistent.contains(member) && !has_replaced_data(snapshot, earlier)
            };
            if is_usable {
                members.insert(member.clone());
            }
        }
        let candidate = Self { point, members };
        (candidate.has_quorum() && !candidate.follows_replacement(newest_first))
            .then_some(candidate)
    }

    pub(crate) fn has_quorum(&self) -> bool {
        self.members.len() >= quorum(self.point.expected_members().len())
    }

    pub(crate) fn is_whole(&self) -> bool {
        self.members.len() == self.point.expected_members().len()
    }

    pub(crate) fn needs_verification(&self) -> bool {
        self.point.lacks_verdict() || self.point.has_outdated_verdict()
    }

    /// Returns whether etcd's data was replaced before this point, and nobody has accepted that.
    pub(crate) fn follows_replacement(&self, newest_first: &[RecoveryPoint]) -> bool {
        find_recent(newest_first, self.point).is_some_and(|replacement| !replacement.is_accepted)
    }
}

/// Judges a snapshot by the last verdict for its volume, or else by whether the volume is new.
fn may_have_data(snapshot: &ManagedSnapshot, newest_first: &[RecoveryPoint]) -> bool {
    let volume = &snapshot.volume;
    if let Some(inspected) =
        latest_inspected_snapshot(newest_first, &snapshot.member_ref.member, &volume.id)
    {
        return inspected.position().is_some();
    }
    let last_valid = newest_first.iter().find(|point| point.is_valid());
    !volume.created_blank
        || last_valid.is_none_or(|point| source_volumes(point).contains(&volume.id))
}

/// Compares a snapshot with its member's in the last verified point. The usual check for replaced
/// data skips incomplete points.
fn has_replaced_data(snapshot: &ManagedSnapshot, earlier: &[RecoveryPoint]) -> bool {
    let before = earlier
        .iter()
        .filter(|point| point.is_valid())
        .flat_map(|point| &point.snapshots)
        .filter(|old| old.member_ref == snapshot.member_ref)
        .find_map(|old| Some((&old.volume.id, old.position()?)));
    let (Some((old_volume, old)), Some(new)) = (before, snapshot.position()) else {
        return false;
    };
    let is_restored = *old_volume != snapshot.volume.id && !snapshot.volume.created_blank;
    !is_restored && is_data_replaced(&old, &new)
}
