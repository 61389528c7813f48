//! A running cluster whose `main` makes progress, with the stack's functions and its schedule.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

use scenarios::control_plane::{ControlPlane, Joining};
use scenarios::{
    DiskFixture, KopsCluster, LocalAccount, RunningFunction, TestFunction, clock, events,
};
use serde_json::{Value, json};

use super::ledger::{Ledger, Writes};
use crate::etcds::CLUSTER;
use crate::recover::{ALL_MEMBERS, complete_lifecycle_hooks};

const HOUR: i64 = 3600;

pub(crate) struct Site<'a> {
    pub account: &'a LocalAccount,
    pub plane: ControlPlane<'a>,
    pub backup: RunningFunction,
    pub verify: RunningFunction,
    pub plan: RunningFunction,
    pub restore: RunningFunction,
    pub(super) ledger: RefCell<Ledger>,
    /// The snapshots of which `verify` has been notified.
    notified: RefCell<BTreeSet<String>>,
}

impl<'a> Site<'a> {
    /// Each scheduled backup deletes the third newest of the earlier points.
    pub(crate) async fn start(account: &'a LocalAccount) -> Self {
        let cluster = KopsCluster::builder(CLUSTER).etcd(["main"]);
        let plane = cluster.create(account).await.start().await;
        plane.enable_member_replacement(Joining::Automatic).await;
        let start = |function: TestFunction| function.account(account).start();
        Self {
            account,
            plane,
            backup: start(TestFunction::named("backup").env("RETENTION", "keep-last=2")).await,
            verify: start(TestFunction::named("verify").env("VERIFY", "all")).await,
            plan: start(TestFunction::plan()).await,
            restore: start(TestFunction::named("restore")).await,
            ledger: RefCell::default(),
            notified: RefCell::default(),
        }
    }

    async fn update_ledger(&self) {
        let (volumes, snapshots) = (self.account.volumes().await, self.account.snapshots().await);
        self.ledger.borrow_mut().add(&volumes, &snapshots);
    }

    pub(crate) async fn live_volumes(&self) -> Vec<String> {
        let mut volumes = Vec::new();
        for member in ALL_MEMBERS {
            volumes.extend(self.plane.live_volume("main", member).await);
        }
        volumes
    }

    /// Returns the writes that all members have.
    pub(crate) async fn live_writes(&self) -> Writes {
        self.update_ledger().await;
        let volumes = self.live_volumes().await;
        let ledger = self.ledger.borrow();
        let all = volumes.iter().map(|volume| ledger.writes(volume));
        all.reduce(|left, right| &left & &right).unwrap_or_default()
    }

    pub(crate) async fn write(&self, write: &'static str) {
        self.update_ledger().await;
        let is_first = self.ledger.borrow().wanted.is_empty();
        for volume in self.live_volumes().await {
            let mut ledger = self.ledger.borrow_mut();
            if is_first || ledger.has_etcd(&volume) {
                ledger.write(&volume, write);
            }
        }
    }

    /// Gives these members an etcd with another cluster ID.
    pub(crate) async fn wipe(&self, members: &[&str]) {
        self.update_ledger().await;
        for member in members {
            let volume = self.plane.live_volume("main", member).await.unwrap();
            let new_etcd = DiskFixture::from_set("3.5-close-0", member);
            self.plane.overwrite(&volume, &new_etcd.blocks).await;
            self.ledger.borrow_mut().wipe(&volume);
        }
    }

    /// Runs this hour's scheduled backup, which must take a snapshot of each volume in use, and
    /// verifies them. Returns the point's time.
    pub(crate) async fn back_up(&self) -> String {
        self.update_ledger().await;
        let now = clock::now().as_second();
        let slot = jiff::Timestamp::from_second(now - now % HOUR).unwrap();
        let slot = slot.to_string();
        let volumes = self.live_volumes().await;
        let result = self.backup.invoke(events::scheduled(&slot)).await;
        self.update_ledger().await;

        if let Err(error) = &result {
            let lacks_volume = volumes.len() < ALL_MEMBERS.len();
            assert!(lacks_volume, "{error}");
            assert_eq!(error.error_type, "BackupIncomplete", "{error}");
        }
        let mut snapshots = self.account.snapshots().await;
        snapshots.retain(|it| it.tags.get("etcd-backup/recovery-point") == Some(&slot));
        for volume in &volumes {
            let is_backed_up = snapshots.iter().any(|it| it.volume == *volume);
            assert!(is_backed_up, "{volume} has no snapshot: {result:#?}");
        }

        self.verify_new_snapshots().await;
        slot
    }

    /// Takes a manual backup, and verifies it.
    pub(crate) async fn back_up_manually(&self) {
        self.run_backup(json!({})).await;
    }

    /// Delivers the scheduled event of this point again, as Lambda does after a failure.
    pub(crate) async fn retry(&self, point: &str) {
        self.run_backup(events::scheduled(point)).await;
    }

    /// Such a run may be incomplete, because a member has no volume, or another than in its point.
    async fn run_backup(&self, event: Value) {
        self.update_ledger().await;
        if let Err(error) = self.backup.invoke(event).await {
            assert_eq!(error.error_type, "BackupIncomplete", "{error}");
        }
        self.update_ledger().await;
        self.verify_new_snapshots().await;
    }

    async fn verify_new_snapshots(&self) {
        let mut snapshots = self.account.snapshots().await;
        snapshots.retain(|it| {
            it.tags.contains_key("etcd-backup/recovery-point")
                && self.notified.borrow_mut().insert(it.id.clone())
        });
        let notifications: Vec<_> = snapshots
            .iter()
            .map(|snapshot| events::snapshot_notification(&snapshot.id, "succeeded"))
            .collect();
        if !notifications.is_empty() {
            let batch = events::sqs_batch(&notifications);
            self.verify.invoke(batch).await.unwrap();
        }
    }

    /// Makes a write, and takes the next hour's backup. Returns the point's time.
    pub(crate) async fn write_and_back_up(&self, write: &'static str) -> String {
        self.write(write).await;
        clock::skip(Duration::from_hours(1));
        self.back_up().await
    }

    pub(crate) async fn stop_nodes(&self) {
        let stopped = json!({"min": 0, "desired": 0});
        self.plane.change_groups("master-", stopped).await;
        complete_lifecycle_hooks(&self.plane).await;
    }

    /// Starts the nodes, and lets them run long enough for a second stage.
    pub(crate) async fn start_nodes(&self) {
        let started = json!({"min": 1, "desired": 1});
        self.plane.change_groups("master-", started).await;
        clock::skip(Duration::from_secs(90));
    }

    /// Returns the writes in the point that a plan has selected.
    pub(crate) fn planned_writes(&self, plan: &Value) -> Writes {
        let ledger = self.ledger.borrow();
        let members = plan["members"].as_array().into_iter().flatten();
        let snapshots = members.filter_map(|member| member["snapshot"].as_str());
        let all = snapshots.map(|snapshot| ledger.writes(snapshot));
        all.reduce(|left, right| &left & &right).unwrap_or_default()
    }
}
