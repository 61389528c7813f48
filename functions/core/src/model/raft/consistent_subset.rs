//! Finds the mutually consistent members in an inconsistent set.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::contradictions::{can_share_history, can_start_alone};
use super::position::RaftPosition;
use super::position::quorum;
use super::ranking::MemberRank;
use super::start_order::{StartOrderResult, plan_start_order};
use crate::model::ec2::ids::Member;

/// The members of an inconsistent set that can still be restored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsistentSubset {
    /// The best single member to rebuild etcd from: in the etcd with the highest revision, the one
    /// consistent with the most others, with ties going to the most recent database. `None` if no
    /// member is self-consistent.
    pub best: Option<Member>,
    /// A quorum of mutually consistent members, each of which conflicts with every member outside
    /// the quorum. These members can start while the others rejoin on blank volumes. Empty if no
    /// such quorum exists, for example if one member is consistent with two members that conflict
    /// with each other.
    pub quorum: Vec<Member>,
}

/// Finds the restorable members of an inconsistent set. `expected` is the etcd cluster's member
/// count.
pub(crate) fn find_consistent_subset(
    expected: usize,
    members: &BTreeMap<Member, RaftPosition>,
) -> ConsistentSubset {
    let best = members
        .iter()
        .filter(|(_, position)| can_start_alone(position))
        .max_by_key(|(member, position)| {
            let agreeing = members
                .values()
                .filter(|other| are_consistent(position, other))
                .count();
            let rank = MemberRank {
                revision: position.revision,
                last_index: Some(position.last.index),
                verdict: None,
                applied: position.index,
                member: Reverse(member),
            };
            // Of several etcds, an empty one that new members have formed has written the least.
            let same_etcd = members
                .values()
                .filter(|other| other.cluster == position.cluster);
            (same_etcd.map(|other| other.revision).max(), agreeing, rank)
        });
    match best {
        Some((member, position)) => ConsistentSubset {
            best: Some(member.clone()),
            quorum: startable_subset(expected, members, position),
        },
        None => ConsistentSubset {
            best: None,
            quorum: Vec::new(),
        },
    }
}

/// Returns the group of members that are consistent with `best`, if that group can start without
/// the other members. No group member can also be consistent with a member outside the group: it
/// would then agree with more members than `best` does, and would have been chosen instead.
fn startable_subset(
    expected: usize,
    members: &BTreeMap<Member, RaftPosition>,
    best: &RaftPosition,
) -> Vec<Member> {
    let agreeing = members
        .iter()
        .filter(|(_, position)| are_consistent(best, position));
    let group: BTreeMap<Member, RaftPosition> = agreeing
        .map(|(member, position)| (member.clone(), position.clone()))
        .collect();
    let can_start = (quorum(expected)..expected).contains(&group.len())
        && matches!(
            plan_start_order(expected, &group),
            StartOrderResult::Ordered(_)
        );
    if can_start {
        group.into_keys().collect()
    } else {
        Vec::new()
    }
}

/// Returns whether two members can share one etcd cluster and history, and each one's log contains
/// everything it has applied.
fn are_consistent(first: &RaftPosition, second: &RaftPosition) -> bool {
    if let (Some(first_id), Some(second_id)) = (first.cluster, second.cluster)
        && first_id != second_id
    {
        return false;
    }
    can_start_alone(first) && can_start_alone(second) && can_share_history(first, second)
}
