//! What a restore does with one member.

use std::collections::BTreeMap;

use super::encryption::Encryption;
use super::new_volume::NewVolume;
use super::old_volumes::OldVolumes;
use super::planned_volume::PlannedVolume;
use super::source::{Source, Sources};
use crate::model::ec2::ids::{Member, MemberRef, VolumeId};
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::acceptance::Expected;
use crate::model::kops::generation::Generation;

/// The new volumes, by member.
pub type NewVolumes = BTreeMap<Member, VolumeId>;

/// The plan of a member that only loses its volumes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EmptiedPlan {
    /// The member.
    pub member_ref: MemberRef,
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
    pub member_ref: MemberRef,
    /// The account that owns its snapshot.
    pub owner: String,
    /// The volume to make.
    pub new: NewVolume,
    /// Its tags when the member has it.
    pub full: Tags,
    /// The custom tags for which the volume has no room.
    pub left_out: Vec<String>,
    /// The new volume, if an earlier try has made it.
    pub made: Option<VolumeId>,
    /// The stage in which it is tagged, from 1.
    pub stage: usize,
    /// The progress of an earlier try.
    pub state: MemberState,
    /// How the member's volume was encrypted, as far as known.
    pub encryption: Option<Encryption>,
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

impl MemberPlan {
    /// The plan of a member for which no volume has been made yet. `volumes` are all that EC2
    /// lists.
    pub(crate) fn new(
        planned_volume: PlannedVolume,
        old: &OldVolumes<'_>,
        source: &Source<'_>,
        sources: &Sources<'_>,
        volumes: &[Volume],
    ) -> Self {
        Self {
            member_ref: planned_volume.member_ref,
            owner: source.snapshot.owner.clone(),
            new: planned_volume.new,
            full: planned_volume.full,
            left_out: planned_volume.left_out,
            made: None,
            stage: planned_volume.stage,
            state: MemberState::New,
            encryption: Encryption::before_restore(old.first(), volumes, sources, source),
            old: ids(&old.to_retire),
            retired: ids(&old.retired),
        }
    }

    /// Whether this volume is one of its old ones, retired or not.
    pub(crate) fn gives_up(&self, volume: &VolumeId) -> bool {
        self.old.contains(volume) || self.retired.contains(volume)
    }

    /// Those of its tags by which kops' programs find the volume.
    pub(crate) fn kops_tags(&self) -> Tags {
        tags::those(&self.full, tags::is_kops)
    }

    /// What the programs should find if the member has this volume.
    pub(crate) fn expected(&self, volume: VolumeId) -> Expected {
        Expected {
            member_ref: self.member_ref.clone(),
            volume,
            zone: self.new.zone.clone(),
            encrypted: self.encryption.as_ref().map(|old| old.is_encrypted),
            generation: Generation::of_tags(&self.full, &self.member_ref.etcd_cluster.cluster),
        }
    }
}

impl EmptiedPlan {
    /// The plan of a member that loses these volumes, and gets no new one.
    pub(crate) fn new(member_ref: MemberRef, old: &OldVolumes<'_>, sources: &Sources<'_>) -> Self {
        Self {
            joins: sources.emptied.contains(&member_ref.member),
            member_ref,
            old: ids(&old.to_retire),
            retired: ids(&old.retired),
        }
    }

    /// Whether this volume is one of its old ones, retired or not.
    pub(crate) fn gives_up(&self, volume: &VolumeId) -> bool {
        self.old.contains(volume) || self.retired.contains(volume)
    }
}

/// The plans of all members that a restore touches.
#[derive(Debug, Default)]
pub(crate) struct MemberPlans {
    /// Those that get a new volume.
    pub restored: Vec<MemberPlan>,
    /// Those that only lose their volumes.
    pub emptied: Vec<EmptiedPlan>,
}

impl MemberPlans {
    /// The volumes that are still to be retired. Those of the restored members come first.
    pub(crate) fn still_to_retire(&self) -> impl Iterator<Item = &VolumeId> {
        let of_restored = self.restored.iter().flat_map(|member| &member.old);
        let of_emptied = self.emptied.iter().flat_map(|member| &member.old);
        of_restored.chain(of_emptied)
    }

    /// The volumes that are still to be retired, and those that an earlier try has retired.
    pub(crate) fn all_old_volumes(&self) -> impl Iterator<Item = &VolumeId> {
        let of_restored = self.restored.iter().flat_map(|member| &member.retired);
        let of_emptied = self.emptied.iter().flat_map(|member| &member.retired);
        self.still_to_retire().chain(of_restored).chain(of_emptied)
    }
}

fn ids(volumes: &[&Volume]) -> Vec<VolumeId> {
    volumes.iter().map(|volume| volume.id.clone()).collect()
}
