//! Detects members that cannot belong to the same etcd cluster or share the same history.

use std::collections::{BTreeMap, BTreeSet};

use super::position::{RaftPosition, Voters, quorum};
use crate::model::ec2::ids::Member;

/// Returns one message per contradiction between the members. Unknown values are not compared.
pub(super) fn find_contradictions(members: &BTreeMap<Member, RaftPosition>) -> Vec<String> {
    let mut messages = Vec::new();
    for (member, position) in members {
        if let Some(contradiction) = check_self_consistency(position) {
            messages.push(format!("{member}{contradiction}"));
        }
    }
    messages.extend(check_cluster_ids(members));
    messages.extend(check_duplicate_ids(members));
    messages.extend(check_voters(members));
    // Revisions of different etcd clusters cannot be compared.
    if messages.is_empty() {
        messages.extend(check_revisions(members));
    }
    messages
}

/// Describes an inconsistency within one member's position, worded to follow the member's name.
fn check_self_consistency(position: &RaftPosition) -> Option<String> {
    let RaftPosition {
        last, term, commit, ..
    } = position;
    if commit > &last.index {
        return Some(format!(
            " has commit index {commit}, but its own log ends at {}",
            last.index
        ));
    }
    // The last entry's term can exceed the member's own term if the member crashed after writing
    // the entry but before saving the new term. The member could then be elected in that entry's
    // term, which already had another leader.
    if last.term > *term {
        return Some(format!(
            "'s log ends in term {}, but the member is still in term {term}",
            last.term
        ));
    }
    None
}

/// Returns whether a member can start without the others. It cannot if its database is ahead of its
/// log, which can happen on a follower because etcd applies entries while still saving them
/// (`raft.go`, `raftNode.start`). Unless a leader resends the entries that the log lacks, new
/// entries would reuse their indexes, and etcd would skip those as already applied.
pub(crate) fn can_start_alone(position: &RaftPosition) -> bool {
    position.committed_index() <= position.last.index && check_self_consistency(position).is_none()
}

/// Returns a message if the members' cluster IDs differ. IDs are shown in hexadecimal, as etcd
/// prints them.
fn check_cluster_ids(members: &BTreeMap<Member, RaftPosition>) -> Option<String> {
    let ids: BTreeSet<u64> = members
        .values()
        .filter_map(|position| position.cluster)
        .collect();
    if ids.len() <= 1 {
        return None;
    }
    let mut listed = Vec::new();
    for (member, position) in members {
        if let Some(id) = position.cluster {
            listed.push(format!("{member} {id:x}"));
        }
    }
    Some(format!(
        "the members have different cluster ids: {} (one may have been recreated on a blank \
         volume)",
        listed.join(", ")
    ))
}

/// Returns one message for each duplicated member ID.
fn check_duplicate_ids(members: &BTreeMap<Member, RaftPosition>) -> Vec<String> {
    let mut by_id: BTreeMap<u64, Vec<&str>> = BTreeMap::new();
    for (member, position) in members {
        if let Some(id) = position.member {
            by_id.entry(id).or_default().push(member.as_str());
        }
    }
    let mut messages = Vec::new();
    for (id, names) in by_id {
        if names.len() > 1 {
            messages.push(format!(
                "{} have the same member id {id:x}: they hold one member's data",
                names.join(" and ")
            ));
        }
    }
    messages
}

/// Checks that the databases' voter lists match each other and the members present.
fn check_voters(members: &BTreeMap<Member, RaftPosition>) -> Option<String> {
    let mut voters = members
        .iter()
        .filter_map(|(member, position)| Some((member, position.voters?)));
    let (first, first_voters) = voters.next()?;
    if let Some((other, other_voters)) = voters.find(|(_, voters)| *voters != first_voters) {
        return Some(format!(
            "{first} and {other} list different voting members ({} and {} of them). Was the \
             membership being changed?",
            first_voters.count, other_voters.count
        ));
    }
    if members.len() > first_voters.count {
        return Some(format!(
            "there are {} members, but their databases list only {} voting members",
            members.len(),
            first_voters.count
        ));
    }
    let ids: Vec<u64> = members
        .values()
        .filter_map(|position| position.member)
        .collect();
    let all_are_known = ids.len() == members.len() && ids.len() == first_voters.count;
    if all_are_known && Voters::from_ids(ids) != first_voters {
        return Some("the members are not the voting members that their databases list".to_owned());
    }
    None
}

/// Reports databases that cannot be states of the same history. Comparing neighbors in index order
/// is sufficient, because the rule is transitive.
fn check_revisions(members: &BTreeMap<Member, RaftPosition>) -> Vec<String> {
    let mut databases = Vec::new();
    for (member, position) in members {
        if let Some(applied) = AppliedState::from_position(position) {
            databases.push((applied, member));
        }
    }
    databases.sort();

    let mut messages = Vec::new();
    for pair in databases.windows(2) {
        if let [(behind, first), (ahead, second)] = pair
            && !behind.can_advance_to(*ahead)
        {
            messages.push(format!(
                "the databases of {first} and {second} have diverged: {first} has revision {} at \
                 index {}, {second} has revision {} at index {}, but an entry raises the revision \
                 by at most one",
                behind.revision, behind.index, ahead.revision, ahead.index
            ));
        }
    }
    messages
}

/// Returns whether two members' databases can be states of the same history. Unknown values are not
/// compared.
pub(super) fn can_share_history(first: &RaftPosition, second: &RaftPosition) -> bool {
    let (Some(first), Some(second)) = (
        AppliedState::from_position(first),
        AppliedState::from_position(second),
    ) else {
        return true;
    };
    let behind = first.min(second);
    let ahead = first.max(second);
    behind.can_advance_to(ahead)
}

/// Returns whether a member's revision contradicts a quorum of the same etcd cluster. `point` holds
/// all known positions in its recovery point.
pub(crate) fn has_diverged(member: &RaftPosition, point: &[RaftPosition]) -> bool {
    let (Some(_), Some(voters)) = (member.cluster, member.voters) else {
        return false;
    };
    let outvoting: Vec<&RaftPosition> = point
        .iter()
        .filter(|peer| peer.cluster == member.cluster && peer.voters == member.voters)
        .filter(|peer| check_self_consistency(peer).is_none() && !can_share_history(member, peer))
        .collect();
    let peers_agree = outvoting
        .iter()
        .all(|peer| outvoting.iter().all(|other| can_share_history(peer, other)));
    // protokube gives an empty etcd the same IDs as before. A member with more revisions may be its
    // only survivor, unless its log is within a peer's current term.
    let is_comparable = outvoting.iter().any(|peer| {
        member.revision <= peer.revision
            || (member.last.term == peer.last.term && member.last <= peer.last)
    });
    outvoting.len() >= quorum(voters.count)
        && peers_agree
        && is_comparable
        && check_self_consistency(member).is_none()
}

/// A database's applied index and revision, ordered by index first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct AppliedState {
    index: u64,
    revision: i64,
}

impl AppliedState {
    fn from_position(position: &RaftPosition) -> Option<Self> {
        Some(Self {
            index: position.index?,
            revision: position.revision?,
        })
    }

    /// Returns whether applying more entries could turn this database into `ahead`, whose index
    /// must not be lower.
    ///
    /// Each entry raises the revision by at most one, so the revision difference must be between
    /// zero and the index difference (etcd-io/etcd#13766, #14211).
    fn can_advance_to(self, ahead: Self) -> bool {
        let entries = i128::from(ahead.index - self.index);
        let revisions = i128::from(ahead.revision) - i128::from(self.revision);
        (0..=entries).contains(&revisions)
    }
}
