//! The events that an operator sends next.

use std::collections::BTreeMap;

use super::restore_plan::RestorePlan;
use crate::contract::restore::{Event, Mode};
use crate::model::ec2::ids::Member;
use crate::model::restores::events::{names, volume_names};
use crate::restore::request::accepted::{Allow, NamedSet, Pins, RestoreRequest, WhichSnapshots};
use crate::restore::selection::source::Sources;

/// The event that asks for this restore: with an id, with the time that `latest` stood for, and
/// with the stages if there are several members. What the plan showed is [pinned](pin) to it.
pub(crate) fn apply_event(
    request: &RestoreRequest,
    sources: &Sources<'_>,
    stages: &[Vec<Member>],
) -> Event {
    let allowed = |allow| request.allows(allow).then_some(true);
    let overrides = request.overrides.clone();
    let mut event = Event {
        mode: Some(Mode::Apply),
        zone: request.zone.as_ref().map(ToString::to_string),
        replace: request.replace.then_some(true),
        cut_over: (!request.cut_over).then_some(false),
        allow_partial: allowed(Allow::Partial),
        allow_attached: allowed(Allow::Attached),
        allow_rollback: allowed(Allow::Rollback),
        allow_corrupt: allowed(Allow::Corrupt),
        allow_unordered: allowed(Allow::Unordered),
        allow_foreign: allowed(Allow::Foreign),
        others: request.empty_others.then(|| "empty".to_owned()),
        stages: (request.cut_over && sources.members.len() > 1).then(|| names(stages)),
        volume_type: overrides.volume_type,
        size: overrides.size,
        iops: overrides.iops,
        throughput: overrides.throughput,
        kms_key: overrides.kms_key,
        initialization_rate: overrides.initialization_rate,
        id: Some(request.id.to_string()),
        ..Event::default()
    };
    match &request.which {
        WhichSnapshots::Point {
            etcd_cluster,
            members,
            ..
        } => {
            event.cluster = Some(etcd_cluster.cluster.to_string());
            event.etcd_cluster = Some(etcd_cluster.name.to_string());
            event.recovery_point = sources.slot.map(|slot| slot.to_string());
            // For a partial point it names the members that had snapshots. When the event is
            // applied there may be more.
            let planned = || {
                sources
                    .members
                    .iter()
                    .map(|source| source.membership.member.to_string())
                    .collect()
            };
            let is_whole = sources.members.len() == sources.expected.len();
            event.members = (members.is_some() || !is_whole).then(planned);
        }
        // The snapshots are pinned to every apply.
        WhichSnapshots::Set(NamedSet {
            etcd_cluster,
            zones,
            ..
        }) => {
            event.cluster = Some(etcd_cluster.cluster.to_string());
            event.etcd_cluster = Some(etcd_cluster.name.to_string());
            let zones = zones
                .iter()
                .map(|(member, zone)| (member.to_string(), zone.to_string()));
            event.zones =
                Some(zones.collect()).filter(|zones: &BTreeMap<String, String>| !zones.is_empty());
        }
        WhichSnapshots::Snapshot(snapshot, described) => {
            event.snapshot = Some(snapshot.to_string());
            event.cluster = described.cluster.as_ref().map(ToString::to_string);
            event.etcd_cluster = described.etcd_cluster.as_ref().map(ToString::to_string);
            event.member = described.membership.as_ref().map(ToString::to_string);
        }
    }
    event
}

/// The event of the next stage, to be sent when the members tagged so far are healthy. It makes and
/// retires nothing, so it contains no settings. But the tags of copies can name the zones of
/// another region.
pub(crate) fn then_event(plan: &RestorePlan, shown: &Pins) -> Option<Event> {
    let RestorePlan {
        id,
        etcd_cluster,
        slot,
        stages,
        stage,
        apply,
        ..
    } = plan;
    let next = u32::try_from(stage + 1)
        .ok()
        .filter(|_| *stage < stages.len())?;
    let event = Event {
        mode: Some(Mode::Apply),
        cluster: Some(etcd_cluster.cluster.to_string()),
        etcd_cluster: Some(etcd_cluster.name.to_string()),
        recovery_point: slot.map(|slot| slot.to_string()),
        zones: apply.zones.clone(),
        stages: Some(names(stages)),
        stage: Some(next),
        id: Some(id.to_string()),
        ..Event::default()
    };
    Some(Event {
        plan: None,
        ..pin(event, shown)
    })
}

/// Adds what the plan showed to the event.
pub(crate) fn pin(event: Event, shown: &Pins) -> Event {
    let snapshots = shown
        .snapshots
        .iter()
        .map(|(member, snapshot)| (member.to_string(), snapshot.to_string()));
    Event {
        snapshots: Some(snapshots.collect()),
        retire: Some(volume_names(&shown.retire)),
        plan: shown.digest.clone(),
        ..event
    }
}
