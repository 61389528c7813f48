//! The conditions under which a replacement is safe. The plan checks them, and the run checks them
//! again before each change.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::{links, printable, text};

use super::evidence::{Evidence, Sample, most_current};
use super::node::alive_nodes;
use super::plan::ReplacementPlan;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::ec2::volume::Volume;
use crate::model::raft::quorum;
use crate::model::restores::in_progress::restores_in_progress;
use crate::model::store::version::EtcdSemver;
use crate::recover::observed::ObservedCluster;
use crate::recover::observed::stores::StoreSpec;
use crate::recover::outage::ZoneOutage;
use crate::recover::points::MAIN;
use crate::recover::stores::control_file_refusals;

pub(super) fn not_replaceable(reason: impl Into<Text>) -> Refusal {
    Refusal::new(RefusalKind::MemberNotReplaceable, reason)
}

pub(super) fn protokube_refusal() -> Refusal {
    not_replaceable("protokube runs this etcd, and only etcd-manager adds a blank member by itself")
}

pub(super) fn check_no_restore(observed: &ObservedCluster) -> Result<(), Refusal> {
    let restores = restores_in_progress(&observed.volumes);
    let cluster = &observed.cluster;
    if observed.has_open_record()
        || restores
            .iter()
            .any(|restore| restore.etcd_cluster.cluster == *cluster)
    {
        let message =
            text!["a restore or recovery of {cluster} is not finished, and takes precedence"];
        return Err(Refusal::new(RefusalKind::RestoreInProgress, message));
    }
    Ok(())
}

pub(super) fn check_zones(observed: &ObservedCluster) -> Result<(), Refusal> {
    let Some(outage) = ZoneOutage::find(observed) else {
        return Ok(());
    };
    let Volume { id, zone, .. } = outage.volume;
    let message = text![
        "{zone} may be down: EC2 reports {id} and its host as impaired. Its members come back with \
         the zone (",
        links::ZONE_LOST,
        ")"
    ];
    Err(Refusal::new(RefusalKind::ZoneImpaired, message))
}

/// Checks every store, because a new peer makes etcd-manager run any pending command.
pub(super) fn check_stores(observed: &ObservedCluster) -> Result<(), Refusal> {
    let names = observed.live_etcd_clusters();
    if let Some(refusal) = Refusal::combine(&control_file_refusals(observed, &names)) {
        return Err(refusal);
    }
    for name in &names {
        store_spec(observed, name)?;
    }
    Ok(())
}

fn store_spec<'a>(
    observed: &'a ObservedCluster,
    name: &EtcdCluster,
) -> Result<&'a StoreSpec, Refusal> {
    let refusal = |message| Refusal::new(RefusalKind::StoreNotEtcdManagers, message);
    let Some(Ok(store)) = observed.stores.get(name) else {
        return Err(refusal(text![
            "the location of etcd-manager's store is unknown, and a command that is pending there \
             would replace all data. Set the stack's Store parameter. The CLI also accepts --store, \
             or KOPS_STATE_STORE"
        ]));
    };
    let spec = store.spec.as_ref();
    spec.map_err(|reason| refusal(text!["the spec of {name} cannot be read: {reason}"]))
}

impl ReplacementPlan {
    /// Checks that etcd is in a steady state, and keeps every quorum without the node.
    pub(super) fn check_etcd(
        &self,
        observed: &ObservedCluster,
        evidence: &Evidence<'_>,
    ) -> Result<(), Refusal> {
        for name in self.peers.keys() {
            let peers = self.peer_volumes(observed, name);
            let intact = evidence.intact(&peers);
            check_steady_state(observed, name, &intact)?;

            let is_lost = self.lost.contains_key(name);
            let has_second_loss =
                intact.len() < peers.len() || intact.iter().any(|peer| peer.is_dead());
            if is_lost && has_second_loss {
                return Err(not_replaceable(text![
                    "another member of {name} is blank, damaged or unreadable too"
                ]));
            }
            if is_lost
                || name.as_str() == MAIN
                || peers.iter().any(|volume| self.is_on_node(volume))
            {
                self.check_quorum(observed, name, evidence)?;
            }
        }
        Ok(())
    }

    fn check_quorum(
        &self,
        observed: &ObservedCluster,
        name: &EtcdCluster,
        evidence: &Evidence<'_>,
    ) -> Result<(), Refusal> {
        let mut remaining = self.peer_volumes(observed, name);
        let intact = evidence.intact(&remaining);
        let log_end = intact
            .iter()
            .map(|sample| sample.later.wal_last_index)
            .max();
        let voters = most_current(&intact).and_then(|findings| findings.voters.as_ref());
        let members = observed.member_list(name).members.len();
        let needed = quorum(members.max(voters.map_or(0, Vec::len)));

        remaining.retain(|volume| !self.is_on_node(volume) && is_on_healthy_node(observed, volume));
        let is_serving = |sample: &&Sample<'_>| {
            // Kubernetes writes to `main` all the time, but the other etcd clusters can be idle.
            let is_idle = name.as_str() != MAIN
                && Some(sample.later.wal_last_index) == log_end
                && !sample.later.unstartable
                && !sample.later.full;
            let is_voter = voters
                .zip(sample.later.member_id)
                .is_some_and(|(voters, id)| voters.contains(&id));
            is_voter && (sample.is_advancing() || is_idle)
        };
        let serving = evidence
            .intact(&remaining)
            .iter()
            .filter(is_serving)
            .count();
        if serving >= needed {
            return Ok(());
        }
        let member = &self.member;
        let message = text![
            "{name} needs {needed} working members besides the node of member {member}, but \
             temporary snapshots show {serving}. Do not stop any node until that is fixed"
        ];
        Err(Refusal::new(RefusalKind::QuorumAtRisk, message))
    }

    /// Checks that etcd lists the members that etcd-manager expects. Otherwise it may remove the old
    /// ID and never add a new one. The replacement itself changes the list, so this holds only before.
    pub(super) fn check_membership(
        &self,
        observed: &ObservedCluster,
        evidence: &Evidence<'_>,
    ) -> Result<(), Refusal> {
        for name in self.lost.keys() {
            let peers = evidence.intact(&self.peer_volumes(observed, name));
            let current = most_current(&peers);
            if current.is_some_and(|findings| findings.has_learner) {
                return Err(not_replaceable(text![
                    "{name} has a learner, so etcd-manager would never add the new member. Remove \
                     the learner first"
                ]));
            }
            let voters = current
                .and_then(|findings| findings.voters.as_deref())
                .unwrap_or_default();
            let lists_peers = peers
                .iter()
                .all(|peer| peer.later.member_id.is_some_and(|id| voters.contains(&id)));
            let expected = store_spec(observed, name)?.members;
            let (voters, members) = (voters.len(), peers.len() + 1);
            // The lost member is the only voter that may be absent.
            if !lists_peers || members != expected || voters > expected {
                return Err(not_replaceable(text![
                    "the membership of {name} is changing: its spec has {expected} members, its \
                     volumes' tags list {members}, and etcd has {voters} voters"
                ]));
            }
        }
        Ok(())
    }
}

fn is_on_healthy_node(observed: &ObservedCluster, volume: &Volume) -> bool {
    let impairment = observed
        .status_checks
        .member_impairment(volume, &observed.volumes);
    impairment.is_none()
        && observed.health_signals().is_on_running_node(volume)
        && alive_nodes(observed).any(|node| volume.attached_to.contains(&node.id))
}

/// Checks that etcd-manager runs these members, and is neither upgrading nor restoring them.
fn check_steady_state(
    observed: &ObservedCluster,
    name: &EtcdCluster,
    members: &[Sample<'_>],
) -> Result<(), Refusal> {
    let wanted = &store_spec(observed, name)?.etcd_version;
    let minor = |version: &str| EtcdSemver::parse(version).map(EtcdSemver::minor);
    for Sample { later, .. } in members {
        if later.layout == Some(Layout::Protokube) {
            return Err(protokube_refusal());
        }
        if later.quarantined {
            return Err(not_replaceable(text![
                "etcd-manager has quarantined {name}, as it does during an upgrade or restore"
            ]));
        }
        let mut versions = later.etcd_version.iter().chain(&later.version_to_start);
        if let Some(version) = versions.find(|version| minor(version) != minor(wanted)) {
            let (version, wanted) = (printable::value(version), printable::value(wanted));
            return Err(not_replaceable(text![
                "{name} runs etcd {version}, but its spec asks for {wanted}"
            ]));
        }
    }
    Ok(())
}
