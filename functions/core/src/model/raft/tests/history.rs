//! Simulates a small Raft cluster, with elections, appends, replication and commits in random
//! order. Each member's disk is snapshotted at an independent time.

use std::fmt;

use proptest::prelude::*;

/// A member's persistent Raft state.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct RaftDisk {
    /// The term of each log entry, starting at index 1.
    pub(super) log: Vec<u64>,
    pub(super) term: u64,
    pub(super) vote: Option<usize>,
    pub(super) commit: usize,
    /// The term in which the member learned of the commit.
    pub(super) commit_term: u64,
}

impl fmt::Debug for RaftDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:?} in term {}, {} committed",
            self.log, self.term, self.commit
        )
    }
}

impl RaftDisk {
    fn advance_commit(&mut self, commit: usize) {
        if commit > self.commit {
            (self.commit, self.commit_term) = (commit, self.term);
        }
    }

    /// Returns the last entry's term and index, by which Raft compares logs.
    pub(super) fn log_end(&self) -> (u64, usize) {
        (self.log.last().copied().unwrap_or_default(), self.log.len())
    }
}

/// The maximum number of entries in a simulated log.
const MAX_LOG_LEN: usize = 8;

struct SimulatedRaftCluster {
    disks: Vec<RaftDisk>,
    /// The state of each member that considers itself leader: its term, and each follower's match
    /// index.
    leader_states: Vec<Option<(u64, Vec<usize>)>>,
    copies: Vec<Option<RaftDisk>>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum RaftHistoryEvent {
    /// A candidate requests votes from the members in the bit mask.
    Campaign(usize, u8),
    /// The nth member that considers itself leader appends an entry.
    Append(usize),
    /// The nth leader sends a log prefix and its commit index to a follower.
    Replicate(usize, usize, usize),
    /// The nth leader commits the entries that a quorum has acknowledged.
    Commit(usize),
    /// The member's volume is snapshotted.
    Copy(usize),
}

impl SimulatedRaftCluster {
    fn new(members: usize) -> Self {
        let disk = RaftDisk {
            log: Vec::new(),
            term: 0,
            vote: None,
            commit: 0,
            commit_term: 0,
        };
        Self {
            disks: vec![disk; members],
            leader_states: vec![None; members],
            copies: vec![None; members],
        }
    }

    fn quorum(&self) -> usize {
        self.disks.len() / 2 + 1
    }

    /// Returns whether the member is the leader of its current term.
    fn is_leader(&self, member: usize) -> bool {
        self.leader_states[member]
            .as_ref()
            .is_some_and(|(term, _)| *term == self.disks[member].term)
    }

    fn nth_leader(&self, nth: usize) -> Option<usize> {
        let leaders: Vec<usize> = (0..self.disks.len())
            .filter(|member| self.is_leader(*member))
            .collect();
        leaders.get(nth % leaders.len().max(1)).copied()
    }

    fn apply(&mut self, event: RaftHistoryEvent) {
        match event {
            RaftHistoryEvent::Campaign(candidate, voter_mask) => {
                self.campaign(candidate, voter_mask);
            }
            RaftHistoryEvent::Copy(member) => {
                self.copies[member] = self.copies[member]
                    .take()
                    .or(Some(self.disks[member].clone()));
            }
            RaftHistoryEvent::Append(nth)
            | RaftHistoryEvent::Replicate(nth, ..)
            | RaftHistoryEvent::Commit(nth) => {
                if let Some(leader) = self.nth_leader(nth) {
                    self.apply_leader_event(leader, event);
                }
            }
        }
    }

    fn apply_leader_event(&mut self, leader: usize, event: RaftHistoryEvent) {
        match event {
            RaftHistoryEvent::Append(_) if self.disks[leader].log.len() < MAX_LOG_LEN => {
                self.append(leader);
            }
            RaftHistoryEvent::Replicate(_, follower, up_to) if leader != follower => {
                self.replicate(leader, follower, up_to);
            }
            RaftHistoryEvent::Commit(_) => self.commit(leader),
            _ => {}
        }
    }

    fn campaign(&mut self, candidate: usize, voter_mask: u8) {
        let term = self.disks[candidate].term + 1;
        let end = self.disks[candidate].log_end();
        (self.disks[candidate].term, self.disks[candidate].vote) = (term, Some(candidate));
        let mut votes = 1;
        for (member, disk) in self.disks.iter_mut().enumerate() {
            if member == candidate || voter_mask >> member & 1 == 0 || disk.term > term {
                continue;
            }
            if disk.term < term {
                (disk.term, disk.vote) = (term, None);
            }
            if disk.vote.is_none() && disk.log_end() <= end {
                disk.vote = Some(candidate);
                votes += 1;
            }
        }
        if votes >= self.quorum() && self.disks[candidate].log.len() < MAX_LOG_LEN {
            self.leader_states[candidate] = Some((term, vec![0; self.disks.len()]));
            self.append(candidate);
        }
    }

    fn append(&mut self, leader: usize) {
        let disk = &mut self.disks[leader];
        disk.log.push(disk.term);
    }

    fn replicate(&mut self, leader: usize, follower: usize, up_to: usize) {
        let leader_disk = self.disks[leader].clone();
        let disk = &mut self.disks[follower];
        if disk.term > leader_disk.term {
            return;
        }
        if disk.term < leader_disk.term {
            (disk.term, disk.vote) = (leader_disk.term, None);
        }
        let sent = &leader_disk.log[..up_to.min(leader_disk.log.len())];
        let conflicts = disk.log.iter().zip(sent).any(|(own, sent)| own != sent);
        if conflicts || disk.log.len() < sent.len() {
            let same = disk
                .log
                .iter()
                .zip(sent)
                .take_while(|(own, sent)| own == sent)
                .count();
            assert!(
                same >= disk.commit,
                "Raft must never discard committed entries"
            );
            disk.log = sent.to_vec();
        }
        disk.advance_commit(leader_disk.commit.min(sent.len()));
        if let Some((_, confirmed)) = &mut self.leader_states[leader] {
            confirmed[follower] = confirmed[follower].max(sent.len());
        }
    }

    /// Advances the commit index by counting replicas, but only for entries from the leader's own
    /// term (Raft paper, figure 8).
    fn commit(&mut self, leader: usize) {
        let quorum = self.quorum();
        let Some((term, confirmed)) = &self.leader_states[leader] else {
            return;
        };
        let disk = &self.disks[leader];
        let replica_count = |index: usize| {
            1 + confirmed
                .iter()
                .filter(|confirmed| **confirmed >= index)
                .count()
        };
        let committed = (1..=disk.log.len())
            .rev()
            .find(|index| disk.log[index - 1] == *term && replica_count(*index) >= quorum);
        let commit = committed.unwrap_or_default();
        self.disks[leader].advance_commit(commit);
    }
}

/// Runs `events` and returns each member's disk snapshot. Members not yet snapshotted use their
/// final state.
pub(super) fn run_history(members: usize, events: &[RaftHistoryEvent]) -> Vec<RaftDisk> {
    let mut cluster = SimulatedRaftCluster::new(members);
    for event in events {
        cluster.apply(*event);
    }
    cluster
        .copies
        .into_iter()
        .zip(cluster.disks)
        .map(|(copy, disk)| copy.unwrap_or(disk))
        .collect()
}

fn events(members: usize, with_copies: bool) -> impl Strategy<Value = Vec<RaftHistoryEvent>> {
    let member = move || 0..members;
    let replications = u32::try_from(3 * members).expect("a small count");
    let event = prop_oneof![
        2 => (member(), any::<u8>()).prop_map(|(candidate, voter_mask)| RaftHistoryEvent::Campaign(candidate, voter_mask)),
        5 => member().prop_map(RaftHistoryEvent::Append),
        replications => (member(), member(), 1..=MAX_LOG_LEN).prop_map(|(nth, to, up_to)| RaftHistoryEvent::Replicate(nth, to, up_to)),
        5 => member().prop_map(RaftHistoryEvent::Commit),
        u32::from(with_copies) => member().prop_map(RaftHistoryEvent::Copy),
    ];
    prop::collection::vec(event, 10..80)
}

/// Generates disks that were snapshotted at different times.
pub(super) fn skewed_disks(members: usize) -> impl Strategy<Value = Vec<RaftDisk>> {
    events(members, true).prop_map(move |events| run_history(members, &events))
}

/// Generates disks that were snapshotted at the same instant.
pub(super) fn simultaneous_disks(members: usize) -> impl Strategy<Value = Vec<RaftDisk>> {
    events(members, false).prop_map(move |events| run_history(members, &events))
}
