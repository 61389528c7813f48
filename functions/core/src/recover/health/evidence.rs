//! What the probes show of an etcd cluster and of its members.

use jiff::{SignedDuration, Timestamp};

use super::proof::Baseline;
use crate::model::ec2::ids::{EtcdCluster, Member};
use crate::model::ec2::volume::Volume;
use crate::model::raft::{LogEnd, Position, quorum};
use crate::model::recovery::record::UnprovenMember;
use crate::model::snapshot::{Snapshot, SnapshotState};

/// A sound member has a leader within this time after its volume was attached. An earlier probe
/// that shows none says little.
const LEADER_WITHIN: SignedDuration = SignedDuration::from_mins(5);

/// What the probes show of one etcd cluster.
pub(crate) struct EtcdHealth<'a> {
    pub(super) name: EtcdCluster,
    /// Whether the recovery has changed its volumes. If not, it has only restarted.
    pub is_restored: bool,
    /// `None` if nothing can be proven, because too little is known of the time before the start.
    pub(super) baseline: Option<Baseline>,
    /// If there is no baseline: a probe from before the start that EBS still copies, and that may
    /// give one.
    pub(super) awaited_for_baseline: Option<&'a Snapshot>,
    pub(super) members: Vec<MemberHealth<'a>>,
    /// What the logs of a quorum have reached. `None` until the probes show a quorum.
    pub(super) quorum: Option<LogEnd>,
    /// If it continues from survivors: where the logs ended in the first probes with a leader.
    pub(super) must_exceed: Option<LogEnd>,
}

/// What the probes show of one member.
pub(super) struct MemberHealth<'a> {
    pub name: Member,
    /// The volume that it finds now.
    pub volume: Option<&'a Volume>,
    /// Those since the start, the oldest first.
    pub probes: Vec<Probe<'a>>,
    /// Whether it is known not to join, or no probe could show that. Once the others are a quorum,
    /// nobody waits for it.
    pub is_hopeless: bool,
}

/// A probe from after the start.
pub(super) struct Probe<'a> {
    pub snapshot: &'a Snapshot,
    /// `None` if it is pending, has failed, or has no restorable etcd.
    pub position: Option<Position>,
}

impl Probe<'_> {
    pub(super) fn is_pending(&self) -> bool {
        self.snapshot.state == SnapshotState::Pending
    }

    /// How far a new leader had written to the member's log, if one had.
    pub(super) fn advanced(&self, baseline: &Baseline) -> Option<LogEnd> {
        baseline.advanced(&self.snapshot.volume, self.position.as_ref()?)
    }
}

impl<'a> MemberHealth<'a> {
    /// The probes that have completed or failed, the oldest first.
    pub(super) fn finished_probes(&self) -> impl DoubleEndedIterator<Item = &Probe<'a>> {
        self.probes.iter().filter(|probe| !probe.is_pending())
    }

    /// Whether its last completed probe was taken so late that a sound member would have had a
    /// leader.
    pub(super) fn had_time_for_a_leader(&self) -> bool {
        let Some(attached) = self.volume.and_then(|volume| volume.attached_since) else {
            return false;
        };
        let Some(last) = self
            .probes
            .iter()
            .rfind(|probe| probe.snapshot.state == SnapshotState::Completed)
        else {
            return false;
        };
        last.snapshot.started.duration_since(attached) >= LEADER_WITHIN
    }
}

impl EtcdHealth<'_> {
    /// Whether the run still waits for a proof that the member runs.
    pub(super) fn waits_for(&self, member: &MemberHealth<'_>) -> bool {
        let is_given_up = member.is_hopeless && self.quorum.is_some();
        self.baseline.is_some() && !self.has_joined(member) && !is_given_up
    }

    /// Whether another probe of the member could show more.
    pub(super) fn lags(&self, member: &MemberHealth<'_>) -> bool {
        if self.quorum.is_some() {
            return !self.has_joined(member);
        }
        // Without a quorum, a member of the newest term has done its part, and the others must
        // follow.
        let Some(own) = self.log_end(member) else {
            return true;
        };
        self.members
            .iter()
            .filter_map(|other| self.log_end(other))
            .any(|other| other.term > own.term)
    }

    /// Whether the probes show that it gets no leader, although its members have had their volumes
    /// for long enough.
    pub(super) fn gets_no_leader(&self) -> bool {
        if self.baseline.is_none() || self.quorum.is_some() {
            return false;
        }
        self.members
            .iter()
            .filter(|member| member.volume.is_some() && self.lags(member))
            .all(MemberHealth::had_time_for_a_leader)
    }

    /// When the last of the probes was taken that first showed a quorum, if there is one.
    pub(crate) fn quorum_at(&self) -> Option<Timestamp> {
        let end_of_quorum = self.quorum?;
        let baseline = self.baseline.as_ref()?;
        let shows_it = |probe: &&Probe<'_>| {
            probe
                .advanced(baseline)
                .is_some_and(|end| end >= end_of_quorum)
        };
        let mut joined_at: Vec<Timestamp> = self
            .members
            .iter()
            .filter_map(|member| member.probes.iter().find(shows_it))
            .map(|probe| probe.snapshot.started)
            .collect();
        joined_at.sort_unstable();
        joined_at.get(quorum(self.members.len()) - 1).copied()
    }

    /// The members that no probe has shown to run.
    pub(crate) fn unproven(&self) -> impl Iterator<Item = UnprovenMember> {
        self.members
            .iter()
            .filter(|member| !self.has_joined(member))
            .map(|member| UnprovenMember {
                etcd_cluster: self.name.clone(),
                member: member.name.clone(),
            })
    }

    fn has_joined(&self, member: &MemberHealth<'_>) -> bool {
        self.has_reached_the_quorum(member) && self.log_end(member) > self.must_exceed
    }

    /// Whether its log has reached what the first quorum had.
    pub(super) fn has_reached_the_quorum(&self, member: &MemberHealth<'_>) -> bool {
        match (self.log_end(member), self.quorum) {
            (Some(own), Some(of_quorum)) => own >= of_quorum,
            _ => false,
        }
    }

    /// How far a new leader has written to the member's log, if one has.
    fn log_end(&self, member: &MemberHealth<'_>) -> Option<LogEnd> {
        let baseline = self.baseline.as_ref()?;
        member
            .probes
            .iter()
            .filter_map(|probe| probe.advanced(baseline))
            .max()
    }
}
