//! An incident, the restore that an operator answers it with, and what has come out two hours later.

use std::time::Duration;

use scenarios::contract::has_warning;
use scenarios::executions::STEP_TIMEOUT;
use scenarios::{LocalAws, clock};
use serde_json::{Value, json};

use super::gap::{Gap, Retry, Schedule};
use super::ledger::Writes;
use super::site::Site;
use crate::etcds::CLUSTER;
use crate::lambda_console::operator::{Invocation, MAX_INVOCATIONS, summary};
use crate::recover::ALL_MEMBERS;
use crate::recover::function::start_execution;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Incident {
    BadWrite,
    BadWriteWithRecover,
    Lost,
    Blank,
    /// The only one whose event names no data.
    Wiped,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stages {
    One,
    Two,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Procedure {
    pub incident: Incident,
    pub stages: Stages,
    pub is_undone: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Outcome {
    restored: Writes,
    recommends_all_writes: bool,
    reports_loss: bool,
    /// Whether `DataReplaced` has fired without a wipe.
    has_false_alarm: bool,
}

/// What has kept the operator from going on.
type Obstacle = String;

impl Procedure {
    pub(super) fn right_outcome(self) -> Outcome {
        Outcome {
            restored: Writes::from(["first"]),
            recommends_all_writes: true,
            reports_loss: self.incident == Incident::Wiped && self.is_undone,
            has_false_alarm: false,
        }
    }

    pub(super) fn is_as_good(self, outcome: &Outcome, expected: &Outcome) -> bool {
        let has_newer_data =
            self.incident == Incident::Wiped && outcome.restored.is_superset(&expected.restored);
        (outcome.restored == expected.restored || has_newer_data)
            && outcome.recommends_all_writes == expected.recommends_all_writes
            && outcome.reports_loss == expected.reports_loss
            && !outcome.has_false_alarm
    }

    /// Returns the outcome with a backup in this gap. Without one, also returns all gaps.
    pub(super) async fn run(
        self,
        gap: Option<&Gap>,
        retry: Retry,
    ) -> (Result<Outcome, Obstacle>, Vec<Gap>) {
        let account = LocalAws::account();
        let site = Site::start(&account).await;
        let event = Box::pin(self.have_incident(&site)).await;
        let schedule = Schedule::new(&site, gap, retry);
        let restored = if self.incident == Incident::BadWriteWithRecover {
            Box::pin(schedule.during(self.recover(&site, &schedule, event))).await
        } else {
            Box::pin(schedule.during(self.restore(&site, &schedule, event))).await
        };
        schedule.retry_if_due().await;
        let gaps = schedule.gaps().await;
        let outcome = match restored {
            Ok(restored) => Box::pin(self.observe(&site, restored)).await,
            Err(obstacle) => Err(obstacle),
        };
        account.close().await;
        (outcome, gaps)
    }

    /// Takes three hourly backups, of which the first is the next to expire, and lets the fourth
    /// become due. Returns the operator's first event.
    async fn have_incident(self, site: &Site<'_>) -> Value {
        // Members that commit nothing between their snapshots can start together.
        if self.stages == Stages::One {
            let all = ["main/a", "main/b", "main/c"];
            site.plane.set_stalled_members(&all).await;
        }
        let chosen = site.write_and_back_up("first").await;
        site.plane.set_stalled_members(&[]).await;
        if self.incident == Incident::Wiped {
            site.wipe(&ALL_MEMBERS).await;
        }
        site.write_and_back_up("second").await;
        site.write_and_back_up("third").await;
        clock::skip(Duration::from_hours(1));

        if matches!(self.incident, Incident::Lost | Incident::Blank) {
            site.plane.destroy_volumes("main", &ALL_MEMBERS).await;
        } else {
            site.write("after the last backup").await;
        }
        if self.incident == Incident::Blank {
            site.plane.kops_update().await;
        }
        match self.incident {
            Incident::Wiped => json!({}),
            Incident::Lost | Incident::Blank => json!({"cluster": CLUSTER, "at": chosen}),
            Incident::BadWrite | Incident::BadWriteWithRecover => {
                json!({"cluster": CLUSTER, "etcd_cluster": "main", "at": chosen, "replace": true})
            }
        }
    }

    /// Follows the summaries. Returns the restored writes.
    async fn restore(
        self,
        site: &Site<'_>,
        schedule: &Schedule<'_>,
        first: Value,
    ) -> Result<Writes, Obstacle> {
        let planned = follow_plans(site, first).await?;
        site.stop_nodes().await;
        schedule.end_step().await;
        let mut planned = planned;
        if Invocation::named_in(&planned).is_some_and(|next| next.function == "plan") {
            planned = follow_plans(site, planned["plan"].take()).await?;
            schedule.end_step().await;
        }

        let applied = send_to_restore(site, &planned, "apply").await?;
        schedule.end_step().await;
        site.start_nodes().await;
        schedule.end_step().await;
        assert_eq!(applied["then"].is_object(), self.stages == Stages::Two);
        if self.stages == Stages::Two {
            send_to_restore(site, &applied, "then").await?;
            schedule.end_step().await;
        }

        let undo = async {
            site.stop_nodes().await;
            schedule.end_step().await;
            send_to_restore(site, &applied, "undo").await?;
            schedule.end_step().await;
            site.start_nodes().await;
            Ok(())
        };
        self.use_restored_data(site, undo).await
    }

    async fn recover(
        self,
        site: &Site<'_>,
        schedule: &Schedule<'_>,
        first: Value,
    ) -> Result<Writes, Obstacle> {
        let function = site.plane.recover_function().start().await;
        let execute = async |event: Value, outcome: &str| {
            let mut execution = start_execution(site.account, &function, event).await;
            let end = execution.finish(&function, STEP_TIMEOUT).await;
            schedule.end_step().await;
            if end["outcome"] == outcome && end["failed"] == false {
                Ok(())
            } else {
                Err(summary(&end).to_owned())
            }
        };
        execute(first, "recovered").await?;
        let undo = execute(json!({"cluster": CLUSTER, "undo": true}), "undone");
        self.use_restored_data(site, undo).await
    }

    /// Makes a write on the restored volumes, and then undoes the restore if the procedure does.
    /// Returns the restored writes.
    async fn use_restored_data(
        self,
        site: &Site<'_>,
        undo: impl Future<Output = Result<(), Obstacle>>,
    ) -> Result<Writes, Obstacle> {
        let restored = site.live_writes().await;
        let before = std::mem::replace(&mut site.ledger.borrow_mut().wanted, restored.clone());
        site.write("after the restore").await;
        if self.is_undone {
            undo.await?;
            site.ledger.borrow_mut().wanted = before;
        }
        Ok(restored)
    }

    async fn observe(self, site: &Site<'_>, restored: Writes) -> Result<Outcome, Obstacle> {
        site.write_and_back_up("an hour later").await;
        site.write_and_back_up("two hours later").await;

        let status = site.plan.invoke(json!({})).await.unwrap();
        let rollback = json!({"cluster": CLUSTER, "etcd_cluster": "main", "replace": true});
        let recommended = site.planned_writes(&follow_plans(site, rollback).await?);
        let events = site.account.events().await;
        let has_alarm = events
            .iter()
            .any(|it| it.detail_type == "Etcd Data Replaced");
        Ok(Outcome {
            restored,
            recommends_all_writes: recommended.is_superset(&site.ledger.borrow().wanted),
            reports_loss: has_warning(&status, "DataReplaced", &[]),
            has_false_alarm: has_alarm && self.incident != Incident::Wiped,
        })
    }
}

/// Follows the summaries up to the plan that says to stop the nodes, or to send its `apply`.
pub(crate) async fn follow_plans(site: &Site<'_>, event: Value) -> Result<Value, Obstacle> {
    let mut next = Invocation::plan(event);
    for _ in 0..MAX_INVOCATIONS {
        let function = match next.function.as_str() {
            "plan" => &site.plan,
            _ => &site.verify,
        };
        let response = function.invoke(next.event).await;
        let response = response.map_err(|error| error.to_string())?;
        let said = summary(&response);
        next = Invocation::named_in(&response).ok_or(said)?;
        if next.function == "restore" || said.contains("to stop the control-plane nodes") {
            return Ok(response);
        }
    }
    Err("the summaries lead nowhere".to_owned())
}

async fn send_to_restore(site: &Site<'_>, response: &Value, key: &str) -> Result<Value, Obstacle> {
    let result = site.restore.invoke(response[key].clone()).await;
    result.map_err(|error| error.to_string())
}
