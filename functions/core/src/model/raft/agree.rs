//! Finds the members that agree, in a set whose members contradict each other.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::contradict::{can_be_of_one_history, can_start_alone};
use super::furthest::Rank;
use super::judge::{SetJudgement, judge};
use super::position::Position;
use crate::model::ec2::ids::Member;

/// The members that agree, in a set that contradicts itself: they can still be restored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Agreement {
    /// The best single member to build an etcd from: the one with which most others agree, and
    /// among these the one with the most recent database. `None` if every member contradicts
    /// itself.
    pub best: Option<Member>,
    /// A quorum of members that agree with each other, and that each differ from every other
    /// member. They can start while the others join empty. Empty if there is none, e.g. if a member
    /// agrees with two that contradict each other.
    pub quorum: Vec<Member>,
}

/// Finds the members that agree, among members that contradict each other. `expected` is the number
/// of members of the etcd cluster.
pub(crate) fn agreement(expected: usize, members: &BTreeMap<Member, Position>) -> Agreement {
    let best = members
        .iter()
        .filter(|(_, position)| can_start_alone(position))
        .max_by_key(|(member, position)| {
            let agreeing = members
                .values()
                .filter(|other| agree(position, other))
                .count();
            let rank = Rank {
                revision: position.revision,
                logged: Some(position.last.index),
                verdict: None,
                applied: position.index,
                member: Reverse(member),
            };
            (agreeing, rank)
        });
    match best {
        Some((member, position)) => Agreement {
            best: Some(member.clone()),
            quorum: that_can_start(expected, members, position),
        },
        None => Agreement {
            best: None,
            quorum: Vec::new(),
        },
    }
}

/// The members that agree with the best one, if they can start without the others. A member that
/// agrees with one of them but not with the best one would make that one the better choice.
fn that_can_start(
    expected: usize,
    members: &BTreeMap<Member, Position>,
    best: &Position,
) -> Vec<Member> {
    let agreeing = members.iter().filter(|(_, position)| agree(best, position));
    let group: BTreeMap<Member, Position> = agreeing
        .map(|(member, position)| (member.clone(), position.clone()))
        .collect();
    let starts =
        group.len() < expected && matches!(judge(expected, &group), SetJudgement::Ordered(_));
    if starts {
        group.into_keys().collect()
    } else {
        Vec::new()
    }
}

/// Whether two members can belong to one etcd cluster with one history, and each has in its log
/// what it has applied.
fn agree(first: &Position, second: &Position) -> bool {
    if let (Some(first_id), Some(second_id)) = (first.cluster, second.cluster)
        && first_id != second_id
    {
        return false;
    }
    can_start_alone(first) && can_start_alone(second) && can_be_of_one_history(first, second)
}
