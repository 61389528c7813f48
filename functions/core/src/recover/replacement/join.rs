//! Watches the new member join, and the other members keep their quorum meanwhile.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::findings::EtcdId;
use etcd_backup_contract::{links, text};
use jiff::{SignedDuration, Timestamp};

use super::context::ReplacementRun;
use super::evidence::{Check, Evidence, Sampler};
use crate::model::ec2::ids::EtcdCluster;
use crate::model::ec2::volume::Volume;
use crate::model::members::MembershipHealth;
use crate::model::members::sample::other_voters;
use crate::model::raft::etcdctl;
use crate::recover::action::{RecoveryAction, RecoveryPhase, StepStatus};
use crate::recover::points::MAIN;

/// How long an attached member may take to join. etcd-manager normally needs up to two minutes.
const MAX_JOIN_TIME: SignedDuration = SignedDuration::from_mins(10);
/// How long a node may boot before the peers are checked again.
const FIRST_CHECK_DELAY: SignedDuration = SignedDuration::from_mins(1);

impl<'a> ReplacementRun<'a> {
    /// Returns `main` and the etcd clusters that the member has to join.
    fn watched_clusters(self) -> impl Iterator<Item = &'a EtcdCluster> {
        let names = self.plan.peers.keys();
        names.filter(|name| name.as_str() == MAIN || self.plan.lost.contains_key(*name))
    }

    fn watcher(self, check: Check<'a>) -> Sampler<'a> {
        let volumes = self
            .watched_clusters()
            .flat_map(|name| self.observed.member_volumes(name));
        self.sampler(check, volumes.collect())
    }

    fn find_outage(self) -> Option<MembershipHealth<'a>> {
        self.watched_clusters()
            .map(|name| self.observed.assess_members(name))
            .find(|health| health.confirmed_outage.is_some())
    }

    fn stop_without_quorum(self, evidence: &Evidence<'_>) -> StepStatus {
        if let Some(outage) = self.find_outage() {
            // The remedy depends on whether the members that have stopped are damaged.
            evidence.read_halted(
                self.observed,
                &self
                    .plan
                    .peer_volumes(self.observed, &outage.etcd_cluster.name),
            )?;
            return Err(RecoveryAction::stop("no member can join without a quorum"));
        }
        Ok(())
    }

    /// Ends the run after another member has lost its volume. Unless the listing already proves an
    /// outage, new snapshots must first show whether the replaced member keeps the quorum.
    pub(super) fn end_after_second_loss(self, loss: Refusal) -> StepStatus {
        let has_too_few_volumes = self.find_outage().is_some_and(|health| {
            health.needs_recovery() && !health.has_quorum_on(Volume::is_attached)
        });
        if !has_too_few_volumes {
            let evidence = self.watcher(Check::SecondLoss(&self.job.id)).evidence()?;
            let has_joined = self
                .plan
                .lost
                .keys()
                .all(|name| self.has_joined(name, &evidence));
            if has_joined && self.find_outage().is_none() {
                return Ok(());
            }
        }
        Err(RecoveryAction::stop(loss.message))
    }

    pub(super) fn wait_until_attached(self) -> StepStatus {
        let Some(Volume { id, .. }) = self.new_volumes().find(|volume| !volume.is_attached())
        else {
            return Ok(());
        };
        let since = self.phase_start(RecoveryPhase::Attach).unwrap_or(self.now);
        if self.now.duration_since(since) >= FIRST_CHECK_DELAY {
            let sampler = self.watcher(Check::Attach(&self.job.id));
            let evidence = sampler.evidence()?;
            self.stop_without_quorum(&evidence)?;
            sampler.start_next_round(&evidence, Timestamp::MAX)?;
        }
        Err(RecoveryAction::wait(text!["no node has attached {id} yet"]))
    }

    pub(super) fn wait_until_joined(self) -> StepStatus {
        let plan = self.plan;
        let sampler = self.watcher(Check::Join(&self.job.id));
        let evidence = sampler.evidence()?;
        self.stop_without_quorum(&evidence)?;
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
            // Members that seemed idle may have crashed.
            for name in &missing {
                evidence.read_halted(self.observed, &plan.peer_volumes(self.observed, name))?;
            }
            let reasons = missing
                .into_iter()
                .map(|name| self.describe_failure(name, &evidence));
            return Err(RecoveryAction::stop(Text::join(reasons, ". Also, ")));
        }
        sampler.start_next_round(&evidence, deadline)?;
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

    /// Returns the ID that keeps the member from joining.
    fn blocking_id(self, name: &EtcdCluster, evidence: &Evidence<'_>) -> Option<EtcdId> {
        // The new volume is included, so that the ID on it is never removed.
        let members = evidence.intact(&self.observed.member_volumes(name));
        let listed = other_voters(&members);
        if let Some(id) = self.plan.lost[name].old_id
            && listed.contains(&id)
        {
            return Some(id);
        }
        // No backup may have the ID. It is not a new one if etcd has never started on the volume,
        // and the voters have not just changed.
        let own = evidence.sample(self.plan.new_volume(self.observed, name)?)?;
        let is_unused = own.later.layout.is_none()
            && members.len() == self.plan.peers[name].len()
            && members
                .iter()
                .all(|peer| peer.earlier.voters == peer.later.voters);
        match listed[..] {
            [id] if is_unused => Some(id),
            _ => None,
        }
    }

    fn describe_failure(self, name: &EtcdCluster, evidence: &Evidence<'_>) -> Text {
        let (member, minutes) = (&self.plan.member, MAX_JOIN_TIME.as_mins());
        let mut reason = text!["member {member} has not joined {name} within {minutes} minutes"];
        if let Some(old_id) = self.blocking_id(name, evidence) {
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
