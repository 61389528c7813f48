//! Per-member restore plans.

use std::collections::BTreeMap;
use std::collections::BTreeSet;

use etcd_backup_contract::findings::Layout;

use super::encryption::Encryption;
use super::encryption::customer_key;
use super::new_volume::NewVolume;
use super::old_volumes::OldVolumes;
use super::planned_volume::PlannedVolume;
use super::source::{RestoreSource, RestoreSources};
use crate::model::ec2::ids::{Member, MemberRef, VolumeId, Zone};
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::acceptance::ExpectedVolume;
use crate::model::kops::generation::KopsGeneration;

/// The new volumes, by member.
pub type NewVolumeIds = BTreeMap<Member, VolumeId>;

/// The plan for a member whose volumes are retired without a restored replacement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RetireOnlyPlan {
    /// The member whose volumes are retired.
    pub member_ref: MemberRef,
    /// Whether the member will rejoin on a blank volume. If not, it is not part of the restored
    /// etcd.
    pub rejoins: bool,
    /// The volumes to retire.
    pub old: Vec<VolumeId>,
    /// The volumes already retired by an earlier attempt.
    pub retired: Vec<VolumeId>,
}

/// The plan for one restored member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberRestorePlan {
    /// The member to restore.
    pub member_ref: MemberRef,
    /// The account that owns the source snapshot.
    pub owner: String,
    /// The volume to create.
    pub new: NewVolume,
    /// The new volume's tags after the cutover.
    pub final_tags: Tags,
    /// Keys of the custom tags omitted because of EC2's tag limit.
    pub omitted_tags: Vec<String>,
    /// The old volume's cleanup marks, which the new volume does not inherit.
    pub cleanup_marks: Tags,
    /// The new volume, if an earlier attempt has already created it.
    pub created: Option<VolumeId>,
    /// The 1-based stage in which the new volume gets its kops tags.
    pub stage: usize,
    /// The progress made by an earlier attempt.
    pub state: MemberRestoreState,
    /// The member's zone before the restore, if known. For a copy, that may be in another region.
    pub previous_zone: Option<Zone>,
    /// The old volume's encryption settings, if known.
    pub encryption: Option<Encryption>,
    /// The key of the source snapshot, which EC2 needs too.
    pub snapshot_key: Option<String>,
    /// The program that wrote the snapshot's data, if `verify` has read it.
    pub layout: Option<Layout>,
    /// The volumes that are tagged as this member's and must be retired.
    pub old: Vec<VolumeId>,
    /// The volumes already retired by an earlier attempt.
    pub retired: Vec<VolumeId>,
}

/// The progress of one member's restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MemberRestoreState {
    /// Nothing has been done.
    New,
    /// The volume exists, but cannot be used yet.
    Creating,
    /// The volume is ready for use, but still has its restore tags.
    Available,
    /// The member has been cut over to the new volume.
    Live,
}

impl MemberRestorePlan {
    /// Returns the keys that EC2 needs to create the volume, and that may be customer managed.
    pub(crate) fn customer_keys(&self) -> BTreeSet<&str> {
        let keys = [&self.snapshot_key, &self.new.settings.kms_key].into_iter();
        keys.filter_map(|key| customer_key(key.as_deref()))
            .collect()
    }

    /// Creates the plan for a member whose new volume does not exist yet. `volumes` is the full EC2
    /// listing.
    pub(crate) fn new(
        planned_volume: PlannedVolume,
        old: &OldVolumes<'_>,
        source: &RestoreSource<'_>,
        sources: &RestoreSources<'_>,
        volumes: &[Volume],
    ) -> Self {
        let recorded_zone = source.recorded.as_ref().map(|recorded| &recorded.zone);
        let current_zone = sources
            .last_backups
            .current_zone(&planned_volume.member_ref, volumes);
        Self {
            previous_zone: current_zone.or(recorded_zone).cloned(),
            member_ref: planned_volume.member_ref,
            owner: source.snapshot.owner.clone(),
            snapshot_key: source.snapshot.kms_key.clone(),
            new: planned_volume.new,
            final_tags: planned_volume.final_tags,
            omitted_tags: planned_volume.omitted_tags,
            cleanup_marks: planned_volume.cleanup_marks,
            created: None,
            stage: planned_volume.stage,
            state: MemberRestoreState::New,
            encryption: Encryption::before_restore(old.first(), volumes, sources, source),
            layout: source.verification().and_then(|verdict| verdict.layout),
            old: ids(&old.to_retire),
            retired: ids(&old.retired),
        }
    }

    /// Returns whether the volume is one of the member's old volumes, already retired or not.
    pub(crate) fn has_old_volume(&self, volume: &VolumeId) -> bool {
        self.old.contains(volume) || self.retired.contains(volume)
    }

    /// Returns the tags that kops, protokube and etcd-manager use to find the new volume.
    pub(crate) fn kops_tags(&self) -> Tags {
        tags::filter_by_key(&self.final_tags, tags::is_kops)
    }

    /// Returns the expected result of volume discovery once the member is cut over to `volume`.
    pub(crate) fn expected_discovery(&self, volume: VolumeId) -> ExpectedVolume {
        ExpectedVolume {
            member_ref: self.member_ref.clone(),
            volume,
            zone: self.new.zone.clone(),
            encrypted: self.encryption.as_ref().map(|old| old.is_encrypted),
            layout: self.layout,
            generation: KopsGeneration::from_tags(
                &self.final_tags,
                &self.member_ref.etcd_cluster.cluster,
            ),
        }
    }
}

impl RetireOnlyPlan {
    /// Creates the plan for a member whose volumes are retired without a restored replacement.
    pub(crate) fn new(
        member_ref: MemberRef,
        old: &OldVolumes<'_>,
        sources: &RestoreSources<'_>,
    ) -> Self {
        Self {
            rejoins: sources.joining_empty.contains(&member_ref.member),
            member_ref,
            old: ids(&old.to_retire),
            retired: ids(&old.retired),
        }
    }

    /// Returns whether the volume is one of the member's old volumes, already retired or not.
    pub(crate) fn has_old_volume(&self, volume: &VolumeId) -> bool {
        self.old.contains(volume) || self.retired.contains(volume)
    }
}

/// The plans for all members affected by a restore.
#[derive(Debug, Default)]
pub(crate) struct MemberRestorePlans {
    /// Members that get a new volume.
    pub restored: Vec<MemberRestorePlan>,
    /// Members whose volumes are retired without a restored replacement.
    pub retire_only: Vec<RetireOnlyPlan>,
}

impl MemberRestorePlans {
    /// Returns the volumes not yet retired, starting with those of restored members.
    pub(crate) fn volumes_to_retire(&self) -> impl Iterator<Item = &VolumeId> {
        let restored = self.restored.iter().flat_map(|member| &member.old);
        let retire_only = self.retire_only.iter().flat_map(|member| &member.old);
        restored.chain(retire_only)
    }

    /// Returns all old volumes, including those already retired by an earlier attempt.
    pub(crate) fn all_old_volumes(&self) -> impl Iterator<Item = &VolumeId> {
        let restored = self.restored.iter().flat_map(|member| &member.retired);
        let retire_only = self.retire_only.iter().flat_map(|member| &member.retired);
        self.volumes_to_retire().chain(restored).chain(retire_only)
    }
}

fn ids(volumes: &[&Volume]) -> Vec<VolumeId> {
    volumes.iter().map(|volume| volume.id.clone()).collect()
}
