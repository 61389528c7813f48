//! The events that an operator sends next.

use etcd_backup_contract::restore::{Event, Mode};

use super::restore_plan::RestorePlan;
use crate::model::restores::events::{stage_member_names, volume_id_strings};
use crate::model::snapshot::backup_tags::ResourceIdentity;
use crate::model::volume_plan::source::RestoreSource;
use crate::model::volume_plan::stages::Stages;
use crate::restore::request::to_event::to_string_map;
use crate::restore::request::validated::{ConfirmedPlan, RestoreRequest, SourceSelector};
use crate::restore::selection::selected::RestoreSelection;

/// Builds the apply event for this restore. The event has the restore's ID, the recovery point's
/// time in place of `latest`, and, if there are several members, the stages.
/// [`with_confirmed_plan`] adds the confirmed plan.
pub(super) fn apply_event(
    request: &RestoreRequest,
    selection: &RestoreSelection<'_>,
    stages: &Stages,
) -> Event {
    let sources = &selection.sources;
    let mut event = Event {
        mode: Some(Mode::Apply),
        id: Some(request.id.to_string()),
        at: None,
        verified: None,
        ..request.with_zones(&selection.moved).plan_event()
    };
    match &request.selector {
        SourceSelector::Point { members, .. } => {
            event.recovery_point = selection.slot.map(|slot| slot.to_string());
            // For a partial point, list the members that have snapshots now, because more members
            // may have snapshots by the time the event is applied.
            if members.is_some() || sources.members.len() != sources.expected.len() {
                event.members = Some(
                    sources
                        .restored_members()
                        .map(ToString::to_string)
                        .collect(),
                );
            }
        }
        // Names that came from the snapshots' volumes stay out. Otherwise the apply would have no
        // gap to fill, and would not take those volumes' settings as the plan did.
        SourceSelector::Set(_) if sources.members.iter().all(names_etcd_cluster) => {
            event = sources.etcd_cluster.event(Mode::Apply).or(event);
        }
        SourceSelector::Set(_) | SourceSelector::Snapshot(..) => {}
    }
    if request.cut_over && sources.members.len() > 1 {
        event.stages = Some(stage_member_names(&stages.0));
    }
    event
}

fn names_etcd_cluster(source: &RestoreSource<'_>) -> bool {
    ResourceIdentity::from_tags(&source.snapshot.tags)
        .is_some_and(|tagged| tagged.etcd_cluster().is_some())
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
        source_region: plan.apply.source_region.clone(),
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
