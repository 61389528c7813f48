//! Determines a safe order in which to start a set of members.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::contradictions::find_contradictions;
use super::position::{RaftPosition, quorum};
use crate::model::ec2::ids::Member;

/// The result of planning a start order for members whose positions are all known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StartOrderResult {
    /// The members can start in this order.
    Ordered(StartOrder),
    /// No order is safe, for the given reasons. Either the members are inconsistent, or no member
    /// is guaranteed to have every entry that the other members know to be committed.
    Inconsistent(Vec<String>),
    /// The set cannot start on its own: it has fewer members than a quorum.
    TooFewMembers {
        /// The number of members in the set.
        members: usize,
        /// The number of members that are needed.
        quorum: usize,
    },
}

/// The order in which members must start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StartOrder {
    /// The members of each stage, longest log first. Members of a stage start together. Either
    /// there is a single stage, or the first is a minimal quorum.
    pub stages: Vec<Vec<Member>>,
    /// Whether the members can safely start in any order.
    pub any_order: bool,
    /// An explanation of why the order does or does not matter.
    pub reason: String,
}

/// Determines a safe start order for members that are restored together. `expected` is the member
/// count from the kops tags. The databases' voter count takes precedence if it is known.
///
/// - A member is **guaranteed to have** another's committed entries if its log is long enough and
///   ends either in the same term, or in a term no older than the one in which the other learned of
///   the commit. With equal terms, both logs are prefixes of one leader's log (Raft's log
///   matching). A leader of a later term has every previously committed entry (leader
///   completeness). The index alone is not enough, because a longer log from an older term can end
///   in uncommitted entries.
/// - A member **could lead** if its log is at least as long as those of a quorum, including itself.
/// - **Any order** is safe if every member that could lead is guaranteed to have all committed
///   entries, and its log ends in the same term as the longest log. Otherwise it could be elected
///   in a term for which the longest log already has entries, giving two different entries the same
///   term and index.
/// - **In stages**: a minimal quorum needs every vote, so only its longest log can win. The quorum
///   with the longest logs therefore starts first. The other logs are then prefixes of the
///   leader's, or end in uncommitted entries.
/// - A member that **cannot start** would prevent a minimal quorum from electing a leader, so it
///   goes last if the others form a quorum. Entries only in its log are lost, and it must be
///   replaced as if it had no snapshot.
#[must_use]
pub fn plan_start_order(
    expected: usize,
    members: &BTreeMap<Member, RaftPosition>,
) -> StartOrderResult {
    let contradictions = find_contradictions(members);
    if !contradictions.is_empty() {
        return StartOrderResult::Inconsistent(contradictions);
    }
    let voters = members
        .values()
        .find_map(|position| position.voters)
        .map_or(expected, |voters| voters.count);
    let quorum = quorum(voters);
    let mut peers: Vec<RaftPeer<'_>> = members
        .iter()
        .map(|(member, position)| RaftPeer { member, position })
        .collect();
    peers.sort_by_key(|peer| (Reverse(peer.position.last), peer.member));
    if peers.len() < quorum {
        return StartOrderResult::TooFewMembers {
            members: members.len(),
            quorum,
        };
    }
    // A quorum has at least one member.
    let longest = peers[0];
    if let Some(risk) = missing_commit_risk(longest, &peers) {
        let longest = longest.member;
        return StartOrderResult::Inconsistent(vec![format!(
            "{risk}, though {longest} has the longest log. There is no safe order in which to \
             start the members"
        )]);
    }
    let (startable, unstartable): (Vec<RaftPeer<'_>>, Vec<RaftPeer<'_>>) =
        peers.iter().partition(|peer| peer.position.can_start);
    if let Some(RaftPeer {
        member: unstartable_member,
        ..
    }) = unstartable.first()
        && startable.len() >= quorum
    {
        let (first, rest) = startable.split_at(quorum);
        let reason = format!(
            "etcd-manager cannot start {unstartable_member}, so a quorum of the others starts first"
        );
        let stages = vec![
            member_names(first),
            member_names(&[rest, &unstartable].concat()),
        ];
        return StartOrderResult::Ordered(StartOrder {
            stages,
            any_order: false,
            reason,
        });
    }
    let could_lead = |position: &RaftPosition| {
        peers
            .iter()
            .filter(|other| other.position.last <= position.last)
            .count()
            >= quorum
    };
    let mut leaders = peers.iter().filter(|peer| could_lead(peer.position));
    let unsafe_leader = leaders.find_map(|leader| {
        missing_commit_risk(*leader, &peers).or_else(|| stale_term_risk(*leader, longest))
    });
    StartOrderResult::Ordered(match unsafe_leader {
        Some(reason) => {
            let (first, rest) = peers.split_at(quorum);
            StartOrder {
                stages: vec![member_names(first), member_names(rest)],
                any_order: false,
                reason,
            }
        }
        None => StartOrder {
            stages: vec![member_names(&peers)],
            any_order: true,
            reason: any_order_reason(&peers),
        },
    })
}

/// A member of the set, with its position.
#[derive(Clone, Copy)]
struct RaftPeer<'a> {
    member: &'a Member,
    position: &'a RaftPosition,
}

fn member_names(peers: &[RaftPeer<'_>]) -> Vec<Member> {
    peers.iter().map(|peer| peer.member.clone()).collect()
}

/// Describes the committed entries, if any, that `leader` may lack.
fn missing_commit_risk(leader: RaftPeer<'_>, peers: &[RaftPeer<'_>]) -> Option<String> {
    let RaftPeer {
        member: other,
        position: other_position,
    } = peers
        .iter()
        .filter(|other| !has_committed_entries(leader.position, other.position))
        .max_by_key(|other| other.position.committed_index())?;
    let last = leader.position.last;
    let leader = leader.member;
    let committed = other_position.committed_index();
    Some(if last.index < committed {
        format!(
            "{leader} could become the leader with a log that ends at {}, but {other} knows \
             {committed} to be committed",
            last.index
        )
    } else {
        format!(
            "{leader} could become the leader with a log that ends in term {}, but {other}, whose \
             log ends in term {}, knows {committed} to be committed in term {} or before",
            last.term,
            other_position.last.term,
            other_position.max_commit_term()
        )
    })
}

/// Describes the risk that a leader from an older term would reuse a term that the longest log
/// already has entries for.
fn stale_term_risk(leader: RaftPeer<'_>, longest: RaftPeer<'_>) -> Option<String> {
    let term = leader.position.last.term;
    let newest_term = longest.position.last.term;
    if term >= newest_term {
        return None;
    }
    Some(format!(
        "{} could become the leader with a log that ends in term {term}, but {} already has \
         entries of term {newest_term}",
        leader.member, longest.member
    ))
}

fn has_committed_entries(leader: &RaftPosition, other: &RaftPosition) -> bool {
    let committed = other.committed_index();
    let shares_history =
        leader.last.term == other.last.term || leader.last.term >= other.max_commit_term();
    committed == 0 || (leader.last.index >= committed && shares_history)
}

/// Explains why any start order is safe.
fn any_order_reason(peers: &[RaftPeer<'_>]) -> String {
    let most_advanced = peers
        .iter()
        .max_by_key(|peer| (peer.position.committed_index(), Reverse(peer.member)));
    let Some(RaftPeer { member, position }) = most_advanced else {
        return String::new();
    };
    format!(
        "every possible leader has the {} entries that {member} knows to be committed",
        position.committed_index()
    )
}
