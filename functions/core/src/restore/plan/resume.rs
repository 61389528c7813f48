//! Checks for events that are allowed to resume a restore but not to start one. If a started
//! restore is refused, this module also adds advice on how to undo it.

use etcd_backup_contract::advice::{Remedy, field_error};
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::{field, links, text};

use super::context::RestoreContext;
use super::phase::{RestorePhase, is_any_volume_missing};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::volume::Volume;
use crate::model::restores::joint::other_undo_events;
use crate::model::restores::volumes::{find_restored_volumes, undo_event};
use crate::model::volume_plan::member_plan::{MemberRestorePlan, MemberRestoreState};
use crate::restore::observed::RestoreObservation;
use crate::restore::request::parse::PLAN_FIRST_HINT;
use crate::restore::request::validated::{RestoreRequest, SourceSelector};

/// Returns whether this is an apply event from version 0.1, whose plans did not record what the
/// apply would do. Such an event may only resume a restore that already has all its volumes.
fn is_legacy_apply(request: &RestoreRequest) -> bool {
    request
        .apply
        .as_ref()
        .is_some_and(|apply| apply.confirmed.is_legacy)
}

fn missing_plan_refusal() -> Refusal {
    Refusal::invalid(field_error(
        field!(restore.snapshots),
        format!("is missing; {PLAN_FIRST_HINT}"),
    ))
}

/// Rejects a version 0.1 apply event for a recovery point if its restore never started.
pub(super) fn check_legacy_apply_started(
    request: &RestoreRequest,
    volumes: &[Volume],
) -> Result<(), Refusal> {
    if is_legacy_apply(request)
        && let SourceSelector::Point { etcd_cluster, .. } = &request.selector
        && find_restored_volumes(volumes, etcd_cluster, request.id.as_str()).is_empty()
    {
        return Err(missing_plan_refusal());
    }
    Ok(())
}

/// Fails if the request would need to create a volume but is not allowed to.
pub(super) fn check_can_create_volumes(
    context: &RestoreContext<'_>,
    phase: RestorePhase,
    members: &[MemberRestorePlan],
) -> Result<(), Refusal> {
    if !is_any_volume_missing(members) {
        return Ok(());
    }
    let request = context.request;
    if phase == RestorePhase::CreatingVolumes
        && request.apply.is_some()
        && let Some(refusal) = missing_volume_refusal(members)
    {
        return Err(refusal);
    }
    let refusal = if is_legacy_apply(request) {
        missing_plan_refusal()
    } else if phase == RestorePhase::CreatingVolumes && request.id.is_expired(context.now) {
        let reason = text![
            format!("plan {} is more than a day old; ", request.id),
            Remedy::plan_again()
        ];
        Refusal::invalid(field_error(field!(restore.id), reason))
    } else {
        return Ok(());
    };
    let (observed, etcd_cluster) = (context.situation.observed, &context.sources.etcd_cluster);
    Err(with_undo_advice(refusal, observed, request, etcd_cluster))
}

/// Returns a refusal if one member is cut over while another has no volume. A restore creates all
/// volumes before the first cutover, so the missing volume was created and then lost. Recreating it
/// would roll its member back while the others keep running.
///
/// Alternatively, the cut-over volume may come from a later plan for the same recovery point. The
/// two cases can look the same: if a member had no old volume, nothing records which restore
/// created its new volume.
fn missing_volume_refusal(members: &[MemberRestorePlan]) -> Option<Refusal> {
    let live = members
        .iter()
        .find(|member| member.state == MemberRestoreState::Live)?;
    let missing = members
        .iter()
        .find(|member| member.state == MemberRestoreState::New && member.old.is_empty())?;
    let reason = text![
        format!(
            "member {} has a volume from its snapshot, but {} has none. If another restore from \
             this recovery point was applied after this plan, ",
            live.member_ref.member, missing.member_ref
        ),
        Remedy::plan_again(),
        format!(
            ". If the volume of {} was lost, do not restore that member alone, because that would \
             roll it back: replace the member (",
            missing.member_ref.member
        ),
        links::ONE_MEMBER_LOST,
        "), or undo the whole restore",
    ];
    Some(Refusal::invalid(field_error(field!(restore.id), reason)))
}

/// Appends undo instructions to a refusal, if the restore has already created volumes.
pub(super) fn with_undo_advice(
    refusal: Refusal,
    observed: &RestoreObservation,
    request: &RestoreRequest,
    etcd_cluster: &EtcdClusterId,
) -> Refusal {
    let id = &request.id;
    refusal.and(
        started_undo_event(observed, request, etcd_cluster).map(|undo| {
            text![
                "However, restore {id} has already started. To undo it, ",
                Remedy::send(undo)
            ]
        }),
    )
}

/// Returns the event that undoes the request's restore, if it has created volumes.
pub(super) fn started_undo_event(
    observed: &RestoreObservation,
    request: &RestoreRequest,
    etcd_cluster: &EtcdClusterId,
) -> Option<Event> {
    let (volumes, id) = (&observed.volumes, request.id.as_str());
    let created = find_restored_volumes(volumes, etcd_cluster, id);
    if created.is_empty() {
        return None;
    }
    // Restore tags can be forged, so an apply trusts only the volumes listed in its plan.
    let is_trusted = |volume: &&Volume| match &request.apply {
        Some(apply) => apply.confirmed.retire.contains(&volume.id),
        None => true,
    };
    let trusted: Vec<Volume> = volumes.iter().filter(is_trusted).cloned().collect();
    let mut undo = undo_event(etcd_cluster, &created, &trusted);
    if is_legacy_apply(request) {
        // Version 0.1 plans did not list the old volumes. Without the list, an undo uses those that
        // EC2's own records confirm.
        undo.old_volumes = None;
    }
    let others = other_undo_events(etcd_cluster, id, volumes, observed.snapshots.trusted());
    Some(undo.with_parts(others))
}
