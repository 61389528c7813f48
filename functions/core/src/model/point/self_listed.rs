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
/// For example, the volumes of 10:00 list `a/a`, `b/b` and `c/c`, so each snapshot gets `a,b,c`. If
/// 11:00 lacks c, it inherits that list and is partial. That lasts for as long as such a point
/// would count as [shrunk](RecoveryPoint::shrunk).
pub(super) fn complete_member_lists(points: &mut [RecoveryPoint]) {
    let sole_voters = sole_voter_volumes(points);
    let mut previous_list: Option<Arc<BTreeSet<Member>>> = None;
    for point in points {
        let listed: BTreeSet<Member> = point.expected_members().into_iter().cloned().collect();
        let inherited = previous_list.take().filter(|previous| {
            listed == **previous || (point.shrunk && listed.is_subset(previous))
        });
        let full_list = match &inherited {
            Some(previous) => Arc::clone(previous),
            None if has_unlisted_peers(point, &sole_voters) => Arc::new(listed),
            None => continue,
        };
        for snapshot in &mut point.snapshots {
            if snapshot.members.len() == 1 {
                snapshot.members = Arc::clone(&full_list);
                point.is_self_listed = true;
            }
        }
        if point.is_self_listed {
            if inherited.is_some() {
                // A missing volume now makes the point partial instead.
                point.shrunk = false;
            }
            previous_list = Some(full_list);
        }
    }
}

/// Returns whether the point has several members, of which each lists only itself.
fn has_unlisted_peers(point: &RecoveryPoint, sole_voters: &BTreeSet<VolumeId>) -> bool {
    let lists_no_peers = point.snapshots.iter().all(|it| it.members.len() == 1);
    // A single member that moves to another zone has two volumes for a while.
    let is_moving = point
        .snapshots
        .iter()
        .any(|it| sole_voters.contains(&it.volume.id));
    lists_no_peers && point.expected_members().len() > 1 && !is_moving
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
