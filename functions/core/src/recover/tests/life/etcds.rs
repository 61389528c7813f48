//! The simulated ground truth for etcd: running members, voters, and the writes on each disk.
//!
//! Elections and quorums follow the Raft paper. While there is a quorum, etcd-manager lets members
//! in the spec join on blank volumes with new IDs, and removes members that are no longer in the
//! spec (`pkg/controller/controller.go`). It starts nothing on blank volumes alone, because the
//! store has its marker.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::findings::{EtcdId, Findings, Layout};
use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::position::Ancestry;

use crate::model::ec2::ids::VolumeId;
use crate::recover::tests::simulation::{RecoverySimulation, etcd_name, zone_member};

/// The sequence number of an acknowledged write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::recover::tests) struct WriteId(u64);

/// Returns the last write on a disk. It is stored in a field that no decision reads, so that
/// snapshots and restored volumes carry it along.
pub(in crate::recover::tests) fn last_write(disk: &Findings) -> Option<WriteId> {
    disk.db_bytes.map(WriteId)
}

pub(super) const ETCD_2: &str = "2.2";

/// Returns the findings that `verify` would report for a disk. etcd 2 has no database, so the
/// fields read from one are cleared.
fn visible_findings(disk: &Findings) -> Findings {
    let mut findings = disk.clone();
    if findings.etcd_version.as_deref() == Some(ETCD_2) {
        (
            findings.revision,
            findings.consistent_index,
            findings.voters,
        ) = (None, None, None);
    }
    findings
}

const LEAF_DAMAGE: &str = "a leaf page is zeroed";

/// Damages a disk in a way that only a deep read finds.
pub(in crate::recover::tests) fn damage_leaf_page(disk: &mut Findings) {
    disk.verdict = Verdict::Corrupt;
    disk.reason = Some(LEAF_DAMAGE.to_owned());
}

pub(in crate::recover::tests) fn read_disk(disk: &Findings, is_deep: bool) -> Findings {
    let mut findings = visible_findings(disk);
    if !is_deep && disk.reason.as_deref() == Some(LEAF_DAMAGE) {
        (findings.verdict, findings.reason) = (Verdict::Ok, None);
    }
    findings
}

pub(in crate::recover::tests) fn blank_disk() -> Findings {
    Findings {
        verdict: Verdict::Corrupt,
        ..Findings::default()
    }
}

#[derive(Debug, Clone, Default)]
pub(in crate::recover::tests) struct EtcdSimulator {
    /// Each write's predecessor in its log.
    predecessors: BTreeMap<WriteId, Option<WriteId>>,
    /// The member name for each current or former ID.
    pub(super) names: BTreeMap<EtcdId, String>,
    /// The last write of each etcd cluster.
    pub(in crate::recover::tests) last_writes: BTreeMap<String, WriteId>,
    /// The volumes of the members that accept writes, by etcd cluster. Empty without a quorum.
    pub(in crate::recover::tests) serving: BTreeMap<String, Vec<VolumeId>>,
    /// Damaged volumes on which etcd keeps running until the node terminates.
    pub(in crate::recover::tests) latent_damage: BTreeSet<VolumeId>,
    /// Intact volumes on which etcd stays stopped until the node is repaired or replaced.
    pub(in crate::recover::tests) hung: BTreeSet<VolumeId>,
    /// The number of steps before a membership change of `main` pauses. Each step removes, adds or
    /// starts one member.
    pub(super) steps_left: Option<usize>,
    /// Whether a member joins only after the operator has removed its old id, as before
    /// etcd-manager v3.0.20260531.
    pub(in crate::recover::tests) keeps_old_ids: bool,
    /// Blank volumes whose members are voters already, and have not started.
    added: BTreeMap<VolumeId, EtcdId>,
}

impl EtcdSimulator {
    /// Iterates backward over the log that ends with `last`.
    pub(super) fn log(&self, last: WriteId) -> impl Iterator<Item = WriteId> {
        std::iter::successors(Some(last), |later| self.predecessors[later])
    }

    /// Iterates over all writes in the order in which they were made, each with its predecessor.
    pub(super) fn writes(&self) -> impl Iterator<Item = (WriteId, Option<WriteId>)> {
        self.predecessors
            .iter()
            .map(|(write, predecessor)| (*write, *predecessor))
    }

    /// Exchanges the writes and IDs, which the regions of a simulation have in common.
    pub(super) fn swap_writes(&mut self, other: &mut Self) {
        std::mem::swap(&mut self.predecessors, &mut other.predecessors);
        std::mem::swap(&mut self.names, &mut other.names);
    }

    pub(super) fn first_write(&self, last: WriteId) -> WriteId {
        self.log(last).last().unwrap()
    }

    /// Returns whether the log ending with `last` contains `write`.
    pub(in crate::recover::tests) fn log_contains(&self, last: WriteId, write: WriteId) -> bool {
        self.log(last).any(|logged| logged == write)
    }

    pub(in crate::recover::tests) fn ancestry(
        &self,
        earlier: &Findings,
        later: &Findings,
    ) -> Ancestry {
        match (last_write(earlier), last_write(later)) {
            (Some(earlier), Some(later)) if self.log_contains(later, earlier) => Ancestry::Ancestor,
            _ => Ancestry::Differs { index: 1 },
        }
    }

    pub(super) fn new_id(&mut self, member: &str) -> EtcdId {
        let id = EtcdId(self.names.len() as u64 + 1);
        self.names.insert(id, member.to_owned());
        id
    }

    /// Returns the disks of a new, empty etcd cluster, in the order of `members`.
    pub(in crate::recover::tests) fn new_etcd(&mut self, members: &[&str]) -> Vec<Findings> {
        let voters: Vec<EtcdId> = members.iter().map(|member| self.new_id(member)).collect();
        let disk = |id: &EtcdId| Findings {
            verdict: Verdict::Ok,
            etcd_version: Some("3.5".to_owned()),
            layout: Some(Layout::EtcdManager),
            cluster_id: Some(voters[0]),
            member_id: Some(*id),
            voters: Some(voters.clone()),
            ..Findings::default()
        };
        voters.iter().map(disk).collect()
    }

    /// Advances the simulation, committing one write in each etcd cluster that has a quorum.
    pub(in crate::recover::tests) fn run(&mut self, sim: &mut RecoverySimulation) {
        let names: Vec<String> = sim.aws.stores.keys().map(ToString::to_string).collect();
        for etcd in names {
            let mut started = BTreeMap::new();
            for volume in &sim.aws.volumes {
                if !sim.runs_etcd(volume) {
                    self.hung.remove(&volume.id);
                    self.latent_damage.remove(&volume.id);
                } else if etcd_name(volume) == etcd && !self.hung.contains(&volume.id) {
                    started.insert(volume.id.clone(), zone_member(&volume.zone).to_owned());
                }
            }
            for volume in started.keys() {
                self.start_if_added(sim, &etcd, volume);
            }
            let mut serving = self.find_quorum(sim, started.keys());
            if let Some(leader) = serving.first() {
                let mut state = sim.disks[leader].clone();
                serving.extend(self.change_members(sim, &etcd, &started, &mut state));
                self.write(sim, &etcd, state, &serving);
            }
            self.serving.insert(etcd, serving);
        }
    }

    /// Returns the volumes of the leader and its followers, or nothing if there is no quorum.
    fn find_quorum<'v>(
        &self,
        sim: &RecoverySimulation,
        started: impl Iterator<Item = &'v VolumeId>,
    ) -> Vec<VolumeId> {
        let runs = |id: &&VolumeId| {
            sim.disks[*id].verdict == Verdict::Ok || self.latent_damage.contains(*id)
        };
        let mut running: Vec<VolumeId> = started.filter(runs).cloned().collect();
        running.sort_by_key(|id| {
            let disk = &sim.disks[id];
            std::cmp::Reverse((disk.wal_last_term, disk.wal_last_index))
        });
        let Some(leader) = running.first() else {
            return Vec::new();
        };
        let voters = sim.disks[leader].voters.clone().unwrap();
        running.retain(|id| voters.contains(&sim.disks[id].member_id.unwrap()));
        if running.len() * 2 <= voters.len() {
            return Vec::new();
        }
        running
    }

    fn try_consume_step(&mut self, etcd: &str) -> bool {
        match &mut self.steps_left {
            Some(left) if etcd == "main" => {
                let is_allowed = *left > 0;
                *left = left.saturating_sub(1);
                is_allowed
            }
            _ => true,
        }
    }

    /// Starts a member that was already added as a voter, which requires no quorum. Returns whether
    /// it started.
    fn start_if_added(
        &mut self,
        sim: &mut RecoverySimulation,
        etcd: &str,
        volume: &VolumeId,
    ) -> bool {
        if !self.added.contains_key(volume) || !self.try_consume_step(etcd) {
            return false;
        }
        let disk = sim.disks.get_mut(volume).unwrap();
        (disk.verdict, disk.member_id) = (Verdict::Ok, self.added.remove(volume));
        true
    }

    /// Reconciles the membership with the spec, and returns the volumes on which members joined.
    fn change_members(
        &mut self,
        sim: &mut RecoverySimulation,
        etcd: &str,
        started: &BTreeMap<VolumeId, String>,
        leader: &mut Findings,
    ) -> Vec<VolumeId> {
        let voters = leader.voters.as_mut().unwrap();
        voters.retain(|id| {
            sim.members.contains(&self.names[id].as_str()) || !self.try_consume_step(etcd)
        });
        let mut joined = Vec::new();
        for (volume, member) in started {
            let is_blocked =
                self.keeps_old_ids && voters.iter().any(|id| self.names[id] == *member);
            if sim.disks[volume] == blank_disk() && !is_blocked && self.try_consume_step(etcd) {
                voters.retain(|id| self.names[id] != *member);
                let id = self.new_id(member);
                voters.push(id);
                self.added.insert(volume.clone(), id);
                if self.start_if_added(sim, etcd, volume) {
                    joined.push(volume.clone());
                }
            }
        }
        joined
    }

    fn write(
        &mut self,
        sim: &mut RecoverySimulation,
        etcd: &str,
        leader: Findings,
        serving: &[VolumeId],
    ) {
        let write = WriteId(self.predecessors.len() as u64);
        self.predecessors.insert(write, last_write(&leader));
        self.last_writes.insert(etcd.to_owned(), write);

        let is_election = self.serving.get(etcd).is_none_or(Vec::is_empty);
        let term = Some(leader.term.unwrap_or(1) + u64::from(is_election));
        let index = leader.wal_last_index.unwrap_or(0) + 1;
        let written = Findings {
            db_bytes: Some(write.0),
            revision: i64::try_from(index).ok(),
            consistent_index: Some(index),
            wal_last_index: Some(index),
            commit: Some(index),
            wal_last_term: term,
            commit_term: term,
            term,
            ..leader
        };
        for volume in serving {
            let disk = sim.disks.get_mut(volume).unwrap();
            // A removed member stops before applying its own removal.
            if written
                .voters
                .iter()
                .flatten()
                .any(|id| Some(*id) == disk.member_id)
            {
                *disk = Findings {
                    verdict: disk.verdict,
                    member_id: disk.member_id,
                    ..written.clone()
                };
            }
        }
    }
}
