//! Keeps a restore out of a zone that is down, where its volumes could not be created or attached.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, Text, enabled_flag};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::humanize::members;
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::{field, text};

use super::offer::Offer;
use crate::model::ec2::ids::{Member, Zone};
use crate::model::ec2::status_checks::StatusCall;
use crate::model::kops::zone_outage::limit_to_members;
use crate::model::raft::quorum;
use crate::model::volume_plan::source::RestoreSources;
use crate::restore::request::validated::AllowedRisk;
use crate::restore::situation::Situation;

/// Refuses a new volume in a zone that is down. If the other members are a quorum, the plan's
/// suggestion has the event for them.
pub(crate) fn refusal(situation: &Situation<'_>, sources: &RestoreSources<'_>) -> Option<Refusal> {
    if situation.request.allows(AllowedRisk::ImpairedZone) {
        return None;
    }
    let is_used = |zone: &Zone| sources.members.iter().any(|source| source.zone == *zone);
    let mut outages = situation.outages().into_iter();
    let outage = outages.find(|it| is_used(&it.volume.zone))?;
    let mut message = outage.message();
    if outage.failed_call.is_some() {
        message.push(text![
            ". If you know that it is up, ",
            Remedy::PlanAgain(enabled_flag(field!(restore.allow_impaired_zone)))
        ]);
    }
    if quorum_elsewhere(situation, sources).is_none() {
        message.push(". Otherwise wait for the zone");
        message = message.and(move_advice(situation, sources));
    }
    Some(Refusal::new(RefusalKind::ZoneImpaired, message))
}

/// Offers another zone for the only member of an etcd cluster.
fn move_advice(situation: &Situation<'_>, sources: &RestoreSources<'_>) -> Option<Text> {
    if sources.expected.len() > 1 {
        return None;
    }
    let mut zones = situation.observed.zones.iter();
    let Some(zone) = zones.find(|zone| !is_down(situation, zone)) else {
        return Some(text![
            "If you cannot wait, name another in ",
            field!(restore.zone)
        ]);
    };
    let mut event = Event {
        replace: Some(true),
        allow_attached: Some(true),
        zones: None,
        ..situation.resolved.plan()
    };
    if event.snapshots.is_some() {
        let member = sources.restored_members().next()?;
        event.zones = Some([(member.to_string(), zone.to_string())].into());
    } else {
        event.zone = Some(zone.to_string());
    }
    Some(text![
        "If you cannot wait, move the member to {zone}, or to another zone in which the cluster \
         can have a subnet. That loses the writes since the recovery point: ",
        Remedy::send(event)
    ])
}

/// Limits the offer to the members in the other zones. Returns `None` if they are no quorum.
pub(super) fn leave_out_zone(
    offer: &mut Offer,
    situation: &Situation<'_>,
    sources: &RestoreSources<'_>,
) -> Option<()> {
    let elsewhere = quorum_elsewhere(situation, sources)?;
    offer.event = limit_to_members(offer.event.clone(), &elsewhere);
    let outage = situation.outages().into_iter().next()?;
    let (zone, node) = (&outage.volume.zone, &outage.node);
    let if_zone_is_up = if let Some(action) = outage.failed_call.map(StatusCall::action) {
        text![
            "{action} has failed. If {zone} is up, add ",
            field!(restore.allow_impaired_zone)
        ]
    } else {
        text!["If only the host of {node} has failed, terminate that node"]
    };
    offer.explanations.push(text![
        if_zone_is_up,
        ". If {zone} is down, restore only ",
        members(&elsewhere),
        ", with ",
        field!(restore.allow_attached)
    ]);
    Some(())
}

/// Adds `allow_attached` if EC2 may never detach one of the etcd cluster's volumes.
pub(super) fn allow_stuck_volumes(offer: &mut Offer, situation: &Situation<'_>) {
    let volumes = situation.evidence.own.health.member_list.volumes.iter();
    let mut attached = volumes.filter(|(_, volume)| volume.is_attached());
    if !situation.request.allows(AllowedRisk::ImpairedZone)
        && attached.any(|(_, volume)| is_down(situation, &volume.zone))
        && offer.event.allow_attached.replace(true).is_none()
    {
        offer.explanations.push(text![
            "A volume in a zone that is down needs ",
            field!(restore.allow_attached)
        ]);
    }
}

fn quorum_elsewhere(
    situation: &Situation<'_>,
    sources: &RestoreSources<'_>,
) -> Option<BTreeSet<Member>> {
    let all = sources.members.iter();
    let elsewhere = all.filter(|source| !is_down(situation, &source.zone));
    let elsewhere: BTreeSet<Member> = elsewhere.map(|it| it.member().clone()).collect();
    (elsewhere.len() >= quorum(sources.expected.len())).then_some(elsewhere)
}

fn is_down(situation: &Situation<'_>, zone: &Zone) -> bool {
    situation.outages().iter().any(|it| it.volume.zone == *zone)
}
