//! Asks whether the operator wants a new etcd's data, or the data that it replaced. Whatever wipes
//! one etcd cluster usually wipes all, so one question covers those replaced in the same interval.

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::{text, verify};

use super::offer::Advisor;
use super::other_clusters::RestoreChoice;
use crate::model::catalog::{DataCatalog, DataRequest, Recommendation};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::slot::Slot;
use crate::model::members::diagnosis::Lifecycle;
use crate::model::point::advice::{accept_data, verify_event};
use crate::restore::evidence::EtcdClusterEvidence;

/// One etcd cluster's two kinds of data.
pub(crate) struct Question {
    etcd_cluster: EtcdClusterId,
    /// The last point with the replaced data.
    old: Slot,
    first_new: Slot,
    last_new: Slot,
    /// Whether the new etcd needs no restore.
    is_intact: bool,
    /// The options of either answer.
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
        let rival = best.rival?;
        Some(Self {
            etcd_cluster: id.clone(),
            old: Slot::at(best.entry.time),
            first_new: rival.first,
            last_new: Slot::at(rival.best),
            is_intact: catalog.lineage.has_intact_rival(),
            plan,
        })
    }

    /// Words the question, unless another etcd cluster must be verified first. The first step has both
    /// times, and the second both events.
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
            all.extend(question.filter(|it| it.old < self.first_new && self.old < it.first_new));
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

    fn answer(&self, slot: Slot) -> Event {
        Event {
            at: Some(slot.to_string()),
            ..self.plan.clone()
        }
    }
}

/// The first question is about the request's own etcd cluster.
fn describe(all: &[Question], parts: &[EtcdClusterId]) -> Text {
    let (own, others) = (&all[0], &all[1..]);
    let (old, new) = (own.old, own.last_new);
    let mut subject = Text::default();
    if !others.is_empty() || !parts.is_empty() {
        subject = text![
            " for ",
            etcd_clusters(all.iter().map(|it| &it.etcd_cluster.name))
        ];
    }
    let old_data = own
        .answer(old)
        .with_parts(others.iter().map(|it| it.answer(it.old)));
    let needs_new_data = |it: &&Question| !it.is_intact || parts.contains(&it.etcd_cluster);
    let joining = others.iter().filter(needs_new_data);
    let new_data = own
        .answer(new)
        .with_parts(joining.map(|it| it.answer(it.last_new)));
    let mut answers = Text::default();
    for intact in all.iter().filter(|it| it.is_intact) {
        let id = &intact.etcd_cluster;
        answers.push(text![
            format!(
                "To keep the new data of {} without a restore, ",
                etcd_clusters([&id.name])
            ),
            accept_data(id),
            ". "
        ]);
    }
    answers.push(text![
        "For the new etcd's data, ",
        Remedy::send(new_data),
        ". For the earlier data, ",
        Remedy::send(old_data)
    ]);
    let (old, new) = (old.readable(), new.readable());
    let question = text![
        "Decide which data you want",
        subject,
        ": a new etcd that nobody accepted ran until {new}, and the data that it replaced ends at \
         {old}"
    ];
    Text::from_steps([question, answers])
}
