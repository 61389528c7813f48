//! Backs up, prunes, copies, restores and undoes on an unmodified moto. Unlike EC2, it requires all
//! values of a `tag-key` filter to match, and has no snapshot locks, default key or snapshot
//! blocks.

use std::collections::BTreeMap;
use std::time::Duration;

use aws_sdk_ec2::types::{Filter, Snapshot, Volume};
use jiff::{SignedDuration, Timestamp};
use scenarios::cli::{LambdaApiStub, TestShell};
use scenarios::moto::MotoServer;
use scenarios::tags::{self, TagMap};
use scenarios::{
    LocalAccount, REGION, RawVolume, RunningFunction, STANDBY_REGION, TestFunction, clock, events,
};
use serde_json::{Value, json};
use tokio::sync::OnceCell;

use crate::copy::{standby_function, start_copy_with};

const ETCD_KEY: &str = "k8s.io/etcd/main";
const PROTOKUBE_KEYS: [&str; 4] = ["Name", "KubernetesCluster", ETCD_KEY, "k8s.io/role/master"];
const SETTINGS: [(&str, &str); 2] = [("RETENTION", "keep-last=1"), ("SNAPSHOT_LOCKS", "ignore")];
/// The snapshot, its whole point, that point without verification, and `replace`.
const MAX_EVENTS: usize = 4;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Tagging {
    /// The four tags that protokube needs, on unencrypted volumes.
    Protokube,
    /// Today's kops tags, on encrypted volumes.
    Kops,
}

const CASES: [(Tagging, &[&str]); 4] = [
    (Tagging::Protokube, &["a"]),
    (Tagging::Protokube, &["a", "b", "c"]),
    (Tagging::Kops, &["a"]),
    (Tagging::Kops, &["a", "b", "c"]),
];

/// Returns a time for a scheduled event. A backup for the current hour would stop when it ends.
fn an_hour_ago() -> Timestamp {
    Timestamp::now() - SignedDuration::from_hours(1)
}

struct MotoCluster<'a> {
    account: &'a LocalAccount,
    name: String,
    /// The original volumes' tags, by volume ID.
    original: BTreeMap<String, TagMap>,
}

impl<'a> MotoCluster<'a> {
    async fn create(account: &'a LocalAccount, tagging: Tagging, members: &[&str]) -> Self {
        let name = format!("{tagging:?}-{}.example.com", members.len()).to_lowercase();
        let members: Vec<String> = members.iter().map(ToString::to_string).collect();
        let mut original = BTreeMap::new();
        for member in &members {
            let mut tags = tags::kops(&name, "main", member, &members);
            let mut volume = RawVolume::in_zone(&format!("{REGION}{member}"));
            if tagging == Tagging::Protokube {
                tags.retain(|key, _| PROTOKUBE_KEYS.contains(&key.as_str()));
                volume = volume.unencrypted();
            }
            original.insert(volume.tags(&tags).create(account).await, tags);
        }
        Self {
            account,
            name,
            original,
        }
    }

    fn filter(&self, key: &str) -> Filter {
        Filter::builder()
            .name(format!("tag:{key}"))
            .values(&self.name)
            .build()
    }

    /// Returns the volumes that kops would find.
    async fn live_volumes(&self) -> Vec<Volume> {
        let call = self
            .account
            .ec2()
            .describe_volumes()
            .filters(self.filter("KubernetesCluster"));
        call.send().await.unwrap().volumes.unwrap_or_default()
    }

    async fn live_tags(&self) -> BTreeMap<String, TagMap> {
        let volumes = self.live_volumes().await;
        volumes
            .iter()
            .map(|volume| (volume.volume_id.clone().unwrap(), tags_of(volume)))
            .collect()
    }

    /// Asserts that only the snapshots of these backups exist.
    async fn assert_only_kept(&self, backups: &[Value]) {
        let call = self
            .account
            .ec2()
            .describe_snapshots()
            .filters(self.filter("etcd-backup/cluster"));
        let listed = call.send().await.unwrap();
        let mut found: Vec<&str> = listed
            .snapshots()
            .iter()
            .filter_map(|snapshot| snapshot.snapshot_id())
            .collect();
        let mut expected: Vec<&str> = backups
            .iter()
            .flat_map(members)
            .map(|member| text(&member["snapshot"]))
            .collect();
        found.sort_unstable();
        expected.sort_unstable();
        assert_eq!(found, expected);
        assert_eq!(found.len(), backups.len() * self.original.len());
    }

    /// Asserts that each member's only volume comes from this backup, with the old tags and zone.
    async fn assert_restored(&self, backup: &Value) {
        let live = self.live_volumes().await;
        assert_eq!(live.len(), self.original.len());
        for member in members(backup) {
            let restored = live
                .iter()
                .find(|volume| volume.snapshot_id() == member["snapshot"].as_str());
            let restored = restored.expect("every member should be restored");
            assert_eq!(tags_of(restored), self.original[text(&member["volume"])]);
            assert_eq!(restored.availability_zone(), member["zone"].as_str());
        }
    }

    /// Restores and undoes with the old volumes present, and again after deleting them.
    async fn assert_restore_and_undo(
        &self,
        backup: &Value,
        restore: impl AsyncFn(&str) -> Value,
        undo: impl AsyncFn(Value),
    ) {
        let snapshot = text(&members(backup)[0]["snapshot"]);
        let applied = restore(snapshot).await;
        self.assert_restored(backup).await;
        undo(applied["undo"].clone()).await;
        assert_eq!(self.live_tags().await, self.original);

        for id in self.original.keys() {
            self.account
                .ec2()
                .delete_volume()
                .volume_id(id)
                .send()
                .await
                .unwrap();
        }
        let applied = restore(snapshot).await;
        self.assert_restored(backup).await;
        undo(applied["undo"].clone()).await;
        assert_eq!(self.live_tags().await, BTreeMap::new());
    }

    async fn start(&self, name: &str) -> RunningFunction {
        let mut function = if name == "plan" {
            TestFunction::plan()
        } else {
            TestFunction::named(name)
        };
        for (name, value) in SETTINGS {
            function = function.env(name, value);
        }
        function
            .env("CLUSTERS", &self.name)
            .account(self.account)
            .start()
            .await
    }
}

fn members(backup: &Value) -> &[Value] {
    backup["recovery_points"][0]["members"]
        .as_array()
        .expect("the backup should find the volumes")
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

fn tags_of(volume: &Volume) -> TagMap {
    tags::from_pairs(
        volume
            .tags()
            .iter()
            .filter_map(|tag| tag.key().zip(tag.value())),
    )
}

#[tokio::test]
async fn functions_back_up_prune_restore_and_undo() {
    let moto = MotoServer::start().await;
    for (tagging, members) in CASES {
        let cluster = MotoCluster::create(&moto.account, tagging, members).await;
        let (backup, plan) = (cluster.start("backup").await, cluster.start("plan").await);
        let (verify, restore) = (
            cluster.start("verify").await,
            cluster.start("restore").await,
        );
        let send = async |function: &RunningFunction, event| {
            function
                .invoke_with_timeout(Duration::from_mins(15), event)
                .await
        };

        let last_run = an_hour_ago();
        let mut backups = Vec::new();
        // No node has the volumes, so scheduled pruning lags by two points.
        for hours in [4, 3, 2, 1, 0] {
            let time = last_run - SignedDuration::from_hours(hours);
            backups.push(
                send(&backup, events::scheduled(&time.to_string()))
                    .await
                    .unwrap(),
            );
        }
        cluster.assert_only_kept(&backups[1..]).await;

        // `verify` retries for several seconds, so ask it only once.
        let last_resort = OnceCell::new();
        let follow_summaries = async |snapshot: &str| {
            let mut event = json!({"snapshot_id": snapshot});
            for _ in 0..MAX_EVENTS {
                let response = send(&plan, event).await.unwrap();
                if response["verify"].is_object() {
                    let from_error = async || {
                        let error = send(&verify, response["verify"].clone()).await.unwrap_err();
                        error
                            .suggested_event("plan")
                            .unwrap_or_else(|| panic!("expected a `plan` event: {error}"))
                    };
                    event = last_resort.get_or_init(from_error).await.clone();
                } else if response["apply"].is_object() {
                    return send(&restore, response["apply"].clone()).await.unwrap();
                } else {
                    event = response["plan"].clone();
                }
            }
            panic!("the summaries should lead to a restore, but ended at {event}");
        };
        let undo = async |event| {
            send(&restore, event).await.unwrap();
        };
        Box::pin(cluster.assert_restore_and_undo(&backups[4], follow_summaries, undo)).await;
    }
}

#[tokio::test]
async fn cli_backs_up_prunes_restores_and_undoes() {
    let moto = MotoServer::start().await;
    for (tagging, members) in CASES {
        let cluster = MotoCluster::create(&moto.account, tagging, members).await;
        // Only the deployed function deletes snapshots.
        let function = ("etcd-volume-backup-backup", cluster.start("backup").await);
        let deployed = LambdaApiStub::serve([function], json!(BTreeMap::from(SETTINGS))).await;
        let mut shell = TestShell::new(&moto.account)
            .env("CLUSTERS", &cluster.name)
            .env("AWS_ENDPOINT_URL_LAMBDA", &deployed.url);
        for (name, value) in SETTINGS {
            shell = shell.env(name, value);
        }

        let mut backups = Vec::new();
        for command in ["backup", "backup", "backup --prune --invoke"] {
            // Manual backups within one second share a recovery point.
            clock::sleep(Duration::from_secs(2)).await;
            backups.push(shell.run_json(command).await);
        }
        cluster.assert_only_kept(&backups[1..]).await;

        let restore = async |snapshot: &str| {
            let mut arguments = format!("plan --snapshot {snapshot} --replace --allow-unordered");
            if members.len() > 1 {
                let refused = shell.run(&arguments).await;
                let mut lines = refused.stdout.lines().map(str::trim);
                let answer = lines.find(|line| line.contains(" --recovery-point "));
                let answer = answer.unwrap_or_else(|| panic!("{refused:?}"));
                let whole_point = answer.split(" --save").next().unwrap();
                arguments = whole_point.trim_start_matches("etcd-backup ").to_owned();
            }
            let plan = shell.run_json(&arguments).await;
            shell.run_json(&format!("apply {}", plan["apply"])).await
        };
        let undo = async |event: Value| {
            shell.run_json(&format!("undo {event}")).await;
        };
        Box::pin(cluster.assert_restore_and_undo(&backups[2], restore, undo)).await;
    }
}

#[tokio::test]
async fn standby_copies_and_prunes() {
    let moto = MotoServer::start().await;
    let cluster = MotoCluster::create(&moto.account, Tagging::Kops, &["a", "b", "c"]).await;
    let backup = cluster.start("backup").await;
    let settings = [
        ("COPY_RETENTION", "keep-last=1"),
        ("SNAPSHOT_LOCKS", "ignore"),
        ("VERIFY", "off"),
    ];
    let copy = start_copy_with(&moto.account, &settings).await;
    let send = async |function: &RunningFunction, event: Value| {
        let run = function.invoke_with_timeout(Duration::from_mins(15), event);
        run.await.unwrap()
    };

    let last_run = an_hour_ago();
    let mut newest = Value::Null;
    for hours in [1, 0] {
        let time = last_run - SignedDuration::from_hours(hours);
        newest = send(&backup, events::scheduled(&time.to_string())).await;
        send(&copy, json!({})).await;
    }
    send(&copy, json!({})).await;

    let standby = moto.account.in_region(STANDBY_REGION);
    let filter = cluster.filter("etcd-backup/cluster");
    let call = standby.ec2().describe_snapshots().filters(filter);
    let listed = call.send().await.unwrap();
    assert_eq!(listed.snapshots().len(), 3);
    for member in members(&newest) {
        let original = text(&member["snapshot"]);
        let mut descriptions = listed.snapshots().iter().filter_map(Snapshot::description);
        assert!(descriptions.any(|description| description.contains(original)));
    }
}

#[tokio::test]
async fn standby_restores_copies_and_undoes() {
    let moto = MotoServer::start().await;
    let cluster = MotoCluster::create(&moto.account, Tagging::Kops, &["a", "b", "c"]).await;
    let backup = cluster.start("backup").await;
    let settings = [("SNAPSHOT_LOCKS", "ignore"), ("VERIFY", "off")];
    let copy = start_copy_with(&moto.account, &settings).await;
    let plan = TestFunction::plan().in_standby().account(&moto.account);
    let plan = plan.start().await;
    let restore = standby_function("restore", &moto.account).start().await;
    let send = async |function: &RunningFunction, event: Value| {
        let run = function.invoke_with_timeout(Duration::from_mins(15), event);
        run.await.unwrap()
    };
    let taken = send(&backup, events::scheduled(&an_hour_ago().to_string())).await;
    let copied = send(&copy, json!({})).await;

    // Without snapshot blocks, `verify` cannot find the members' start order.
    let zones = json!({"a": "eu-west-1a", "b": "eu-west-1b", "c": "eu-west-1c"});
    let event = json!({
        "cluster": cluster.name, "source_region": REGION, "zones": zones, "allow_unordered": true
    });
    let planned = send(&plan, event).await;
    let applied = send(&restore, planned["apply"].clone()).await;

    let standby = MotoCluster {
        account: &moto.account.in_region(STANDBY_REGION),
        name: cluster.name.clone(),
        original: BTreeMap::new(),
    };
    let live = standby.live_volumes().await;
    assert_eq!(live.len(), 3);
    for member in members(&taken) {
        let mut reports = copied["copies"].as_array().unwrap().iter();
        let report = reports.find(|report| report["original"] == member["snapshot"]);
        let snapshot = text(&report.unwrap()["snapshot"]);
        let restored = live
            .iter()
            .find(|volume| volume.snapshot_id() == Some(snapshot));
        let restored = restored.expect("every member should be restored from its copy");
        assert_eq!(tags_of(restored), cluster.original[text(&member["volume"])]);
        let zone = text(&zones[text(&member["member"])]);
        assert_eq!(restored.availability_zone(), Some(zone));
    }

    send(&restore, applied["undo"].clone()).await;
    assert_eq!(standby.live_tags().await, BTreeMap::new());
    assert_eq!(cluster.live_tags().await, cluster.original);
}
