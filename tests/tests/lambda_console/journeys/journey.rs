//! Runs a cluster and the default stack, and records what the operator sends and reads.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::{RoundMode, SignedDuration, TimestampRound, Unit};
use scenarios::control_plane::ControlPlane;
use scenarios::dashboard::{Dashboard, View};
use scenarios::{LocalAccount, RunningFunction, TestFunction, clock, events, wait};
use serde_json::{Value, json};

use super::masks::Names;
use crate::lambda_console::operator::{Invocation, MAX_INVOCATIONS, summary};

const WIDTH: usize = 120;

pub(super) struct Journey<'a> {
    pub plane: ControlPlane<'a>,
    /// The number of events that the operator has sent.
    pub sent: usize,
    account: &'a LocalAccount,
    functions: BTreeMap<&'static str, RunningFunction>,
    names: Names,
    lines: Vec<String>,
}

impl<'a> Journey<'a> {
    pub(super) async fn start(account: &'a LocalAccount, plane: ControlPlane<'a>) -> Self {
        let mut functions = BTreeMap::new();
        for name in ["backup", "verify", "plan", "restore"] {
            let function = TestFunction::in_default_stack(name).account(account);
            // The order of the snapshots decides which member lags behind.
            functions.insert(name, function.env("CONCURRENCY", "1").start().await);
        }
        let mut names = Names::default();
        names.learn(account).await;
        Self {
            plane,
            sent: 0,
            account,
            functions,
            names,
            lines: Vec::new(),
        }
    }

    /// Adds the `recover` function to the stack.
    pub(super) async fn enable_recover(&mut self) {
        let function = self.plane.recover_function().start().await;
        self.functions.insert("recover", function);
    }

    /// Records something that happens outside the functions.
    pub(super) fn note(&mut self, text: &str) {
        self.lines.extend([format!("# {text}"), String::new()]);
    }

    /// Lets the schedule take the next hour's backup, and verifies it. Returns its snapshots' IDs.
    pub(super) async fn scheduled_backup(&mut self) -> Vec<String> {
        skip_to_next(SignedDuration::from_hours(1));
        let earlier = self.account.snapshots().await;
        let tick = events::scheduled(&clock::now().to_string());
        self.functions["backup"].invoke(tick.clone()).await.unwrap();
        self.functions["verify"].invoke(tick).await.unwrap();
        self.names.learn(self.account).await;
        skip_to_next(SignedDuration::from_mins(10));

        let mut new = self.account.snapshots().await;
        new.retain(|snapshot| earlier.iter().all(|it| it.id != snapshot.id));
        new.sort_by_key(|it| self.names.mask(&it.id));
        new.into_iter().map(|snapshot| snapshot.id).collect()
    }

    /// Sends an event from the Test tab. Returns the response, or `null` for an error.
    pub(super) async fn send(&mut self, function: &str, event: &Value) -> Value {
        self.sent += 1;
        self.lines.push(format!("> {function} {event}"));
        let result = self.functions[function].invoke(event.clone()).await;
        self.names.learn(self.account).await;
        match &result {
            Ok(response) => self.record_response(response),
            Err(error) => self.lines.push(format!("error: {error}")),
        }
        self.lines.push(String::new());
        result.unwrap_or_default()
    }

    /// Sends the event that the response's summary names.
    pub(super) async fn follow(&mut self, response: &Value) -> Value {
        assert!(self.sent < MAX_INVOCATIONS, "{}", self.transcript());
        let next = Invocation::named_in(response);
        let next = next.unwrap_or_else(|| panic!("{}", self.transcript()));
        self.send(&next.function, &next.event).await
    }

    /// Follows the summaries up to the last stage, and stops and starts the nodes when they say so.
    pub(super) async fn follow_to_end(&mut self, mut response: Value) -> Value {
        while Invocation::named_in(&response).is_some() {
            if summary(&response).contains("to stop the control-plane nodes") {
                self.stop_nodes().await;
            }
            if summary(&response).contains("to start the nodes") {
                self.start_nodes().await;
            }
            response = self.follow(&response).await;
        }
        response
    }

    fn record_response(&mut self, response: &Value) {
        self.lines.push(format!("summary: {}", summary(response)));
        let statuses = response["etcd_clusters"].as_array().into_iter().flatten();
        for status in statuses {
            self.record_steps(
                &format!("etcd_clusters, {}", status["etcd_cluster"]),
                status,
            );
        }
        self.record_messages("refusals", response);
        self.record_steps("next_steps", response);
        self.record_messages("warnings", response);
    }

    fn record_steps(&mut self, heading: &str, parent: &Value) {
        let steps = parent["next_steps"].as_array().into_iter().flatten();
        for (index, step) in steps.enumerate() {
            if index == 0 {
                self.lines.push(format!("{heading}:"));
            }
            let step = step.as_str().unwrap();
            self.lines.push(format!("  {}. {step}", index + 1));
        }
    }

    fn record_messages(&mut self, key: &str, response: &Value) {
        for (index, entry) in response[key].as_array().into_iter().flatten().enumerate() {
            if index == 0 {
                self.lines.push(format!("{key}:"));
            }
            let [kind, message] = ["type", "message"].map(|field| entry[field].as_str().unwrap());
            self.lines.push(format!("  - {kind}: {message}"));
        }
    }

    /// Records a dashboard view.
    pub(super) async fn show(&mut self, action: &str, view: View) -> View {
        self.names.learn(self.account).await;
        self.lines.push(format!("> {action}"));
        self.lines.extend(view.text().lines().map(str::to_owned));
        self.lines.push(String::new());
        view
    }

    pub(super) async fn click(&mut self, dashboard: &Dashboard, view: &View, label: &str) -> View {
        assert!(view.button(label).is_some(), "{}", self.transcript());
        let next = dashboard.click(view, label).await;
        self.show(&format!("click \"{label}\""), next).await
    }

    pub(super) async fn stop_nodes(&mut self) {
        self.note("The operator stops the control-plane nodes.");
        let stopped = json!({"min": 0, "desired": 0, "hook_seconds": 0, "shutdown_seconds": 0});
        self.plane.change_groups("master-", stopped).await;
        wait::until("all nodes are terminated", async || {
            let groups = self.plane.groups().await.groups.into_values();
            let mut nodes = groups.flat_map(|group| group.nodes);
            nodes.all(|node| node.state == "terminated")
        })
        .await;
        skip_to_next(SignedDuration::from_mins(5));
    }

    pub(super) async fn start_nodes(&mut self) {
        self.note("The operator starts the control-plane nodes, and waits for etcd.");
        let running = json!({"min": 1, "desired": 1});
        self.plane.change_groups("master-", running).await;
        self.wait_for_attachments().await;
    }

    pub(super) async fn wait_for_attachments(&self) {
        wait::until("the members' volumes are attached", async || {
            let mut volumes = self.account.volumes().await;
            volumes.retain(|it| it.tags.keys().any(|key| key.starts_with("k8s.io/etcd/")));
            volumes.iter().all(|volume| volume.instance.is_some())
        })
        .await;
        // A second stage is refused for a minute.
        clock::skip(Duration::from_mins(1));
        skip_to_next(SignedDuration::from_mins(5));
    }

    pub(super) fn transcript(&self) -> String {
        let options = textwrap::Options::new(WIDTH)
            .subsequent_indent("     ")
            .word_separator(textwrap::WordSeparator::AsciiSpace)
            .word_splitter(textwrap::WordSplitter::NoHyphenation)
            .break_words(false);
        let masked = self.names.mask(&self.lines.join("\n"));
        let lines = masked.lines().map(|line| textwrap::fill(line, &options));
        lines.collect::<Vec<_>>().join("\n")
    }
}

/// Advances the clock to a round time, so that ages do not depend on how long the last calls took.
fn skip_to_next(interval: SignedDuration) {
    let round = TimestampRound::new()
        .smallest(Unit::Minute)
        .increment(interval.as_mins())
        .mode(RoundMode::Ceil);
    let now = clock::now();
    clock::skip(now.round(round).unwrap().duration_since(now).unsigned_abs());
}
