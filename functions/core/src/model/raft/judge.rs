//! Judges a set: in which order its members can start.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::contradict::contradictions;
use super::position::Position;
use crate::model::ec2::ids::Member;

/// The result for a set whose positions are all known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SetJudgement {
    /// It can be started in this order.
    Ordered(Order),
    /// There is no safe order, for these reasons: the members contradict each other, or none surely
    /// has everything that another one knows to be committed.
    Contradicts(Vec<String>),
    /// The set cannot start on its own: it has fewer members than a quorum.
    TooFew {
        /// The number of members in the set.
        members: usize,
        /// The number of members that are needed.
        quorum: usize,
    },
}

/// In which order members are started.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Order {
    /// The members of each stage; those of one stage start together, the ones with the longest logs
    /// first. Either all members are in one stage, or the first stage is a bare quorum.
    pub stages: Vec<Vec<Member>>,
    /// Whether it does not matter who starts first.
    pub any_order: bool,
    /// Why it matters, or why not.
    pub why: String,
}

/// The smallest number of members that can elect a leader.
#[must_use]
pub fn quorum(members: usize) -> usize {
    members / 2 + 1
}

/// Judges the members' snapshots that a restore would start together. `expected` is the number of
/// members in kops' tags. If the databases say how many members have a vote, that number counts
/// instead.
///
/// - A member **surely holds** what another one knows to be committed if two things are true: its
///   log is long enough, and it ends in the same term, or in a term that is not older than the one
///   in which the other member learned of the commit. If the terms are equal, both logs are
///   beginnings of one leader's log (raft's log matching). A leader of a later term has every entry
///   that was committed before (leader completeness). The index alone is not enough: a longer log
///   of an older term can end in entries that were never committed.
/// - A member **could lead** if its log is at least as long as the logs of a quorum, itself
///   included.
/// - **Any order** is safe if every member that could lead surely holds what each member knows to
///   be committed, and its log ends in the same term as the longest log. Otherwise a member could
///   be elected in a term of which the longest log already has entries, and two different entries
///   would have the same term and index.
/// - **In stages**: in a bare quorum every member must vote, so only the member with the longest
///   log can become the leader. Therefore the quorum with the longest logs starts first. The logs
///   of the others are then beginnings of the leader's log, or end in entries that were never
///   committed.
/// - A member that **cannot start** would keep a bare quorum from electing anybody. So it comes
///   last, if the others are a quorum. They lose what only its log has, and it has to be replaced,
///   as if it had no snapshot.
#[must_use]
pub fn judge(expected: usize, members: &BTreeMap<Member, Position>) -> SetJudgement {
    let contradictions = contradictions(members);
    if !contradictions.is_empty() {
        return SetJudgement::Contradicts(contradictions);
    }
    let voters = members
        .values()
        .find_map(|position| position.voters)
        .map_or(expected, |voters| voters.count);
    let quorum = quorum(voters);
    let mut all: Vec<Peer<'_>> = members
        .iter()
        .map(|(member, position)| Peer { member, position })
        .collect();
    all.sort_by_key(|peer| (Reverse(peer.position.last), peer.member));
    if all.len() < quorum {
        return SetJudgement::TooFew {
            members: members.len(),
            quorum,
        };
    }
    // A quorum has at least one member.
    let longest = all[0];
    if let Some(unsure) = not_held(longest, &all) {
        let longest = longest.member;
        return SetJudgement::Contradicts(vec![format!(
            "{unsure}, though {longest} has the longest log. There is no safe order in which to \
             start the members"
        )]);
    }
    let (able, unable): (Vec<Peer<'_>>, Vec<Peer<'_>>) =
        all.iter().partition(|peer| peer.position.can_start);
    if let Some(Peer {
        member: unable_member,
        ..
    }) = unable.first()
        && able.len() >= quorum
    {
        let (first, rest) = able.split_at(quorum);
        let why = format!(
            "etcd-manager cannot start {unable_member}, so a quorum of the others starts first"
        );
        let stages = vec![names(first), names(&[rest, &unable].concat())];
        return SetJudgement::Ordered(Order {
            stages,
            any_order: false,
            why,
        });
    }
    let could_lead = |position: &Position| {
        all.iter()
            .filter(|other| other.position.last <= position.last)
            .count()
            >= quorum
    };
    let mut leaders = all.iter().filter(|peer| could_lead(peer.position));
    let unsafe_leader = leaders
        .find_map(|leader| not_held(*leader, &all).or_else(|| of_older_term(*leader, longest)));
    SetJudgement::Ordered(match unsafe_leader {
        Some(why) => {
            let (first, rest) = all.split_at(quorum);
            Order {
                stages: vec![names(first), names(rest)],
                any_order: false,
                why,
            }
        }
        None => Order {
            stages: vec![names(&all)],
            any_order: true,
            why: why_any(&all),
        },
    })
}

/// A member of the set, with its position.
#[derive(Clone, Copy)]
struct Peer<'a> {
    member: &'a Member,
    position: &'a Position,
}

fn names(peers: &[Peer<'_>]) -> Vec<Member> {
    peers.iter().map(|peer| peer.member.clone()).collect()
}

/// Entries that some other member knows to be committed, and that this leader may lack.
fn not_held(leader: Peer<'_>, all: &[Peer<'_>]) -> Option<String> {
    let Peer {
        member: other,
        position: other_position,
    } = all
        .iter()
        .filter(|other| !surely_holds(leader.position, other.position))
        .max_by_key(|other| other.position.committed())?;
    let last = leader.position.last;
    let leader = leader.member;
    let committed = other_position.committed();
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
            other_position.committed_by()
        )
    })
}

/// Entries of the longest log that a leader of an older term would write a second time.
fn of_older_term(leader: Peer<'_>, longest: Peer<'_>) -> Option<String> {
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

fn surely_holds(leader: &Position, other: &Position) -> bool {
    let committed = other.committed();
    let of_one_history =
        leader.last.term == other.last.term || leader.last.term >= other.committed_by();
    committed == 0 || (leader.last.index >= committed && of_one_history)
}

/// Says why the order does not matter.
fn why_any(all: &[Peer<'_>]) -> String {
    let furthest = all
        .iter()
        .max_by_key(|peer| (peer.position.committed(), Reverse(peer.member)));
    let Some(Peer { member, position }) = furthest else {
        return String::new();
    };
    format!(
        "every possible leader has the {} entries that {member} knows to be committed",
        position.committed()
    )
}
