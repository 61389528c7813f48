//! Determines which old volumes an undo reinstates.
//!
//! Anyone who can tag volumes can make one look retired. A volume therefore gets its kops tags back
//! only if the apply's response listed it, or if EC2's own records confirm it.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, field_error};
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{field, text};

use crate::model::ec2::ids::VolumeId;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::claiming_volumes;
use crate::model::restores::events::volumes_by_member;
use crate::model::restores::volumes::undo_event;
use crate::restore::observed::RestoreObservation;
use crate::restore::request::validated::UndoRequest;

/// Returns the volumes tagged as replaced by one of the request's volumes.
fn tagged_as_replaced<'v>(
    volumes: &'v [Volume],
    request: &UndoRequest,
) -> impl Iterator<Item = &'v Volume> {
    volumes.iter().filter(move |volume| {
        volume
            .replacement()
            .is_some_and(|new| request.includes_volume(new))
    })
}

/// Infers the old volumes for an event that lists none, so that version 0.1 `undo` events still
/// work. Returns `None` unless EC2's own records confirm every old volume.
pub(super) fn infer_old_volumes(
    observed: &RestoreObservation,
    request: &UndoRequest,
) -> Option<BTreeSet<VolumeId>> {
    let volumes = &observed.volumes;
    for (member, new) in &request.volumes {
        let is_live =
            claiming_volumes(volumes, &request.member_ref(member)).any(|volume| volume.id == *new);
        let has_old_volume = volumes.iter().any(|old| old.is_replaced_by(new));
        // Either the member had no old volume or it is gone. Only the operator knows which.
        if is_live && !has_old_volume {
            return None;
        }
    }

    let mut confirmed = BTreeSet::new();
    for old in tagged_as_replaced(volumes, request) {
        if !is_replacement_confirmed(observed, old) {
            return None;
        }
        confirmed.insert(old.id.clone());
    }
    Some(confirmed)
}

/// Returns whether EC2's own records confirm the tags of the retired volume `old`: the replacement
/// named in those tags must have been created from a snapshot of `old`.
fn is_replacement_confirmed(observed: &RestoreObservation, old: &Volume) -> bool {
    let Some(new) = observed
        .volumes
        .iter()
        .find(|new| old.is_replaced_by(&new.id))
    else {
        return false;
    };
    let source = observed
        .snapshots
        .iter()
        .find(|snapshot| new.snapshot.as_ref() == Some(&snapshot.id));
    source.is_some_and(|snapshot| snapshot.is_owned_by_account && snapshot.volume == old.id)
}

/// Refuses an event without `old_volumes`, and suggests one based on the volume tags.
pub(super) fn old_volumes_required_refusal(volumes: &[Volume], request: &UndoRequest) -> Refusal {
    let created = volumes_by_member(&request.volumes);
    let caution = if tagged_as_replaced(volumes, request).next().is_some() {
        "The volumes suggested here were found by their tags, which anyone allowed to tag volumes \
         can forge, so check them. If they are the right ones"
    } else {
        "No such volume was found, so an undo would leave the members without a volume. If you \
         want that"
    };
    Refusal::invalid(field_error(
        field!(restore.old_volumes),
        text![
            "is missing. Specify the volumes that the restore retired, as listed in the `undo` \
             event that its apply returned. {caution}, ",
            Remedy::send(undo_event(&request.etcd_cluster, &created, volumes)),
        ],
    ))
}

/// Returns a warning for each volume that is tagged as replaced but not listed in the event.
pub(super) fn unlisted_old_volume_warnings(
    volumes: &[Volume],
    request: &UndoRequest,
    requested_old: &BTreeSet<VolumeId>,
) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for volume in tagged_as_replaced(volumes, request) {
        if requested_old.contains(&volume.id) {
            continue;
        }
        let message = format!(
            "{} is tagged as retired by the restore, but `old_volumes` does not list it, so it is \
             left unchanged",
            volume.id
        );
        warnings.push(
            request
                .etcd_cluster
                .warning(WarningType::VolumeTagsUnclear, message),
        );
    }
    warnings
}
