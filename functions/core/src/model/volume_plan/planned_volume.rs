//! Plans a member's new volume: its creation parameters and its final tags.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::field_error;
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::field;
use jiff::Timestamp;

use super::cutover;
use super::encryption::EbsDefaultEncryption;
use super::new_volume::NewVolume;
use super::overrides::VolumeOverrides;
use super::source::RestoreSource;
use super::stages::Stages;
use super::volume_settings::resolve_settings;
use crate::model::ec2::cleanup_marks::is_cleanup_mark;
use crate::model::ec2::ids::{EtcdClusterId, MemberRef};
use crate::model::ec2::required_tags::compatible_custom_tags;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::generation::KopsGeneration;
use crate::model::restore_tags::id::RestoreId;
use crate::model::restore_tags::retirement::{
    TagChange, TagsError, check_retirable, check_tag_count,
};
use crate::model::settings::RestoreSettings;

/// The intended use of the new volumes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum VolumePurpose {
    /// The volumes replace the members' current volumes.
    Cutover,
    /// The volumes are only for inspecting their files. No member uses them.
    Inspection,
}

/// A member's new volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PlannedVolume {
    pub member_ref: MemberRef,
    /// The 1-based stage in which the member is cut over to this volume.
    pub stage: usize,
    /// The volume to create.
    pub new: NewVolume,
    /// The volume's tags after the cutover.
    pub final_tags: Tags,
    /// Keys of the custom tags omitted because of EC2's tag limit.
    pub omitted_tags: Vec<String>,
    /// The old volume's cleanup marks, which the new volume does not inherit.
    pub cleanup_marks: Tags,
}

/// Settings shared by all new volumes of one restore.
pub(crate) struct VolumeTemplate<'a> {
    pub id: &'a RestoreId,
    pub etcd_cluster: &'a EtcdClusterId,
    pub purpose: VolumePurpose,
    pub stages: &'a Stages,
    pub overrides: &'a VolumeOverrides,
    pub settings: &'a RestoreSettings,
    /// The EBS default encryption settings, or `None` if they could not be read.
    pub default_encryption: Option<&'a EbsDefaultEncryption>,
    /// The kops generation, which determines the volumes' tags.
    pub generation: KopsGeneration,
    pub now: Timestamp,
}

impl VolumeTemplate<'_> {
    /// Plans one member's new volume. Fails if the member name or the overrides are invalid.
    pub(crate) fn plan_volume(&self, source: &RestoreSource<'_>) -> Result<PlannedVolume, Refusal> {
        let member_ref = MemberRef {
            etcd_cluster: self.etcd_cluster.clone(),
            member: source.member().clone(),
        };
        let mut final_tags = member_tags(
            source.volume_tags.clone(),
            &member_ref,
            source.etcd_value.clone(),
        );
        let new = self.new_volume(source, &member_ref, &final_tags)?;
        final_tags.extend(self.generation.tags(self.etcd_cluster));
        let mut planned_volume = PlannedVolume {
            stage: self.stages.member_stage(&member_ref.member),
            member_ref,
            new,
            final_tags,
            omitted_tags: Vec::new(),
            cleanup_marks: Tags::new(),
        };
        if let Some(excess) = self.excess_tags(&planned_volume) {
            planned_volume.drop_custom_tags(excess);
        }
        // This comes last, so that a plan that was saved with the marks omits the same tags.
        planned_volume.cleanup_marks = planned_volume
            .final_tags
            .extract_if(.., |key, value| is_cleanup_mark(key, value))
            .collect();
        Ok(planned_volume)
    }

    /// Returns by how many tags the volume would exceed EC2's limit at the step where it has the
    /// most tags, or `None` if they always fit. Undo steps count too, because an apply that cannot
    /// be undone must not start.
    pub(crate) fn excess_tags(&self, planned_volume: &PlannedVolume) -> Option<usize> {
        let mut all = planned_volume.new.all_tags();
        let worst_case = match self.purpose {
            VolumePurpose::Inspection => check_tag_count(all.keys()),
            VolumePurpose::Cutover => {
                all.extend(planned_volume.final_tags.clone());
                all.insert(tags::RESTORED_VOLUMES.to_owned(), String::new());
                // `max` prefers an error to `Ok`, and a larger excess to a smaller one.
                check_tag_count(all.keys()).max(check_retirable(&all, self.now))
            }
        };
        match worst_case {
            Err(TagsError::TooManyTags(excess)) => Some(excess),
            Ok(()) | Err(TagsError::Unreadable) => None,
        }
    }

    /// Builds the `CreateVolume` parameters, taking the custom tags from `member_tags`.
    fn new_volume(
        &self,
        source: &RestoreSource<'_>,
        member_ref: &MemberRef,
        member_tags: &Tags,
    ) -> Result<NewVolume, Refusal> {
        let tags = self.creation_tags(member_ref)?;
        let settings = resolve_settings(
            source.recorded.as_ref(),
            source.snapshot,
            self.overrides,
            self.default_encryption,
        )
        .map_err(Refusal::invalid)?;
        let custom_tags = if self.settings.copy_custom_tags {
            tags::filter_by_key(member_tags, |key| !tags::is_kops(key))
        } else {
            Tags::new()
        };
        let required = &self.settings.required_tags;
        Ok(NewVolume {
            snapshot: source.snapshot.id.clone(),
            zone: source.zone.clone(),
            settings,
            kms_key: self.overrides.kms_key.clone(),
            client_token: self
                .id
                .client_token(&self.etcd_cluster.name, &member_ref.member),
            tags,
            custom_tags: compatible_custom_tags(required, custom_tags),
            required_tags: required.clone(),
        })
    }

    /// See [`NewVolume::tags`].
    fn creation_tags(&self, member_ref: &MemberRef) -> Result<Tags, Refusal> {
        let name = volume_name(member_ref)?;
        let mut creation_tags = self.restore_tags(member_ref);
        match self.purpose {
            VolumePurpose::Cutover => {
                let cluster = self.etcd_cluster.cluster.to_string();
                creation_tags.insert(tags::NAME.to_owned(), name);
                creation_tags.insert(tags::CLUSTER.to_owned(), cluster);
            }
            VolumePurpose::Inspection => {
                let name = format!("inspection of {name}");
                let shortened = name.chars().take(tags::MAX_VALUE_LEN).collect();
                creation_tags.insert(tags::NAME.to_owned(), shortened);
            }
        }
        Ok(creation_tags)
    }

    /// Returns the tags that associate a new volume with this restore and the member.
    fn restore_tags(&self, member_ref: &MemberRef) -> Tags {
        let lineage = format!("{}/{}", member_ref.etcd_cluster.name, member_ref.member);
        let mut restore_tags = Tags::from([
            (tags::RESTORE.to_owned(), self.id.to_string()),
            (tags::LINEAGE.to_owned(), lineage),
        ]);
        if let Some(stage) = self.stages.tag_value(&member_ref.member) {
            restore_tags.insert(tags::STAGE.to_owned(), stage);
        }
        restore_tags
    }
}

/// Returns the `Name` tag by which kops finds the member's volume. Fails if it is too long for a
/// tag value.
fn volume_name(member_ref: &MemberRef) -> Result<String, Refusal> {
    let name = member_ref
        .etcd_cluster
        .volume_name(member_ref.member.as_str());
    if name.chars().count() > tags::MAX_VALUE_LEN {
        let reason = format!(
            "this name is too long for kops. The volume's `Name` tag would exceed {} characters: \
             {name}",
            tags::MAX_VALUE_LEN
        );
        return Err(Refusal::invalid(field_error(
            field!(restore.member),
            reason,
        )));
    }
    Ok(name)
}

/// Returns the tags that every kops version puts on the member's volume, plus those inherited from
/// the old volume. The remaining tags depend on the [`KopsGeneration`].
pub(crate) fn member_tags(old_tags: Tags, member_ref: &MemberRef, etcd_value: String) -> Tags {
    let MemberRef {
        etcd_cluster,
        member,
    } = member_ref;
    let mut member_tags = old_tags;
    member_tags.retain(|key, _| is_inherited(key));
    let name = etcd_cluster.volume_name(member.as_str());
    member_tags.extend([
        (tags::NAME.to_owned(), name),
        (tags::CLUSTER.to_owned(), etcd_cluster.cluster.to_string()),
        (etcd_cluster.etcd_key(), etcd_value),
        (tags::ROLE_MASTER.to_owned(), tags::ROLE_VALUE.to_owned()),
    ]);
    member_tags
}

/// Returns whether the new volume inherits this tag from the old one.
fn is_inherited(key: &str) -> bool {
    let is_reserved = key.starts_with(tags::AWS_PREFIX) || key.starts_with(tags::TOOL_PREFIX);
    // If the new volume inherited another cluster's tags, that cluster's etcd-manager would find
    // it.
    let is_cluster_tag = key.starts_with(tags::OWNED_PREFIX) || key.starts_with(tags::ETCD_PREFIX);
    !is_reserved && !is_cluster_tag
}

impl PlannedVolume {
    /// Drops up to `count` custom tags, in key order, to fit EC2's tag limit. The backed-up volume
    /// may already have had 50 tags, and the operator must not edit the copy of those tags that is
    /// stored on the snapshot.
    fn drop_custom_tags(&mut self, count: usize) {
        let custom_tags: BTreeSet<&String> = self
            .final_tags
            .keys()
            .chain(self.new.custom_tags.keys())
            .filter(|key| !tags::is_kops(key) && !self.new.required_tags.contains_key(*key))
            .collect();
        self.omitted_tags = custom_tags.into_iter().take(count).cloned().collect();
        for key in &self.omitted_tags {
            self.final_tags.remove(key);
            self.new.custom_tags.remove(key);
        }
    }

    /// Returns the change that adds the kops tags to the volume and removes the restore tags.
    pub(crate) fn kops_tag_change(&self, volume: &Volume) -> TagChange {
        // No progress tags are added to the volume, because a recovery tracks its progress in the
        // recovery record.
        cutover::kops_tag_change(volume, &self.final_tags, Tags::new())
    }

    /// Returns the change that adds the custom tags omitted at creation, and removes the tags that
    /// were only required by policy. Neither kind affects volume discovery.
    pub(crate) fn custom_tag_change(&self, volume: &Volume) -> TagChange {
        TagChange {
            volume: volume.id.clone(),
            write: cutover::missing_custom_tags(volume, &self.final_tags),
            remove: cutover::creation_only_tags(volume, &self.final_tags, &self.new),
        }
    }
}
