//! Closes the tab after each response of the recorded journeys, and continues from the status.

use std::collections::BTreeMap;

use scenarios::dashboard::Dashboard;
use scenarios::resources::SimulatedSnapshot;
use scenarios::{LocalAccount, LocalAws, clock};
use serde_json::{Value, json};

use super::journey::Journey;
use super::test_tab::{protokube_loss, three_nodes, total_loss, wipe};

use crate::etcds::CLUSTER;
use crate::lambda_console::operator::{Invocation, MAX_INVOCATIONS, parts, summary};

#[derive(Debug, Clone, Copy, PartialEq)]
enum Story {
    RollbackAndUndo,
    TotalLoss,
    TotalLossFromSnapshot,
    ProtokubeFromSnapshot,
    Wipe,
}

/// Where the operator looks after closing the tab.
#[derive(Debug, Clone, Copy)]
enum WayBack {
    EmptyEvent,
    Dashboard,
}

struct Operator<'a> {
    journey: Journey<'a>,
    account: &'a LocalAccount,
    story: Story,
    /// The event with the operator's own time or snapshot.
    own_event: Option<Value>,
    /// The number of the response after which the tab is closed.
    closes_after: Option<(usize, WayBack)>,
    responses: usize,
    /// What the operator has read since they last opened the tab.
    read: String,
    are_nodes_stopped: bool,
}

impl<'a> Operator<'a> {
    async fn new(account: &'a LocalAccount, story: Story) -> Self {
        let by_snapshot = |snapshot| Some(json!({"snapshot_id": snapshot}));
        let (journey, own_event) = match story {
            Story::RollbackAndUndo => {
                let mut journey = three_nodes(account).await;
                journey.scheduled_backup().await;
                let at = clock::now().to_string();
                journey.scheduled_backup().await;
                let rollback = json!({"cluster": CLUSTER, "etcd_cluster": "main,events", "at": at, "replace": true});
                (journey, Some(rollback))
            }
            Story::TotalLoss => (total_loss(account).await.0, None),
            Story::TotalLossFromSnapshot => {
                let (journey, snapshot) = total_loss(account).await;
                (journey, by_snapshot(snapshot))
            }
            Story::ProtokubeFromSnapshot => {
                let (journey, snapshot) = protokube_loss(account).await;
                (journey, by_snapshot(snapshot))
            }
            Story::Wipe => (wipe(account).await, None),
        };
        Self {
            journey,
            account,
            story,
            own_event,
            closes_after: None,
            responses: 0,
            read: String::new(),
            are_nodes_stopped: false,
        }
    }

    /// Restores, and undoes that if the story says so.
    async fn run(&mut self) {
        let first = self.own_event.clone().unwrap_or(json!({}));
        let mut next = Some(Invocation::plan(first));
        while let Some(invocation) = next {
            assert!(
                self.responses < MAX_INVOCATIONS,
                "{}",
                self.journey.transcript()
            );
            next = self.send(invocation).await;
        }
        self.start_nodes().await;
        self.assert_read(&["terraform import", "--force --yes", "masterleases"]);

        if self.story == Story::RollbackAndUndo {
            let dashboard = Dashboard::start(self.account).await;
            let page = json!({"cluster": CLUSTER, "etcd_cluster": "main"});
            let page = dashboard.invoke("console", &page).await;
            self.stop_nodes().await;
            self.read.clear();
            let undo = Invocation {
                function: "restore".to_owned(),
                event: page.button("Undo").unwrap().event,
            };
            assert_eq!(self.send(undo).await, None);
            self.start_nodes().await;
            self.assert_read(&["terraform import", "--instance-group-roles node"]);
        }
    }

    /// Sends an event, does what the summary says about the nodes, and returns the next event.
    async fn send(&mut self, invocation: Invocation) -> Option<Invocation> {
        let response = self
            .journey
            .send(&invocation.function, &invocation.event)
            .await;
        assert!(response.is_object(), "{}", self.journey.transcript());
        self.responses += 1;
        if let Some((_, way)) = self
            .closes_after
            .take_if(|(after, _)| *after == self.responses)
        {
            self.journey.note("The operator closes the tab.");
            self.read.clear();
            return self.find_way_back(way).await;
        }
        self.read.push_str(&response.to_string());
        if summary(&response).contains("to stop the control-plane nodes") {
            self.stop_nodes().await;
        }
        let next = Invocation::named_in(&response)?;
        self.before_sending(next).await
    }

    async fn find_way_back(&mut self, way: WayBack) -> Option<Invocation> {
        let offered = match way {
            WayBack::EmptyEvent => {
                let status = self.journey.send("plan", &json!({})).await;
                self.read.push_str(&status["etcd_clusters"].to_string());
                let is_rehearsal = summary(&status).contains("what a rollback");
                Invocation::named_in(&status).filter(|_| !is_rehearsal)
            }
            WayBack::Dashboard => {
                let dashboard = Dashboard::start(self.account).await;
                let overview = dashboard.invoke("console", &json!({})).await;
                let first = overview
                    .buttons()
                    .into_iter()
                    .find(|it| it.event["etcd_cluster"].is_string() && it.function == "console");
                let page = self
                    .journey
                    .click(&dashboard, &overview, &first.unwrap().label)
                    .await;
                self.read.push_str(&page.text());
                let prominent = page
                    .buttons()
                    .into_iter()
                    .find(|button| self.read.contains(&format!("[[{}]]", button.label)));
                prominent.map(|it| Invocation {
                    function: it.function,
                    event: it.event,
                })
            }
        };
        // Only the operator knows their time or snapshot, until a volume has been restored from it.
        let has_begun = self
            .account
            .volumes()
            .await
            .iter()
            .any(|it| it.snapshot.is_some());
        match &self.own_event {
            Some(own) if !has_begun => Some(Invocation::plan(own.clone())),
            _ => self.before_sending(offered?).await,
        }
    }

    /// A second stage needs running nodes.
    async fn before_sending(&mut self, next: Invocation) -> Option<Invocation> {
        if parts(&next.event).any(|part| part["stage"] == 2) {
            self.start_nodes().await;
        }
        Some(next)
    }

    async fn stop_nodes(&mut self) {
        self.journey.stop_nodes().await;
        self.are_nodes_stopped = true;
    }

    async fn start_nodes(&mut self) {
        if !std::mem::take(&mut self.are_nodes_stopped) {
            return;
        }
        if self.story != Story::ProtokubeFromSnapshot {
            self.assert_read(&["etcd-cluster-created"]);
        }
        self.assert_read(&["--desired-capacity 1"]);
        // The simulated members cannot write to the recorded disk of that story.
        if self.story != Story::Wipe {
            self.journey.start_nodes().await;
        }
    }

    fn assert_read(&self, phrases: &[&str]) {
        for phrase in phrases {
            let words: Vec<&str> = self.read.split_whitespace().collect();
            let is_read = words.join(" ").contains(phrase);
            assert!(
                is_read,
                "no step has {phrase}:\n{}",
                self.journey.transcript()
            );
        }
    }

    /// Returns, for each member's running volume, how many newer snapshots than its source the member
    /// has, or `None` for an original volume.
    async fn state(&self) -> BTreeMap<String, Option<usize>> {
        let snapshots = self.account.snapshots().await;
        let mut state = BTreeMap::new();
        for volume in self.account.volumes().await {
            let Some((key, member)) = volume
                .tags
                .iter()
                .find(|(key, _)| key.starts_with("k8s.io/etcd/"))
            else {
                continue;
            };
            let is_started = volume.instance.is_some() || self.story == Story::Wipe;
            assert!(is_started, "{}", self.journey.transcript());
            let source = snapshots
                .iter()
                .find(|it| Some(&it.id) == volume.snapshot.as_ref());
            let newer = source.map(|source| {
                let point = |it: &&_| point_of(it) > point_of(source);
                snapshots
                    .iter()
                    .filter(|it| it.volume == source.volume)
                    .filter(point)
                    .count()
            });
            assert_eq!(state.insert(format!("{key} {member}"), newer), None);
        }
        state
    }
}

fn point_of(snapshot: &SimulatedSnapshot) -> &str {
    &snapshot.tags["etcd-backup/recovery-point"]
}

async fn assert_closing_the_tab_after_any_response_changes_nothing(story: Story) {
    let account = LocalAws::account();
    let mut attentive = Operator::new(&account, story).await;
    attentive.run().await;
    let (expected, responses) = (attentive.state().await, attentive.responses);

    for after in 1..=responses {
        for way in [WayBack::EmptyEvent, WayBack::Dashboard] {
            let account = LocalAws::account();
            let mut operator = Operator::new(&account, story).await;
            operator.closes_after = Some((after, way));
            operator.run().await;
            assert_eq!(
                operator.state().await,
                expected,
                "{}",
                operator.journey.transcript()
            );
        }
    }
}

#[tokio::test]
async fn slow_rollback_and_undo_survives_a_closed_tab() {
    assert_closing_the_tab_after_any_response_changes_nothing(Story::RollbackAndUndo).await;
}

#[tokio::test]
async fn slow_total_loss_survives_a_closed_tab() {
    assert_closing_the_tab_after_any_response_changes_nothing(Story::TotalLoss).await;
}

#[tokio::test]
async fn slow_total_loss_from_a_snapshot_survives_a_closed_tab() {
    assert_closing_the_tab_after_any_response_changes_nothing(Story::TotalLossFromSnapshot).await;
}

#[tokio::test]
async fn slow_protokube_restore_from_a_snapshot_survives_a_closed_tab() {
    assert_closing_the_tab_after_any_response_changes_nothing(Story::ProtokubeFromSnapshot).await;
}

#[tokio::test]
async fn slow_restore_after_a_wipe_survives_a_closed_tab() {
    assert_closing_the_tab_after_any_response_changes_nothing(Story::Wipe).await;
}
