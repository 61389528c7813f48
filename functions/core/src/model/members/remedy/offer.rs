//! Decides when to offer `recover`'s `replace_member` before the manual steps.
//!
//! The offer only leads to a plan, which checks the stores, the node and fresh snapshots. The rule
//! here avoids the refusals that a listing can foresee.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::recover::Recover;
use etcd_backup_contract::status::Need;
use etcd_backup_contract::text;

use super::shared_nodes::{SharedNodes, loses_quorum};
use crate::model::ec2::commands;
use crate::model::ec2::ids::{Cluster, Member};
use crate::model::members::assessment::MembershipHealth;
use crate::model::members::fault::HealthFault;
use crate::model::members::quorum_state::QuorumState;
use crate::model::raft::etcdctl::EtcdctlVersion;
use crate::model::raft::quorum;
use crate::model::trial;

pub(crate) fn replace_member_offer(cluster: &Cluster, member: &Member) -> Text {
    let recover = Recover {
        replace_member: Some(member.to_string()),
        ..commands::recover(cluster)
    };
    text!["To plan an automatic replacement, ", recover]
}

impl SharedNodes<'_> {
    /// Returns the sentence that offers to replace the target's lost or damaged member, if that
    /// applies.
    pub(crate) fn replacement_offer(&self) -> Option<Text> {
        let cluster = &self.target.etcd_cluster.cluster;
        let member = self.target.replaceable_member()?;
        let repair = self.target.repair();
        if self.target.signals.is_recover_off
            || trial::is_trial_cluster(cluster.as_str())
            || self.find_prerequisite(&repair).is_some()
        {
            return None;
        }
        for health in &self.etcd_clusters {
            let is_gone = health.member_list.volumes.is_empty() && !health.etcd_cluster.is_main();
            if !is_gone && (loses_quorum(health, &repair) || !health.allows_replacing(&member)) {
                return None;
            }
        }
        Some(replace_member_offer(cluster, &member))
    }

    /// Adds the offer, if there is one, to the first of the target's manual steps. That step has
    /// the diagnosis, and is the one that summaries quote.
    pub(crate) fn with_replacement_offer(&self, mut steps: Vec<Text>) -> Vec<Text> {
        if let [diagnosis, first_manual, ..] = &mut steps[..]
            && let Some(offer) = self.replacement_offer()
        {
            diagnosis.push(text![". ", offer]);
            *first_manual = text![
                "To replace the member manually instead, follow the remaining steps. ",
                &*first_manual
            ];
        }
        steps
    }
}

impl MembershipHealth<'_> {
    fn lost_or_unable_to_start(&self) -> BTreeSet<Member> {
        &self.lost_members() | &self.unable_to_start()
    }

    /// Returns a member that still needs a blank volume or a new node, if etcd-manager would then
    /// add it.
    fn replaceable_member(&self) -> Option<Member> {
        let member = self.lost_or_unable_to_start().pop_first()?;
        let history = &self.history;
        if !matches!(self.need()?, Need::Rejoin | Need::Repair) || history.is_added(&member) {
            return None;
        }
        if history.layout == Some(Layout::Protokube) || self.etcdctl != EtcdctlVersion::Current {
            return None;
        }
        let is_on_new_volume = history.not_joined.contains(&member)
            || self
                .member_loss()
                .is_some_and(|lost| lost.may_have_joined())
            || self.faults().any(|fault| self.may_be_unsynced(fault));
        (!is_on_new_volume).then_some(member)
    }

    fn allows_replacing(&self, member: &Member) -> bool {
        let broken = self.lost_or_unable_to_start();
        let is_one_of_several = broken.contains(member) && broken.len() > 1;
        let may_be_joining = self.unable_to_start().contains(member)
            && self.history.recently_attached.contains(member);
        let volumes = &self.member_list.volumes;
        let has_duplicate_volume =
            broken.contains(member) && volumes.len() > self.filter_by_volume(|_| true).len();
        self.quorum() == QuorumState::Available
            && !may_be_joining
            && !has_duplicate_volume
            && self.serving().len() >= self.quorum_size().max(quorum(self.states.len()))
            && !is_one_of_several
            && !self.has_stranded_nodes()
            && !self.faults().any(HealthFault::suggests_zone_outage)
    }
}
