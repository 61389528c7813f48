//! A cluster with one node, whose snapshots hold real etcd volumes.

use std::time::Duration;

use scenarios::{DiskFixture, KopsCluster, LocalAccount, clock};
use serde_json::{Value, json};

use super::LambdaConsole;
use super::operator::{Invocation, MAX_INVOCATIONS, summary};
use crate::backup::hours_ago;
use crate::etcds::CLUSTER;

/// Two etcds with the same IDs, as protokube creates them. The old one has the higher revision.
pub(super) const OLD: &str = "snapshotted-3.5";
pub(super) const NEW: &str = "clean-3.5";
pub(super) const DAY: i64 = 24;

pub(super) struct SingleNode<'a> {
    pub account: &'a LocalAccount,
    pub cluster: KopsCluster<'a>,
    pub console: LambdaConsole,
}

impl<'a> SingleNode<'a> {
    pub(super) async fn create(account: &'a LocalAccount, etcds: &[&str]) -> Self {
        account.freeze_clock(&hours_ago(200 * DAY)).await;
        let builder = KopsCluster::builder(CLUSTER).members(["a"]);
        let cluster = builder.etcd(etcds.iter().copied()).create(account).await;
        account.reset_clock().await;
        let console = LambdaConsole::start(account).await;
        Self {
            account,
            cluster,
            console,
        }
    }

    /// Adds an unverified point with this disk for each age in hours.
    pub(super) async fn add_points(&self, etcd: &str, disk: &str, ages: &[i64]) {
        let blocks = DiskFixture::load(disk).blocks;
        for age in ages {
            let point = self.cluster.past_point(etcd, &hours_ago(*age)).await;
            self.account.put_disk(&point["a"], &blocks).await;
        }
    }

    pub(super) async fn add_verified_points(&self, etcd: &str, disk: &str, ages: &[i64]) {
        for age in ages {
            self.add_points(etcd, disk, &[*age]).await;
            let point = hours_ago(*age);
            let event = json!({"cluster": CLUSTER, "etcd_cluster": etcd, "recovery_point": point});
            self.console.verify.invoke(event).await.unwrap();
        }
    }

    /// Lets these hours pass, and then backs up and verifies `main`. Returns the point.
    pub(super) async fn back_up_after(&self, hours: u64, disk: &str) -> Value {
        clock::skip(Duration::from_hours(hours));
        let earlier = self.account.snapshots().await;
        let event = json!({"cluster": CLUSTER, "etcd_cluster": "main"});
        self.console.backup.invoke(event.clone()).await.unwrap();
        for snapshot in self.account.snapshots().await {
            if earlier.iter().all(|it| it.id != snapshot.id) {
                let blocks = DiskFixture::load(disk).blocks;
                self.account.put_disk(&snapshot.id, &blocks).await;
            }
        }
        let mut verified = self.console.verify.invoke(event).await.unwrap();
        verified["recovery_point"].take()
    }

    pub(super) async fn status(&self) -> Value {
        self.console.plan.invoke(json!({})).await.unwrap()
    }

    /// Follows the summaries up to a question, or through the apply. Returns all responses.
    pub(super) async fn follow(&self, first: Value) -> Vec<Value> {
        let mut responses = vec![self.console.plan.invoke(first).await.unwrap()];
        while let Some(next) = Invocation::named_in(responses.last().unwrap()) {
            assert!(responses.len() < MAX_INVOCATIONS, "{responses:#?}");
            if summary(responses.last().unwrap()).contains("to stop the control-plane nodes") {
                for volume in self.account.volumes().await {
                    if volume.instance.is_some() {
                        self.account.detach(&volume.id).await;
                    }
                }
            }
            let function = match next.function.as_str() {
                "plan" => &self.console.plan,
                "verify" => &self.console.verify,
                _ => &self.console.restore,
            };
            responses.push(function.invoke(next.event).await.unwrap());
        }
        responses
    }

    /// Returns the point that the etcd cluster's volume was restored from, if any.
    pub(super) async fn restored_point(&self, etcd: &str) -> Option<String> {
        let key = format!("k8s.io/etcd/{etcd}");
        let mut volumes = self.account.volumes().await.into_iter();
        let source = volumes.find(|it| it.tags.contains_key(&key))?.snapshot?;
        let mut snapshot = self.account.snapshot(&source).await?;
        snapshot.tags.remove("etcd-backup/recovery-point")
    }

    /// Returns the details of the `Etcd Data Replaced` events.
    pub(super) async fn alarms(&self) -> Vec<Value> {
        let mut events = self.account.events().await;
        events.retain(|event| event.detail_type == "Etcd Data Replaced");
        events.into_iter().map(|event| event.detail).collect()
    }
}

/// Returns the events in a message that have this field.
pub(crate) fn events_with(message: &Value, field: &str) -> Vec<Value> {
    let mut rest = message.as_str().unwrap();
    let mut events = Vec::new();
    while let Some(start) = rest.find("{\"") {
        let mut values = serde_json::Deserializer::from_str(&rest[start..]).into_iter::<Value>();
        events.push(values.next().unwrap().unwrap());
        rest = &rest[start + values.byte_offset()..];
    }
    events.retain(|event| event.get(field).is_some());
    events
}
