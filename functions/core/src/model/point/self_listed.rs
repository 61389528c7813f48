//! Finds the members of an etcd cluster whose volumes each list only their own member.
//!
//! kops' page on restoring volumes gives the etcd tag as `eu-central-1b/eu-central-1b`. Volumes
//! that are tagged this way show the membership only together, so a lost one would go unnoticed.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::recovery_point::RecoveryPoint;
use crate::model::ec2::ids::Member;

/// Gives such volumes' snapshots the full member list. `points` must be sorted oldest first.
///
/// The list carries over to points that lack some of the volumes, for as long as those count as
/// [shrunk](RecoveryPoint::shrunk).
pub(super) fn complete_member_lists(points: &mut [RecoveryPoint]) {
    let mut members: Arc<BTreeSet<Member>> = Arc::default();
    for point in points {
        let expected: BTreeSet<Member> = point.expected_members().into_iter().cloned().collect();
        let is_continued = expected == *members || (point.shrunk && expected.is_subset(&members));
        if !is_continued {
            let lists_no_peers = point
                .snapshots
                .iter()
                .all(|snapshot| snapshot.members.len() == 1);
            if !lists_no_peers || expected.len() == 1 {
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
