//! The conditions under which a replacement is safe. The plan checks them, and the run checks them
//! again before each change.

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::{links, printable, text};

use super::evidence::Evidence;
use super::node::alive_nodes;
use super::plan::{MemberVolume, ReplacementPlan};
use super::refusal::{not_replaceable, protokube_refusal};
use crate::model::ec2::ids::EtcdCluster;
use crate::model::ec2::volume::{Volume, VolumeState, describe_failure};
use crate::model::members::sample::{Sample, most_current};
use crate::model::raft::quorum;
use crate::model::restores::in_progress::restores_in_progress;
use crate::model::store::version::EtcdSemver;
use crate::recover::observed::ObservedCluster;
use crate::recover::observed::stores::StoreSpec;
use crate::recover::points::MAIN;
use crate::recover::stores::control_file_refusals;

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
    let outages = observed.zone_outages();
    let Some(outage) = outages.first() else {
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

fn changed(reason: Text) -> Result<(), Refusal> {
    Err(Refusal::new(RefusalKind::PlanChanged, reason))
}

impl ReplacementPlan {
    /// Checks that nothing but a replacement of this member has changed the cluster since the plan.
    pub fn check_unchanged(&self, observed: &ObservedCluster) -> Result<(), Refusal> {
        check_no_restore(observed)?;
        self.check_peer_volumes(observed)?;
        self.check_own_volumes(observed)
    }

    pub(super) fn check_peer_volumes(&self, observed: &ObservedCluster) -> Result<(), Refusal> {
        for (name, peers) in &self.peers {
            let mut usable = observed.live_volumes(name);
            usable.retain(|volume| volume.state.can_be_snapshotted());
            let Some(id) = peers
                .iter()
                .find(|id| usable.iter().all(|volume| volume.id != **id))
            else {
                continue;
            };
            let mut backups = observed.snapshots.trusted().iter();
            let owner = match backups.find(|backup| backup.volume.id == *id) {
                Some(backup) => format!("member {}", backup.member_ref.member),
                None => "another member".to_owned(),
            };
            return changed(text![
                "{owner} of {name} has lost its volume {id} since the plan"
            ]);
        }
        Ok(())
    }

    pub(super) fn check_own_volumes(&self, observed: &ObservedCluster) -> Result<(), Refusal> {
        let member = &self.member;
        for (name, lost) in &self.lost {
            match (&self.new_volumes(observed, name)[..], &lost.volume) {
                ([], MemberVolume::Blank(id)) => {
                    return changed(text!["the blank volume {id} is gone"]);
                }
                ([], _) => {}
                ([volume], _) if volume.state == VolumeState::Error => {
                    return changed(describe_failure(volume).into());
                }
                ([volume], _)
                    if volume.was_created_blank() && lost.volume.old() != Some(&volume.id) => {}
                (volumes, _) => {
                    let ids = join(volumes.iter().map(|volume| &volume.id));
                    return changed(text![
                        "member {member} of {name} must have exactly one blank volume, but has {ids}"
                    ]);
                }
            }
        }
        Ok(())
    }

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
            let is_broken = |volume: &Volume| {
                evidence
                    .sample(volume)
                    .is_none_or(|sample| !sample.later.verdict.is_restorable() || sample.is_dead())
            };
            let members = observed.live_member_volumes(name);
            let broken = members
                .iter()
                .find(|live| peers.contains(&live.volume) && is_broken(live.volume));
            if is_lost && let Some(second) = broken {
                let member = printable::value(second.member);
                return Err(not_replaceable(text![
                    "member {member} of {name} is blank, damaged or unreadable too"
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
