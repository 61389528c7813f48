//! Conditions that block an undo, once its volumes are known to come from a restore.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, field_error};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::{field, printable, text};
use jiff::Timestamp;

use super::undo_plan::{MemberUndoPlan, find_old_volumes};
use crate::model::ec2::ids::{EtcdClusterId, Member, VolumeId};
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::{
    claiming_volumes, claims_member, contains_member, listed_members, live_member_volumes,
};
use crate::model::restore_tags::retirement::{
    check_merged_tag_count, check_retirable, decode_saved_tags,
};
use crate::model::restores::volumes::{find_restored_volumes, undo_event};
use crate::restore::advice::steps::nodes::AffectedNodes;
use crate::restore::request::validated::UndoRequest;

/// Returns all refusals for undoing these members.
pub(super) fn undo_blockers(
    volumes: &[Volume],
    request: &UndoRequest,
    requested_old: &BTreeSet<VolumeId>,
    members: &[MemberUndoPlan],
    nodes: &AffectedNodes,
) -> Vec<Refusal> {
    let mut refusals = Vec::new();
    refusals.extend(partial_undo_refusal(volumes, request, members));
    refusals.extend(added_member_refusals(
        volumes,
        &request.etcd_cluster,
        members,
    ));
    refusals.extend(missing_old_volume_refusal(volumes, requested_old, members));
    for member in members {
        refusals.extend(unlisted_old_volume_refusal(volumes, member));
    }
    for member in members {
        refusals.extend(member.attached_refusal(volumes, nodes));
        refusals.extend(member.conflict_refusal(volumes));
        refusals.extend(tag_limit_refusals(volumes, member));
    }
    refusals
}

/// Refuses to undo only part of a restore. All members must be undone together, because a
/// rolled-back member must not connect to one that was not rolled back.
fn partial_undo_refusal(
    volumes: &[Volume],
    request: &UndoRequest,
    members: &[MemberUndoPlan],
) -> Option<Refusal> {
    let restores: BTreeSet<&str> = find_old_volumes(members, volumes)
        .filter_map(|old| old.role().as_replaced()?.restore)
        .collect();
    for restore in restores {
        let created = find_restored_volumes(volumes, &request.etcd_cluster, restore);
        if created
            .values()
            .all(|volume| request.includes_volume(volume))
        {
            continue;
        }
        let message = format!(
            "the same restore also created other volumes. Undo all of them together, or members \
             with old data will connect to restored members: {}",
            undo_event(&request.etcd_cluster, &created, volumes)
        );
        return Some(Refusal::new(RefusalKind::MemberRollback, message));
    }
    None
}

/// Returns refusals for members added after the restore. They hold the restored etcd's data, and
/// must not connect to the old members.
fn added_member_refusals(
    volumes: &[Volume],
    etcd_cluster: &EtcdClusterId,
    members: &[MemberUndoPlan],
) -> Vec<Refusal> {
    let known_before: BTreeSet<Member> = find_old_volumes(members, volumes)
        .filter_map(|old| listed_members(&decode_saved_tags(&old.tags)?, etcd_cluster))
        .flatten()
        .collect();
    let first_retirement = find_old_volumes(members, volumes)
        .filter_map(|old| old.role().as_replaced()?.retired_at)
        .min();
    // Only the old volumes record the earlier membership and the time of the restore.
    let Some(first_retirement) = first_retirement else {
        return Vec::new();
    };
    if known_before.is_empty() {
        return Vec::new();
    }

    let mut refusals = Vec::new();
    for (volume, name) in live_member_volumes(volumes, etcd_cluster) {
        let is_undone = members.iter().any(|member| member.is_new(&volume.id));
        let has_joined =
            !contains_member(&known_before, name) && volume.created >= first_retirement.time();
        if has_joined && !is_undone {
            let message = text![
                format!(
                    "{} of member {} was created after the restore, and the old volumes do not \
                     list this member. Stop its control-plane node, remove the volume's etcd and \
                     `Name` tags, and ",
                    volume.id,
                    printable::value(name)
                ),
                Remedy::again(),
            ];
            refusals.push(Refusal::new(RefusalKind::MemberClaimed, message));
        }
    }
    refusals
}

/// Refuses the undo if an old volume listed in the request is gone and a member would be left with
/// no volume. The missing volume may have been that member's.
fn missing_old_volume_refusal(
    volumes: &[Volume],
    requested_old: &BTreeSet<VolumeId>,
    members: &[MemberUndoPlan],
) -> Option<Refusal> {
    let exists = |id: &VolumeId| {
        volumes
            .iter()
            .any(|volume| volume.id == *id && !volume.is_deleting_or_deleted())
    };
    let gone = requested_old.iter().find(|id| !exists(id))?;
    let member = members
        .iter()
        .find(|member| would_lose_only_volume(volumes, member))?;
    Some(Refusal::invalid(field_error(
        field!(restore.old_volumes),
        text![
            format!(
                "{gone} is gone or has lost its tags, so {} would be left without a volume, and \
                 kops would create a blank one. Keep the restored volumes; or, to undo anyway, \
                 remove {gone} from `old_volumes` and ",
                member.member_ref
            ),
            Remedy::again(),
        ],
    )))
}

/// Returns whether the restored volume is the member's only one, and there is no old volume to
/// reinstate.
fn would_lose_only_volume(volumes: &[Volume], member: &MemberUndoPlan) -> bool {
    let has_volume = claiming_volumes(volumes, &member.member_ref)
        .next()
        .is_some();
    member.old.is_empty() && has_volume && !member.has_other_claimant(volumes)
}

/// Refuses an undo that would leave the member with no volume because the request omits the
/// member's retired volume.
fn unlisted_old_volume_refusal(volumes: &[Volume], member: &MemberUndoPlan) -> Option<Refusal> {
    if !member.old.is_empty() {
        return None;
    }
    let new = member.new.as_ref()?;
    let unlisted = volumes.iter().find(|volume| {
        volume.is_replaced_by(new)
            && decode_saved_tags(&volume.tags)
                .is_some_and(|saved| claims_member(&saved, &member.member_ref))
    })?;
    Some(Refusal::invalid(field_error(
        field!(restore.old_volumes),
        text![
            format!(
                "{} would be left without a volume. {} is tagged as the volume that {new} \
                 replaced. If that is correct, add it to the list; if not, remove its `{}` tag. \
                 Then ",
                member.member_ref,
                unlisted.id,
                tags::REPLACED_BY
            ),
            Remedy::again(),
        ],
    )))
}

/// Returns refusals for volumes that would temporarily exceed the tag limit. Both retiring and
/// reinstating a volume write tags before removing any.
fn tag_limit_refusals(volumes: &[Volume], member: &MemberUndoPlan) -> Vec<Refusal> {
    let mut refusals = Vec::new();
    for id in member.old_ids() {
        let Some(old) = volumes.iter().find(|volume| volume.id == *id) else {
            continue;
        };
        let saved = decode_saved_tags(&old.tags).unwrap_or_default();
        if let Err(error) = check_merged_tag_count(&old.tags, &saved) {
            refusals.push(error.into_refusal(old.id.as_str()));
        }
    }
    // Only the number of tags matters here, so any time will do.
    if member.needs_retirement
        && let Some(new) = member.new_volume(volumes)
        && let Err(error) = check_retirable(&new.tags, Timestamp::UNIX_EPOCH)
    {
        refusals.push(error.into_refusal(new.id.as_str()));
    }
    refusals
}
