//! The events that an operator sends next.

use std::collections::BTreeMap;

use etcd_backup_contract::restore::{Event, Mode};

use super::restore_plan::RestorePlan;
use crate::model::restores::events::{stage_member_names, volume_id_strings};
use crate::model::volume_plan::stages::Stages;
use crate::restore::request::validated::{
    AllowedRisk, ConfirmedPlan, RestoreRequest, SourceSelector,
};
use crate::restore::selection::selected::RestoreSelection;

/// Builds the apply event for this restore. The event has the restore's ID, the recovery point's
/// time in place of `latest`, and, if there are several members, the stages.
/// [`with_confirmed_plan`] adds the confirmed plan.
pub(super) fn apply_event(
    request: &RestoreRequest,
    selection: &RestoreSelection<'_>,
    stages: &Stages,
) -> Event {
    let overrides = request.overrides.clone();
    let mut event = Event {
        mode: Some(Mode::Apply),
        id: Some(request.id.to_string()),
        zone: request.zone.as_ref().map(ToString::to_string),
        replace: optional_flag(request.replace),
        allow_partial: optional_flag(request.allows(AllowedRisk::Partial)),
        allow_attached: optional_flag(request.allows(AllowedRisk::Attached)),
        allow_rollback: optional_flag(request.allows(AllowedRisk::Rollback)),
        allow_corrupt: optional_flag(request.allows(AllowedRisk::Corrupt)),
        allow_unordered: optional_flag(request.allows(AllowedRisk::Unordered)),
        allow_foreign: optional_flag(request.allows(AllowedRisk::Foreign)),
        volume_type: overrides.volume_type,
        size: overrides.size,
        iops: overrides.iops,
        throughput: overrides.throughput,
        kms_key: overrides.kms_key,
        initialization_rate: overrides.initialization_rate,
        ..selection_event(&request.selector, selection)
    };
    if request.empty_others {
        event.others = Some("empty".to_owned());
    }
    if !request.cut_over {
        event.cut_over = Some(false);
    } else if selection.sources.members.len() > 1 {
        event.stages = Some(stage_member_names(&stages.0));
    }
    event
}

/// Converts a flag to an optional event field, which is omitted when false.
fn optional_flag(is_set: bool) -> Option<bool> {
    if is_set { Some(true) } else { None }
}

/// Builds an event with only the fields that select what to restore.
fn selection_event(selector: &SourceSelector, selection: &RestoreSelection<'_>) -> Event {
    match selector {
        SourceSelector::Point {
            etcd_cluster,
            members,
            ..
        } => {
            let mut event = etcd_cluster.event(Mode::Apply);
            event.recovery_point = selection.slot.map(|slot| slot.to_string());
            // For a partial point, list the members that have snapshots now, because more members
            // may have snapshots by the time the event is applied.
            let sources = &selection.sources;
            if members.is_some() || sources.members.len() != sources.expected.len() {
                event.members = Some(
                    sources
                        .restored_members()
                        .map(ToString::to_string)
                        .collect(),
                );
            }
            event
        }
        // The snapshot IDs are not set here, because they are added to every apply event later,
        // from the confirmed plan.
        SourceSelector::Set(set) => {
            let mut event = selection.sources.etcd_cluster.event(Mode::Apply);
            if !set.zones.is_empty() {
                event.zones = Some(to_string_map(&set.zones));
            }
            event
        }
        SourceSelector::Snapshot(snapshot, described) => Event {
            snapshot: Some(snapshot.to_string()),
            cluster: described.cluster.as_ref().map(ToString::to_string),
            etcd_cluster: described.etcd_cluster.as_ref().map(ToString::to_string),
            member: described.membership.as_ref().map(ToString::to_string),
            ..Event::default()
        },
    }
}

/// Builds the event for the next stage, to be sent once the members tagged so far are healthy. That
/// stage creates and retires nothing, so the event has no settings or digest.
pub(super) fn next_stage_event(plan: &RestorePlan, confirmed: &ConfirmedPlan) -> Option<Event> {
    if plan.stage >= plan.stages.len() {
        return None;
    }
    let event = Event {
        id: Some(plan.id.to_string()),
        recovery_point: plan.slot.map(|slot| slot.to_string()),
        // Keep the zone overrides, because a copied snapshot's tags may record a zone in another
        // region.
        zones: plan.apply.zones.clone(),
        stages: Some(stage_member_names(&plan.stages)),
        stage: Some(u32::try_from(plan.stage + 1).ok()?),
        ..plan.etcd_cluster.event(Mode::Apply)
    };
    Some(Event {
        plan: None,
        ..with_confirmed_plan(event, confirmed)
    })
}

/// Adds the plan's snapshots, volumes to retire and digest to the event.
pub(super) fn with_confirmed_plan(event: Event, confirmed: &ConfirmedPlan) -> Event {
    Event {
        snapshots: Some(to_string_map(&confirmed.snapshots)),
        retire: Some(volume_id_strings(&confirmed.retire)),
        plan: confirmed.digest.clone(),
        ..event
    }
}

pub(super) fn to_string_map(
    by_member: &BTreeMap<impl ToString, impl ToString>,
) -> BTreeMap<String, String> {
    by_member
        .iter()
        .map(|(member, value)| (member.to_string(), value.to_string()))
        .collect()
}
