//! Turns a recommendation into the one event that the operator sends next.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::restore::{Event, ResolvedRequest, foreign_snapshot_caution};
use etcd_backup_contract::{field, humanize, text};
use jiff::Timestamp;

use crate::model::catalog::{
    CopiedHistory, DataCatalog, DataEntry, DataNeed, DataRequest, Recommendation,
};
use crate::model::ec2::ids::{EtcdClusterId, Member, Region, Zone};
use crate::model::ec2::slot::Slot;
use crate::model::evidence::EtcdClusterEvidence;
use crate::model::lineage::Continuity;
use crate::model::settings::ForeignSnapshots;
use crate::model::time_input::format_limit;
use crate::restore::request::to_event::to_string_map;
use crate::restore::selection::zones::{ZoneGuesser, guessed_zone_caution};
use crate::restore::situation::Situation;

/// A plan event, with a sentence for each decision in it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Offer {
    pub etcd_cluster: EtcdClusterId,
    pub event: Event,
    pub explanations: Vec<Text>,
    /// The point to verify before the event is sent.
    pub verify: Option<Slot>,
    /// Whether nothing calls for a restore, so that the event only shows a rollback.
    pub is_rehearsal: bool,
    /// The data that the restore would lose. The event then leaves that decision open.
    pub loss: Option<Loss>,
}

/// Data that a restore would lose.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Loss {
    pub(super) finding: Text,
    pub(super) keep: Keep,
    /// The plan event that accepts the loss.
    pub(super) accept: Event,
}

/// How to keep the data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Keep {
    /// Remove the tags of a member's other volumes, with this advice.
    Untag(Text),
    Rebuild {
        /// Whether `recover` would be refused until a zone is back.
        awaits_zone: bool,
    },
    /// Replace a failed member while the others keep running, with this advice.
    Repair(Text),
    /// Start the stopped nodes.
    Start,
    Wait,
    Verify(Slot),
}

/// Makes offers for one etcd cluster that keep the operator's choices.
#[derive(Clone, Copy)]
pub(crate) struct Advisor<'a> {
    pub etcd_cluster: &'a EtcdClusterId,
    /// The data of the history to restore.
    pub catalog: &'a DataCatalog,
    /// The region that `catalog` is copied from, if any.
    pub copied_from: Option<&'a Region>,
    pub wanted: &'a DataRequest,
    pub request: &'a ResolvedRequest,
    /// The zones to which the operator moves members.
    pub zones: &'a BTreeMap<Member, Zone>,
    pub zone_guesser: ZoneGuesser<'a>,
    pub foreign: ForeignSnapshots,
    pub now: Timestamp,
}

impl Situation<'_> {
    pub(super) fn advisor(&self) -> Advisor<'_> {
        Advisor {
            etcd_cluster: &self.evidence.own.health.etcd_cluster,
            catalog: self.catalog(),
            copied_from: self.copies.map(|copies| &copies.region),
            wanted: &self.wanted,
            request: &self.resolved,
            zones: &self.zones,
            zone_guesser: ZoneGuesser::new(self.observed),
            foreign: self.settings.foreign,
            now: self.now,
        }
    }
}

impl<'a> Advisor<'a> {
    /// Makes the offers from these copies instead.
    pub(crate) fn with_copies(self, copies: &'a CopiedHistory) -> Self {
        Self {
            catalog: &copies.catalog,
            copied_from: Some(&copies.region),
            ..self
        }
    }

    pub(crate) fn offer(&self, best: &Recommendation<'_>) -> Offer {
        let entry = best.entry;
        if self.must_repeat_request(best) {
            let mut offer = Offer::new(self.etcd_cluster, self.request.original());
            if let Some(region) = self.copied_from {
                offer.event.source_region = Some(region.to_string());
            }
            offer.verify = best.verify;
            return offer;
        }
        let event = self.request.plan_point(&Slot::at(entry.time).to_string());
        let mut offer = Offer::new(self.etcd_cluster, event);
        offer.verify = best.verify;
        if self.needs_limit(best) {
            let limit = self.wanted.as_of().unwrap_or(Slot::at(self.now).time());
            offer.event.next_at = Some(format_limit(limit, self.wanted.minute));
        } else if self.would_choose_for_operator(best) {
            offer.event.next_at = None;
        }
        // Verification decides which members are usable, unless the event must list them.
        let is_open = best.verify.is_some() && self.wanted.members.is_none();
        let is_quorum = best.members.len() < entry.member_count;
        offer.event.members =
            (is_quorum && !is_open).then(|| best.members.iter().map(Member::to_string).collect());
        // An operator who lists the members also decides what happens to the others.
        let retires_others = self.wanted.members.is_none() || offer.event.others.is_some();
        offer.event.others =
            (offer.event.members.is_some() && retires_others).then(|| "empty".to_owned());
        if let Some(region) = self.copied_from {
            offer.event.source_region = Some(region.to_string());
        }
        self.place_members(&mut offer, best);

        match entry.need {
            DataNeed::Override if !self.wanted.declines_verification => {
                offer.event.allow_unordered = Some(true);
                offer.explanations.push(text![
                    "It needs ",
                    field!(restore.allow_unordered),
                    ", and etcd may not start"
                ]);
            }
            DataNeed::Repair => offer
                .explanations
                .push("etcd will need a repair to start".into()),
            DataNeed::Consent { is_foreign: true } if self.foreign == ForeignSnapshots::Off => {
                offer
                    .explanations
                    .push(text!["You must ", ForeignSnapshots::Account.setting()]);
            }
            _ => {}
        }
        if entry.point.is_none() {
            offer.allow_foreign();
        }
        offer
    }

    /// Returns whether the event after a verification must be the request, rather than name a point.
    fn must_repeat_request(&self, best: &Recommendation<'_>) -> bool {
        if self.wanted.is_limit_inherited() {
            return false;
        }
        // A time that we add would open a question, if the point proved to follow a wipe.
        let would_add_limit = self.wanted.as_of().is_none() && self.may_fall_back(best);
        best.is_searching || (would_add_limit && self.has_point_before(best.entry.time))
    }

    /// Returns whether the event that names the point must also have a time limit.
    fn needs_limit(&self, best: &Recommendation<'_>) -> bool {
        // A new etcd's point that a restore chose would look unwanted as of its own time.
        let (entry, lineage) = (best.entry, &self.catalog.lineage);
        let is_replaced = |as_of| entry.continuity(&lineage.branch(as_of)) == Continuity::Replaced;
        let was_chosen_later = is_replaced(Some(entry.time)) && !is_replaced(self.wanted.as_of());
        was_chosen_later || self.may_fall_back(best)
    }

    /// Returns whether another etcd cluster's time, once in this one's event, could choose a new etcd.
    fn would_choose_for_operator(&self, best: &Recommendation<'_>) -> bool {
        let is_exact = self.wanted.as_of() == Some(best.entry.time);
        self.wanted.is_limit_inherited() && (is_exact || best.verify.is_some())
    }

    /// Returns whether verification could rule the point out, in favor of a newer last resort.
    fn may_fall_back(&self, best: &Recommendation<'_>) -> bool {
        let mut newer = self.catalog.newer_than(best.entry.time);
        best.verify.is_some()
            && newer.any(|it| it.is_within(self.wanted.as_of()) && is_last_resort(it))
    }

    fn has_point_before(&self, time: Timestamp) -> bool {
        let is_earlier = |entry: &DataEntry| entry.time < time && entry.point.is_some();
        let earlier = self.catalog.recommend_among(is_earlier, self.wanted);
        earlier.is_some_and(|it| !is_last_resort(it.entry))
    }

    /// Sets the zones that the plan would not find by itself, and lists the snapshots of data that
    /// is no recovery point.
    fn place_members(&self, offer: &mut Offer, best: &Recommendation<'_>) {
        let (id, zone_guesser) = (self.etcd_cluster, self.zone_guesser);
        let mut snapshots = BTreeMap::new();
        let mut zones = BTreeMap::new();
        let mut moved = BTreeMap::new();
        for member in &best.members {
            let source = &best.entry.members[member];
            snapshots.insert(member, &source.snapshot);
            let (chosen, original) = (self.zones.get(member), source.zone.as_ref());
            let current = self.copied_from.and(zone_guesser.current_zone(id, member));
            zones.insert(member, chosen.or(current).or(original));
            if let Some(zone) = chosen {
                moved.insert(member, zone.clone());
            }
        }
        let guesses = zone_guesser.guess(id, &zones);
        if !guesses.is_empty() {
            let caution = guessed_zone_caution(field!(restore.zones));
            offer.explanations.push(caution);
        }
        moved.extend(guesses);
        offer.event.zone = None;
        offer.event.zones = (!moved.is_empty()).then(|| to_string_map(&moved));
        if best.entry.point.is_none() {
            offer.event = Event {
                snapshots: Some(to_string_map(&snapshots)),
                recovery_point: None,
                members: None,
                allow_partial: None,
                ..offer.event.clone()
            };
        }
    }
}

/// Names the recommended data.
pub(crate) fn describe(best: &Recommendation<'_>, now: Timestamp) -> Text {
    if best.is_searching {
        return "An unverified point may still have the earlier data".into();
    }
    let time = humanize::time_with_age(best.entry.time, now);
    let data = if best.entry.point.is_some() {
        text!["The best recovery point is ", time]
    } else {
        text!["The best data is from ", time]
    };
    if best.members.len() == best.entry.member_count {
        return data;
    }
    let members = humanize::members(&best.members);
    text![
        data,
        ", with only {members}. You replace the others afterwards"
    ]
}

impl Offer {
    pub(crate) fn new(etcd_cluster: &EtcdClusterId, event: Event) -> Self {
        Self {
            etcd_cluster: etcd_cluster.clone(),
            event,
            explanations: Vec::new(),
            verify: None,
            is_rehearsal: false,
            loss: None,
        }
    }

    pub(crate) fn allow_foreign(&mut self) {
        if self.event.allow_foreign.replace(true).is_none() {
            self.explanations.push(foreign_snapshot_caution());
        }
    }

    /// Returns whether the offer can include `replace` without asking. Verdicts must show that a
    /// new etcd has recently replaced the data on the current volumes. The offered data must be
    /// from this region and need no verification, whose result could change the advice.
    pub(super) fn follows_proven_wipe(&self, evidence: &EtcdClusterEvidence<'_>) -> bool {
        self.verify.is_none()
            && self.event.source_region.is_none()
            && !evidence.health.member_list.volumes.is_empty()
            && evidence.catalog.lineage.has_fresh_wipe()
    }

    /// Returns whether the event accepts no risk other than to replace the volumes.
    pub(crate) fn is_routine(&self) -> bool {
        self.explanations.len() <= usize::from(self.event.replace.is_some())
    }

    /// Adds `replace`, with a further caution unless the etcd cluster `needs_restore`.
    pub(crate) fn replace(&mut self, needs_restore: bool) {
        if self.loss.is_some() || self.event.replace.replace(true).is_some() {
            return;
        }
        let replace = field!(restore.replace);
        self.explanations
            .push(if needs_restore && self.event.source_region.is_some() {
                text![
                    replace,
                    " takes the current volumes and any data on them out of use"
                ]
            } else if needs_restore {
                text![
                    replace,
                    " takes the current volumes and their newer data out of use"
                ]
            } else {
                text!["A rollback needs ", replace, ", which discards newer data"]
            });
    }
}

/// Returns whether etcd may not start from the data, or it is untrusted.
fn is_last_resort(entry: &DataEntry) -> bool {
    matches!(
        entry.need,
        DataNeed::Override | DataNeed::Repair | DataNeed::Consent { .. }
    )
}
