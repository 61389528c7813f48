//! Finds contradictions: members that cannot be of one etcd cluster, or do not share one history.

use std::collections::{BTreeMap, BTreeSet};

use super::position::{Position, Voters};
use crate::model::ec2::ids::Member;

/// One sentence for each contradiction. Unknown values are not compared.
pub(super) fn contradictions(members: &BTreeMap<Member, Position>) -> Vec<String> {
    let alone = |(member, position): (&Member, &Position)| {
        Some(format!("{member}{}", contradicts_itself(position)?))
    };
    let mut found: Vec<String> = members.iter().filter_map(alone).collect();
    found.extend(different(
        members,
        "have different cluster ids",
        |position| position.cluster,
    ));
    found.extend(same_member(members));
    found.extend(membership(members));
    // Revisions of different etcd clusters cannot be compared.
    if found.is_empty() {
        found.extend(revisions(members));
    }
    found
}

/// A contradiction within one member, as the words that follow its name.
fn contradicts_itself(position: &Position) -> Option<String> {
    let Position {
        last, term, commit, ..
    } = position;
    if commit > &last.index {
        return Some(format!(
            " knows {commit} to be committed, but its own log ends at {}",
            last.index
        ));
    }
    // This happens if the member crashed between the two writes. It could then be elected in the
    // term of its own last entry, which had another leader.
    (last.term > *term).then(|| {
        format!(
            "'s log ends in term {}, but the member is still in term {term}",
            last.term
        )
    })
}

/// Whether a member can start without the others. A follower's database can be ahead of its log,
/// because etcd applies entries while it saves them (`raft.go`, `raftNode.start`). Without a leader
/// that sends them again, etcd would skip the next entries with the same indexes.
pub(super) fn can_start_alone(position: &Position) -> bool {
    position.committed() <= position.last.index && contradicts_itself(position).is_none()
}

/// Compares ids that should be equal. They are printed in hexadecimal digits, as etcd prints them.
fn different(
    members: &BTreeMap<Member, Position>,
    what: &str,
    id: impl Fn(&Position) -> Option<u64>,
) -> Option<String> {
    let ids: BTreeSet<u64> = members.values().filter_map(&id).collect();
    let said =
        |(member, position): (&Member, &Position)| Some(format!("{member} {:x}", id(position)?));
    let said = members
        .iter()
        .filter_map(said)
        .collect::<Vec<_>>()
        .join(", ");
    (ids.len() > 1).then(|| {
        format!("the members {what}: {said}. Was one of them created anew, on a blank volume?")
    })
}

fn same_member(members: &BTreeMap<Member, Position>) -> Vec<String> {
    let mut by_id: BTreeMap<u64, Vec<&str>> = BTreeMap::new();
    for (member, position) in members {
        if let Some(id) = position.member {
            by_id.entry(id).or_default().push(member.as_str());
        }
    }
    let twice = by_id.into_iter().filter(|(_, members)| members.len() > 1);
    twice
        .map(|(id, members)| {
            format!(
                "{} have the same member id {id:x}: they hold one member's data",
                members.join(" and ")
            )
        })
        .collect()
}

/// Compares the lists of voters in the databases with each other, and with the members that are
/// there.
fn membership(members: &BTreeMap<Member, Position>) -> Option<String> {
    let mut voters = members
        .iter()
        .filter_map(|(member, position)| Some((member, position.voters?)));
    let (first, of_first) = voters.next()?;
    if let Some((other, of_other)) = voters.find(|(_, voters)| *voters != of_first) {
        return Some(format!(
            "{first} and {other} list different voting members ({} and {} of them). Was the \
             membership being changed?",
            of_first.count, of_other.count
        ));
    }
    if members.len() > of_first.count {
        return Some(format!(
            "there are {} members, but their databases list only {} voting members",
            members.len(),
            of_first.count
        ));
    }
    let ids: Vec<u64> = members
        .values()
        .filter_map(|position| position.member)
        .collect();
    let all_are_known = ids.len() == members.len() && ids.len() == of_first.count;
    let differ = all_are_known && Voters::of(ids) != of_first;
    differ.then(|| "the members are not the voting members that their databases list".to_owned())
}

/// Finds databases that cannot be two states of one history. It compares neighbours in the order of
/// their indexes; that is enough, because the rule is additive.
fn revisions(members: &BTreeMap<Member, Position>) -> Vec<String> {
    let known = |(member, position)| Some((applied(position)?, member));
    let mut known: Vec<((u64, i64), &Member)> = members.iter().filter_map(known).collect();
    known.sort();
    let differ = |pair: &[((u64, i64), &Member)]| {
        let [(behind, one), (ahead, other)] = pair else {
            return None;
        };
        let ((index, revision), (further, greater)) = (behind, ahead);
        (!is_possible(*behind, *ahead)).then(|| {
            format!(
                "the databases of {one} and {other} are not from one history: {one} has revision \
                 {revision} at index {index}, {other} has revision {greater} at index {further}, \
                 but an entry raises the revision by at most one"
            )
        })
    };
    known.windows(2).filter_map(differ).collect()
}

/// Whether the databases of two members can be two states of one history. Unknown values are not
/// compared.
pub(super) fn can_be_of_one_history(one: &Position, other: &Position) -> bool {
    applied(one)
        .zip(applied(other))
        .is_none_or(|(one, other)| is_possible(one.min(other), one.max(other)))
}

/// The index up to which a database has applied the log, and its revision.
fn applied(position: &Position) -> Option<(u64, i64)> {
    Some((position.index?, position.revision?))
}

/// An entry raises the revision by at most one. So a database that has applied more entries has at
/// least the other one's revision, and at most as many more revisions as it has more entries
/// (etcd-io/etcd#13766, #14211).
fn is_possible((index, revision): (u64, i64), (further, greater): (u64, i64)) -> bool {
    let (entries, revisions) = (further - index, i128::from(greater) - i128::from(revision));
    (0..=i128::from(entries)).contains(&revisions)
}
