//! Asks whether the operator wants a new etcd's data, or data that it replaced. Whatever wipes one
//! etcd cluster usually wipes all, so one question covers those replaced in the same interval.

use std::ops::Range;

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::{text, verify};
use jiff::Timestamp;

use super::offer::Advisor;
use super::other_clusters::RestoreChoice;
use crate::model::catalog::question::{accept_advice, data_question};
use crate::model::catalog::{Answer, AnswerKind, DataCatalog, DataRequest, Recommendation};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::slot::Slot;
use crate::model::evidence::EtcdClusterEvidence;
use crate::model::members::diagnosis::Lifecycle;
use crate::model::point::advice::verify_event;

/// The data of one etcd cluster between which the operator must choose.
pub(crate) struct Question {
    etcd_cluster: EtcdClusterId,
    /// Newest first.
    answers: Vec<Answer>,
    /// Whether the last new etcd needs no restore.
    is_intact: bool,
    /// The options of every answer.
    plan: Event,
}

impl Advisor<'_> {
    pub(crate) fn question(&self, best: &Recommendation<'_>) -> Option<Question> {
        let plan = Event {
            recovery_point: None,
            next_at: None,
            source_region: self.copied_from.map(ToString::to_string),
            ..self.request.plan_point(&best.entry.time.to_string())
        };
        Question::new(self.etcd_cluster, self.catalog, best, plan)
    }
}

impl Question {
    fn new(
        id: &EtcdClusterId,
        catalog: &DataCatalog,
        best: &Recommendation<'_>,
        plan: Event,
    ) -> Option<Self> {
        Some(Self {
            etcd_cluster: id.clone(),
            answers: best.rival.as_ref()?.answers.clone(),
            is_intact: catalog.lineage.has_intact_rival(),
            plan,
        })
    }

    /// Words the question, unless another etcd cluster must be verified first. The first step has
    /// the times, and the second the events.
    pub(super) fn ask(self, choice: &RestoreChoice<'_>) -> Text {
        let wanted = DataRequest {
            limit: choice.advisor.wanted.limit,
            ..DataRequest::default()
        };
        let mut all = Vec::new();
        for other in &choice.evidence.others {
            let id = &other.health.etcd_cluster;
            let Some(catalog) = self.catalog_of(other) else {
                continue;
            };
            let Some(best) = catalog.recommend(&wanted) else {
                continue;
            };
            if let Some(slot) = best.verify.or(best.earlier) {
                return self.verify_first(id, slot, choice);
            }
            let plan = Event {
                source_region: self.plan.source_region.clone(),
                replace: self.plan.replace,
                ..id.event(Mode::Plan)
            };
            let question = Question::new(id, catalog, &best, plan);
            all.extend(question.filter(|it| it.has_same_cause(&self)));
        }
        all.insert(0, self);
        describe(&all, choice.parts)
    }

    /// Returns another etcd cluster's data from the same region, unless it cannot be restored now.
    fn catalog_of<'e>(&self, other: &'e EtcdClusterEvidence<'_>) -> Option<&'e DataCatalog> {
        if other.lifecycle != Lifecycle::Running {
            return None;
        }
        let Some(region) = &self.plan.source_region else {
            return Some(&other.catalog);
        };
        let mut copies = other.catalog.copies.iter();
        Some(&copies.find(|it| it.region.as_str() == region)?.catalog)
    }

    fn verify_first(&self, other: &EtcdClusterId, slot: Slot, choice: &RestoreChoice<'_>) -> Text {
        let verify = verify::Event {
            source_region: self.plan.source_region.clone(),
            plan: Some(Box::new(choice.advisor.request.original())),
            ..verify_event(other, slot)
        };
        let [own, other] = [&self.etcd_cluster, other].map(|id| etcd_clusters([&id.name]));
        let slot = slot.readable();
        text![
            "The data of {own} was replaced, and that of {other} may have been too. To \
             verify its point {slot} first, ",
            Remedy::send(verify)
        ]
    }

    /// Returns whether both etcd clusters may first have been replaced at the same time.
    fn has_same_cause(&self, other: &Self) -> bool {
        let intervals = self.first_replacement().zip(other.first_replacement());
        intervals.is_some_and(|(own, other)| own.start < other.end && other.start < own.end)
    }

    fn first_replacement(&self) -> Option<Range<Timestamp>> {
        let (oldest, later) = self.answers.split_last()?;
        Some(oldest.time..later.iter().map(|answer| answer.since).min()?)
    }

    /// Returns the answer of the same kind that ran at the same time as another etcd cluster's.
    fn counterpart(&self, other: &Answer) -> Option<&Answer> {
        let mut answers = self.answers.iter();
        answers.find(|own| {
            own.kind == other.kind && own.since <= other.time && other.since <= own.time
        })
    }

    /// Returns whether the volumes already hold this answer's data.
    fn is_in_place(&self, answer: &Answer) -> bool {
        let mut answers = self.answers.iter();
        let last_etcd = answers.find(|it| it.kind == AnswerKind::NewEtcd);
        self.is_intact && last_etcd.is_some_and(|last| last.time == answer.time)
    }

    fn event(&self, answer: &Answer) -> Event {
        Event {
            at: Some(Slot::at(answer.time).to_string()),
            ..self.plan.clone()
        }
    }
}

/// The first question is about the request's own etcd cluster.
fn describe(all: &[Question], parts: &[EtcdClusterId]) -> Text {
    let (own, others) = (&all[0], &all[1..]);
    let mut names = Vec::new();
    if !others.is_empty() || !parts.is_empty() {
        names.extend(all.iter().map(|it| &it.etcd_cluster.name));
    }
    let restore = |answer: &Answer| {
        let joining = others.iter().filter_map(|other| {
            let counterpart = other.counterpart(answer)?;
            let is_needed = !other.is_in_place(counterpart) || parts.contains(&other.etcd_cluster);
            is_needed.then(|| other.event(counterpart))
        });
        Remedy::send(own.event(answer).with_parts(joining))
    };
    let intact = all.iter().filter(|it| it.is_intact);
    let acceptances = intact.map(|it| accept_advice(&it.etcd_cluster));
    data_question(&names, &own.answers, restore, acceptances.collect())
}
