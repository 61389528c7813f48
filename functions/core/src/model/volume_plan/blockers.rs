//! Conditions that block a member's restore and cannot be overridden.

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::{printable, text};
use jiff::Timestamp;

use super::planned_volume::{PlannedVolume, VolumeTemplate};
use crate::model::ec2::ids::{MemberRef, VolumeId};
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::snapshot_listing::SnapshotListing;
use crate::model::restore_tags::id::RestoreId;
use crate::model::restore_tags::retirement::{self, placeholder_volume_id};
use crate::model::restores::in_progress::{concurrent_restore_volumes, restores_in_progress};

/// Returns a refusal for each volume that a restore other than `id` is creating for the member.
/// Each explains how to finish or undo that restore.
pub(crate) fn concurrent_restore_refusals(
    member_ref: &MemberRef,
    id: &RestoreId,
    volumes: &[Volume],
    snapshots: &SnapshotListing,
) -> Vec<Refusal> {
    let unfinished = restores_in_progress(volumes);
    let mut refusals = Vec::new();
    for (other_id, volume) in concurrent_restore_volumes(volumes, member_ref, Some(id)) {
        let Some(other) = unfinished.iter().find(|restore| {
            restore.id == other_id && restore.etcd_cluster == member_ref.etcd_cluster
        }) else {
            continue;
        };
        let message = text![
            format!(
                "restore {} is creating {} for {member_ref}: ",
                printable::value(other_id),
                volume.id
            ),
            other.advice(volumes, snapshots.trusted()),
        ];
        refusals.push(Refusal::new(RefusalKind::RestoreInProgress, message));
    }
    refusals
}

/// Refuses an old volume that the stack's role may not retire, because it lacks the cluster's tag.
pub(crate) fn check_cluster_tag(old: &Volume, member_ref: &MemberRef) -> Option<Refusal> {
    if tags::has_value(
        &old.tags,
        tags::CLUSTER,
        member_ref.etcd_cluster.cluster.as_str(),
    ) {
        return None;
    }
    let message = format!(
        "etcd-manager would use {} for {member_ref}, but the stack's role cannot modify the \
         volume because it lacks the `{}` tag. Add that tag, or remove the volume's etcd tag",
        old.id,
        tags::CLUSTER
    );
    Some(Refusal::new(RefusalKind::MemberClaimed, message))
}

/// Returns a refusal if the tags of a restored member's old volume cannot be saved. `new` is the
/// replacement volume, if it already exists.
pub(crate) fn check_can_retire(
    old: &Volume,
    id: &RestoreId,
    new: Option<&VolumeId>,
    now: Timestamp,
) -> Option<Refusal> {
    let placeholder = placeholder_volume_id();
    let error = retirement::retire(old, Some(id), new.or(placeholder.as_ref()), now).err()?;
    Some(error.into_refusal(format!("the old volume {}", old.id)))
}

/// Like `check_can_retire`, but for a member that gets no new volume. Retiring such a member's old
/// volume takes one extra tag, and records another member's new volume as the replacement.
pub(crate) fn check_can_retire_unrestored(
    old: &Volume,
    id: &RestoreId,
    replacement: Option<&VolumeId>,
    now: Timestamp,
) -> Option<Refusal> {
    let placeholder = placeholder_volume_id();
    let error =
        retirement::retire_unrestored(old, id, replacement.or(placeholder.as_ref()), now).err()?;
    Some(error.into_refusal(format!("the old volume {}", old.id)))
}

/// Returns a refusal if a new volume exceeds the tag limit even without its custom tags, which the
/// plan has already dropped.
pub(crate) fn check_tag_limit(
    planned_volume: &PlannedVolume,
    template: &VolumeTemplate<'_>,
) -> Option<Refusal> {
    let excess = template.excess_tags(planned_volume)?;
    let remedy = if planned_volume.new.required_tags.is_empty() {
        String::new()
    } else {
        format!(". Remove {excess} tags from the VolumeTags stack parameter")
    };
    let message = format!(
        "the new volume of {} would need {} tags even without custom tags, but EC2 allows \
         {}{remedy}",
        planned_volume.member_ref,
        tags::MAX_TAGS + excess,
        tags::MAX_TAGS
    );
    Some(Refusal::new(RefusalKind::TooManyTags, message))
}
