//! Combines the suggestions for the parts of a joint plan into one.

use std::fmt::Display;

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::text;

use super::explanation::PlanAdvice;
use super::joint_offer::{describe_offers, joint_event, names};
use super::offer::Offer;
use crate::model::ec2::ids::EtcdClusterId;

/// The advice for each etcd cluster of a joint plan, in the event's order.
pub(crate) struct JointAdvice<'a>(pub Vec<(&'a EtcdClusterId, &'a PlanAdvice)>);

impl JointAdvice<'_> {
    /// Returns the first advice against a part, or else one plan with every part's offer, or
    /// else the plan that keeps each node's volumes in one zone.
    pub(crate) fn suggestion(&self) -> Option<Text> {
        let objection =
            |advice: &PlanAdvice| advice.suggestion.clone().filter(|_| advice.offer.is_none());
        for (index, (_, advice)) in self.0.iter().enumerate() {
            let Some(text) = objection(advice) else {
                continue;
            };
            // A question names its etcd clusters, which may be several.
            if text.is_question() {
                return Some(text);
            }
            let text = self.for_part(index, &text);
            if text.requests().next().is_some() {
                return Some(text);
            }
            let is_kept = |other: usize| {
                let (_, advice) = self.0[other];
                // A part's own plan asks its question.
                advice.is_wanted && objection(advice).is_none_or(|it| it.is_question())
            };
            return Some(text.and(self.plan_only(is_kept)));
        }
        let mut all = self.0.iter().map(|(_, advice)| advice);
        let Some((_, joining)) = all.clone().find_map(|advice| advice.offer.as_ref()) else {
            return all.find_map(|advice| advice.zone_correction.clone());
        };
        let offers = self
            .0
            .iter()
            .enumerate()
            .map(|(index, (_, advice))| match &advice.offer {
                Some((offer, _)) => offer.clone(),
                None => self.unchanged(index),
            });
        Some(describe_offers(&offers.collect::<Vec<_>>(), joining))
    }

    /// Returns the advice to plan only the parts with these indexes, if there are any.
    pub(crate) fn plan_only(&self, is_kept: impl Fn(usize) -> bool) -> Option<Text> {
        let kept = (0..self.0.len()).filter(|index| is_kept(*index));
        let kept: Vec<Offer> = kept.map(|index| self.unchanged(index)).collect();
        if kept.is_empty() {
            return None;
        }
        Some(text![
            "To plan only ",
            names(&kept),
            ", ",
            Remedy::send(joint_event(&kept))
        ])
    }

    /// Names the part that a message is about.
    pub(crate) fn for_part(&self, index: usize, message: &Text) -> Text {
        for_parts([&self.0[index].0.name], message)
    }

    fn unchanged(&self, index: usize) -> Offer {
        let (id, advice) = self.0[index];
        Offer::new(id, advice.plan_again.clone())
    }
}

/// Names the parts that a message is about, unless its subject does.
pub(crate) fn for_parts(names: impl IntoIterator<Item = impl Display>, message: &Text) -> Text {
    if message.has_subject() {
        return message.clone();
    }
    text!["For ", etcd_clusters(names), ": ", message]
}
