//! Words the offers for one or several etcd clusters as one piece of advice, with one event.

use etcd_backup_contract::advice::field_value;
use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::field;
use etcd_backup_contract::humanize::{etcd_clusters, format_list, format_utc};
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::{text, verify};
use jiff::Timestamp;

use super::loss;
use super::offer::Offer;
use crate::model::ec2::slot::Slot;
use crate::model::point::advice::verify_event;

/// The etcd clusters that a request leaves out, and that need a restore too.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Joining {
    pub offers: Vec<Offer>,
    /// The time after which their points must have no data.
    pub limit: Option<Timestamp>,
}

impl Joining {
    pub(super) fn describe_limit(&self) -> Option<Text> {
        let limit = self.limit.filter(|_| !self.offers.is_empty())?;
        let (names, limit) = (names(&self.offers), format_utc(limit));
        Some(text!["The time limit {limit} also applies to {names}"])
    }
}

pub(super) fn names<'a>(offers: impl IntoIterator<Item = &'a Offer>) -> String {
    etcd_clusters(offers.into_iter().map(|offer| &offer.etcd_cluster.name))
}

pub(super) fn joint_event<'a>(offers: impl IntoIterator<Item = &'a Offer>) -> Event {
    Event::join(offers.into_iter().map(|offer| offer.event.clone())).unwrap_or_default()
}

/// Returns each distinct explanation once. The advice is about `own`, so an explanation that does
/// not hold for all of those names its etcd clusters.
pub(super) fn explain(own: &[Offer], joining: &[Offer]) -> Vec<Text> {
    let all = own.iter().chain(joining);
    let mut distinct: Vec<&Text> = Vec::new();
    for explanation in all.clone().flat_map(|offer| &offer.explanations) {
        if !distinct.contains(&explanation) {
            distinct.push(explanation);
        }
    }
    let mut shared = Vec::new();
    let mut named: Vec<(String, Text)> = Vec::new();
    for explanation in distinct {
        let has_it = |offer: &&Offer| offer.explanations.contains(explanation);
        let subject = names(all.clone().filter(has_it));
        if own.iter().all(|offer| has_it(&offer)) {
            shared.push(explanation.clone());
        } else if let Some((_, text)) = named.iter_mut().find(|(known, _)| *known == subject) {
            text.push(text![". ", explanation]);
        } else {
            named.push((subject.clone(), text!["For {subject}: ", explanation]));
        }
    }
    shared.extend(named.into_iter().map(|(_, text)| text));
    shared
}

/// Names the point of each joining etcd cluster that does not share the first offer's.
fn describe_other_points(own: &[Offer], joining: &[Offer]) -> Option<Text> {
    let point = |offer: &Offer| Slot::parse(offer.event.recovery_point.as_ref()?);
    let first = point(own.first()?)?;
    let others = joining.iter().filter_map(|offer| {
        let other = point(offer).filter(|other| *other != first)?;
        Some(format!("{} to {}", names([offer]), other.readable()))
    });
    let others = format_list(others);
    (!others.is_empty()).then(|| text!["The event also restores {others}"])
}

/// Returns the advice to send one event for the request's `own` etcd clusters and those that join.
pub(super) fn describe_offers(own: &[Offer], joining: &Joining) -> Text {
    let all: Vec<&Offer> = own.iter().chain(&joining.offers).collect();
    if own.iter().any(|it| it.loss.is_some() && !it.is_rehearsal)
        && let Some(question) = loss::ask(&all)
    {
        let explanations = explain(own, &joining.offers);
        return explanations
            .into_iter()
            .fold(question, |text, next| text.and(Some(next)));
    }
    let mut sentences = explain(own, &joining.offers);
    sentences.extend(joining.describe_limit());
    sentences.extend(describe_other_points(own, &joining.offers));
    let event = joint_event(own.iter().chain(&joining.offers));
    // A joining etcd cluster's verification is left to the joint plan.
    let unverified = own
        .iter()
        .find_map(|offer| Some((&offer.etcd_cluster, offer.verify?)));
    if let Some((id, slot)) = unverified {
        // This is the plan that `verify` suggests by itself.
        let default = Event {
            recovery_point: Some(slot.to_string()),
            ..id.event(Mode::Plan)
        };
        let part = own.iter().find(|offer| offer.etcd_cluster == *id);
        let verify = verify::Event {
            source_region: part.and_then(|offer| offer.event.source_region.clone()),
            plan: (event != default).then(|| Box::new(event)),
            ..verify_event(id, slot)
        };
        let slot = slot.readable();
        sentences.push(text!["To verify {slot} first, ", Remedy::send(verify)]);
    } else if !joining.offers.is_empty() {
        let names = names(own.iter().chain(&joining.offers));
        sentences.push(text!["To plan that for {names}, ", Remedy::send(event)]);
    } else if own.iter().all(|offer| offer.is_rehearsal) {
        let names = names(own);
        sentences.push(text![
            "To see what a rollback of {names} would do, ",
            Remedy::send(event.clone())
        ]);
        if event.recovery_point.is_none() && event.snapshots.is_none() {
            sentences.push(text![
                "For an earlier time, add ",
                field_value(field!(restore.at), "2h ago")
            ]);
        }
    } else {
        sentences.push(text!["To plan that, ", Remedy::send(event)]);
    }
    Text::join(sentences, ". ")
}
