//! Asks before a restore loses data that the operator can still keep. The first answer keeps it.
//!
//! While the question is open, no other advice adds a point, a time or `replace` to the event,
//! because that would answer it.

use std::collections::BTreeSet;
use std::mem::discriminant;

use etcd_backup_contract::advice::{Remedy, Text, join};
use etcd_backup_contract::humanize::{etcd_clusters, members};
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::{text, verify};

use super::offer::{Advisor, Keep, Loss, Offer};
use crate::model::catalog::{DataEntry, DataRequest};
use crate::model::ec2::commands;
use crate::model::ec2::ids::Member;
use crate::model::kops::zone_outage::ZoneOutage;

use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::members::replacement::TaggedVolume;
use crate::model::point::advice::verify_event;
use crate::model::volume_plan::newer_data::awaited_point;
use crate::restore::evidence::EtcdClusterEvidence;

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
            .data_on_volumes(evidence, selected, &event)
            .or_else(|| self.skipped_point(evidence, selected, &event))?;
        Some(Offer {
            loss: Some(loss),
            ..Offer::new(self.etcd_cluster, event)
        })
    }

    fn data_on_volumes(
        &self,
        evidence: &EtcdClusterEvidence<'_>,
        selected: &DataEntry,
        event: &Event,
    ) -> Option<Loss> {
        if event.replace == Some(true) || self.copied_from.is_some() {
            return None;
        }
        let health = &evidence.health;
        let duplicates = find_duplicates(evidence, selected);
        let (kept, keep): (Vec<&Volume>, Keep) = if !duplicates.is_empty() {
            let others = duplicates.iter().flat_map(|(_, others)| others);
            let untag = others.map(|volume| TaggedVolume::new(volume).untag_command());
            let kept = duplicates.iter().map(|(kept, _)| *kept);
            (kept.collect(), Keep::Untag(Text::join(untag, ", ")))
        } else if health.can_rebuild() {
            let (survivors, volumes) = (health.survivors(), health.member_list.volumes.iter());
            let surviving = volumes.filter(|(member, _)| survivors.contains(member));
            let (cluster, signals) = (&self.etcd_cluster.cluster, health.signals);
            let outages = signals
                .status_checks
                .map(|it| ZoneOutage::find_all(cluster, signals.volumes, it));
            let awaits_zone = outages.is_some_and(|outages| !outages.is_empty());
            (
                surviving.map(|(_, it)| *it).collect(),
                Keep::Rebuild { awaits_zone },
            )
        } else {
            return None;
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
        let (lineage, limit) = (&self.catalog.lineage, self.wanted.limit);
        let pending = awaited_point(points, lineage, selected.time, limit, self.now);
        let (slot, state, keep) = if let Some(slot) = pending {
            (slot, "pending", Keep::Wait)
        } else {
            let verifying = DataRequest {
                declines_verification: false,
                ..self.wanted.clone()
            };
            let best = self.catalog.recommend(&verifying)?;
            let verify = best.verify.filter(|_| best.entry.time > selected.time)?;
            (
                Slot::at(best.entry.time),
                "unverified",
                Keep::Verify(verify),
            )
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

/// Returns the volume that continues the selected data, and its duplicates, for each member that
/// has several volumes.
fn find_duplicates<'a>(
    evidence: &EtcdClusterEvidence<'a>,
    selected: &DataEntry,
) -> Vec<(&'a Volume, Vec<&'a Volume>)> {
    let health = &evidence.health;
    let mut found = Vec::new();
    for member in health.names() {
        let snapshot = selected.members.get(&member).map(|it| &it.snapshot);
        let mut backups = evidence.points.iter().flat_map(|point| &point.snapshots);
        let backup = backups.find(|backup| Some(&backup.id) == snapshot);
        let is_damaged = |volume| {
            let cluster = &health.etcd_cluster.cluster;
            let fault = health
                .signals
                .detect_fault(cluster, &member, volume, &evidence.points);
            fault.is_some_and(|fault| fault.is_damaged())
        };
        let intact = health
            .duplicates_with_data()
            .filter(|(it, volume)| *it == member && !is_damaged(volume));
        let kept = intact.map(|(_, volume)| *volume).max_by_key(|volume| {
            let is_restored_from_it = snapshot.is_some() && volume.snapshot.as_ref() == snapshot;
            let is_its_source = backup.is_some_and(|backup| backup.volume.id == volume.id);
            (is_restored_from_it, is_its_source, volume.is_attached())
        });
        let Some(kept) = kept else { continue };
        let all = health.member_list.volumes.iter();
        let others = all.filter(|(it, volume)| *it == member && volume.id != kept.id);
        found.push((kept, others.map(|(_, volume)| *volume).collect()));
    }
    found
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
    let findings = Text::join(losses.iter().map(|loss| &loss.finding), ", and ");
    Some(Text::from_steps([
        text!["Decide whether to keep the newer data ", findings],
        text![
            "To keep it, ",
            keep,
            ". To restore a point instead, which loses all later writes, ",
            Remedy::send(Event::join(accepting)?)
        ],
    ]))
}
