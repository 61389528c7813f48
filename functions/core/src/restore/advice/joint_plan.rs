//! Combines the advice for the parts of a joint plan, so that each event in it keeps the other parts.

use etcd_backup_contract::advice::{Part, Remedy, Request, Text};
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::{text, verify};

use super::explanation::PlanAdvice;
use super::joint_offer::{describe_offers, joint_event, names};
use super::offer::Offer;
use crate::model::ec2::ids::EtcdClusterId;

/// The advice for each etcd cluster of a joint plan, in the event's order.
pub(crate) struct JointAdvice<'a>(pub Vec<(&'a EtcdClusterId, &'a PlanAdvice)>);

impl JointAdvice<'_> {
    /// Returns the first advice against a part, or else one plan with every part's offer.
    pub(crate) fn suggestion(&self) -> Option<Text> {
        let objection =
            |advice: &PlanAdvice| advice.suggestion.clone().filter(|_| advice.offer.is_none());
        for (index, (_, advice)) in self.0.iter().enumerate() {
            let Some(text) = objection(advice) else {
                continue;
            };
            let text = self.for_part(index, &text);
            if text.requests().next().is_some() {
                return Some(text);
            }
            let is_kept = |other: usize| {
                let (_, advice) = self.0[other];
                advice.is_wanted && objection(advice).is_none()
            };
            return Some(text.and(self.plan_only(is_kept)));
        }
        let (_, joining) = self
            .0
            .iter()
            .find_map(|(_, advice)| advice.offer.as_ref())?;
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

    /// Names the part that a message is about, and adds the other parts to the plans that it suggests.
    pub(crate) fn for_part(&self, index: usize, message: &Text) -> Text {
        let name = &self.0[index].0.name;
        let message = message.map_parts(|part| {
            if let Part::Do(Remedy::Send(request)) = part
                && let Some(joint) = self.with_other_parts(index, request)
            {
                return Remedy::send(joint).into();
            }
            part.clone()
        });
        text!["For {name}: ", message]
    }

    fn with_other_parts(&self, index: usize, request: &Request) -> Option<Request> {
        let (id, advice) = self.0[index];
        let is_own =
            |name: &Option<String>| name.as_ref().is_none_or(|name| name == id.name.as_str());
        let in_its_place = |plan: &Event| {
            let is_part = plan.mode == Some(Mode::Plan)
                && is_own(&plan.etcd_cluster)
                && plan.also.is_none()
                && plan.cut_over == advice.plan_again.cut_over;
            let mut events: Vec<Event> =
                self.0.iter().map(|(_, it)| it.plan_again.clone()).collect();
            events[index] = plan.clone();
            Event::join(events).filter(|_| is_part)
        };
        match request {
            Request::Restore(plan) => in_its_place(plan).map(Request::from),
            Request::Verify(event) if is_own(&event.etcd_cluster) => {
                let default = Event {
                    recovery_point: event.recovery_point.clone(),
                    ..id.event(Mode::Plan)
                };
                let plan = in_its_place(event.plan.as_deref().unwrap_or(&default))?;
                Some(Request::from(verify::Event {
                    plan: Some(Box::new(plan)),
                    ..event.clone()
                }))
            }
            _ => None,
        }
    }

    fn unchanged(&self, index: usize) -> Offer {
        let (id, advice) = self.0[index];
        Offer::new(id, advice.plan_again.clone())
    }
}
