//! Watches the new member join.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::{links, text};
use jiff::SignedDuration;

use super::evidence::{Check, Evidence, is_another_voter};
use super::run::ReplacementRun;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::raft::etcdctl;
use crate::recover::action::{RecoveryAction, RecoveryPhase, StepStatus};

/// How long an attached member may take to join. etcd-manager normally needs up to two minutes.
const MAX_JOIN_TIME: SignedDuration = SignedDuration::from_mins(10);

impl ReplacementRun<'_> {
    pub(super) fn wait_until_joined(self) -> StepStatus {
        let Self { plan, observed, .. } = self;
        let mut volumes = Vec::new();
        for name in plan.lost.keys() {
            volumes.extend(plan.new_volume(observed, name));
            volumes.extend(plan.peer_volumes(observed, name));
        }
        let sampler = self.sampler(Check::Join(&self.job.id), volumes);
        let evidence = sampler.evidence()?;
        let missing: Vec<&EtcdCluster> = plan
            .lost
            .keys()
            .filter(|name| !self.has_joined(name, &evidence))
            .collect();
        if missing.is_empty() {
            return Ok(());
        }
        let deadline = self
            .phase_start(RecoveryPhase::Rejoin)
            .unwrap_or(sampler.now)
            + MAX_JOIN_TIME;
        // Only snapshots from after the deadline show that the member has missed it.
        if evidence.taken_at().is_some_and(|taken| taken >= deadline) {
            let reasons = missing
                .into_iter()
                .map(|name| self.describe_failure(name, &evidence));
            return Err(RecoveryAction::stop(Text::join(reasons, ". Also, ")));
        }
        if let Err(calls @ RecoveryAction::Call { .. }) =
            sampler.start_next_round(&evidence, deadline)
        {
            return Err(calls);
        }
        let member = &plan.member;
        Err(RecoveryAction::wait(text![
            "member {member} has not joined and caught up yet"
        ]))
    }

    fn has_joined(self, name: &EtcdCluster, evidence: &Evidence<'_>) -> bool {
        let peers = evidence.intact(&self.plan.peer_volumes(self.observed, name));
        let sample = self
            .plan
            .new_volume(self.observed, name)
            .and_then(|volume| evidence.sample(volume));
        sample.is_some_and(|sample| {
            sample.later.member_id != self.plan.lost[name].old_id && sample.has_caught_up(&peers)
        })
    }

    fn describe_failure(self, name: &EtcdCluster, evidence: &Evidence<'_>) -> Text {
        let (member, minutes) = (&self.plan.member, MAX_JOIN_TIME.as_mins());
        let mut reason = text!["member {member} has not joined {name} within {minutes} minutes"];
        let peers = evidence.intact(&self.plan.peer_volumes(self.observed, name));
        if let Some(old_id) = self.plan.lost[name].old_id
            && is_another_voter(old_id, &peers)
        {
            reason.push(text![
                ", and the others still list its old ID. Remove that ID with etcdctl for {name} on \
                 another control-plane node (",
                links::ETCDCTL_ON_NODE,
                "): ",
                etcdctl::remove_member_id(old_id)
            ]);
        }
        reason
    }
}
