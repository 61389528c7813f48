//! Conditions under which etcd would refuse to work after its start, or would change something. The
//! files may be sound, but the operator would still have an etcd that does not serve.

use crate::examined::EtcdMember;
use crate::problems::Problems;
use crate::store::{Alarm, ConfState, DatabaseFacts};
use crate::version::{V3_4, V3_6};

/// Judges the alarms and the members in the database as etcd would.
pub(crate) fn judge(store: &DatabaseFacts, own: u64, problems: &mut Problems) {
    for alarm in &store.alarms {
        judge_alarm(*alarm, own, problems);
    }
    // In the first seconds of a cluster's life, its members may only be in the log.
    let Some(version) = store.version else { return };
    // These versions read their members from the v2 store, and are several upgrades away from 3.6.
    if version < V3_4 {
        return;
    }
    if store.members.is_empty() {
        let what = "the db has no members: etcd 3.6 would panic, and since 3.7 there would never \
                    be a leader";
        if version >= V3_6 {
            problems.corrupt(what);
        } else {
            problems.degraded(format!("{what}; etcd up to 3.5 starts"));
        }
    }
    let raft = match &store.conf_state {
        Some(Ok(raft)) if raft.names(own) => Some(raft),
        _ => None,
    };
    judge_members(store, raft, problems);
}

/// etcd reads the alarms when it starts, and then refuses requests as before (`v3alarm`,
/// `newApplierV3Corrupt`, `newApplierV3Capped`).
fn judge_alarm(alarm: Alarm, own: u64, problems: &mut Problems) {
    match alarm {
        Alarm::NoSpace(member) => problems.degraded(format!(
            "the alarm NOSPACE is set for member {member:x}: etcd accepts no writes until you \
             compact and defragment it, and run `etcdctl alarm disarm`"
        )),
        Alarm::Corrupt(member) if member == own => {
            problems.corrupt(
                "the alarm CORRUPT is set: etcd itself found that this member's data differ from \
                 the others'",
            );
        }
        Alarm::Corrupt(member) => problems.degraded(format!(
            "the alarm CORRUPT is set for member {member:x}: etcd serves nobody until you run \
             `etcdctl alarm disarm`. Replace that member"
        )),
        Alarm::Other(member) => {
            problems.degraded(format!("an unknown alarm is set for member {member:x}"));
        }
    }
}

/// Up to 3.5, raft's list of members counts and etcd's own is not read. Since 3.6, etcd's own list
/// counts. `etcdutl snapshot restore` makes a new list of its own, and leaves raft's list as it
/// was. If raft's list does not contain the member itself, it says nothing, and `raft` is `None`.
fn judge_members(store: &DatabaseFacts, raft: Option<&ConfState>, problems: &mut Problems) {
    let is_removed = |member: &EtcdMember| {
        store.removed.contains(&member.id) || raft.is_some_and(|raft| !raft.names(member.id))
    };
    if let Some(removed) = member_ids(store, is_removed) {
        problems.degraded(format!(
            "these removed members are still listed: {removed}. etcd 3.6 would count them again. \
             First start an etcd 3.5 with it, at least 3.5.26 (etcd-io/etcd#20967)"
        ));
    }
    let is_voting_learner = |member: &EtcdMember| {
        member.is_learner && raft.is_some_and(|raft| raft.voters().contains(&member.id))
    };
    if let Some(learners) = member_ids(store, is_voting_learner) {
        problems.degraded(format!(
            "these voting members are listed as learners: {learners}. etcd 3.6 would take away \
             their votes. First start an etcd 3.5 with it, at least 3.5.20 (etcd-io/etcd#19557)"
        ));
    }
}

/// The ids of the wanted members, for a message. `None` if there are none.
fn member_ids(store: &DatabaseFacts, is_wanted: impl Fn(&EtcdMember) -> bool) -> Option<String> {
    let mut ids = Vec::new();
    for member in &store.members {
        if is_wanted(member) {
            ids.push(format!("{:x}", member.id));
        }
    }
    if ids.is_empty() {
        return None;
    }
    Some(ids.join(", "))
}

#[cfg(test)]
mod tests;
