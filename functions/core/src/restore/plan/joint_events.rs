//! Makes each part's advice hold for a whole joint restore. A part is planned as if alone, so the
//! events that it suggests would drop the other parts, and the fields that it says to add would
//! reach the wrong ones.

use etcd_backup_contract::advice::{Fields, Part, Remedy, Request, Text};
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::{text, verify};
use serde::Deserialize;

use super::restore_plan::RestorePlan;
use crate::model::ec2::ids::EtcdClusterId;

/// One etcd cluster's part of a joint restore.
pub(super) struct JointPart {
    /// `None` if the event's snapshots could not be identified.
    etcd_cluster: Option<EtcdClusterId>,
    /// The event that plans the part again.
    event: Event,
    /// The sets of fields that its messages say to add.
    advised: Vec<Fields>,
}

impl JointPart {
    /// `requested` is the part's event, which stands in if it has no plan.
    pub(super) fn new(
        etcd_cluster: Option<EtcdClusterId>,
        outcome: &Result<RestorePlan, Refusal>,
        requested: Event,
    ) -> Self {
        let (event, messages) = match outcome {
            Ok(plan) => {
                let refusals = plan.refusals.iter().map(|refusal| &refusal.message);
                let warnings = plan.warnings.iter().map(|warning| &warning.message);
                let messages = refusals.chain(warnings).collect();
                (plan.advice.plan_again.clone(), messages)
            }
            Err(refusal) => (requested, vec![&refusal.message]),
        };
        let mut advised = Vec::new();
        for part in messages.into_iter().flat_map(Text::parts) {
            if let Part::Do(Remedy::PlanAgain(fields)) = part {
                advised.push(fields.clone());
            }
        }
        Self {
            etcd_cluster,
            event,
            advised,
        }
    }
}

/// The parts of a joint restore, in the event's order.
pub(super) struct JointEvents(pub Vec<JointPart>);

impl JointEvents {
    /// Rewrites the advice in the outcome of the part with this index.
    pub(super) fn rewrite(&self, index: usize, outcome: &mut Result<RestorePlan, Refusal>) {
        let rewrite = |message: &Text| message.map_parts(|part| self.rewrite_part(index, part));
        let plan = match outcome {
            Ok(plan) => plan,
            Err(refusal) => {
                refusal.message = rewrite(&refusal.message);
                return;
            }
        };
        plan.advice.suggestion = plan.advice.suggestion.as_ref().map(rewrite);
        for refusal in &mut plan.refusals {
            refusal.message = rewrite(&refusal.message);
        }
        let name = &plan.etcd_cluster.name;
        for warning in &mut plan.warnings {
            let rewritten = rewrite(&warning.message);
            // A summary quotes such a warning under its part's name.
            if warning.kind.is_about_lost_writes() {
                warning.message = rewritten;
            } else if rewritten != warning.message {
                warning.message = text!["For {name}: ", rewritten];
            }
        }
    }

    fn rewrite_part(&self, index: usize, part: &Part) -> Part {
        let request = match part {
            Part::Do(Remedy::PlanAgain(fields)) => self.with_fields(fields).map(Request::from),
            Part::Do(Remedy::Send(request)) => self.with_other_parts(index, request),
            _ => None,
        };
        request.map_or(part.clone(), |request| Remedy::send(request).into())
    }

    fn events(&self) -> Vec<Event> {
        self.0.iter().map(|part| part.event.clone()).collect()
    }

    /// Returns the event that has these fields in just the parts that advise them. Returns `None`
    /// if adding them to the suggested event has the same effect.
    fn with_fields(&self, fields: &Fields) -> Option<Event> {
        let added = Event::deserialize(&fields.0).ok()?;
        let parts = self.0.iter().map(|part| {
            if part.advised.contains(fields) {
                return added.clone().or(part.event.clone());
            }
            part.event.clone()
        });
        let wanted = Event::join(parts)?;
        let edited = added.or(Event::join(self.events())?.with_name_list());
        (edited.parts() != wanted.parts()).then_some(wanted)
    }

    fn with_other_parts(&self, index: usize, request: &Request) -> Option<Request> {
        let id = self.0[index].etcd_cluster.as_ref()?;
        match request {
            Request::Restore(plan) => self.in_place_of(index, plan).map(Request::from),
            Request::Verify(event)
                if event.plan.is_some() || self.is_named(index, event.etcd_cluster.as_deref()) =>
            {
                let default = Event {
                    recovery_point: event.recovery_point.clone(),
                    ..id.event(Mode::Plan)
                };
                let plan = self.in_place_of(index, event.plan.as_deref().unwrap_or(&default))?;
                Some(Request::from(verify::Event {
                    plan: Some(Box::new(plan)),
                    ..event.clone()
                }))
            }
            _ => None,
        }
    }

    /// Turns `plan`, which is suggested for the part at `index`, into an event for the whole joint
    /// restore. Each etcd cluster in `plan` gets its event from there, and the others keep theirs.
    ///
    /// Returns `None` unless `plan` begins with a plan for that part, with the same `cut_over`.
    fn in_place_of(&self, index: usize, plan: &Event) -> Option<Event> {
        let mut suggested = plan.parts().into_iter();
        let own = suggested.next()?;
        let is_part = own.mode == Some(Mode::Plan)
            && self.is_named(index, own.etcd_cluster.as_deref())
            && own.cut_over == self.0[index].event.cut_over;
        if !is_part {
            return None;
        }
        let mut events = self.events();
        events[index] = own;
        for other in suggested {
            let name = Some(other.part_name());
            match (0..self.0.len()).find(|index| self.is_named(*index, name)) {
                Some(index) => events[index] = other,
                None => events.push(other),
            }
        }
        Event::join(events)
    }

    fn is_named(&self, index: usize, name: Option<&str>) -> bool {
        let own = self.0[index].etcd_cluster.as_ref();
        name.is_none_or(|name| own.is_some_and(|own| own.name.as_str() == name))
    }
}
