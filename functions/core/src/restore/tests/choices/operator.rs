//! An operator who asks in one way, and then sends whatever event each summary or error names.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::{Request, Text};
use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::humanize::format_utc;
use etcd_backup_contract::restore::{Event, Mode, Outcome, ResolvedRequest, RestoreResult};
use etcd_backup_contract::summary::READ_WARNINGS;
use etcd_backup_contract::warning::WarningType;

use super::account::{
    Account, CLUSTER, REGION, SOURCE_REGION, is_scheduled_copy, snapshot_hour, snapshot_id, time,
};
use super::case::{Backup, HOURS, Incident, NAMED_HOUR, Question, SourceRegion, Way};
use super::functions::{Invocations, Reply};
use super::reference::{self, Choice};
use crate::model::fixtures::main_etcd_cluster;
use crate::summary::rules::limited_words;

/// More events than two etcd clusters need, even if every point must be verified.
const MAX_EVENTS: usize = 20;

/// Without the words that name the data that would be lost.
const MAX_SUMMARY_WORDS: usize = 80;

pub(super) struct Operator<'a> {
    incident: &'a Incident,
    question: Question,
    account: Account,
    invocations: &'a mut Invocations,
    /// Whether a question has named the data between which the operator then chose.
    has_chosen_data: bool,
    pub transcript: Vec<String>,
    /// What was wrong with summaries that could still be followed.
    pub complaints: BTreeSet<&'static str>,
    /// The data that each etcd cluster was restored from.
    pub restored: BTreeMap<String, Choice>,
}

impl<'a> Operator<'a> {
    pub(super) fn new(
        incident: &'a Incident,
        question: Question,
        account: Account,
        invocations: &'a mut Invocations,
    ) -> Self {
        Self {
            incident,
            question,
            account,
            invocations,
            has_chosen_data: false,
            transcript: Vec::new(),
            complaints: BTreeSet::new(),
            restored: BTreeMap::new(),
        }
    }

    pub(super) fn follow_summaries(&mut self) -> Result<(), String> {
        let mut next = Some(Request::from(self.first_event()));
        for _ in 0..MAX_EVENTS {
            let Some(request) = next else { return Ok(()) };
            self.transcript
                .push(format!("{} {request}", request.function()));
            next = match self.invocations.invoke(&mut self.account, &request) {
                Ok(reply) => {
                    self.transcript
                        .push(format!("    {}", reply.summary.sentences));
                    self.read(&reply)?
                }
                Err(error) if self.transcript.len() > 1 => {
                    return Err(format!("a suggested event fails: {error}"));
                }
                Err(error) => {
                    self.transcript.push(format!("    {error}"));
                    let is_list = |request: &&Request| matches!(request, Request::Restore(event) if event.mode == Some(Mode::List));
                    let first = error.message.requests().find(|request| !is_list(request));
                    self.answer_about_time(&error.message).or(first.cloned())
                }
            };
        }
        Err("the summaries form a loop".to_owned())
    }

    fn first_event(&mut self) -> Event {
        let place = self.incident.place;
        let source_region = match self.question.source_region {
            SourceRegion::Omitted => None,
            SourceRegion::Other => Some(SOURCE_REGION.to_owned()),
            SourceRegion::Own => Some(REGION.to_owned()),
        };
        let main = Event {
            replace: self.question.replace.then_some(true),
            source_region: source_region.clone(),
            ..main_etcd_cluster().event(Mode::Plan)
        };
        let limit = time(NAMED_HOUR, 30);
        let limited = Event {
            at: Some(limit.to_string()),
            ..main.clone()
        };
        let by_id = Event {
            replace: main.replace,
            source_region,
            ..Event::default()
        };
        match self.question.way {
            Way::Empty => by_id,
            Way::Cluster => Event {
                cluster: Some(CLUSTER.to_owned()),
                ..by_id
            },
            Way::EtcdCluster => main,
            Way::Unordered => Event {
                allow_unordered: Some(true),
                ..main
            },
            Way::TimeLimit => limited,

            Way::PlanAgainButton => match self
                .invocations
                .invoke(&mut self.account, &limited.clone().into())
            {
                Ok(reply) => {
                    ResolvedRequest::from_plan(&limited, &reply.result.expect("a plan")).plan()
                }
                Err(_) => limited,
            },
            Way::PointButton => Event {
                recovery_point: Some(time(NAMED_HOUR, 0).to_string()),
                ..main
            },
            Way::Snapshot => Event {
                snapshot: Some(snapshot_id(place, "main", NAMED_HOUR, "a")),
                ..by_id
            },
            Way::Snapshots => Event {
                snapshots: Some(self.named_snapshots()),
                ..by_id
            },
            Way::SnapshotOfEvents => Event {
                snapshot: Some(snapshot_id(place, "events", HOURS[2], "a")),
                ..by_id
            },
        }
    }

    fn named_snapshots(&self) -> BTreeMap<String, String> {
        let lacks_b = self.incident.named_backup() == Backup::Quorum;
        let members = self.incident.members().iter();
        members
            .filter(|member| !lacks_b || **member != "b")
            .map(|member| {
                (
                    (*member).to_owned(),
                    snapshot_id(self.incident.place, "main", NAMED_HOUR, member),
                )
            })
            .collect()
    }

    /// Checks a reply, and returns the event to send next.
    fn read(&mut self, reply: &Reply) -> Result<Option<Request>, String> {
        let summary = &reply.summary;
        let result = reply.result.as_ref();
        let offered = [
            ("plan", summary.plan.clone().map(Request::from)),
            ("verify", summary.verify.clone().map(Request::from)),
            (
                "apply",
                result
                    .and_then(|result| result.apply.clone())
                    .map(Request::from),
            ),
        ];
        let mut named = offered.into_iter().filter(|(key, _)| {
            summary
                .sentences
                .contains(&format!("the event under `{key}` to"))
        });
        let mut next = named.next().and_then(|(_, request)| request);
        if let Some(question) = reply.suggestion.as_ref().filter(|it| it.is_question())
            && summary.sentences.contains("whether to keep the newer data")
        {
            // This operator cannot use `recover`, and has declined any verification.
            next = question.requests().last().cloned();
        }
        if let Some(suggestion) = &reply.suggestion {
            next = self.answer_about_time(suggestion).or(next);
        }
        if named.next().is_some() {
            return Err("a summary names several events".to_owned());
        }
        let Some(result) = result else {
            return Ok(next);
        };
        for part in result.parts() {
            self.check_history(result, part);
        }
        if result.outcome == Outcome::Applied {
            for part in result.parts() {
                let previous = self
                    .restored
                    .insert(part.etcd_cluster.clone(), choice(part));
                assert_eq!(previous, None, "an etcd cluster should be restored once");
            }
            return Ok(next);
        }
        self.check_plan(result, &summary.sentences);
        if summary
            .sentences
            .contains("to stop the control-plane nodes")
        {
            self.account.stop_nodes();
        }
        Ok(next)
    }

    /// Chooses the data from before a new etcd. Only an operator who gave a time may be asked.
    fn answer_about_time(&mut self, message: &Text) -> Option<Request> {
        let is_asked =
            message.contains("Decide which data you want") && self.question.way.has_time_limit();
        self.has_chosen_data |= is_asked;
        message.requests().last().filter(|_| is_asked).cloned()
    }

    /// Checks what a plan or an apply says about the region that its data comes from.
    fn check_history(&mut self, result: &RestoreResult, part: &RestoreResult) {
        let is_copy = choice(part).is_scheduled_copy;
        if is_copy != (part.source_region.as_deref() == Some(SOURCE_REGION)) {
            self.complaints
                .insert("a result has the wrong `source_region`");
        }
        let mut restored = part
            .members
            .iter()
            .filter(|member| member.snapshot.is_some());
        let is_misplaced =
            restored.any(|member| member.zone != Some(format!("{REGION}{}", member.member)));
        if is_copy && result.apply.is_some() && is_misplaced {
            self.complaints
                .insert("a copy is restored in the wrong zone");
        }

        let has_two_histories = reference::has_two_histories(self.incident);
        let is_warned = result
            .warnings
            .iter()
            .any(|warning| warning.kind == WarningType::OtherHistory);
        let needs_warning =
            has_two_histories && !is_copy && self.question.source_region == SourceRegion::Omitted;
        if needs_warning && result.apply.is_some() && !is_warned {
            self.complaints
                .insert("a plan of local data does not warn of the copies");
        }
        for refusal in &result.refusals {
            if refusal.kind != RefusalKind::AmbiguousHistory {
                continue;
            }
            let mut offered = BTreeSet::new();
            for request in refusal.message.requests() {
                if let Request::Restore(event) = request {
                    offered.extend(event.parts().into_iter().filter_map(|it| it.source_region));
                }
            }
            if offered != BTreeSet::from([REGION, SOURCE_REGION].map(str::to_owned)) {
                self.complaints
                    .insert("an ambiguous plan does not offer both regions");
            }
        }
    }

    fn check_plan(&mut self, plan: &RestoreResult, summary: &str) {
        let ending = if plan.warnings.is_empty() {
            ""
        } else {
            READ_WARNINGS
        };
        if limited_words(&format!("{summary} {ending}"), plan) > MAX_SUMMARY_WORDS {
            self.complaints.insert("a summary is too long");
        }
        // The advice for several etcd clusters may be too long.
        let mut suggested = plan.suggestion.iter().flat_map(Text::requests);
        let is_joint = suggested.any(|request| match request {
            Request::Restore(event) => event.also.is_some(),
            Request::Verify(event) => event.plan.as_ref().is_some_and(|plan| plan.also.is_some()),
            _ => false,
        });
        if summary.contains("Read `suggestion` first") && !is_joint && plan.also.is_empty() {
            self.complaints
                .insert("a summary has no room for its advice");
        }
        for part in plan.parts() {
            self.check_data_is_named(part, summary);
        }
    }

    fn check_data_is_named(&mut self, plan: &RestoreResult, summary: &str) {
        let (place, data) = (self.incident.place, choice(plan));
        let hour = data.hour;
        let minute = if data.is_scheduled_copy {
            0
        } else {
            place.local_backup_minute()
        };
        if !summary.contains(&format!(" {hour}:{minute:02} UTC (")) {
            self.complaints
                .insert("a plan does not state its data's time and age");
        }
        // A standby's own backups are not among the incident's.
        if data.is_scheduled_copy != place.is_standby() {
            return;
        }
        let is_corrupt = |hour| self.account.is_known_corrupt(place, hour);
        let skipped = reference::skipped(self.incident, self.question.way, hour, is_corrupt);
        let is_named = |hour: &u8| summary.contains(&format_utc(time(*hour, 0)));
        let is_final =
            plan.etcd_cluster == "main" && summary.contains("the event under `apply` to");
        if is_final && !self.has_chosen_data && !skipped.is_empty() && !skipped.iter().any(is_named)
        {
            self.complaints
                .insert("a plan does not name the data that it skips");
        }
    }
}

fn choice(result: &RestoreResult) -> Choice {
    let mut hours = Vec::new();
    let mut members = Vec::new();
    let mut are_copies = BTreeSet::new();
    for member in &result.members {
        if let Some(snapshot) = &member.snapshot {
            hours.push(snapshot_hour(snapshot));
            members.push(member.member.clone());
            are_copies.insert(is_scheduled_copy(snapshot));
        }
    }
    assert_eq!(are_copies.len(), 1, "the data should come from one region");
    Choice {
        hour: hours[0],
        members,
        is_scheduled_copy: are_copies.contains(&true),
    }
}
