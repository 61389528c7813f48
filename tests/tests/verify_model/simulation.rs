//! The account, the function's process, and the state of the snapshots that the model tracks.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use scenarios::disk::SparseBlocks;
use scenarios::{DiskFixture, KopsCluster, LocalAccount, RunningFunction, TestFunction, events};
use serde_json::Value;

use super::operations::VerifyModelFault;
use crate::etcds::CLUSTER;
use crate::sequences::{CoverageCounter, pick};

const MEMBERS: [&str; 3] = ["a", "b", "c"];
const FIRST_SLOT: &str = "2026-11-23T02:00:00Z";
/// The function's timeout in `template.yaml`.
const TIMEOUT: Duration = Duration::from_mins(15);

/// An intact volume and a copy with a corrupt database, for each member.
static DISKS: LazyLock<BTreeMap<String, [SparseBlocks; 2]>> = LazyLock::new(|| {
    let disks = MEMBERS.map(|member| {
        let disk = DiskFixture::for_member(member);
        (
            member.to_owned(),
            [disk.blocks.clone(), disk.without_meta_pages().blocks],
        )
    });
    disks.into()
});

/// The state of a snapshot that the model tracks.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct TrackedSnapshot {
    pub(super) is_intact: bool,
    pub(super) state: &'static str,
}

pub(super) struct VerifySimulation<'a> {
    pub(super) account: &'a LocalAccount,
    cluster: KopsCluster<'a>,
    function: RunningFunction,
    slot: Timestamp,
    pub(super) snapshots: BTreeMap<String, TrackedSnapshot>,
    /// EC2's notifications. Delivered ones stay in the list, because they may be redelivered.
    pub(super) notifications: Vec<Value>,
    /// The number of invocations that were killed or ran under fault injection.
    pub(super) faulted_runs: usize,
    pub(super) tally: &'a CoverageCounter,
}

impl<'a> VerifySimulation<'a> {
    pub(super) async fn new(account: &'a LocalAccount, tally: &'a CoverageCounter) -> Self {
        let cluster = KopsCluster::builder(CLUSTER)
            .etcd(["main"])
            .create(account)
            .await;
        let mut simulation = Self {
            account,
            cluster,
            function: start_verify(account).await,
            slot: FIRST_SLOT.parse().unwrap(),
            snapshots: BTreeMap::new(),
            notifications: Vec::new(),
            faulted_runs: 0,
            tally,
        };
        simulation.create_point(None).await;
        simulation
    }

    pub(super) async fn create_point(&mut self, corrupt: Option<u8>) {
        let mut point = self.cluster.past_point("main", &self.slot.to_string());
        for member in MEMBERS {
            point = point.with_state(member, "pending");
        }
        for (member, id) in point.await {
            let is_intact = corrupt.is_none_or(|n| MEMBERS[usize::from(n)] != member);
            let [intact, corrupt] = &DISKS[&member];
            self.account
                .put_disk(&id, if is_intact { intact } else { corrupt })
                .await;
            self.snapshots.insert(
                id,
                TrackedSnapshot {
                    is_intact,
                    state: "pending",
                },
            );
        }
        self.slot += SignedDuration::from_hours(1);
    }

    fn pending(&self) -> Vec<String> {
        let pending = self
            .snapshots
            .iter()
            .filter(|(_, tracked)| tracked.state == "pending");
        pending.map(|(id, _)| id.clone()).collect()
    }

    pub(super) async fn finish_snapshot(&mut self, index: u8, fails: bool) {
        self.tally.add(
            if fails {
                "a snapshot fails"
            } else {
                "a snapshot is completed"
            },
            1,
        );
        let Some(id) = pick(&self.pending(), index).cloned() else {
            return;
        };
        let (state, result) = if fails {
            ("error", "failed")
        } else {
            ("completed", "succeeded")
        };
        self.account.change_snapshots(&id).state(state).await;
        self.notifications
            .push(events::sqs_batch(&[events::snapshot_notification(
                &id, result,
            )]));
        self.snapshots.get_mut(&id).unwrap().state = state;
    }

    pub(super) async fn complete_all_snapshots(&mut self) {
        for _ in self.pending() {
            self.finish_snapshot(0, false).await;
        }
    }

    pub(super) fn sweep_event() -> Value {
        events::scheduled("2026-11-24T03:30:00Z")
    }

    /// Invokes the function and ignores the response, because only events and tags are checked.
    pub(super) async fn invoke(&self, event: &Value) {
        let _ = self
            .function
            .invoke_with_timeout(TIMEOUT, event.clone())
            .await;
    }

    pub(super) async fn deliver(&mut self, event: &Value, fault: VerifyModelFault) {
        match fault {
            VerifyModelFault::None => self.invoke(event).await,
            VerifyModelFault::RandomFaults(injection) => {
                self.tally.add("injected faults", 1);
                self.faulted_runs += 1;
                self.account.inject_faults(injection).await;
                self.invoke(event).await;
                self.account.stop_injecting_faults().await;
            }
            VerifyModelFault::Killed(call) => {
                self.account.clear_calls().await;
                tokio::select! {
                    biased;
                    () = self.account.wait_for_calls_started(call.into()) => {
                        self.tally.add("killed", 1);
                        self.faulted_runs += 1;
                        self.function.kill(self.account).await;
                        self.function = start_verify(self.account).await;
                    }
                    () = self.invoke(event) => {}
                }
            }
        }
    }

    pub(super) async fn deliver_concurrently(&self, first_event: &Value, second_event: &Value) {
        let second = start_verify(self.account).await;
        let _ = tokio::join!(
            self.invoke(first_event),
            second.invoke_with_timeout(TIMEOUT, second_event.clone())
        );
    }
}

async fn start_verify(account: &LocalAccount) -> RunningFunction {
    TestFunction::named("verify")
        .env("VERIFY", "all")
        .account(account)
        .start()
        .await
}
