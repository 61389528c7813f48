//! Asks before a restore loses data that the operator can still keep. The first answer keeps it.
//!
//! While the question is open, no other advice adds a point, a time or `replace` to the event,
//! because that would answer it.

use std::collections::BTreeSet;
use std::mem::discriminant;

use etcd_backup_contract::advice::{Remedy, Text, join};
use etcd_backup_contract::humanize::{etcd_clusters, members};
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::status::Need;
use etcd_backup_contract::{links, text, verify};

use super::offer::{Advisor, Keep, Loss, Offer};
use crate::model::catalog::DataEntry;
use crate::model::ec2::commands;
use crate::model::ec2::ids::Member;
use crate::model::kops::zone_outage::ZoneOutage;

use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::evidence::EtcdClusterEvidence;
use crate::model::evidence::at_stake::{DataOnVolumes, SkippedPoint, skipped_point};
use crate::model::members::MemberList;
use crate::model::members::replacement::TaggedVolume;
use crate::model::point::advice::verify_event;
use crate::model::raft::quorum;
use crate::model::volume_plan::source::RestoreSources;
use crate::restore::situation::Situation;

impl Advisor<'_> {
    /// Returns the request as the operator made it, if restoring `selected` needs their decision.
    pub(super) fn ask_about_loss(
        &self,
        evidence: &EtcdClusterEvidence<'_>,
        selected: &DataEntry,
    ) -> Option<Offer> {
        let mut event = self.request.original();
        // Only a plan that names untrusted snapshots can select them, so that plan asks.
        if selected.point.is_none() && event.snapshot.is_none() && event.snapshots.is_none() {
            return None;
        }
        if let Some(region) = self.copied_from {
            event.source_region = Some(region.to_string());
        }
        let loss = self
            .data_on_volumes(evidence, &event)
            .or_else(|| self.skipped_point(evidence, selected, &event))?;
        Some(Offer {
            loss: Some(loss),
            ..Offer::new(self.etcd_cluster, event)
        })
    }

    fn data_on_volumes(&self, evidence: &EtcdClusterEvidence<'_>, event: &Event) -> Option<Loss> {
        if event.replace == Some(true) || self.copied_from.is_some() {
            return None;
        }
        let health = &evidence.health;
        let (kept, keep): (Vec<&Volume>, Keep) = match evidence.data_on_volumes()? {
            DataOnVolumes::Duplicates(duplicates) => {
                let untag = duplicates
                    .iter()
                    .map(|(member, kept)| untag_others(&health.member_list, member, kept));
                let kept = duplicates.iter().flat_map(|(_, kept)| kept).copied();
                (kept.collect(), Keep::Untag(Text::join(untag, ", ")))
            }
            DataOnVolumes::Survivors(volumes) => {
                let (cluster, signals) = (&self.etcd_cluster.cluster, health.signals);
                let outages = signals
                    .status_checks
                    .map(|it| ZoneOutage::find_all(cluster, signals.volumes, it));
                let awaits_zone = outages.is_some_and(|outages| !outages.is_empty());
                (volumes, Keep::Rebuild { awaits_zone })
            }
        };
        let owners = health.member_list.volumes.iter();
        let owners = owners.filter(|(_, volume)| kept.contains(volume));
        let owners: BTreeSet<&Member> = owners.map(|(member, _)| member).collect();
        let owners = members(owners);
        let (name, ids) = (self.name(), join(kept.iter().map(|volume| &volume.id)));
        Some(Loss {
            finding: text!["of {owners} of {name} ({ids})"],
            keep,
            accept: Event {
                replace: Some(true),
                ..event.clone()
            },
        })
    }

    fn skipped_point(
        &self,
        evidence: &EtcdClusterEvidence<'_>,
        selected: &DataEntry,
        event: &Event,
    ) -> Option<Loss> {
        if self.wanted.named.is_some() || selected.point.is_none() {
            return None;
        }
        let copies = self
            .copied_from
            .and_then(|it| evidence.catalog.copies_from(it));
        let points = copies.map_or(&evidence.points, |copies| &copies.points);
        let skipped = skipped_point(self.catalog, points, selected.time, self.wanted, self.now)?;
        let (slot, state, keep) = match skipped {
            SkippedPoint::Pending(slot) => (slot, "pending", Keep::Wait),
            SkippedPoint::Unverified { point, verify } => {
                (point, "unverified", Keep::Verify(verify))
            }
        };
        let (name, newer) = (self.name(), slot.readable());
        let accept = self
            .request
            .plan_point(&Slot::at(selected.time).to_string());
        Some(Loss {
            finding: text!["of {name} in the {state} point {newer}"],
            keep,
            accept: Event {
                source_region: event.source_region.clone(),
                ..accept
            },
        })
    }

    fn name(&self) -> String {
        etcd_clusters([&self.etcd_cluster.name])
    }
}

/// Returns the commands that leave the member with one volume, for each that it may `keep`.
fn untag_others(members: &MemberList<'_>, member: &Member, keep: &[&Volume]) -> Text {
    let commands = |kept: &Volume| {
        let all = members.volumes.iter();
        let others = all.filter(|(owner, other)| owner == member && other.id != kept.id);
        let untag = others.map(|(_, other)| TaggedVolume::new(other).untag_command());
        Text::join(untag, ", ")
    };
    if let [only] = keep {
        return commands(only);
    }
    let options = keep.iter().map(|kept| {
        let id = &kept.id;
        text!["only if etcd last ran on {id}, ", commands(kept)]
    });
    Text::join(options, ", or ")
}

/// Asks before a request for a minority's snapshots becomes the rollback of all members.
///
/// For example, the operator sends member a's snapshot with `replace`, while b and c are healthy. The
/// offer covers all three, but `replace` was meant only for a. A request without `replace` needs no
/// question, because its offer explains the rollback.
pub(super) fn ask_before_widening(
    offer: Offer,
    situation: &Situation<'_>,
    sources: &RestoreSources<'_>,
) -> Offer {
    let Some(diagnosis) = &situation.diagnosis else {
        return offer;
    };
    let named: BTreeSet<Member> = sources.restored_members().cloned().collect();
    let others = &diagnosis.health.survivors() - &named;
    let is_for_minority = !situation.request.selector.snapshot_ids().is_empty()
        && named.len() < quorum(sources.expected.len());
    let needs_restore = situation.needs_restore() || situation.is_failover();
    if !situation.request.replace || !is_for_minority || needs_restore || others.is_empty() {
        return offer;
    }

    let id = &sources.etcd_cluster;
    let repair = text![
        "give a failed member a blank volume instead (",
        links::ONE_MEMBER_LOST,
        "). For the steps, ",
        Remedy::send(id.event(Mode::List))
    ];
    let (name, named, others) = (etcd_clusters([&id.name]), members(named), members(others));
    let loss = Loss {
        finding: text!["of {others} of {name}, which a restore of {named} must roll back too"],
        keep: Keep::Repair(repair.and(diagnosis.nodes.replacement_offer())),
        accept: offer.event,
    };
    Offer {
        explanations: offer.explanations,
        loss: Some(loss),
        ..Offer::new(id, situation.resolved.original())
    }
}

/// Asks whether the nodes were stopped for a rollback to the time that the request names. Nothing
/// else tells that from an outage, which only needs them started.
pub(super) fn ask_about_stopped_nodes(situation: &Situation<'_>) -> Option<Offer> {
    let (diagnosis, request) = (situation.diagnosis.as_ref()?, situation.request);
    let names_time =
        situation.wanted.as_of().is_some() && request.selector.snapshot_ids().is_empty();
    let is_stopped = matches!(diagnosis.need, Some(Need::Start | Need::Attach))
        && diagnosis.health.only_lacks_nodes()
        && diagnosis.wait.is_none();
    if request.replace || !((names_time && is_stopped) || may_be_stopped(situation)) {
        return None;
    }
    let (id, event) = (
        &diagnosis.health.etcd_cluster,
        situation.resolved.original(),
    );
    let loss = Loss {
        finding: text!["on the volumes of ", etcd_clusters([&id.name])],
        keep: Keep::Start,
        accept: Event {
            replace: Some(true),
            ..event.clone()
        },
    };
    Some(Offer {
        loss: Some(loss),
        ..Offer::new(id, event)
    })
}

/// Returns whether intact volumes are detached, and no group shows whether their nodes were stopped.
/// The groups are unknown, or the request names the time at which they were deleted.
pub(super) fn may_be_stopped(situation: &Situation<'_>) -> bool {
    situation.diagnosis.as_ref().is_some_and(|diagnosis| {
        let (health, signals) = (diagnosis.health, diagnosis.health.signals);
        let is_unknown =
            signals.groups.is_none() && !health.has_quorum_without(health.detached().len());
        let is_deleted = situation.wanted.limit.is_some() && health.lacks_control_plane(signals);
        (is_unknown || is_deleted)
            && diagnosis.need.is_none()
            && !situation.needs_restore()
            && !situation.is_failover()
    })
}

/// Words the first of these offers' questions, for all etcd clusters that have the same one.
pub(super) fn ask(offers: &[&Offer]) -> Option<Text> {
    let (first, first_loss) = offers.iter().find_map(|it| Some((it, it.loss.as_ref()?)))?;
    let asked = |offer: &&Offer| {
        let loss = offer.loss.clone();
        loss.filter(|it| discriminant(&it.keep) == discriminant(&first_loss.keep))
    };
    let losses: Vec<Loss> = offers.iter().filter_map(asked).collect();
    let undecided = Event::join(offers.iter().map(|offer| offer.event.clone()))?;
    let accepting = offers
        .iter()
        .map(|offer| asked(offer).map_or_else(|| offer.event.clone(), |loss| loss.accept));

    let keep = match &first_loss.keep {
        Keep::Untag(_) => {
            let commands = losses.iter().filter_map(|loss| match &loss.keep {
                Keep::Untag(commands) => Some(commands.clone()),
                _ => None,
            });
            text![
                "remove kops' tags from the member's other volume, and replace any node that has \
                 that one attached: ",
                Text::join(commands, ", ")
            ]
        }
        Keep::Rebuild { awaits_zone } => {
            let wait = if *awaits_zone {
                "wait for the zone that is down, and then "
            } else {
                ""
            };
            text![wait, commands::recover(&first.etcd_cluster.cluster)]
        }
        Keep::Repair(advice) => advice.clone(),
        Keep::Start => text![
            "start the nodes. For the steps, ",
            Remedy::send(first.etcd_cluster.event(Mode::List))
        ],
        Keep::Wait => text!["wait a few minutes, and then ", Remedy::send(undecided)],
        Keep::Verify(slot) => {
            let verify = verify::Event {
                source_region: first.event.source_region.clone(),
                plan: Some(Box::new(undecided)),
                ..verify_event(&first.etcd_cluster, *slot)
            };
            text!["verify that point first: ", Remedy::send(verify)]
        }
    };
    let alternative = match first_loss.keep {
        Keep::Repair(_) => "roll back all members",
        Keep::Start => "roll back",
        _ => "restore a point",
    };
    let findings = Text::join(losses.iter().map(|loss| &loss.finding), ", and ");
    Some(Text::question(
        text!["Decide whether to keep the newer data ", findings],
        text![
            "To keep it, ",
            keep,
            ". To {alternative} instead, which loses all later writes, ",
            Remedy::send(Event::join(accepting)?)
        ],
    ))
}
