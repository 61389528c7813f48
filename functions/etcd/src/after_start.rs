//! Conditions under which etcd would refuse to work after its start, or would change something. The
//! files may be sound, but the operator would still have an etcd that does not serve.

use crate::examined::EtcdMember;
use crate::problems::Problems;
use crate::store::{Alarm, ConfState, Store};
use crate::version::V3_6;

/// Judges the alarms and the members in the database as etcd would.
pub(crate) fn judge(store: &Store, own: u64, problems: &mut Problems) {
    for alarm in &store.alarms {
        judge_alarm(*alarm, own, problems);
    }
    // In the first seconds of a cluster's life, its members may only be in the log.
    let Some(version) = store.version else { return };
    if store.members.is_empty() {
        let what = "the db has no members: etcd 3.6 would panic, and since 3.7 there would never \
                    be a leader";
        if version >= V3_6 {
            problems.corrupt(what);
        } else {
            problems.degraded(format!("{what}; etcd up to 3.5 starts"));
        }
    }
    let raft = store
        .conf_state
        .as_ref()
        .and_then(|raft| raft.as_ref().ok());
    judge_members(store, raft.filter(|raft| raft.names(own)), problems);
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
fn judge_members(store: &Store, raft: Option<&ConfState>, problems: &mut Problems) {
    let ids = |wanted: &dyn Fn(&EtcdMember) -> bool| {
        let ids: Vec<String> = store
            .members
            .iter()
            .filter(|one| wanted(one))
            .map(|one| format!("{:x}", one.id))
            .collect();
        (!ids.is_empty()).then(|| ids.join(", "))
    };
    let is_gone = |id: u64| store.removed.contains(&id) || raft.is_some_and(|raft| !raft.names(id));
    if let Some(removed) = ids(&|one| is_gone(one.id)) {
        problems.degraded(format!(
            "these removed members are still listed: {removed}. etcd 3.6 would count them again. \
             First start an etcd 3.5 with it, at least 3.5.26 (etcd-io/etcd#20967)"
        ));
    }
    let has_a_vote = |id: u64| raft.is_some_and(|raft| raft.voters().contains(&id));
    if let Some(learners) = ids(&|one| one.is_learner && has_a_vote(one.id)) {
        problems.degraded(format!(
            "these voting members are listed as learners: {learners}. etcd 3.6 would take away \
             their votes. First start an etcd 3.5 with it, at least 3.5.20 (etcd-io/etcd#19557)"
        ));
    }
}

#[cfg(test)]
mod tests;
