//! Seeds two regions with recent points and copies, and follows the summaries in either region.
//!
//! Each function works in the region of the account that it is given.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use std::time::Duration;

use regex_lite::Regex;
use scenarios::disk::SparseBlocks;
use scenarios::kops::KopsClusterBuilder;
use scenarios::resources::SimulatedVolume;
use scenarios::{clock, tags};

use super::*;
use crate::backup::hours_ago;

/// The age in hours of the point that [`seed_standby`] copies.
pub(super) const POINT_AGE: i64 = 3;
pub(super) const ETCD_CLUSTERS: [&str; 2] = ["main", "events"];
/// More invocations than two etcd clusters ever need.
const MAX_INVOCATIONS: usize = 20;

/// Configures a function of a stack without `CopyFromRegion`.
pub(super) fn function_in(account: &LocalAccount, function: TestFunction) -> TestFunction {
    function
        .account(account)
        .env("AWS_REGION", account.region())
        .env("AWS_DEFAULT_REGION", account.region())
}

pub(crate) async fn snapshots(account: &LocalAccount) -> Vec<SimulatedSnapshot> {
    snapshots_in(account, account.region()).await
}

pub(super) fn etcd_of(snapshot: &SimulatedSnapshot) -> &str {
    &snapshot.tags["etcd-backup/etcd-cluster"]
}

pub(super) fn member_of(snapshot: &SimulatedSnapshot) -> &str {
    &snapshot.tags["etcd-backup/member"][..1]
}

pub(super) fn point_of(snapshot: &SimulatedSnapshot) -> &str {
    &snapshot.tags["etcd-backup/recovery-point"]
}

/// Creates a cluster's blank volumes, `age` hours ago.
pub(super) async fn create_cluster(
    account: &LocalAccount,
    cluster: KopsClusterBuilder,
    age: i64,
) -> KopsCluster<'_> {
    account.freeze_clock(&hours_ago(age)).await;
    let cluster = cluster.create(account).await;
    account.reset_clock().await;
    cluster
}

/// Seeds an unverified point of each etcd cluster, `age` hours ago.
pub(super) async fn seed_points(cluster: &KopsCluster<'_>, age: i64) {
    let names: BTreeSet<&String> = cluster.volumes().map(|volume| &volume.etcd).collect();
    for etcd in names {
        cluster.past_point(etcd, &hours_ago(age)).await;
    }
}

pub(super) async fn put_disks(
    account: &LocalAccount,
    disk: fn(&SimulatedSnapshot) -> SparseBlocks,
) {
    for snapshot in snapshots(account).await {
        account.put_disk(&snapshot.id, &disk(&snapshot)).await;
    }
}

/// Runs `backup` for the slot `age` hours before the start of the test.
pub(super) async fn back_up(account: &LocalAccount, age: i64) {
    let backup = function_in(account, TestFunction::named("backup"));
    let backup = backup.start().await;
    let event = events::scheduled(&hours_ago(age));
    backup.invoke(event).await.unwrap();
}

/// Sends `event` to a `copy` function in `standby`.
pub(super) async fn run_copy(source: &LocalAccount, standby: &LocalAccount, event: Value) {
    let copy = function_in(standby, TestFunction::named("copy"));
    let copy = copy.env("COPY_FROM_REGION", source.region()).start().await;
    copy.invoke(event).await.unwrap();
}

/// Seeds points `age` hours ago, and copies them an hour later.
pub(super) async fn seed_copies(
    cluster: &KopsCluster<'_>,
    source: &LocalAccount,
    standby: &LocalAccount,
    age: i64,
) {
    seed_points(cluster, age).await;
    source.freeze_clock(&hours_ago(age - 1)).await;
    run_copy(source, standby, json!({})).await;
    source.reset_clock().await;
}

/// Gives each completed snapshot without a verdict an `ok` one, after `writes` further writes. The
/// logs of three members differ enough to need two stages.
pub(super) async fn mark_verified(account: &LocalAccount, writes: u64) {
    for snapshot in snapshots(account).await {
        if snapshot.state != "completed" || snapshot.tags.contains_key(VERIFIED) {
            continue;
        }
        let member = member_of(&snapshot);
        let (last, commit) = match member {
            "a" => (writes + 584, writes + 584),
            "b" => (writes + 528, writes + 524),
            _ => (writes + 648, writes + 645),
        };
        let verdict = format!(
            "ok at={} revision={last} index={last} term=2 last=2.{last} commit={commit} \
             cluster=c1 member={member}1",
            clock::now().strftime("%Y-%m-%dT%H:%M:%SZ")
        );
        let tag = tags::from_pairs([(VERIFIED, verdict.as_str())]);
        account.tag(&snapshot.id, &tag).await;
    }
}

/// Creates a cluster in `source`, with one verified point and its verified copy in `standby`.
pub(crate) async fn seed_standby<'a>(
    source: &'a LocalAccount,
    standby: &LocalAccount,
    cluster: KopsClusterBuilder,
) -> KopsCluster<'a> {
    let cluster = create_cluster(source, cluster, 24).await;
    seed_copies(&cluster, source, standby, POINT_AGE).await;
    mark_verified(source, 0).await;
    mark_verified(standby, 0).await;
    cluster
}

/// Makes every later call to the region hang, and clears the call log.
pub(super) async fn lose_region(account: &LocalAccount) {
    let calls = account.on_next("*").in_region(account.region()).always();
    calls.delay_request(Duration::from_hours(1)).await;
    account.clear_calls().await;
}

pub(super) async fn assert_not_called(account: &LocalAccount) {
    for call in account.all_calls().await {
        assert_ne!(call.region, account.region(), "{call:?}");
    }
}

/// Returns the volumes that the nodes would mount, by etcd cluster and member.
pub(super) async fn live_volumes(
    account: &LocalAccount,
) -> BTreeMap<(&'static str, String), SimulatedVolume> {
    let mut live = BTreeMap::new();
    for volume in account.volumes().await {
        for etcd in ETCD_CLUSTERS {
            if let Some(members) = volume.tags.get(&format!("k8s.io/etcd/{etcd}"))
                && volume.zone.starts_with(account.region())
            {
                let duplicate = live.insert((etcd, members[..1].to_owned()), volume.clone());
                assert_eq!(duplicate, None, "a member should have only one volume");
            }
        }
    }
    live
}

/// Returns the snapshots from which an etcd cluster's live volumes were restored.
pub(super) async fn restored_snapshots(
    account: &LocalAccount,
    etcd: &str,
) -> Vec<SimulatedSnapshot> {
    let mut restored = Vec::new();
    for ((name, member), volume) in live_volumes(account).await {
        if let Some(id) = volume.snapshot.filter(|_| name == etcd) {
            let snapshot = account.snapshot(&id).await.unwrap();
            assert_eq!(etcd_of(&snapshot), etcd);
            assert_eq!(member_of(&snapshot), member);
            restored.push(snapshot);
        }
    }
    restored
}

/// Asserts that all three members of both etcd clusters were restored from `source`'s point of
/// `age` hours ago, and that each member has its own zone for both of its volumes.
pub(super) async fn assert_restored_from(account: &LocalAccount, source: &str, age: i64) {
    for etcd in ETCD_CLUSTERS {
        let restored = restored_snapshots(account, etcd).await;
        assert_eq!(restored.len(), 3, "{etcd}");
        for copy in restored {
            assert_eq!(copy.tags.get(COPIED_FROM).map(String::as_str), Some(source));
            assert_eq!(point_of(&copy), hours_ago(age));
        }
    }
    let live = live_volumes(account).await;
    let zones: BTreeSet<&String> = live.values().map(|volume| &volume.zone).collect();
    assert_eq!(zones.len(), 3, "{live:#?}");
    for ((_, member), volume) in &live {
        assert_eq!(volume.zone, live[&("main", member.clone())].zone);
    }
}

/// Deletes the live volumes.
pub(super) async fn destroy_volumes(account: &LocalAccount) {
    for volume in live_volumes(account).await.into_values() {
        if volume.instance.is_some() {
            account.detach(&volume.id).await;
        }
        account.delete_volume(&volume.id).await;
    }
}

pub(super) fn main_event(fields: Value) -> Value {
    events::for_etcd_cluster(CLUSTER, "main", fields)
}

/// Returns the events in a message that have a `source_region`, by that region.
pub(super) fn events_by_source(message: &str) -> BTreeMap<String, Value> {
    let parse = |start: usize| {
        let mut values = serde_json::Deserializer::from_str(&message[start..]).into_iter::<Value>();
        let event = values.next()?.ok()?;
        let region = event["source_region"].as_str()?.to_owned();
        Some((region, event))
    };
    let starts = message.match_indices('{');
    starts.filter_map(|(start, _)| parse(start)).collect()
}

/// Returns the message of the response's refusal of type `kind`.
#[track_caller]
pub(super) fn refusal_message<'a>(response: &'a Value, kind: &str) -> &'a str {
    let mut refusals = response["refusals"].as_array().into_iter().flatten();
    let refusal = refusals.find(|refusal| refusal["type"] == kind);
    let message = refusal.and_then(|refusal| refusal["message"].as_str());
    message.unwrap_or_else(|| panic!("the response should have a {kind} refusal: {response:#}"))
}

fn summary(response: &Value) -> &str {
    response["summary"].as_str().unwrap()
}

/// Returns the key of the event that the summary names for a manual restore, and its function.
fn named_event(response: &Value) -> Option<[&str; 2]> {
    static PHRASE: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"the event under `(\w+)` to the `(\w+)` function").unwrap());
    PHRASE
        .captures_iter(summary(response))
        .map(|phrase| phrase.extract::<2>().1)
        .find(|[_, function]| *function != "recover")
}

/// An operator who sends only the events that the summaries name.
pub(super) struct Operator<'a> {
    account: &'a LocalAccount,
    pub plan: RunningFunction,
    pub verify: RunningFunction,
    pub restore: RunningFunction,
}

impl<'a> Operator<'a> {
    pub(super) async fn start(account: &'a LocalAccount) -> Self {
        let start = |function: TestFunction| function_in(account, function).start();
        Self {
            account,
            plan: start(TestFunction::plan()).await,
            verify: start(TestFunction::named("verify")).await,
            restore: start(TestFunction::named("restore")).await,
        }
    }

    pub(super) async fn send(&self, function: &str, event: &Value) -> Value {
        let running = match function {
            "plan" => &self.plan,
            "verify" => &self.verify,
            "restore" => &self.restore,
            _ => panic!("a manual restore should not need the {function} function"),
        };
        let result = running.invoke(event.clone()).await;
        result.unwrap_or_else(|error| panic!("{function} {event}: {error}"))
    }

    /// Sends `first` to `plan`, and follows the summaries without changing a volume. Returns the
    /// last response.
    pub(super) async fn follow_to_plan(&self, first: Value) -> Value {
        let mut response = self.send("plan", &first).await;
        for _ in 0..MAX_INVOCATIONS {
            let next = named_event(&response).filter(|[_, function]| *function != "restore");
            let Some([key, function]) = next else {
                return response;
            };
            response = self.send(function, &response[key]).await;
        }
        panic!("the chain of suggested events should end: {response:#}")
    }

    /// Sends `first` to `plan`, and follows the summaries to the end. Returns all responses.
    pub(super) async fn follow(&self, first: Value) -> Vec<Value> {
        let attach_volumes = async || {
            let live = live_volumes(self.account).await;
            let detached = live.values().filter(|volume| volume.instance.is_none());
            let ids: Vec<&str> = detached.map(|volume| volume.id.as_str()).collect();
            self.account.attach_backdated(&ids, 90).await;
        };
        self.follow_with_nodes(first, attach_volumes).await
    }

    /// Like [`follow`](Self::follow). Calls `start_nodes` when a summary asks for running nodes,
    /// and at the end.
    pub(super) async fn follow_with_nodes(
        &self,
        first: Value,
        start_nodes: impl AsyncFn(),
    ) -> Vec<Value> {
        let mut responses = vec![self.send("plan", &first).await];
        for _ in 0..MAX_INVOCATIONS {
            let response = responses.last().unwrap();
            let next = named_event(response);
            let needs_nodes = ["to start the nodes", "until the nodes are running"]
                .iter()
                .any(|phrase| summary(response).contains(phrase));
            if needs_nodes || next.is_none_or(|[key, _]| key == "then") {
                self.assert_first_stages_done(&responses).await;
                start_nodes().await;
            }
            let Some([key, function]) = next else {
                return responses;
            };
            let answer = self.send(function, &response[key]).await;
            responses.push(answer);
        }
        let summaries: Vec<&str> = responses.iter().map(summary).collect();
        panic!("the chain of suggested events should end: {summaries:#?}")
    }

    async fn assert_first_stages_done(&self, responses: &[Value]) {
        let summaries: Vec<&str> = responses.iter().map(summary).collect();
        let all = snapshots(self.account).await;
        let names: BTreeSet<&str> = all.iter().map(etcd_of).collect();
        for etcd in names {
            assert!(
                !restored_snapshots(self.account, etcd).await.is_empty(),
                "{etcd} should be restored before any node starts: {summaries:#?}"
            );
        }
    }
}
