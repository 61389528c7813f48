//! What stands in the way of one member's restore, whatever the operator allows.

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::{printable, text};
use jiff::Timestamp;

use super::planned_volume::{PlannedVolume, VolumeTemplate};
use crate::model::ec2::ids::{MemberRef, VolumeId};
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::own_and_doubtful::OwnAndDoubtful;
use crate::model::restore_marks::id::RestoreId;
use crate::model::restore_marks::retirement::{self, placeholder};
use crate::model::restores::under_way::{rivals, under_way};
use crate::model::snapshot::Snapshot;

/// A refusal for each volume that another restore than `id` is making for the member. It says how
/// to finish or undo that restore.
pub(crate) fn other_restores(
    member_ref: &MemberRef,
    id: &RestoreId,
    volumes: &[Volume],
    snapshots: &[Snapshot],
) -> Vec<Refusal> {
    let unfinished = under_way(volumes);
    let mut refusals = Vec::new();
    for (other_id, volume) in rivals(volumes, member_ref, Some(id)) {
        let Some(other) = unfinished.iter().find(|restore| {
            restore.id == other_id && restore.etcd_cluster == member_ref.etcd_cluster
        }) else {
            continue;
        };
        let sorted: OwnAndDoubtful = snapshots.iter().collect();
        let message = text![
            format!(
                "restore {} is creating {} for {member_ref}: ",
                printable::value(other_id),
                volume.id
            ),
            other.how_to_finish(volumes, &sorted.ours),
        ];
        refusals.push(Refusal::new(RefusalKind::RestoreInProgress, message));
    }
    refusals
}

/// Refuses an old volume that the stack's role may not retire, because it lacks the cluster's tag.
pub(crate) fn lacks_cluster_tag(old: &Volume, member_ref: &MemberRef) -> Option<Refusal> {
    if tags::is(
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

/// Refuses the old volume of a restored member if its tags cannot be saved. `new` is the volume
/// that takes its place, if that exists already.
pub(crate) fn cannot_be_retired(
    old: &Volume,
    id: &RestoreId,
    new: Option<&VolumeId>,
    now: Timestamp,
) -> Option<Refusal> {
    let placeholder = placeholder();
    let error = retirement::retire(old, Some(id), new.or(placeholder.as_ref()), now).err()?;
    Some(error.refusal(format!("the old volume {}", old.id)))
}

/// The same for a member that gets no new volume. Its old one needs one more tag, and names the new
/// volume of another member, `heir`.
pub(crate) fn cannot_be_emptied(
    old: &Volume,
    id: &RestoreId,
    heir: Option<&VolumeId>,
    now: Timestamp,
) -> Option<Refusal> {
    let placeholder = placeholder();
    let error = retirement::retire_emptied(old, id, heir.or(placeholder.as_ref()), now).err()?;
    Some(error.refusal(format!("the old volume {}", old.id)))
}

/// Refuses a new volume that has too many tags even without custom tags. Its plan has already
/// left those out.
pub(crate) fn too_many_tags(
    planned_volume: &PlannedVolume,
    template: &VolumeTemplate<'_>,
) -> Option<Refusal> {
    let excess = template.excess_tags(planned_volume)?;
    let remedy = if planned_volume.new.required.is_empty() {
        String::new()
    } else {
        format!(". Remove {excess} tags from the VolumeTags stack parameter")
    };
    let message = format!(
        "the new volume of {} would need {} tags even without custom tags, but EC2 allows \
         {}{remedy}",
        planned_volume.member_ref,
        tags::MOST + excess,
        tags::MOST
    );
    Some(Refusal::new(RefusalKind::TooManyTags, message))
}
