//! Tests the survivor rebuild conditions and the ancestry check against a model of Raft with
//! rollbacks. Like real members, the model compares only indexes and terms (Ongaro, "Consensus:
//! Bridging Theory and Practice", figure 3.1).

use std::collections::BTreeMap;

use etcd_backup_contract::position::Ancestry;
use etcd_backup_core::model::ec2::ids::{Member, SnapshotId};
use etcd_backup_core::model::raft::quorum;
use etcd_backup_core::model::survivor_rebuild::{
    AncestryQuery, RebuildBlocker, RebuildEvidence, SnapshotWithFindings, SurvivorRebuild,
    plan_survivor_rebuild,
};
use fastrand::Rng;

use super::ancestry::MemberLogFixture;
use crate::{EtcdId, Findings, Verdict};

const SEED_COUNT: u64 = 600;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ModelLogEntry {
    term: u64,
    /// A unique request ID, or `None` for a new leader's first entry.
    request: Option<u64>,
}

#[derive(Debug, Clone, Default)]
struct RaftMemberState {
    log: Vec<ModelLogEntry>,
    term: u64,
    commit: usize,
}

impl RaftMemberState {
    fn last_position(&self) -> (u64, usize) {
        (self.log.last().map_or(0, |last| last.term), self.log.len())
    }

    /// Replicates the first `length` entries of the leader's log. Returns false if that would
    /// overwrite an entry known to be committed, which makes etcd panic.
    fn append_from_leader(&mut self, leader: &Self, length: usize) -> bool {
        let sent = &leader.log[..length];
        let has_same_term = |(own, sent): (&ModelLogEntry, &ModelLogEntry)| own.term == sent.term;
        let last_match = self.log.iter().zip(sent).rposition(has_same_term);
        let kept = last_match.map_or(0, |index| index + 1);
        if kept < length {
            if kept < self.commit {
                return false;
            }
            self.log.truncate(kept);
            self.log.extend(&sent[kept..]);
        }
        self.term = leader.term;
        self.commit = self.commit.max(leader.commit.min(length));
        true
    }

    fn to_member_copy(&self, member: usize, members: usize) -> MemberLogFixture {
        let contents =
            |entry: &ModelLogEntry| Vec::from_iter(entry.request.map(u64::to_be_bytes)).concat();
        let entries: Vec<_> = self
            .log
            .iter()
            .map(|entry| (entry.term, contents(entry)))
            .collect();
        let mut copy = MemberLogFixture::new(0, &entries, self.commit as u64);
        copy.findings = Findings {
            verdict: Verdict::Ok,
            etcd_version: Some("3.6".to_owned()),
            cluster_id: Some(EtcdId(0xc1)),
            member_id: Some(EtcdId(member as u64)),
            voters: Some((0..members as u64).map(EtcdId).collect()),
            term: Some(self.term),
            commit_term: Some(self.term),
            ..copy.findings
        };
        copy
    }
}

/// A random simulation of an etcd cluster, up to the loss of its quorum.
struct RaftSimulation {
    rng: Rng,
    disks: Vec<RaftMemberState>,
    leader: usize,
    request_count: u64,
    /// The recovery points of all timelines, including abandoned ones.
    points: Vec<Vec<RaftMemberState>>,
}

impl RaftSimulation {
    fn generate(seed: u64, members: usize) -> Self {
        let mut sim = Self {
            rng: Rng::with_seed(seed),
            disks: vec![RaftMemberState::default(); members],
            leader: 0,
            request_count: 0,
            points: Vec::new(),
        };
        sim.start_in_stages();
        for _ in 0..12 {
            match sim.rng.u8(..6) {
                0 if !sim.points.is_empty() => sim.roll_back(),
                0..=2 => sim.create_point(),
                _ => sim.run(),
            }
        }
        sim
    }

    fn run(&mut self) {
        for _ in 0..self.rng.u8(..8) {
            let member = self.rng.usize(..self.disks.len());
            match self.rng.u8(..10) {
                0 => self.elect(),
                1..=4 => self.write(),
                _ => {
                    let length = self.disks[self.leader].log.len();
                    let behind = self.rng.usize(..2);
                    self.replicate(member, length.saturating_sub(behind));
                }
            }
        }
    }

    fn write(&mut self) {
        self.request_count += 1;
        let leader = &mut self.disks[self.leader];
        leader.log.push(ModelLogEntry {
            term: leader.term,
            request: Some(self.request_count),
        });
    }

    fn replicate(&mut self, follower: usize, length: usize) {
        let leader = self.disks[self.leader].clone();
        if follower == self.leader || !self.disks[follower].append_from_leader(&leader, length) {
            return;
        }
        // A leader commits only entries of its own term.
        let is_committed = |length: &usize| {
            let last = leader.log[length - 1];
            let has_entry = |disk: &&RaftMemberState| disk.log.get(length - 1) == Some(&last);
            let copies = self.disks.iter().filter(has_entry).count();
            last.term == leader.term && copies >= quorum(self.disks.len())
        };
        let commit = (1..=leader.log.len()).rfind(is_committed);
        self.disks[self.leader].commit = leader.commit.max(commit.unwrap_or_default());
    }

    fn elect(&mut self) {
        let mut voters: Vec<usize> = (0..self.disks.len()).collect();
        self.rng.shuffle(&mut voters);
        self.elect_among(&voters[..quorum(voters.len())]);
    }

    fn elect_among(&mut self, voters: &[usize]) {
        let longest = voters
            .iter()
            .max_by_key(|voter| self.disks[**voter].last_position());
        self.leader = *longest.expect("the quorum should not be empty");
        let term = 1 + self.disks.iter().map(|disk| disk.term).max().unwrap_or(0);
        for voter in voters {
            self.disks[*voter].term = term;
        }
        let first = ModelLogEntry {
            term,
            request: None,
        };
        self.disks[self.leader].log.push(first);
    }

    /// Creates a recovery point. The cluster keeps running between the members' snapshots.
    fn create_point(&mut self) {
        let mut point = Vec::new();
        for member in 0..self.disks.len() {
            point.push(self.disks[member].clone());
            if self.rng.bool() {
                self.run();
            }
        }
        self.points.push(point);
    }

    fn roll_back(&mut self) {
        self.disks = self.points[self.rng.usize(..self.points.len())].clone();
        self.start_in_stages();
    }

    fn start_in_stages(&mut self) {
        let all_members: Vec<usize> = (0..self.disks.len()).collect();
        self.elect_among(&all_members);
        for member in all_members {
            self.replicate(member, self.disks[self.leader].log.len());
        }
    }
}

fn member_name(member: usize) -> Member {
    Member::parse(&format!("m{member}")).expect("the name should parse")
}

/// Plans a rebuild from these survivors and this recovery point. Returns `None` if it is refused.
fn plan_rebuild(
    survivors: &BTreeMap<usize, RaftMemberState>,
    point: &[RaftMemberState],
    compare: fn(&MemberLogFixture, &MemberLogFixture) -> Ancestry,
) -> Option<SurvivorRebuild> {
    let members = point.len();
    let names: Vec<Member> = (0..members).map(member_name).collect();
    let id =
        |kind: &str, member: usize| SnapshotId::parse(&format!("snap-{kind}{member}")).unwrap();
    let mut copies = BTreeMap::new();
    for (member, disk) in point.iter().enumerate() {
        copies.insert(id("point", member), disk.to_member_copy(member, members));
    }
    for (member, disk) in survivors {
        copies.insert(id("probe", *member), disk.to_member_copy(*member, members));
    }
    let inspected = |kind: &str| {
        let inspect_member = |member: usize| {
            let (snapshot, MemberLogFixture { findings, .. }) =
                copies.get_key_value(&id(kind, member))?;
            Some((&names[member], SnapshotWithFindings { snapshot, findings }))
        };
        (0..members).filter_map(inspect_member).collect()
    };

    let mut ancestries = BTreeMap::new();
    loop {
        let evidence = RebuildEvidence {
            members,
            spec_version: None,
            survivors: inspected("probe"),
            newest: BTreeMap::new(),
            point: inspected("point"),
            ancestries: &ancestries,
        };
        let comparisons = match plan_survivor_rebuild(&evidence) {
            Err(RebuildBlocker::NeedsComparison(comparisons)) => comparisons,
            result => return result.ok(),
        };
        for comparison in comparisons {
            let AncestryQuery { earlier, later } = &comparison;
            let ancestry = compare(&copies[earlier], &copies[later]);
            ancestries.insert(comparison, ancestry);
        }
    }
}

/// Returns whether, for every possible leader, all members converge on one log that extends the
/// most advanced survivor's.
fn logs_converge(
    survivors: &BTreeMap<usize, RaftMemberState>,
    point: &[RaftMemberState],
    plan: &SurvivorRebuild,
) -> bool {
    let disks =
        |members: &[Member], disk_for: &dyn Fn(usize) -> RaftMemberState| -> Vec<RaftMemberState> {
            let numbers = (0..point.len()).filter(|member| members.contains(&member_name(*member)));
            numbers.map(disk_for).collect()
        };
    let mut first_stage = disks(&plan.survivors, &|member| survivors[&member].clone());
    first_stage.extend(disks(&plan.first_stage, &|member| point[member].clone()));
    let second_stage = disks(&plan.second_stage, &|member| point[member].clone());
    let longest = survivors
        .values()
        .max_by_key(|disk| disk.last_position())
        .unwrap();

    let wins = |candidate: &&RaftMemberState| {
        let votes = first_stage
            .iter()
            .filter(|voter| voter.last_position() <= candidate.last_position());
        votes.count() >= quorum(point.len())
    };
    let leaders: Vec<RaftMemberState> = first_stage.iter().filter(wins).cloned().collect();
    let is_followed = |mut leader: RaftMemberState| {
        leader.term = 1 + first_stage.iter().map(|disk| disk.term).max().unwrap();
        leader.log.push(ModelLogEntry {
            term: leader.term,
            request: None,
        });
        let mut all = first_stage.iter().chain(&second_stage).cloned();
        leader.log.starts_with(&longest.log)
            && all.all(|mut disk| {
                disk.append_from_leader(&leader, leader.log.len()) && disk.log == leader.log
            })
    };
    !leaders.is_empty() && leaders.into_iter().all(is_followed)
}

/// Runs all seeds. Returns the number of rebuilds that converge, and the seeds of those that
/// diverge.
fn run_simulations(
    members: usize,
    compare: fn(&MemberLogFixture, &MemberLogFixture) -> Ancestry,
) -> (usize, Vec<u64>) {
    let mut consistent = 0;
    let mut diverged = Vec::new();
    for seed in 0..SEED_COUNT {
        let mut sim = RaftSimulation::generate(seed, members);
        let count = sim.rng.usize(1..quorum(members));
        let all = sim.disks.iter().cloned().enumerate();
        let survivors = BTreeMap::from_iter(sim.rng.choose_multiple(all, count));
        for point in &sim.points {
            match plan_rebuild(&survivors, point, compare) {
                Some(plan) if logs_converge(&survivors, point, &plan) => consistent += 1,
                Some(_) => diverged.push(seed),
                None => {}
            }
        }
    }
    (consistent, diverged)
}

#[test]
fn members_never_diverge_after_survivor_rebuild() {
    for members in [3, 5] {
        let (consistent, diverged) = run_simulations(members, MemberLogFixture::ancestry_to);
        assert_eq!(
            diverged,
            Vec::<u64>::new(),
            "no history should diverge with {members} members"
        );
        assert!(
            consistent > 1000,
            "too few consistent cases with {members} members: {consistent}"
        );
    }
}

#[test]
fn members_diverge_without_ancestry_check() {
    let (_, diverged) = run_simulations(3, |_, _| Ancestry::Ancestor);
    assert!(diverged.len() > 50, "{diverged:?}");
}
