//! Decides whether the assessed members have quorum, and what they need.

use etcd_backup_contract::diagnosis::Diagnosis;
use etcd_backup_contract::status::{FindingKind, Need, TroubleKind};

use super::assessment::{MemberCondition, MembershipHealth};
use super::evidence::{PartialMembershipChange, WriteStall};
use super::fault::HealthSignals;
use super::lost::MemberLoss;
use super::replacement::nodes_with_retired_volumes;
use crate::model::ec2::volume::Volume;
use crate::model::raft::quorum;
use crate::model::raft::startup::VoterShortfall;
use crate::model::trial::is_trial_cluster;

/// Whether etcd has quorum and, if not, why.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum QuorumState {
    Available,
    /// Enough members have intact data, but they must be started or repaired.
    Down,
    /// Enough members have volumes for a quorum, but too few of those volumes are undamaged.
    Damaged,
    /// Too few members have their volumes.
    Lost,
}

/// A [`FindingKind`] with its evidence.
pub(super) enum ClusterFinding<'a> {
    MissingVoters(&'a PartialMembershipChange, VoterShortfall),
    NoProgress(WriteStall),
    UnverifiedVolumes,
}

impl MembershipHealth<'_> {
    /// Returns whether etcd would keep quorum without this many members.
    pub(crate) fn has_quorum_without(&self, members: usize) -> bool {
        let total = self.states.len();
        members == 0 || total.saturating_sub(members) >= quorum(total)
    }

    /// Returns whether the members whose volumes match the predicate form a quorum.
    pub(crate) fn has_quorum_on(&self, predicate: impl Fn(&Volume) -> bool) -> bool {
        self.filter_by_volume(predicate).len() >= quorum(self.states.len())
    }

    /// Returns whether too few volumes are attached for a quorum, and one of the others has no group.
    pub(crate) fn lacks_control_plane(&self, signals: HealthSignals<'_>) -> bool {
        self.has_volume_without_group(signals) && !self.has_quorum_without(self.detached().len())
    }

    /// Returns whether kops must create a group for a detached volume. A `try` cluster never has any.
    pub(crate) fn has_volume_without_group(&self, signals: HealthSignals<'_>) -> bool {
        let cluster = &self.etcd_cluster.cluster;
        let mut volumes = self.member_list.volumes.iter();
        volumes.any(|(_, volume)| signals.lacks_group_and_node(cluster, volume))
            && !is_trial_cluster(cluster.as_str())
    }

    /// Returns the number of etcd's voting members. During a membership change, this differs from
    /// the number of members that the volume tags list.
    fn voter_count(&self) -> usize {
        self.membership_change
            .as_ref()
            .map_or(self.states.len(), |change| change.voters)
    }

    pub(super) fn quorum_size(&self) -> usize {
        quorum(self.voter_count())
    }

    pub(crate) fn quorum(&self) -> QuorumState {
        match self.quorum_from_states() {
            QuorumState::Available if self.write_stall.is_some() => QuorumState::Down,
            quorum => quorum,
        }
    }

    fn quorum_from_states(&self) -> QuorumState {
        let lost = self.lost_members().len();
        if !self.has_quorum_without(lost) {
            return QuorumState::Lost;
        }
        let listed = self.states.len();
        let voters = self.voter_count();
        // If etcd has fewer voters than the tags list members, the damaged members are all
        // non-voters, so their damage cannot break quorum.
        if voters >= listed && !self.has_quorum_without(lost + self.damaged().len()) {
            return QuorumState::Damaged;
        }
        if voters > 0 && self.working().len() < quorum(voters) {
            return QuorumState::Down;
        }
        QuorumState::Available
    }

    pub(crate) fn finding_kind(&self) -> Option<FindingKind> {
        Some(match self.finding()? {
            ClusterFinding::MissingVoters(..) => FindingKind::MissingVoters,
            ClusterFinding::NoProgress(_) => FindingKind::NoProgress,
            ClusterFinding::UnverifiedVolumes => FindingKind::UnreadVolumes,
        })
    }

    /// Returns a cluster-wide finding, if one explains the missing quorum better than individual
    /// faults do.
    pub(super) fn finding(&self) -> Option<ClusterFinding<'_>> {
        match self.quorum_from_states() {
            QuorumState::Lost => {
                let certainly_lost = self
                    .lost_members()
                    .len()
                    .saturating_sub(self.may_have_joined().len());
                self.has_quorum_without(certainly_lost)
                    .then_some(ClusterFinding::UnverifiedVolumes)
            }
            QuorumState::Damaged => None,
            QuorumState::Down => {
                let change = self.membership_change.as_ref()?;
                let no_majority = VoterShortfall::detect(change.voters, self.survivors().len())?;
                Some(ClusterFinding::MissingVoters(change, no_majority))
            }
            QuorumState::Available => self.write_stall.map(ClusterFinding::NoProgress),
        }
    }

    /// Returns whether too few survivors remain for a quorum.
    pub(crate) fn needs_recovery(&self) -> bool {
        matches!(self.quorum(), QuorumState::Lost | QuorumState::Damaged)
    }

    /// Returns whether missing, failed or damaged volumes alone are known to have broken quorum.
    pub(crate) fn has_volume_quorum_loss(&self) -> bool {
        match self.quorum() {
            QuorumState::Available => false,
            QuorumState::Lost => self.finding().is_none(),
            QuorumState::Damaged => true,
            QuorumState::Down => {
                let failed = self.faults().filter(|fault| fault.is_volume_fault());
                let intact = self.states.len() - self.lost_members().len() - failed.count();
                intact < self.quorum_size()
            }
        }
    }

    /// Returns the most urgent action that the members need, if any.
    pub(crate) fn need(&self) -> Option<Need> {
        use TroubleKind::{
            Damaged, DatabaseFull, Detached, Full, Impaired, Stalled, Stopped, Unstartable,
        };

        let has = |kinds: &[TroubleKind]| !self.faults_by_kind(kinds).is_empty();
        match self.quorum() {
            QuorumState::Lost => Some(Need::Restore),
            _ if has(&[Stopped]) => Some(Need::Start),
            QuorumState::Down if has(&[Detached]) => Some(Need::Attach),
            QuorumState::Damaged | QuorumState::Down => Some(Need::Outage),
            QuorumState::Available if !self.lost_members().is_empty() => Some(Need::Rejoin),
            QuorumState::Available if has(&[Full]) => Some(Need::Enlarge),
            QuorumState::Available if has(&[DatabaseFull]) => Some(Need::Compact),
            QuorumState::Available if has(&[Detached]) => Some(Need::Attach),
            QuorumState::Available if has(&[Impaired]) => Some(Need::Impaired),
            QuorumState::Available if has(&[Damaged, Stalled, Unstartable]) => Some(Need::Repair),
            QuorumState::Available => None,
        }
    }

    /// Returns the members that have lost their data, with the details needed to replace them.
    pub(crate) fn member_loss(&self) -> Option<MemberLoss> {
        let members = self.lost_members();
        if members.is_empty() {
            return None;
        }
        let is_unusable = |volume: &Volume| {
            let mut states = self.states.values();
            states.any(|state| matches!(state, MemberCondition::Lost(unusable) if unusable.contains(&volume.id)))
        };
        let diagnosis = Diagnosis {
            need: self.need()?,
            finding: self.finding_kind(),
        };
        Some(MemberLoss {
            resources: self.resources(&members, is_unusable),
            stranded_nodes: nodes_with_retired_volumes(
                &self.etcd_cluster,
                &members,
                self.signals.volumes,
                |volume| !volume.is_retired_for_blank(),
            ),
            etcdctl: self.etcdctl,
            has_quorum: !self.needs_recovery(),
            strays: self.filter_by_volume(|volume| self.stray_volumes.contains(&volume.id)),
            diagnosis,
            members,
        })
    }

    /// See [`MemberLoss::has_stranded_nodes`].
    pub(crate) fn has_stranded_nodes(&self) -> bool {
        self.member_loss()
            .is_some_and(|lost| lost.has_stranded_nodes())
    }
}
