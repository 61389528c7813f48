//! Plans the undo of one restored volume, after checking that a restore created it for that member.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::field_error;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::field;

use super::undo_plan::{MemberUndoPlan, RestoredVolumeOrigin};
use crate::model::ec2::ids::{Member, MemberRef, VolumeId};
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::{claiming_volumes, claims_member};
use crate::model::restore_tags::retirement::{TagsError, decode_saved_tags, discovery_tags};
use crate::model::restores::volumes::member_from_tags;

/// The undo plan for one restored volume.
pub(super) struct VolumeUndo {
    /// The member that got the volume.
    pub(super) restored: MemberUndoPlan,
    /// The members that were to rejoin empty, and whose old volumes record this volume as their
    /// replacement.
    pub(super) joining_empty: Vec<MemberUndoPlan>,
}

impl VolumeUndo {
    pub(super) fn is_noop(&self) -> bool {
        !self.restored.needs_retirement
            && self.restored.old.is_empty()
            && self.joining_empty.is_empty()
    }
}

/// Plans the undo of `new`, the restored volume that the event lists for this member. The old
/// volumes get their tags back even if `new` has been deleted.
pub(super) fn plan_member(
    volumes: &[Volume],
    member_ref: &MemberRef,
    new: &VolumeId,
    requested_old: &BTreeSet<VolumeId>,
) -> Result<VolumeUndo, Refusal> {
    let new_volume = volumes
        .iter()
        .find(|volume| volume.id == *new && !volume.is_deleting_or_deleted());
    let replaced: Vec<&Volume> = volumes
        .iter()
        .filter(|volume| requested_old.contains(&volume.id) && volume.is_replaced_by(new))
        .collect();

    let mut restored = empty_member_plan(member_ref.clone());
    restored.new = Some(new.clone());
    if let Some(volume) = new_volume {
        check_belongs_to(member_ref, volume, &replaced)?;
        // kops never creates a volume from a snapshot, so this check keeps a mistaken event from
        // retiring a healthy volume.
        let Some(snapshot) = &volume.snapshot else {
            return Err(invalid_volume_refusal(
                new,
                "was not created from a snapshot, so it is not a restored volume",
            ));
        };
        restored.origin = Some(RestoredVolumeOrigin {
            snapshot: snapshot.clone(),
            zone: volume.zone.clone(),
        });
        restored.needs_retirement =
            !volume.is_retired() || !discovery_tags(&volume.tags).is_empty();
    } else if replaced.is_empty() {
        let reason = format!(
            "does not belong to {member_ref}, and did not replace one of its volumes in this account \
             and region"
        );
        return Err(invalid_volume_refusal(new, &reason));
    }

    let mut joining_empty: BTreeMap<MemberRef, MemberUndoPlan> = BTreeMap::new();
    for old in replaced {
        let owner = former_owner(old, member_ref, new)?;
        let member = if owner == *member_ref {
            &mut restored
        } else {
            joining_empty
                .entry(owner.clone())
                .or_insert_with(|| empty_member_plan(owner))
        };
        member.old.push((old.id.clone(), old.zone.clone()));
    }
    if restored.old.is_empty()
        && let Some(new) = new_volume
    {
        let mut claiming = claiming_volumes(volumes, member_ref);
        let untouched = claiming.find(|other| other.id != new.id && other.created <= new.created);
        restored.untouched = untouched.map(|volume| volume.id.clone());
    }
    Ok(VolumeUndo {
        restored,
        joining_empty: joining_empty.into_values().collect(),
    })
}

/// Returns a member plan with no volume to retire or reinstate.
fn empty_member_plan(member_ref: MemberRef) -> MemberUndoPlan {
    MemberUndoPlan {
        member_ref,
        new: None,
        origin: None,
        needs_retirement: false,
        old: Vec::new(),
        untouched: None,
    }
}

/// Refuses a restored volume unless its current tags, or the tags saved when it was retired, show
/// that it belongs to the member. `replaced` lists the old volumes that record this volume as their
/// replacement.
fn check_belongs_to(
    member_ref: &MemberRef,
    volume: &Volume,
    replaced: &[&Volume],
) -> Result<(), Refusal> {
    let id = &volume.id;
    let cluster = member_ref.etcd_cluster.cluster.as_str();
    let is_tagged_for_member = volume
        .role()
        .new_volume_tags()
        .is_some_and(|created| created.matches_member(member_ref));
    // The restore tags do not name the kops cluster, so also check the cluster tag, which a new
    // volume has even before the cutover.
    let identifies_member = |tags: &Tags| {
        claims_member(tags, member_ref)
            || (is_tagged_for_member && tags::has_value(tags, tags::CLUSTER, cluster))
    };
    let saved = decode_saved_tags(&volume.tags);
    if identifies_member(&volume.tags) || saved.as_ref().is_some_and(identifies_member) {
        return Ok(());
    }

    if is_tagged_for_member && !volume.is_retired() && replaced.is_empty() {
        let message = format!(
            "{id} was created for inspection and does not belong to a member: delete it manually \
             when you are done"
        );
        return Err(Refusal::new(RefusalKind::NothingToUndo, message));
    }
    if volume.is_retired() && saved.is_none() {
        let reason = format!(
            "is retired, and its `{}<n>` tags cannot be read and may have been modified. Leave it \
             retired, and check that the old volume has kops' tags",
            tags::REMOVED_TAGS_PREFIX
        );
        return Err(invalid_volume_refusal(id, &reason));
    }
    Err(invalid_volume_refusal(
        id,
        &format!("does not belong to {member_ref}"),
    ))
}

/// Returns the member that owned an old volume before `new` replaced it: either the restored member
/// (`etcd-backup/lineage`) or one that was to rejoin empty.
fn former_owner(
    old: &Volume,
    member_ref: &MemberRef,
    new: &VolumeId,
) -> Result<MemberRef, Refusal> {
    let Some(saved) = decode_saved_tags(&old.tags) else {
        return Err(TagsError::Unreadable
            .into_refusal(field_error(field!(restore.volumes), old.id.to_string())));
    };
    if claims_member(&saved, member_ref) {
        return Ok(member_ref.clone());
    }
    let joins_empty = old
        .role()
        .as_replaced()
        .is_some_and(|replaced| replaced.joins_empty);
    if joins_empty && let Some(other) = claimed_member(&saved, member_ref) {
        return Ok(other);
    }
    Err(invalid_volume_refusal(
        new,
        &format!("replaced {}, which did not belong to {member_ref}", old.id),
    ))
}

/// Returns the member that these tags claim within the given member's etcd cluster.
fn claimed_member(tags: &Tags, peer: &MemberRef) -> Option<MemberRef> {
    let etcd_cluster = &peer.etcd_cluster;
    let member_ref = MemberRef {
        etcd_cluster: etcd_cluster.clone(),
        member: Member::parse(&member_from_tags(tags, etcd_cluster)?).ok()?,
    };
    if claims_member(tags, &member_ref) {
        Some(member_ref)
    } else {
        None
    }
}

fn invalid_volume_refusal(new: &VolumeId, reason: &str) -> Refusal {
    Refusal::new(
        RefusalKind::NotOurs,
        field_error(field!(restore.volumes), format!("{new} {reason}")),
    )
}

/// Returns whether a restored volume is gone without a trace: it does not exist, no old volume
/// records it as a replacement, and no other volume claims its member.
pub(super) fn is_lost(volumes: &[Volume], member_ref: &MemberRef, new: &VolumeId) -> bool {
    let exists = volumes
        .iter()
        .any(|volume| volume.id == *new && !volume.is_deleting_or_deleted());
    let has_old_volume = volumes.iter().any(|volume| volume.is_replaced_by(new));
    let has_claimant = claiming_volumes(volumes, member_ref).next().is_some();
    !exists && !has_old_volume && !has_claimant
}
