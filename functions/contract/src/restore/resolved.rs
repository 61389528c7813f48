//! Derives each suggested event from the operator's request, so that it keeps their choices.

use jiff::Timestamp;

use super::{Event, Mode, RestoreResult};
use crate::advice::{Part, Remedy, Request, Text};
use crate::verify::{self, VerifyResult};

/// A plan event, with the etcd cluster and the recovery point that it resolved to.
#[derive(Debug, Clone)]
pub struct ResolvedRequest {
    event: Event,
    cluster: String,
    etcd_cluster: String,
    point: Option<String>,
    /// The plan events of a joint restore's other parts.
    others: Vec<Event>,
}

impl ResolvedRequest {
    /// Combines an event with what it resolved to. `point` is `None` if it selected no point.
    #[must_use]
    pub fn new(event: Event, cluster: &str, etcd_cluster: &str, point: Option<Timestamp>) -> Self {
        Self {
            event: Event {
                mode: Some(Mode::Plan),
                ..event
            },
            cluster: cluster.to_owned(),
            etcd_cluster: etcd_cluster.to_owned(),
            point: point.map(|point| point.to_string()),
            others: Vec::new(),
        }
    }

    /// Resolves an event with the plan that it produced. A point that the plan advises against stays
    /// open, and the etcd clusters that can join the next plan are added.
    #[must_use]
    pub fn from_plan(event: &Event, result: &RestoreResult) -> Self {
        let resolve = |event: Event, part: &RestoreResult| {
            let is_open = result.advises_against(part) || result.leaves_data_open();
            let point = part.recovery_point.filter(|_| !is_open);
            Self::new(event, &part.cluster, &part.etcd_cluster, point)
        };
        let mut parts = event.parts().into_iter();
        let first = resolve(parts.next().unwrap_or_default(), result);
        let others = parts.zip(&result.also);
        let others = others.map(|(event, part)| resolve(event, part).plan());
        Self {
            others: others.chain(result.highlights.joining.clone()).collect(),
            ..first
        }
    }

    /// Resolves the `plan` field of a `verify` event with the point that was verified, unless it
    /// names another. A [standalone](Self::is_standalone_plan) plan stays as it is.
    #[must_use]
    pub fn from_verification(plan: Option<&Event>, result: &VerifyResult) -> Self {
        let mut event = plan.cloned().unwrap_or_default();
        if Self::is_standalone_plan(&event, &result.etcd_cluster) {
            event.cluster.get_or_insert_with(|| result.cluster.clone());
            return Self::new(event, &result.cluster, &result.etcd_cluster, None);
        }
        event.source_region = result.source_region.clone().or(event.source_region);
        let named = event
            .recovery_point
            .as_ref()
            .and_then(|point| point.parse().ok());
        Self::new(
            event,
            &result.cluster,
            &result.etcd_cluster,
            named.or(Some(result.recovery_point)),
        )
    }

    /// Returns whether the `plan` field of a `verify` event is more than options for the verified
    /// point: it covers another etcd cluster, or is a complete event that leaves the point open.
    #[must_use]
    pub fn is_standalone_plan(plan: &Event, verified_etcd_cluster: &str) -> bool {
        if plan.parts().len() > 1 {
            return true;
        }
        let Some(etcd_cluster) = plan.etcd_cluster.as_deref() else {
            return false;
        };
        let is_complete = plan.mode.is_some() && plan.cluster.is_some();
        let leaves_point_open =
            plan.recovery_point.is_none() && plan.snapshot.is_none() && plan.snapshots.is_none();
        is_complete && (leaves_point_open || etcd_cluster != verified_etcd_cluster)
    }

    /// Returns the event that plans the same restore again, whatever has been backed up since.
    #[must_use]
    pub fn plan(&self) -> Event {
        let names_snapshots = self.event.snapshot.is_some() || self.event.snapshots.is_some();
        let first = match &self.point {
            Some(point) if !names_snapshots => Event {
                id: self.event.id.clone(),
                ..self.plan_point(point)
            },
            _ => self.event.clone(),
        };
        first.with_parts(self.others.clone())
    }

    /// Returns the request as the operator has made it, for a verification that must not narrow it.
    #[must_use]
    pub fn original(&self) -> Event {
        let mut event = self.event.clone();
        if event.snapshot.is_some() || event.snapshots.is_some() {
            return event;
        }
        if event.recovery_point.is_none() {
            event.at = event.at.or(event.next_at.take());
        }
        let default = Event {
            cluster: Some(self.cluster.clone()),
            etcd_cluster: Some(self.etcd_cluster.clone()),
            ..Event::default()
        };
        event.or(default)
    }

    /// Returns the event that plans the restore of a recovery point with the same options.
    #[must_use]
    pub fn plan_point(&self, point: &str) -> Event {
        let listed = self
            .event
            .snapshots
            .as_ref()
            .filter(|_| self.event.others.is_some());
        let listed = listed.map(|snapshots| snapshots.keys().cloned().collect());
        let options = Event {
            members: listed.or(self.event.members.clone()),
            at: None,
            next_at: self.event.at.clone().or(self.event.next_at.clone()),
            verified: None,
            snapshot: None,
            member: None,
            snapshots: None,
            id: None,
            ..self.event.clone()
        };
        self.without_options(point).or(options)
    }

    fn without_options(&self, point: &str) -> Event {
        Event {
            mode: Some(Mode::Plan),
            cluster: Some(self.cluster.clone()),
            etcd_cluster: Some(self.etcd_cluster.clone()),
            recovery_point: Some(point.to_owned()),
            ..Event::default()
        }
    }

    /// Returns the plan event that follows this verification.
    #[must_use]
    pub fn plan_after(&self, verify: &verify::Event) -> Event {
        match (&verify.plan, &verify.recovery_point) {
            (Some(plan), _) => (**plan).clone(),
            (None, Some(point)) if Some(point) != self.point.as_ref() => self.plan_point(point),
            (None, _) => self.plan(),
        }
    }

    /// Adds this request's options to each event in `advice` that names a point of its etcd cluster.
    #[must_use]
    pub fn carry_into(&self, advice: &Text) -> Text {
        advice.map_parts(|part| {
            if let Part::Do(Remedy::Send(request)) = part
                && let Some(completed) = self.complete(request)
            {
                return Remedy::send(completed).into();
            }
            part.clone()
        })
    }

    fn complete(&self, request: &Request) -> Option<Request> {
        let is_own =
            |etcd_cluster: &Option<String>| etcd_cluster.as_ref() == Some(&self.etcd_cluster);
        match request {
            Request::Verify(verify) if is_own(&verify.etcd_cluster) => {
                let plan = self.plan_after(verify);
                if plan == self.without_options(verify.recovery_point.as_ref()?) {
                    return None;
                }
                Some(
                    verify::Event {
                        source_region: plan.source_region.clone(),
                        plan: Some(Box::new(plan)),
                        ..verify.clone()
                    }
                    .into(),
                )
            }
            Request::Restore(decision)
                if is_own(&decision.etcd_cluster) && decision.mode == Some(Mode::Plan) =>
            {
                let mut event = decision
                    .clone()
                    .or(self.plan_point(decision.recovery_point.as_ref()?));
                if event.zones.is_some() {
                    event.zone = None;
                }
                if event.cut_over == Some(false) {
                    // Inspection volumes replace nothing.
                    event.replace = None;
                    event.others = None;
                }
                Some(event.into())
            }
            _ => None,
        }
    }
}
