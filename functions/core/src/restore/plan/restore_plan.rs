//! The plan of a restore. It decides everything, so that its execution decides nothing.

use std::collections::{BTreeMap, BTreeSet};

use jiff::SignedDuration;

use crate::contract::error::Refusal;
use crate::contract::restore::{Acceptance, Event};
use crate::contract::warning::Warning;
use crate::model::ec2::ids::{EtcdClusterId, Lineage, Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Tags};
use crate::model::kops::acceptance::Expected;
use crate::model::kops::generation::Generation;
use crate::model::point::lost::Lost;
use crate::model::raft::set::Set;
use crate::model::restoration::encryption::OldEncryption;
use crate::model::restoration::new_volume::NewVolume;
use crate::model::restore_marks::id::RestoreId;
use crate::restore::steps::next_steps::Planned;

/// The new volumes, by member.
pub type NewVolumes = BTreeMap<Member, VolumeId>;

/// Everything that a restore does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestorePlan {
    /// Its id.
    pub id: RestoreId,
    /// The etcd cluster.
    pub etcd_cluster: EtcdClusterId,
    /// The recovery point; `None` for a foreign snapshot.
    pub slot: Option<Slot>,
    /// The time between the first and the last of the members' snapshots.
    pub skew: Option<SignedDuration>,
    /// Whether the members get the volumes. If not, the volumes are for inspection.
    pub cut_over: bool,
    /// Whether an old volume may be retired while it is attached.
    pub allow_attached: bool,
    /// The plan of each restored member.
    pub members: Vec<MemberPlan>,
    /// The members that the restored etcd knows.
    pub known: BTreeSet<Member>,
    /// The plan of each member that only loses its volumes.
    pub emptied: Vec<EmptiedPlan>,
    /// All volumes that it retires or has retired.
    pub retire: BTreeSet<VolumeId>,
    /// The members of each stage. Never empty.
    pub stages: Vec<Vec<Member>>,
    /// The stage that this run tags, from 1.
    pub stage: usize,
    /// How the members can start together; `None` if the question does not arise.
    pub set: Option<Set>,
    /// The members that have lost their data, in a plan that may not be needed.
    pub lost: Option<Lost>,
    /// All reasons against the restore.
    pub refusals: Vec<Refusal>,
    /// What the operator should know.
    pub warnings: Vec<Warning>,
    /// What protokube, etcd-manager and kops would do after the restore.
    pub forecast: Acceptance,
    /// The operator's steps before the apply, in order.
    pub(crate) steps_before: Vec<Planned>,
    /// The operator's steps after the apply, in order. In a plan, the steps after its last stage.
    pub(crate) steps_after: Vec<Planned>,
    /// The event that applies it.
    pub apply: Event,
    /// The event of the next stage, if there is one.
    pub then: Option<Event>,
}

/// The plan of a member that only loses its volumes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EmptiedPlan {
    /// The member.
    pub lineage: Lineage,
    /// Whether it is to join empty. If not, the restored etcd does not know it.
    pub joins: bool,
    /// The volumes to retire.
    pub old: Vec<VolumeId>,
    /// The volumes that an earlier try has retired.
    pub retired: Vec<VolumeId>,
}

/// The plan of one restored member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberPlan {
    /// The member.
    pub lineage: Lineage,
    /// The account that owns its snapshot.
    pub owner: String,
    /// The volume to make.
    pub new: NewVolume,
    /// Its tags when the member has it.
    pub full: Tags,
    /// The labels for which the volume has no room.
    pub left_out: Vec<String>,
    /// The new volume, if an earlier try has made it.
    pub made: Option<VolumeId>,
    /// The stage in which it is tagged, from 1.
    pub stage: usize,
    /// The progress of an earlier try.
    pub state: MemberState,
    /// How the member's volume was encrypted, as far as known.
    pub encryption: Option<OldEncryption>,
    /// The volumes to retire: those that claim the member.
    pub old: Vec<VolumeId>,
    /// The volumes that an earlier try has retired.
    pub retired: Vec<VolumeId>,
}

/// The progress of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MemberState {
    /// Nothing has been done.
    New,
    /// The volume exists, but cannot be used yet.
    Creating,
    /// The volume can be used, and still has the restore's marks.
    Available,
    /// The member has the volume.
    Live,
}

impl RestorePlan {
    /// The volumes that earlier tries made.
    #[must_use]
    pub fn made(&self) -> BTreeMap<Member, VolumeId> {
        self.members
            .iter()
            .filter_map(|one| Some((one.lineage.member.clone(), one.made.clone()?)))
            .collect()
    }

    /// Whether an earlier try has retired a volume.
    #[must_use]
    pub fn has_retired(&self) -> bool {
        self.members.iter().any(|member| !member.retired.is_empty())
            || self.emptied.iter().any(|member| !member.retired.is_empty())
    }

    /// Whether an earlier try has finished this stage: its members are live, the volumes of later
    /// stages exist, and no other volume has to be retired.
    #[must_use]
    pub fn is_done(&self) -> bool {
        let is_far_enough = |member: &MemberPlan| match member.state {
            MemberState::Live => true,
            MemberState::Available => !self.cut_over || member.stage > self.stage,
            MemberState::New | MemberState::Creating => false,
        };
        self.members
            .iter()
            .all(|member| is_far_enough(member) && member.old.is_empty())
            && self.emptied.iter().all(|member| member.old.is_empty())
    }

    /// The members that have their new volumes when this stage is tagged.
    pub(crate) fn tagged_by_now(&self) -> impl Iterator<Item = &MemberPlan> {
        self.members
            .iter()
            .filter(|member| member.stage <= self.stage)
    }

    /// The volume that replaces those of the members that join empty. Every retired volume names a
    /// replacement, by which undo finds it.
    pub(crate) fn heir<'m>(&self, made: &'m BTreeMap<Member, VolumeId>) -> Option<&'m VolumeId> {
        made.get(&self.members.first()?.lineage.member)
    }

    /// The members whose new volumes could not be used yet when this was planned.
    pub fn waited_for(&self) -> impl Iterator<Item = &Member> {
        self.members
            .iter()
            .filter(|member| member.state < MemberState::Available)
            .map(|member| &member.lineage.member)
    }

    /// What the programs should find.
    #[must_use]
    pub fn expected(&self, made: &BTreeMap<Member, VolumeId>) -> Vec<Expected> {
        let expected = self.tagged_by_now().filter_map(|one| {
            let volume = made.get(&one.lineage.member)?.clone();
            Some(one.expected(volume))
        });
        expected.collect()
    }
}

impl MemberPlan {
    /// Those of its tags by which kops' programs find the volume.
    pub(crate) fn kops_tags(&self) -> Tags {
        tags::those(&self.full, tags::is_kops)
    }

    /// What the programs should find if the member has this volume.
    pub(crate) fn expected(&self, volume: VolumeId) -> Expected {
        Expected {
            lineage: self.lineage.clone(),
            volume,
            zone: self.new.zone.clone(),
            encrypted: self.encryption.as_ref().map(|old| old.is_encrypted),
            generation: Generation::of_tags(&self.full, &self.lineage.etcd_cluster.cluster),
        }
    }
}
