//! Which old volumes get their tags back.
//!
//! Everybody who may tag volumes can write the marks of a retired volume. So only volumes that the
//! apply's answer named get kops' tags back, or those for which EC2 itself gives proof.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, about};
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{field, text};

use crate::model::ec2::ids::VolumeId;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::claimants;
use crate::model::restores::events::volumes_by_member;
use crate::model::restores::made::undo_event;
use crate::restore::observed::Observed;
use crate::restore::request::accepted::UndoRequest;

/// The volumes whose marks say that one of the event's volumes replaced them.
fn marked_as_replaced<'v>(
    volumes: &'v [Volume],
    request: &UndoRequest,
) -> impl Iterator<Item = &'v Volume> {
    volumes
        .iter()
        .filter(move |volume| volume.replacement().is_some_and(|new| request.names(new)))
}

/// The old volumes for an event that names none, so that an `undo` of version 0.1 still works.
/// `None` if there is any doubt about them.
pub(super) fn proven_old_volumes(
    observed: &Observed,
    request: &UndoRequest,
) -> Option<BTreeSet<VolumeId>> {
    let volumes = &observed.volumes;
    for (member, new) in &request.volumes {
        let is_live =
            claimants(volumes, &request.member_ref(member)).any(|volume| volume.id == *new);
        let has_old_volume = volumes.iter().any(|old| old.is_replaced_by(new));
        // Without any old volume, the member had none, or it is gone. Only the operator knows.
        if is_live && !has_old_volume {
            return None;
        }
    }

    let mut proven = BTreeSet::new();
    for old in marked_as_replaced(volumes, request) {
        if !is_proven(observed, old) {
            return None;
        }
        proven.insert(old.id.clone());
    }
    Some(proven)
}

/// Whether EC2 too shows that a volume was retired in favour of the one that its marks name: that
/// one was made from a snapshot of it.
fn is_proven(observed: &Observed, old: &Volume) -> bool {
    let Some(new) = observed
        .volumes
        .iter()
        .find(|new| old.is_replaced_by(&new.id))
    else {
        return false;
    };
    let made_from = observed
        .snapshots
        .iter()
        .find(|snapshot| new.snapshot.as_ref() == Some(&snapshot.id));
    made_from.is_some_and(|snapshot| snapshot.is_of_account && snapshot.volume == old.id)
}

/// Refuses an event without `old_volumes`, and suggests one with the volumes that the marks name.
pub(super) fn old_volumes_missing(volumes: &[Volume], request: &UndoRequest) -> Refusal {
    let made = volumes_by_member(&request.volumes);
    Refusal::invalid(about(
        field!(restore.old_volumes),
        text![
            "is missing. Specify the volumes that the restore retired, as listed in the `undo` \
             event that its apply returned. The volumes suggested here were found by their tags, \
             which anyone allowed to tag volumes can forge, so check them. If they are the right \
             ones, ",
            Remedy::send(undo_event(&request.etcd_cluster, &made, volumes)),
        ],
    ))
}

/// A warning for each volume that has the marks of an old one, but that the event does not name.
pub(super) fn unnamed_old_volumes(
    volumes: &[Volume],
    request: &UndoRequest,
    named_old: &BTreeSet<VolumeId>,
) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for volume in marked_as_replaced(volumes, request) {
        if named_old.contains(&volume.id) {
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
