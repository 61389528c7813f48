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
use crate::model::catalog::question::{DataOption, DataQuestion, accept_advice};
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
    /// The first point of the new etcd that the volumes hold, if any.
    in_use_since: Option<Slot>,
    /// Whether the request's time leaves out some of the points, so that every answer is a rollback.
    skips_points: bool,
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
        Question::new(self.etcd_cluster, self.catalog, self.wanted, best, plan)
    }
}

impl Question {
    fn new(
        id: &EtcdClusterId,
        catalog: &DataCatalog,
        wanted: &DataRequest,
        best: &Recommendation<'_>,
        plan: Event,
    ) -> Option<Self> {
        let (as_of, lineage) = (wanted.as_of(), &catalog.lineage);
        let rival = lineage.branch(None).rival();
        let in_use = rival.filter(|_| lineage.has_intact_rival());
        Some(Self {
            etcd_cluster: id.clone(),
            answers: best.rival.as_ref()?.answers.clone(),
            in_use_since: in_use.and_then(|rival| rival.first_of_new_etcd()),
            skips_points: as_of.is_some() && as_of < catalog.newest(),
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
            let question = Question::new(id, catalog, &wanted, &best, plan);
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

    /// Returns whether the volumes hold this answer's etcd.
    fn is_in_use(&self, answer: &Answer) -> bool {
        answer.kind == AnswerKind::NewEtcd
            && self.in_use_since.map(Slot::time) == Some(answer.since)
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
    let question = DataQuestion {
        names,
        options: own
            .answers
            .iter()
            .map(|it| option(it, own, others))
            .collect(),
        is_recent: false,
    };
    question.ask()
}

/// Says how to get the data of an answer to `own`, and that of its counterparts.
fn option(answer: &Answer, own: &Question, others: &[Question]) -> DataOption {
    let counterparts = others
        .iter()
        .filter_map(|other| Some((other, other.counterpart(answer)?)));
    let (mut events, mut acceptances) = (Vec::new(), Vec::new());
    for (question, answer) in [(own, answer)].into_iter().chain(counterparts) {
        let is_in_use = question.is_in_use(answer);
        if is_in_use {
            acceptances.push(accept_advice(&question.etcd_cluster));
        }
        if !is_in_use || question.skips_points {
            events.push(question.event(answer));
        }
    }
    DataOption {
        answer: *answer,
        restore: Event::join(events).map(|event| Remedy::send(event).into()),
        acceptances,
    }
}
