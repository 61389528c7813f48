//! Assesses each member of an etcd cluster.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::status::TroubleKind;
use jiff::Timestamp;

use super::confirmed_outage::ConfirmedOutage;
use super::data::stray_volumes;
use super::data::{has_data, is_unverified, snapshots_with_data, volume_cluster_ids};
use super::evidence::{
    MemberEvidence, PartialMembershipChange, WriteStall, detect_membership_change,
    detect_write_stall,
};
use super::fault::{HealthFault, HealthSignals};
use super::history::MembershipHistory;
use super::member_list::{MemberList, TagCorrections};
use super::replacement::MemberResources;
use super::sample::Sample;
use crate::model::ec2::ids::{EtcdClusterId, InstanceId, Member, VolumeId};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::symptom::{
    JOIN_TIMEOUT, MemberSymptom, detect_symptom, latest_inspected_snapshot,
};
use crate::model::raft::etcdctl::EtcdctlVersion;
use crate::model::raft::quorum;
use crate::model::raft::verdict::common_layout;
use crate::model::snapshot::ManagedSnapshot;

/// A member's health, with the evidence. Leftover members have no health state and appear only in
/// the [`MemberList`].
#[derive(Debug, Clone)]
pub(super) enum MemberCondition {
    /// The member is presumed to count toward quorum, though its volume or database may be full.
    Working(Option<HealthFault>),
    /// The member is not running or has diverged, but etcd can start from its volume.
    Stopped(HealthFault),
    /// etcd could not restart from the member's volume, though it may still be running.
    CannotStart(HealthFault),
    /// No volume has the member's data. Lists the volumes that still have its tags but on which it
    /// can never join.
    Lost(Vec<VolumeId>),
}

impl MemberCondition {
    fn from_fault(fault: Option<HealthFault>) -> Self {
        let Some(fault) = fault else {
            return Self::Working(None);
        };
        if fault.is_damaged() {
            return Self::CannotStart(fault);
        }
        if fault.has_diverged() {
            return Self::Stopped(fault);
        }
        match fault.kind() {
            TroubleKind::Full | TroubleKind::DatabaseFull => Self::Working(Some(fault)),
            TroubleKind::Stopped
            | TroubleKind::Detached
            | TroubleKind::Impaired
            | TroubleKind::Stalled => Self::Stopped(fault),
            TroubleKind::Damaged | TroubleKind::Unstartable => Self::CannotStart(fault),
        }
    }

    fn fault(&self) -> Option<&HealthFault> {
        match self {
            Self::Working(fault) => fault.as_ref(),
            Self::Stopped(fault) | Self::CannotStart(fault) => Some(fault),
            Self::Lost(_) => None,
        }
    }
}

/// The assessed health of one etcd cluster's members.
#[derive(Debug, Clone)]
pub(crate) struct MembershipHealth<'a> {
    pub etcd_cluster: EtcdClusterId,
    pub member_list: MemberList<'a>,
    /// The volumes that hold their members' data, whether intact or damaged.
    pub volumes_with_data: Vec<VolumeId>,
    pub etcdctl: EtcdctlVersion,
    /// The program that runs etcd, if the latest point's verdicts agree on it.
    pub layout: Option<Layout>,
    /// Whether a point of this cluster, or a restored volume's source, may have intact data.
    pub(super) has_point_with_data: bool,
    /// Empty while all members are healthy, because only repairs need it.
    pub(super) history: MembershipHistory,
    pub(super) states: BTreeMap<Member, MemberCondition>,
    /// The volumes on which a member runs another etcd than the quorum.
    pub(super) stray_volumes: BTreeSet<VolumeId>,
    pub(super) membership_change: Option<PartialMembershipChange>,
    pub(super) write_stall: Option<WriteStall>,
    pub confirmed_outage: Option<ConfirmedOutage>,
    /// The lost members' new volumes that may have received data without `verify` seeing it.
    pub(crate) unverified: BTreeMap<Member, &'a Volume>,
    /// The members whose WAL advanced between two temporary snapshots, if any were taken.
    seen_writing: Option<BTreeSet<Member>>,
    pub(crate) signals: HealthSignals<'a>,
}

impl<'a> MembershipHealth<'a> {
    /// Assesses the etcd cluster's members. `points` must be sorted newest first.
    pub(crate) fn assess(
        etcd_cluster: &EtcdClusterId,
        signals: HealthSignals<'a>,
        points: &[RecoveryPoint],
    ) -> Self {
        let member_list = MemberList::from_volumes(
            etcd_cluster,
            signals.volumes,
            &TagCorrections::from_points(points),
        );
        let points = member_list.own_points(points);
        let mut names: BTreeSet<&Member> = member_list.members.iter().collect();
        if names.is_empty()
            && let Some(newest) = points.first()
        {
            names = newest.expected_members();
        }

        let before = snapshots_with_data(points);
        let strays = stray_volumes(&member_list, points);
        let mut states = BTreeMap::new();
        let mut volumes_with_data = Vec::new();
        let mut unverified = BTreeMap::new();
        for member in names {
            let has_joined = |volume: &Volume| {
                signals
                    .fresh?
                    .has_joined(member, volume, &member_list, points)
            };
            let (with_data, without_data): (Vec<&Volume>, Vec<&Volume>) = member_list
                .volumes
                .iter()
                .filter(|(owner, _)| owner == member)
                .map(|(_, volume)| *volume)
                .partition(|volume| {
                    !strays.contains(&volume.id)
                        && has_joined(volume).unwrap_or_else(|| {
                            has_data(member, volume, &member_list, &before, points)
                        })
                });
            if with_data.is_empty()
                && let Some(volume) = without_data
                    .iter()
                    .filter(|volume| {
                        has_joined(volume).is_none() && is_unverified(volume, member, points)
                    })
                    .max_by_key(|volume| volume.is_attached())
            {
                unverified.insert(member.clone(), *volume);
            }
            // If a member has several volumes, it runs on the attached one.
            let state = match with_data.iter().max_by_key(|volume| volume.is_attached()) {
                Some(volume) => MemberCondition::from_fault(signals.detect_fault(
                    &etcd_cluster.cluster,
                    member,
                    volume,
                    points,
                )),
                None => {
                    MemberCondition::Lost(unusable_volumes(&without_data, &strays, member, points))
                }
            };
            states.insert(member.clone(), state);
            volumes_with_data.extend(with_data.iter().map(|volume| volume.id.clone()));
        }
        let snapshots = points.iter().flat_map(|point| &point.snapshots);
        let has_point_with_data = may_have_data(points)
            || member_list
                .volumes
                .iter()
                .any(|(_, volume)| volume.snapshot.is_some());
        let mut members = Self {
            etcd_cluster: etcd_cluster.clone(),
            confirmed_outage: ConfirmedOutage::detect(etcd_cluster, &member_list, signals, points),
            member_list,
            volumes_with_data,
            etcdctl: EtcdctlVersion::from_verdicts(
                snapshots.filter_map(ManagedSnapshot::verification_for_display),
            ),
            layout: points.first().and_then(|latest| {
                let snapshots = latest.snapshots.iter();
                common_layout(snapshots.map(ManagedSnapshot::verification_for_display))
            }),
            has_point_with_data,
            history: MembershipHistory::default(),
            states,
            stray_volumes: strays,
            membership_change: None,
            write_stall: None,
            unverified,
            seen_writing: None,
            signals,
        };
        // Newly added members are not needed for quorum yet.
        let is_new = |member: &Member, volume: &Volume| {
            !before.is_empty()
                && !before.contains_key(member)
                && latest_inspected_snapshot(points, member, &volume.id).is_none()
        };
        members.mark_absent_members(is_new);
        members.add_cluster_evidence(points);
        members
    }

    /// Adds the findings that depend on every member's state.
    fn add_cluster_evidence(&mut self, points: &[RecoveryPoint]) {
        let evidence = MemberEvidence {
            etcd_cluster: &self.etcd_cluster,
            member_list: &self.member_list,
            count: self.states.len(),
            has_lost_members: !self.lost_members().is_empty(),
            damaged: self.damaged(),
            down: self.disabling_faults(),
        };
        let membership_change = detect_membership_change(&evidence, points);
        // A full volume or database explains why nothing is written, and has its own remedy.
        let is_full = !self
            .faults_by_kind(&[TroubleKind::Full, TroubleKind::DatabaseFull])
            .is_empty();
        let is_writing = self
            .member_list
            .volumes
            .iter()
            .filter_map(|(_, volume)| self.signals.fresh?.sample(&volume.id))
            .any(Sample::is_advancing);
        if !is_full && !is_writing {
            let confirmed = self
                .confirmed_outage
                .as_ref()
                .and_then(|outage| outage.stall);
            self.write_stall = confirmed.or_else(|| detect_write_stall(&evidence, points));
        }
        self.membership_change = membership_change;
        if self.healthy().len() < self.states.len() {
            self.history =
                MembershipHistory::from_points(&self.member_list, &self.volumes_with_data, points);
        }
    }

    /// Marks members without a running node as stopped, but only if the other members cannot form a
    /// quorum. A missing node is otherwise normal: every rolling update briefly leaves a member
    /// without a node.
    fn mark_absent_members(&mut self, is_new: impl Fn(&Member, &Volume) -> bool) {
        if (&self.working() & &self.members_on_running_nodes()).len() >= quorum(self.states.len()) {
            return;
        }
        for fault in self.absence_faults() {
            let HealthFault { member, volume, .. } = &fault;
            // Spotinst and `try` clusters have no Auto Scaling groups, so a detached volume alone
            // does not prove that its member was stopped. It counts only if a group has a node that
            // could attach it.
            let should_run = volume.is_attached()
                || self
                    .signals
                    .has_node_for(&self.etcd_cluster.cluster, volume);
            if should_run && !is_new(member, volume) {
                self.states
                    .insert(member.clone(), MemberCondition::Stopped(fault));
            }
        }
    }

    /// Returns a fault for each otherwise healthy member that has no running node.
    pub(super) fn absence_faults(&self) -> Vec<HealthFault> {
        let absent = &self.healthy() - &self.members_on_running_nodes();
        let volumes = self.member_list.volumes.iter();
        volumes
            .filter(|(member, _)| absent.contains(member))
            .filter_map(|(member, volume)| {
                self.signals
                    .detect_absence(&self.etcd_cluster.cluster, member, volume)
            })
            .collect()
    }

    /// Names the kinds of evidence that were not available.
    pub(crate) fn missing_evidence(&self) -> Vec<&'static str> {
        let kinds = [
            ("Auto Scaling groups", self.signals.groups.is_none()),
            ("status checks", self.signals.status_checks.is_none()),
            ("fresh snapshots", self.seen_writing.is_none()),
        ];
        kinds
            .into_iter()
            .filter_map(|(name, is_missing)| is_missing.then_some(name))
            .collect()
    }

    /// Records which members temporary snapshots have shown to be writing.
    pub(crate) fn with_writing_members(mut self, writing: BTreeSet<Member>) -> Self {
        self.seen_writing = Some(writing);
        self
    }

    /// Returns the members that can be relied on for quorum right now. Excludes those with a full
    /// volume, on which etcd crashes.
    pub(super) fn serving(&self) -> BTreeSet<Member> {
        if let Some(writing) = &self.seen_writing {
            return writing.clone();
        }
        let mut serving = &self.working() & &self.members_on_running_nodes();
        for fault in self.faults_by_kind(&[TroubleKind::Full]) {
            serving.remove(&fault.member);
        }
        serving
    }

    /// Returns [`Self::serving`], plus the members that may still be running despite a fault or may
    /// have joined on a new volume.
    pub(super) fn possibly_serving(&self) -> BTreeSet<Member> {
        if let Some(writing) = &self.seen_writing {
            return writing.clone();
        }
        let mut members = self.working();
        members.extend(self.unverified.keys().cloned());
        for fault in self.faults_by_kind(&[TroubleKind::Damaged, TroubleKind::Unstartable]) {
            members.insert(fault.member.clone());
        }
        &members & &self.members_on_running_nodes()
    }

    fn members_on_running_nodes(&self) -> BTreeSet<Member> {
        self.filter_by_volume(|volume| self.signals.is_on_running_node(volume))
    }

    pub(super) fn members_on_nodes(&self, nodes: &BTreeSet<InstanceId>) -> BTreeSet<Member> {
        self.filter_by_volume(|volume| volume.attached_to.iter().any(|node| nodes.contains(node)))
    }

    pub(super) fn filter_by_volume(&self, matches: impl Fn(&Volume) -> bool) -> BTreeSet<Member> {
        let volumes = self
            .member_list
            .volumes
            .iter()
            .filter(|(_, volume)| matches(volume));
        volumes.map(|(member, _)| member.clone()).collect()
    }

    /// Marks members as healthy after temporary snapshots have shown them to be intact.
    pub(crate) fn with_intact_members(mut self, intact: &[Member]) -> Self {
        for member in intact {
            self.states
                .insert(member.clone(), MemberCondition::Working(None));
        }
        self
    }

    /// Returns the lost members that may have joined on an attached volume since it was verified.
    pub(super) fn may_have_joined(&self) -> BTreeSet<Member> {
        let attached = self
            .unverified
            .iter()
            .filter(|(_, volume)| volume.is_attached());
        attached.map(|(member, _)| member.clone()).collect()
    }

    pub(crate) fn names(&self) -> BTreeSet<Member> {
        self.filter_by_state(|_| true)
    }

    fn filter_by_state(&self, predicate: impl Fn(&MemberCondition) -> bool) -> BTreeSet<Member> {
        let matching = self.states.iter().filter(|(_, state)| predicate(state));
        matching.map(|(member, _)| member.clone()).collect()
    }

    /// Returns the members with no known fault.
    pub(super) fn healthy(&self) -> BTreeSet<Member> {
        self.filter_by_state(|state| matches!(state, MemberCondition::Working(None)))
    }

    pub(crate) fn unable_to_start(&self) -> BTreeSet<Member> {
        self.filter_by_state(|state| matches!(state, MemberCondition::CannotStart(_)))
    }

    pub(super) fn working(&self) -> BTreeSet<Member> {
        self.filter_by_state(|state| matches!(state, MemberCondition::Working(_)))
    }

    pub(super) fn lost_members(&self) -> BTreeSet<Member> {
        self.filter_by_state(|state| matches!(state, MemberCondition::Lost(_)))
    }

    /// Returns the members whose data is neither lost nor damaged.
    pub(crate) fn survivors(&self) -> BTreeSet<Member> {
        self.filter_by_state(|state| match state {
            MemberCondition::Working(_) | MemberCondition::Stopped(_) => true,
            MemberCondition::CannotStart(fault) => !fault.is_damaged(),
            MemberCondition::Lost(_) => false,
        })
    }

    /// Like [`MemberResources::from_volumes`], but also uses the snapshots and Auto Scaling groups.
    pub(super) fn resources(
        &self,
        members: &BTreeSet<Member>,
        is_unusable: impl Fn(&Volume) -> bool,
    ) -> MemberResources {
        let mut resources = MemberResources::from_volumes(
            self.signals.volumes,
            &self.etcd_cluster,
            members,
            is_unusable,
        );
        resources.history = self.history.clone();
        let with_node = self.filter_by_volume(|volume| {
            self.signals
                .has_all_nodes_for(&self.etcd_cluster.cluster, volume)
        });
        resources.has_all_nodes |= members.is_subset(&with_node);
        resources
    }

    /// Returns the members that have failed to join on their blank volumes in time.
    pub(crate) fn stuck_on_blank_volumes(
        &self,
        points: &[RecoveryPoint],
        now: Timestamp,
    ) -> BTreeSet<&Member> {
        let mut stuck = BTreeSet::new();
        for (member, volume) in &self.member_list.volumes {
            let is_waiting = volume.state == VolumeState::Available
                && now.duration_since(volume.created) >= JOIN_TIMEOUT;
            let is_stuck = match self.states.get(member) {
                Some(MemberCondition::Lost(unusable)) => {
                    is_waiting
                        || (volume.state == VolumeState::InUse && unusable.contains(&volume.id))
                }
                // After a week without a verified point, a member on a blank volume no longer
                // counts as lost, so check stopped members too.
                Some(MemberCondition::Stopped(_)) => {
                    is_waiting && volume_cluster_ids(&volume.id, points).is_empty()
                }
                _ => false,
            };
            if is_stuck {
                stuck.insert(member);
            }
        }
        stuck
    }

    pub(crate) fn faults(&self) -> impl Iterator<Item = &HealthFault> {
        self.states.values().filter_map(MemberCondition::fault)
    }

    pub(super) fn faults_by_kind(&self, kinds: &[TroubleKind]) -> Vec<&HealthFault> {
        self.faults()
            .filter(|fault| kinds.contains(&fault.kind()))
            .collect()
    }

    pub(crate) fn damaged(&self) -> Vec<&HealthFault> {
        self.faults().filter(|fault| fault.is_damaged()).collect()
    }

    /// Returns the faults that take a member out of the quorum.
    pub(super) fn disabling_faults(&self) -> Vec<&HealthFault> {
        let working = self.working();
        self.faults()
            .filter(|fault| !working.contains(&fault.member))
            .collect()
    }

    /// Returns the members whose volumes are detached.
    pub(crate) fn detached(&self) -> BTreeSet<&Member> {
        let detached = self
            .member_list
            .volumes
            .iter()
            .filter(|(_, volume)| !volume.is_attached());
        detached.map(|(member, _)| member).collect()
    }
}

/// Returns whether any snapshot may be intact. An unverified one of a damaged volume does not count.
fn may_have_data(newest_first: &[RecoveryPoint]) -> bool {
    let mut damaged = BTreeSet::new();
    for snapshot in newest_first.iter().rev().flat_map(|point| &point.snapshots) {
        if snapshot.is_corrupt() {
            damaged.insert(&snapshot.volume.id);
        } else if snapshot.verdict().is_some() || !damaged.contains(&snapshot.volume.id) {
            return true;
        }
    }
    false
}

/// Returns a lost member's unusable volumes: those that have failed, and those on which the member
/// runs another etcd, or should have joined by now but has not.
fn unusable_volumes(
    volumes: &[&Volume],
    strays: &BTreeSet<VolumeId>,
    member: &Member,
    points: &[RecoveryPoint],
) -> Vec<VolumeId> {
    let mut unusable = Vec::new();
    for volume in volumes {
        let is_damaged = matches!(
            detect_symptom(points, member, volume),
            Some(MemberSymptom::Damaged { .. })
        );
        if is_damaged || strays.contains(&volume.id) || volume.state == VolumeState::Error {
            unusable.push(volume.id.clone());
        }
    }
    unusable
}
