//! The calls that give the member a blank volume.
//!
//! The member's own snapshot is never used. It would bring back a voter that has forgotten entries
//! which it acknowledged, and that can lose committed writes.

use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::restore::VolumeSettings;
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::backups::MemberBackups;
use super::plan::{ReplacementPlan, member_ref};
use super::refusal::not_replaceable;
use crate::model::ec2::digest::DigestBuilder;
use crate::model::ec2::ids::{MemberRef, VolumeId};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::required_tags::compatible_custom_tags;
use crate::model::ec2::tags::{self, Membership, Tags};
use crate::model::kops::generation::KopsGeneration;
use crate::model::restore_tags::retirement::{TagChange, decode_saved_tags, retire_for_blank};
use crate::model::snapshot::backup_tags::decode_volume_tags;
use crate::model::volume_plan::new_volume::{Blank, NewVolume};
use crate::model::volume_plan::planned_volume::member_tags;
use crate::recover::observed::{ObservedCluster, RecoverySettings};

impl ReplacementPlan {
    /// Returns the tag changes that remain to retire the broken volumes.
    pub(super) fn retirements(
        &self,
        observed: &ObservedCluster,
        now: Timestamp,
    ) -> Result<Vec<TagChange>, Refusal> {
        let mut changes = Vec::new();
        for volume in self.volumes_to_retire(observed) {
            let id = &volume.id;
            let change = retire_for_blank(volume, now);
            changes
                .push(change.map_err(|error| error.into_refusal(text!["{id} cannot be retired"]))?);
        }
        Ok(changes)
    }

    /// Returns the blank volumes that do not exist yet, each with its first client token.
    pub(super) fn missing_volumes(
        &self,
        observed: &ObservedCluster,
        settings: &RecoverySettings,
    ) -> Result<Vec<NewVolume<Blank>>, Refusal> {
        let mut volumes = Vec::new();
        for (name, lost) in &self.lost {
            if let Some(old) = lost.volume.old()
                && self.new_volume(observed, name).is_none()
            {
                let member_ref = member_ref(observed, name, &self.member);
                volumes.push(blank_volume(observed, &member_ref, old, settings)?);
            }
        }
        Ok(volumes)
    }
}

/// Returns a volume's settings and original tags, from the volume or else from its last backup.
pub(super) fn describe_volume(
    observed: &ObservedCluster,
    member_ref: &MemberRef,
    id: &VolumeId,
) -> Result<(RecordedVolume, Tags), Refusal> {
    if let Some(volume) = observed.volume(id) {
        let mut tags = decode_saved_tags(&volume.tags).unwrap_or_default();
        tags.extend(volume.tags.clone());
        return Ok((volume.to_recorded(), tags));
    }
    let backups = MemberBackups::new(observed, member_ref.clone());
    let from_backup = backups.snapshots_of(id).find_map(|managed| {
        let tags = decode_volume_tags(&observed.snapshot(&managed.id)?.tags)?;
        Some(((*managed.volume).clone(), tags))
    });
    from_backup.ok_or_else(|| not_replaceable(text!["no backup shows the settings of {id}"]))
}

pub(super) fn blank_volume(
    observed: &ObservedCluster,
    member_ref: &MemberRef,
    old: &VolumeId,
    settings: &RecoverySettings,
) -> Result<NewVolume<Blank>, Refusal> {
    let (recorded, old_tags) = describe_volume(observed, member_ref, old)?;
    let etcd_cluster = &member_ref.etcd_cluster;
    let membership = Membership {
        member: member_ref.member.clone(),
        members: observed.member_list(&etcd_cluster.name).members,
    };
    let mut all_tags = member_tags(old_tags, member_ref, membership.to_string());
    let generation =
        KopsGeneration::detect(&observed.volumes, &observed.snapshots, &observed.cluster);
    all_tags.extend(generation.tags(etcd_cluster));
    let (kops_tags, mut custom_tags): (Tags, Tags) = all_tags
        .into_iter()
        .partition(|(key, _)| tags::is_kops(key));
    if !settings.restore.copy_custom_tags {
        custom_tags.clear();
    }
    let required_tags = settings.restore.required_tags.clone();

    // The token depends on the lost volume and not on the run, so that all runs get one volume.
    let mut token = DigestBuilder::new();
    token.write_text(member_ref);
    token.write_text(old);
    Ok(NewVolume {
        snapshot: Blank,
        zone: recorded.zone,
        kms_key: recorded.kms_key.clone(),
        settings: VolumeSettings {
            iops: recorded.iops,
            throughput: recorded.throughput,
            volume_type: recorded.volume_type,
            size_gib: recorded.size_gib,
            encrypted: recorded.encrypted,
            kms_key: recorded.kms_key,
            initialization_rate: None,
        },
        client_token: format!("blank-{}", token.finish()),
        tags: kops_tags,
        custom_tags: compatible_custom_tags(&required_tags, custom_tags),
        required_tags,
    })
}
