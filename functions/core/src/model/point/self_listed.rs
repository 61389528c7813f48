//! Finds the members of an etcd cluster whose volumes each list only their own member.
//!
//! kops' page on restoring volumes gives the etcd tag as `eu-central-1b/eu-central-1b`. Volumes
//! that are tagged this way show the membership only together, so a lost one would go unnoticed.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::recovery_point::RecoveryPoint;
use crate::model::ec2::ids::Member;
use crate::model::ec2::ids::VolumeId;

/// Gives such volumes' snapshots the full member list. `points` must be sorted oldest first.
///
/// The list carries over to points that lack some of the volumes, for as long as those count as
/// [shrunk](RecoveryPoint::shrunk).
pub(super) fn complete_member_lists(points: &mut [RecoveryPoint]) {
    let mut members: Arc<BTreeSet<Member>> = Arc::default();
    let sole_voters = sole_voter_volumes(points);
    for point in points {
        let expected: BTreeSet<Member> = point.expected_members().into_iter().cloned().collect();
        let is_continued = expected == *members || (point.shrunk && expected.is_subset(&members));
        if !is_continued {
            let lists_no_peers = point
                .snapshots
                .iter()
                .all(|snapshot| snapshot.members.len() == 1);
            // A single member that moves to another zone has two volumes for a while.
            let has_moved = point
                .snapshots
                .iter()
                .any(|snapshot| sole_voters.contains(&snapshot.volume.id));
            if !lists_no_peers || expected.len() == 1 || has_moved {
                members = Arc::default();
                continue;
            }
            members = Arc::new(expected);
        }
        for snapshot in &mut point.snapshots {
            if snapshot.members.len() == 1 {
                snapshot.members = Arc::clone(&members);
                point.is_self_listed = true;
            }
        }
        if point.is_self_listed {
            // A missing volume now makes the point partial instead.
            point.shrunk &= !is_continued;
        } else {
            members = Arc::default();
        }
    }
}

/// Returns the volumes whose latest verdict shows an etcd with one voter. `points` must be sorted
/// oldest first.
fn sole_voter_volumes(points: &[RecoveryPoint]) -> BTreeSet<VolumeId> {
    let mut voters = BTreeMap::new();
    for snapshot in points.iter().flat_map(|point| &point.snapshots) {
        if let Some(known) = snapshot.position().and_then(|position| position.voters) {
            voters.insert(&snapshot.volume.id, known.count);
        }
    }
    voters.retain(|_, count| *count == 1);
    voters.into_keys().cloned().collect()
}

/// The members that a volume's tag implies if it lists only one of them. Usually empty.
#[derive(Debug, Clone, Default)]
pub(crate) struct SelfListedMembers(BTreeSet<Member>);

impl SelfListedMembers {
    pub(crate) fn from_points(newest_first: &[RecoveryPoint]) -> Self {
        match newest_first.first() {
            Some(newest) if newest.is_self_listed => {
                Self(newest.expected_members().into_iter().cloned().collect())
            }
            _ => Self::default(),
        }
    }

    /// Returns the members that a tag's member list stands for.
    pub(crate) fn complete(&self, listed: BTreeSet<Member>) -> BTreeSet<Member> {
        if listed.len() == 1 && listed.is_subset(&self.0) {
            self.0.clone()
        } else {
            listed
        }
    }
}
