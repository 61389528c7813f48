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
use crate::model::time_input::format_limit;

/// The data of one etcd cluster between which the operator must choose.
pub(crate) struct Question {
    etcd_cluster: EtcdClusterId,
    /// Newest first.
    answers: Vec<Answer>,
    /// The first point of the new etcd that the volumes hold, if any.
    in_use_since: Option<Slot>,
    /// Whether the request has a time or an older point, so that every answer is a rollback.
    is_rollback: bool,
    /// The options of every answer.
    plan: Event,
}

impl Advisor<'_> {
    pub(crate) fn question(&self, best: &Recommendation<'_>) -> Option<Question> {
        let plan = Event {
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
        let skips_points = wanted.named.is_some() && wanted.named < catalog.newest();
        Some(Self {
            etcd_cluster: id.clone(),
            answers: best.rival.as_ref()?.answers.clone(),
            in_use_since: catalog.lineage.intact_new_etcd(),
            is_rollback: wanted.limit.is_some() || skips_points,
            plan,
        })
    }

    /// Words the question, unless another etcd cluster must be verified first. The first step has
    /// the times, and the second the events.
    pub(super) fn ask(self, choice: &RestoreChoice<'_>) -> Text {
        let own = choice.advisor.wanted;
        let wanted = DataRequest::up_to(own.limit, own.minute);
        let mut copies = choice.evidence.own.catalog.copies.iter();
        let copies =
            copies.find(|it| Some(it.region.as_str()) == self.plan.source_region.as_deref());
        let mut parts: Vec<Event> = other_parts(choice).collect();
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
            let part = other_parts(choice).find(|part| part.part_name() == id.name.as_str());
            let mut is_part = part.is_some();
            let plan = part.unwrap_or_else(|| Event {
                at: own.limit.map(|limit| format_limit(limit, own.minute)),
                source_region: self.plan.source_region.clone(),
                replace: self.plan.replace,
                ..id.event(Mode::Plan)
            });
            // If it joined the answer's plan instead, it would inherit the answer's time.
            if !is_part && own.limit.is_some() && other.needs_restore(copies) {
                is_part = true;
                parts.push(Event {
                    replace: None,
                    ..plan.clone()
                });
            }
            let question = Question::new(id, catalog, &wanted, &best, plan);
            all.extend(question.filter(|it| is_part || it.has_same_cause(&self)));
        }
        all.insert(0, self);
        describe(&all, &parts, choice)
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
        let plan = choice.advisor.request.original();
        let verify = verify::Event {
            source_region: self.plan.source_region.clone(),
            plan: Some(Box::new(plan.with_parts(other_parts(choice)))),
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
            recovery_point: None,
            next_at: None,
            ..self.plan.clone()
        }
    }
}

/// Returns the other parts of a joint event, as the operator has asked for them.
fn other_parts<'a>(choice: &RestoreChoice<'a>) -> impl Iterator<Item = Event> + use<'a> {
    choice.other_requests.iter().map(|it| it.plan_event())
}

/// The first question is about the request's own etcd cluster.
fn describe(all: &[Question], parts: &[Event], choice: &RestoreChoice<'_>) -> Text {
    let (own, others) = (&all[0], &all[1..]);
    let mut names = Vec::new();
    if !others.is_empty() || !choice.parts.is_empty() {
        names.extend(all.iter().map(|it| &it.etcd_cluster.name));
    }
    let question = DataQuestion {
        names,
        options: own
            .answers
            .iter()
            .map(|it| option(it, own, others, parts))
            .collect(),
        limit: choice.advisor.wanted.limit,
        is_recent: false,
    };
    question.ask()
}

/// Says how to get the data of an answer to `own`, that of its counterparts, and the other `parts`.
fn option(answer: &Answer, own: &Question, others: &[Question], parts: &[Event]) -> DataOption {
    let counterparts = others
        .iter()
        .filter_map(|other| Some((other, other.counterpart(answer)?)));
    let (mut events, mut acceptances) = (Vec::new(), Vec::new());
    let mut unasked = parts.to_vec();
    for (question, answer) in [(own, answer)].into_iter().chain(counterparts) {
        unasked.retain(|part| part.part_name() != question.etcd_cluster.name.as_str());
        let is_in_use = question.is_in_use(answer);
        if is_in_use {
            acceptances.push(accept_advice(&question.etcd_cluster));
        }
        if !is_in_use || question.is_rollback {
            events.push(question.event(answer));
        }
    }
    if !events.is_empty() {
        events.extend(unasked);
    }
    DataOption {
        answer: *answer,
        restore: Event::join(events).map(|event| Remedy::send(event).into()),
        acceptances,
    }
}
