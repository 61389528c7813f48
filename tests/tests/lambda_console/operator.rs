//! An operator who reads only each `summary` and sends the event that it names, and the invariants
//! that hold on the way.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use regex_lite::Regex;
use scenarios::{InvocationError, RunningFunction, TestFunction};
use serde_json::{Value, json};

use super::cases::Backups;
use super::incident::Incident;
use super::single_node::events_with;
use crate::etcds::CLUSTER;

/// More invocations than two etcd clusters ever need.
pub(crate) const MAX_INVOCATIONS: usize = 20;

/// An event, and the function to send it to.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Invocation {
    pub function: String,
    pub event: Value,
}

impl Invocation {
    pub(crate) fn plan(event: Value) -> Self {
        Self {
            function: "plan".to_owned(),
            event,
        }
    }

    /// Returns the one invocation that the summary names for a manual restore, if any.
    pub(crate) fn named_in(response: &Value) -> Option<Self> {
        static PHRASE: LazyLock<Regex> = LazyLock::new(|| {
            Regex::new(r"the event under `(\w+)` to the `(\w+)` function").unwrap()
        });
        let mut phrases = PHRASE
            .captures_iter(summary(response))
            .filter(|phrase| &phrase[2] != "recover");
        let (_, [key, function]) = phrases.next()?.extract();
        assert!(
            phrases.next().is_none(),
            "the summary should name only one event"
        );
        assert!(response[key].is_object(), "`{key}` should contain an event");
        Some(Self {
            function: function.to_owned(),
            event: response[key].clone(),
        })
    }
}

/// Answers the question about survivors as an operator does who cannot use `recover`.
fn give_up_survivors(response: &Value) -> Option<Invocation> {
    if !summary(response).contains("Decide whether to keep") || !response["recover"].is_object() {
        return None;
    }
    let mut answers = events_with(&response["suggestion"]["message"], "replace");
    answers.pop().map(Invocation::plan)
}

pub(crate) fn summary(response: &Value) -> &str {
    response["summary"].as_str().unwrap()
}

/// Returns each etcd cluster's part of an event or a response.
pub(super) fn parts(joint: &Value) -> impl Iterator<Item = &Value> {
    std::iter::once(joint).chain(joint["also"].as_array().into_iter().flatten())
}

pub(super) struct Operator<'a, 'b> {
    incident: &'a mut Incident<'b>,
    transcript: &'a mut Vec<String>,
    /// The functions by name. Each is started when it is first needed.
    functions: BTreeMap<String, RunningFunction>,
    /// The invocations since the account last changed. Repeating one is a loop.
    sent: Vec<Invocation>,
    explained_overrides: BTreeSet<String>,
}

impl<'a, 'b> Operator<'a, 'b> {
    pub(super) fn new(incident: &'a mut Incident<'b>, transcript: &'a mut Vec<String>) -> Self {
        Self {
            incident,
            transcript,
            functions: BTreeMap::new(),
            sent: Vec::new(),
            explained_overrides: BTreeSet::new(),
        }
    }

    /// Follows the summaries until one names no event, and returns that summary.
    pub(super) async fn follow_summaries(&mut self) -> String {
        let mut response = self.start().await;
        for _ in 0..MAX_INVOCATIONS {
            let advice = summary(&response).to_owned();
            let next = Invocation::named_in(&response).or_else(|| give_up_survivors(&response));
            let Some(mut next) = next else {
                return advice;
            };
            if advice.contains("`zones` is a guess") {
                self.incident.check_guessed_zones(&mut next.event);
            }
            // The events before these words are for a cluster that works on its new volumes.
            let for_lost_cluster = advice.rsplit("If the cluster is down").next().unwrap();
            assert!(
                !for_lost_cluster.contains("{\""),
                "the summary should not quote a second event"
            );
            self.assert_overrides_explained(&next.event, &advice);
            self.operate_nodes(&advice).await;
            response = self
                .send(&next)
                .await
                .expect("the suggested event should succeed");
            if next.event["retire"].is_array() && parts(&response).all(|part| part["stage"] == 1) {
                for part in parts(&response) {
                    let etcd = part["etcd_cluster"].as_str().unwrap();
                    self.assert_loss_announced(etcd, &advice).await;
                }
                // The next etcd cluster needs its own explanations.
                if summary(&response).contains("To plan") {
                    self.explained_overrides.clear();
                }
            }
        }
        panic!("the chain of suggested events should end")
    }

    /// Sends the typed event. An error has no summary, so the operator then starts over with `{}`.
    async fn start(&mut self) -> Value {
        let typed = Invocation::plan(self.incident.first_event());
        let result = self.send(&typed).await;
        if !self.incident.case.is_start_rejected() {
            return result.expect("the operator's first event should be accepted");
        }
        let error = result.err().map(|error| error.error_type);
        assert!(
            matches!(error.as_deref(), Some("NoSuchRecoveryPoint" | "NotOurs")),
            "the first event should fail with NoSuchRecoveryPoint or NotOurs, got {error:?}"
        );
        self.send(&Invocation::plan(json!({}))).await.unwrap()
    }

    async fn send(&mut self, invocation: &Invocation) -> Result<Value, InvocationError> {
        let Invocation { function, event } = invocation;
        self.transcript.push(format!("{function} {event}"));
        assert!(
            !self.sent.contains(invocation),
            "the suggested events should not form a loop"
        );
        if function != "plan" {
            self.forget_plans();
        }
        self.sent.push(invocation.clone());

        let result = self.function(function).await.invoke(event.clone()).await;
        self.transcript.push(match &result {
            Ok(response) => format!("    {}", summary(response)),
            Err(error) => format!("    {error}"),
        });
        result
    }

    /// Allows plans to be repeated after a change. No other event is ever needed twice.
    fn forget_plans(&mut self) {
        self.sent.retain(|sent| sent.function != "plan");
    }

    async fn function(&mut self, name: &str) -> &RunningFunction {
        if !self.functions.contains_key(name) {
            let mut function = match name {
                "plan" => TestFunction::plan(),
                _ => TestFunction::named(name),
            };
            if self.incident.case.backups == Backups::OtherToolAllowed {
                function = function.env("FOREIGN_SNAPSHOTS", "account");
            }
            let running = function.account(self.incident.account).start().await;
            self.functions.insert(name.to_owned(), running);
        }
        &self.functions[name]
    }

    /// Stops or starts the nodes if the summary says so.
    async fn operate_nodes(&mut self, advice: &str) {
        if advice.contains("to stop the control-plane nodes") {
            self.incident.stop_nodes().await;
            self.forget_plans();
        }
        if advice.contains("to start the nodes") || advice.contains("until the nodes are running") {
            self.incident.assert_first_stages_done().await;
            self.incident.start_nodes().await;
        }
    }

    fn assert_overrides_explained(&mut self, event: &Value, advice: &str) {
        for (field, value) in parts(event).flat_map(|part| part.as_object().unwrap()) {
            if field.starts_with("allow_")
                && value == true
                && self.explained_overrides.insert(field.clone())
            {
                assert!(
                    advice.contains(&format!("`{field}`")),
                    "the summary does not explain `{field}`"
                );
            }
        }
    }

    /// Checks the summary that led to a first stage, which is when volumes are retired.
    async fn assert_loss_announced(&self, etcd: &str, advice: &str) {
        if self.incident.has_retired_data(etcd).await {
            assert!(
                advice
                    .split_once(&format!(" of {CLUSTER}"))
                    .is_some_and(|(names, _)| names.contains(etcd))
                    && advice.contains("loses all later writes"),
                "the data of {etcd} was discarded without a warning"
            );
        }
    }
}
