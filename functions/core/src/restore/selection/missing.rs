//! Asks, in one refusal, for everything that a restore by snapshot ID still needs.

use etcd_backup_contract::advice::{Remedy, Text, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::{field, text};

use super::foreign::missing_consent;
use super::identify::NamedSnapshot;
use super::zones::{guess_zone, guessed_zone_caution};
use crate::model::ec2::tags;
use crate::model::settings::RestoreSettings;
use crate::restore::observed::RestoreObservation;
use crate::restore::request::validated::{RestoreRequest, SourceSelector};

const MEMBER_FORMAT: &str = "(`<member>/<all members>`, e.g. `a/a,b,c`)";

pub(super) fn missing_fields_refusal(
    named: &[NamedSnapshot<'_>],
    request: &RestoreRequest,
    observed: &RestoreObservation,
    settings: &RestoreSettings,
) -> Refusal {
    let incomplete = named.iter().filter(|named| !named.is_complete());
    let ids = join(incomplete.map(|named| &named.snapshot.id));
    if request.apply.is_some() {
        let message = text![
            "neither the tags nor the volumes of {ids} identify their members and zones any more; ",
            Remedy::plan_again(),
            ". To see whether this restore has started and must be undone first, ",
            Remedy::send(Event {
                mode: Some(Mode::List),
                ..Event::default()
            })
        ];
        return Refusal::new(RefusalKind::NotOurs, message);
    }
    let mut message = text![
        "the tags of {ids} lack information that a restore needs. Add ",
        Text::join(missing_fields(named, &request.selector), ", ")
    ]
    .and(missing_consent(named, request, settings));
    for NamedSnapshot {
        snapshot,
        other_owner,
        ..
    } in named
    {
        if let Some(name) = other_owner {
            let id = &snapshot.id;
            message = text![
                "{id} was taken of `{name}`, which is not the member that you named. If you want it \
                 anyway, ",
                message
            ];
        }
    }
    if let Some(event) = with_guessed_zones(named, request, observed) {
        let field = if event.zone.is_some() {
            field!(restore.zone)
        } else {
            field!(restore.zones)
        };
        message.push(text![
            ". ",
            guessed_zone_caution(field),
            ". If it is right, ",
            Remedy::send(event)
        ]);
    }
    Refusal::new(RefusalKind::NotOurs, message)
}

fn missing_fields(named: &[NamedSnapshot<'_>], selector: &SourceSelector) -> Vec<Text> {
    let (member, zone) = if matches!(selector, SourceSelector::Set(_)) {
        // An event has no field for several members' etcd tags.
        let prefix = tags::ETCD_PREFIX;
        (
            text!["a `{prefix}<name>` tag on each of those snapshots {MEMBER_FORMAT}"],
            text!["the zone of each member, in ", field!(restore.zones)],
        )
    } else {
        (
            text![field!(restore.member), " {MEMBER_FORMAT}"],
            field!(restore.zone).into(),
        )
    };
    let mut missing = Vec::new();
    if named.iter().any(|named| named.identity.cluster.is_none()) {
        missing.push(field!(restore.cluster).into());
    }
    if named
        .iter()
        .any(|named| named.identity.etcd_cluster.is_none())
    {
        missing.push(field!(restore.etcd_cluster).into());
    }
    if named
        .iter()
        .any(|named| named.identity.membership.is_none())
    {
        missing.push(member);
    }
    if named.iter().any(|named| named.zone.is_none()) {
        missing.push(zone);
    }
    missing
}

/// Completes the request, if only zones are missing and all of them can be guessed.
fn with_guessed_zones(
    named: &[NamedSnapshot<'_>],
    request: &RestoreRequest,
    observed: &RestoreObservation,
) -> Option<Event> {
    let mut event = request.plan_event();
    // A trusted snapshot has no gaps.
    event.allow_foreign = Some(true);
    for incomplete in named.iter().filter(|named| !named.is_complete()) {
        let member_ref = incomplete.member_ref()?;
        let zone = guess_zone(observed, &member_ref, None)?.to_string();
        if event.snapshot.is_some() {
            event.zone = Some(zone);
        } else {
            event
                .zones
                .get_or_insert_default()
                .insert(member_ref.member.to_string(), zone);
        }
    }
    Some(event)
}
