//! Asks, in one refusal, for everything that a restore by snapshot ID still needs.

use etcd_backup_contract::advice::{Remedy, Text, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::{field, text};

use super::foreign::missing_consent;
use super::identify::NamedSnapshot;
use super::zones::ZoneGuesser;
use crate::model::ec2::ids::MemberRef;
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
    if let Some(advice) = guess_zones(named, request, observed) {
        message.push(text![". ", advice]);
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

/// Offers the completed request, if only zones are missing and all of them can be guessed.
fn guess_zones(
    named: &[NamedSnapshot<'_>],
    request: &RestoreRequest,
    observed: &RestoreObservation,
) -> Option<Text> {
    let mut event = request.plan_event();
    // A trusted snapshot has no gaps.
    event.allow_foreign = Some(true);
    let members: Vec<MemberRef> = named
        .iter()
        .map(NamedSnapshot::member_ref)
        .collect::<Option<_>>()?;
    let zones = members
        .iter()
        .zip(named)
        .map(|(member_ref, named)| (&member_ref.member, named.zone.as_ref()));
    let caution =
        ZoneGuesser::new(observed).complete(&mut event, &members.first()?.etcd_cluster, zones)?;
    Some(text![caution, ". If it is right, ", Remedy::send(event)])
}
