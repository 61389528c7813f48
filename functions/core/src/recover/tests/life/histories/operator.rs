//! An operator who asks in one way, and then sends whatever event each summary names. They read no
//! `warnings`.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Request, Text};
use etcd_backup_contract::backup;
use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::humanize::format_utc;
use etcd_backup_contract::restore::{Event, Mode, RestoreResult};
use jiff::{SignedDuration, Timestamp};

use super::History;
use super::storage::slot;
use crate::model::ec2::volume::VolumeState;
use crate::model::fixtures::main_etcd_cluster;
use crate::model::snapshot::SnapshotState;
use crate::recover::tests::life::ClusterLifecycle;
use crate::recover::tests::life::lambda_console::{Reply, cluster_event};

/// More events than a restore needs, even if most points must be verified.
const MAX_EVENTS: usize = 40;

/// How the operator asks for a restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Way {
    /// `{}`.
    Empty,
    Cluster,
    /// `etcd_cluster` and `replace`.
    Rollback,
    /// `at`, with the time before the last step but one.
    EarlierTime,
    OldestSnapshot,
    NewestSnapshot,
    /// The newest point's `apply`, whatever the summary advises.
    NewestPointAnyway,
}

/// What the operator has read, and where the summaries have led.
#[derive(Default)]
pub(super) struct Conversation {
    pub transcript: Vec<String>,
    pub summaries: String,
    last_summary: String,
    /// The plan whose `apply` the last summary names.
    pub plan: Option<RestoreResult>,
    /// The events between which the last summary leaves the choice.
    pub options: Vec<Event>,
    /// Where a rollback leads after `accept_data`, if that is one of the answers.
    pub after_acceptance: Option<Box<Conversation>>,
    /// The point that the last event named. The summaries fall back only to earlier data.
    pub named_point: Option<Timestamp>,
    /// The time that the first event gave.
    pub given_time: Option<Timestamp>,
    pub has_verified: bool,
    pub is_endless: bool,
}

impl Conversation {
    pub(super) fn offers_two_regions(&self) -> bool {
        matches!(&self.options[..], [first, second] if first.source_region != second.source_region)
    }

    /// Returns the answers whose times the question states, each under its time.
    pub(super) fn answers_by_time(&self) -> BTreeMap<Timestamp, &Event> {
        let mut answers = BTreeMap::new();
        for option in &self.options {
            if let Some(time) = option.at.as_ref().and_then(|at| at.parse().ok())
                && self.last_summary.contains(&format_utc(time))
            {
                answers.insert(time, option);
            }
        }
        answers
    }

    /// Answers a question between etcds with the data from before all new ones.
    pub(super) fn earliest_answer(&self) -> Option<Event> {
        self.answers_by_time().into_values().next().cloned()
    }

    pub(super) fn point(&self) -> Option<Timestamp> {
        self.plan.as_ref()?.recovery_point
    }
}

/// Returns the `plan` events in the advice.
pub(super) fn plan_events(advice: &Text) -> Vec<Event> {
    let plans = advice.requests().filter_map(|request| match request {
        Request::Restore(event) if event.mode == Some(Mode::Plan) => Some(event.clone()),
        _ => None,
    });
    plans.collect()
}

impl History {
    /// Returns the first event, and the time that it asks for.
    pub(super) fn first_event(&self, way: Way) -> Option<(Event, Option<Timestamp>)> {
        let rollback = Event {
            replace: Some(true),
            ..main_etcd_cluster().event(Mode::Plan)
        };
        let snapshots = self.own_snapshots();
        let mut completed = snapshots.filter(|snapshot| snapshot.state == SnapshotState::Completed);
        let named = match way {
            Way::Empty => return Some((Event::default(), None)),
            Way::Cluster => return Some((cluster_event(), None)),
            Way::Rollback => return Some((rollback, None)),
            Way::EarlierTime => {
                let (time, _) = self.moments.iter().nth_back(1)?;
                let at = Some(time.to_string());
                return Some((Event { at, ..rollback }, Some(*time)));
            }
            Way::OldestSnapshot => completed.next()?,
            Way::NewestSnapshot | Way::NewestPointAnyway => completed.next_back()?,
        };
        let event = if way == Way::NewestPointAnyway {
            Event {
                recovery_point: Some(slot(named)?.to_string()),
                ..rollback
            }
        } else {
            Event {
                snapshot: Some(named.id.to_string()),
                ..Event::default()
            }
        };
        Some((event, Some(named.started + SignedDuration::from_secs(1))))
    }
}

impl ClusterLifecycle {
    /// Stops the nodes. They attach the tagged volumes again as soon as time passes.
    pub(super) fn detach_volumes(&mut self) {
        for volume in &mut self.sim.aws.volumes {
            (volume.state, volume.attached_since) = (VolumeState::Available, None);
            volume.attached_to.clear();
        }
    }

    /// Follows an event that leaves the point open after a wipe, and chooses the data from before it.
    /// Returns the event for that data.
    pub(in crate::recover::tests::life) fn choose_earlier_data(&mut self, event: &Event) -> Event {
        let statuses = self.status().etcd_clusters;
        let mut steps = statuses.iter().flat_map(|status| status.next_steps.iter());
        let is_wiped = steps.any(|step| step.full_text().contains("accept_data"));
        if event.recovery_point.is_some() || !is_wiped {
            return event.clone();
        }
        let mut conversation = self.converse(event.clone().into());
        if let Some(earlier) = conversation.earliest_answer() {
            conversation = self.converse(earlier.into());
        }
        let apply = conversation
            .plan
            .and_then(|plan| plan.apply)
            .unwrap_or_default();
        Event {
            recovery_point: apply.recovery_point,
            members: apply.members,
            others: apply.others,
            replace: apply.replace.or(event.replace),
            ..event.clone()
        }
    }

    /// Follows the summaries up to an `apply`, which it does not send.
    pub(super) fn converse(&mut self, first: Request) -> Conversation {
        let mut conversation = Conversation::default();
        if let Request::Restore(event) = &first {
            conversation.given_time = event.at.as_ref().and_then(|at| at.parse().ok());
        }
        let mut next = Some(first);
        for _ in 0..MAX_EVENTS {
            let Some(request) = next else {
                return conversation;
            };
            conversation.transcript.push(format!("  > {request}"));
            let outcome = match &request {
                Request::Restore(event) => self.invoke_restore(event),
                Request::Verify(event) => self.invoke_verify(event),
                other => panic!("a restore should not need {other:?}"),
            };
            if let Request::Restore(event) = &request {
                let point = event.recovery_point.as_ref();
                conversation.named_point = point.and_then(|point| point.parse().ok());
            }
            conversation.has_verified |= matches!(request, Request::Verify(_));
            let said = match &outcome {
                Ok(reply) => reply.summary.sentences.clone(),
                Err(error) => error.message.to_string(),
            };
            conversation.transcript.push(format!("    {said}"));
            conversation.summaries.push_str(&said);
            conversation.last_summary = said;
            next = match outcome {
                Ok(reply) => self.read(reply, &mut conversation),
                Err(error) => {
                    conversation.after_acceptance = self.converse_after_acceptance(&error.message);
                    only_request(&error.message, &mut conversation)
                }
            };
        }
        conversation.is_endless = true;
        conversation
    }

    fn converse_after_acceptance(&self, question: &Text) -> Option<Box<Conversation>> {
        let accept = acceptance(question).filter(|_| question.is_question())?;
        let mut accepted = self.clone();
        if accepted.invoke_backup(accept).is_err() {
            return Some(Box::default());
        }
        let rollback = Event {
            replace: Some(true),
            source_region: plan_events(question).pop().and_then(|it| it.source_region),
            ..main_etcd_cluster().event(Mode::Plan)
        };
        let mut conversation = accepted.converse(rollback.into());
        if conversation.offers_two_regions() {
            // The accepted etcd is this region's, which is the first answer.
            conversation = accepted.converse(conversation.options.remove(0).into());
        }
        Some(Box::new(conversation))
    }

    /// Returns the request that the reply's summary names.
    fn read(&mut self, reply: Reply, conversation: &mut Conversation) -> Option<Request> {
        let summary = &reply.summary;
        if summary.sentences.contains("to stop the control-plane") {
            self.detach_volumes();
        }
        if let Some(plan) = reply.named_plan() {
            return Some(plan.clone().into());
        }
        if reply.names("verify") {
            return summary.verify.clone().map(Request::from);
        }
        let mut refusals = reply.result.iter().flat_map(|result| &result.refusals);
        if let Some(question) = refusals.find(|it| it.kind == RefusalKind::AmbiguousHistory) {
            conversation.options = plan_events(&question.message);
        } else if reply.names("apply") {
            conversation.plan = reply.result;
        } else if let Some(suggestion) = &reply.suggestion {
            if is_about_loss(suggestion) {
                return answer_about_loss(suggestion);
            }
            conversation.options = plan_events(suggestion);
            conversation.after_acceptance = self.converse_after_acceptance(suggestion);
        }
        None
    }
}

fn acceptance(advice: &Text) -> Option<&backup::Event> {
    advice.requests().find_map(|request| match request {
        Request::Backup(event) if event.accept_data == Some(true) => Some(event),
        _ => None,
    })
}

fn is_about_loss(advice: &Text) -> bool {
    advice.contains("Decide whether to keep")
}

/// Verifies the newer point if that would keep it. The other ways to keep data end without a
/// restore, so the operator then accepts the loss, and the checks judge whether it was named.
fn answer_about_loss(question: &Text) -> Option<Request> {
    let mut requests = question.requests();
    let verify = requests.find(|request| matches!(request, Request::Verify(_)));
    verify.or(question.requests().last()).cloned()
}

/// Returns the request that an error suggests, unless it offers a choice.
fn only_request(message: &Text, conversation: &mut Conversation) -> Option<Request> {
    if is_about_loss(message) {
        return answer_about_loss(message);
    }
    let plans = plan_events(message);
    if plans.len() > 1 || (message.is_question() && acceptance(message).is_some()) {
        conversation.options = plans;
        return None;
    }
    let is_list = |request: &&Request| matches!(request, Request::Restore(event) if event.mode == Some(Mode::List));
    message
        .requests()
        .find(|request| !is_list(request))
        .cloned()
}
