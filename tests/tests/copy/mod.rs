//! End-to-end tests of a standby region: the `copy` function, and what the other functions do with
//! its copies.

mod bad_input;
mod blank_volumes;
mod effectively_once;
mod encryption;
mod failback;
mod failover;
mod failures;
mod main_job;
mod prune;
mod quota;
mod real_etcd;
pub(crate) mod regions;
mod released;
mod source_region;
mod standby;
mod tagging;

use std::collections::BTreeMap;

use scenarios::cli::TestShell;
use scenarios::resources::SimulatedSnapshot;
use scenarios::{
    InvocationError, KopsCluster, LocalAccount, LocalAws, REGION, RunningFunction, STANDBY_REGION,
    TestFunction, events,
};
use serde_json::{Value, json};

use crate::etcds::{CLUSTER, POINT};

/// The time of the first run after [`POINT`].
pub(crate) const FIRST_RUN: &str = "2026-11-23T02:15:00Z";
const SECOND_RUN: &str = "2026-11-23T02:30:00Z";
const THREE_HOURS_LATER: &str = "2026-11-23T05:00:00Z";
/// When the clusters were created.
const CREATED: &str = "2026-11-22T00:00:00Z";
const KEEP_ONE: (&str, &str) = ("COPY_RETENTION", "keep-last=1");
const NO_VERIFY: (&str, &str) = ("VERIFY", "off");
const COPIED_FROM: &str = "etcd-backup/copied-from";
const VERIFIED: &str = "etcd-backup/verified";

/// Configures a function of the standby region's stack.
pub(crate) fn standby_function(name: &str, account: &LocalAccount) -> TestFunction {
    TestFunction::named(name).in_standby().account(account)
}

/// Starts the `copy` function with default settings.
pub(crate) async fn start_copy(account: &LocalAccount) -> RunningFunction {
    start_copy_with(account, &[]).await
}

/// Starts the `copy` function with these environment variables.
pub(crate) async fn start_copy_with(
    account: &LocalAccount,
    variables: &[(&str, &str)],
) -> RunningFunction {
    let mut function = standby_function("copy", account);
    for (name, value) in variables {
        function = function.env(name, value);
    }
    function.start().await
}

/// Creates a shell whose region is the standby.
pub(crate) fn standby_shell(account: &LocalAccount) -> TestShell {
    TestShell::new(account).env("AWS_REGION", STANDBY_REGION)
}

/// Freezes EC2's clock at `time`, and sends the scheduled event for that time.
pub(crate) async fn run_at(
    account: &LocalAccount,
    function: &RunningFunction,
    time: &str,
) -> Result<Value, InvocationError> {
    account.freeze_clock(time).await;
    function.invoke(events::scheduled(time)).await
}

/// Returns all snapshots in the standby region, sorted by start time.
pub(crate) async fn standby_snapshots(account: &LocalAccount) -> Vec<SimulatedSnapshot> {
    snapshots_in(account, STANDBY_REGION).await
}

async fn snapshots_in(account: &LocalAccount, region: &str) -> Vec<SimulatedSnapshot> {
    let mut snapshots = account.snapshots().await;
    snapshots.retain(|snapshot| snapshot.region == region);
    snapshots
}

/// Returns the ID of the snapshot that a scheduled copy was made from.
pub(crate) fn original_of(copy: &SimulatedSnapshot) -> Option<&str> {
    let prefix = format!("etcd-volume-backup copy={}/{REGION}/", copy.owner);
    let (original, _) = copy.description.strip_prefix(&prefix)?.split_once(' ')?;
    Some(original)
}

/// Asserts that the scheduled copies are exactly one completed copy of each of `originals`.
async fn assert_copied_once<'a>(
    account: &LocalAccount,
    originals: impl IntoIterator<Item = &'a String>,
) {
    let snapshots = standby_snapshots(account).await;
    let mut found: Vec<(&str, &str)> = snapshots
        .iter()
        .filter_map(|copy| Some((original_of(copy)?, copy.state.as_str())))
        .collect();
    let mut expected: Vec<(&str, &str)> = originals
        .into_iter()
        .map(|original| (original.as_str(), "completed"))
        .collect();
    found.sort_unstable();
    expected.sort_unstable();
    assert_eq!(found, expected);
}

/// Creates a three-member `main` in the source region, with a recovery point that has no blocks.
/// Returns the cluster and the snapshot IDs by member.
async fn seed_source(account: &LocalAccount) -> (KopsCluster<'_>, BTreeMap<String, String>) {
    let cluster = create_source(account).await;
    let originals = cluster.past_point("main", POINT).await;
    (cluster, originals)
}

async fn create_source(account: &LocalAccount) -> KopsCluster<'_> {
    account.freeze_clock(CREATED).await;
    KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(account)
        .await
}

/// Copies two recovery points, and adds a third one that is due. With [`KEEP_ONE`], the next run
/// both copies and prunes. Returns the third point's snapshot IDs by member.
async fn seed_copies_and_due_point(account: &LocalAccount) -> BTreeMap<String, String> {
    let cluster = create_source(account).await;
    let copy = start_copy(account).await;
    for hour in ["2026-11-22T14", "2026-11-22T20"] {
        cluster.past_point("main", &format!("{hour}:00:00Z")).await;
        let time = format!("{hour}:15:00Z");
        run_at(account, &copy, &time).await.unwrap();
    }
    cluster.past_point("main", POINT).await
}

/// Creates a cluster with the source's name in the standby region, with four hourly recovery
/// points. Returns their snapshot IDs.
async fn seed_local_points(account: &LocalAccount) -> Vec<String> {
    account.freeze_clock(CREATED).await;
    let standby = account.in_region(STANDBY_REGION);
    let cluster = KopsCluster::builder(CLUSTER)
        .zones(["eu-west-1a"])
        .etcd(["main"])
        .create(&standby)
        .await;
    cluster.seed_hourly_points("main", POINT, 4).await;
    let mut snapshots = standby_snapshots(account).await;
    snapshots.retain(|snapshot| snapshot.volume == cluster.volume("main", "a"));
    snapshots.into_iter().map(|snapshot| snapshot.id).collect()
}

/// Asserts that the last `CopyAge` is that of [`POINT`] at [`THREE_HOURS_LATER`].
#[track_caller]
fn assert_copy_age_is_three_hours(copy: &RunningFunction) {
    let ages = copy.metric("CopyAge", &[]);
    // The point's snapshots started two seconds after its slot.
    let is_expected = |age: &f64| (10_798.0..=10_800.0).contains(age);
    assert!(ages.last().is_some_and(is_expected), "{ages:?}");
}

/// Returns the sorted actions that a run reports for its copies.
fn actions(result: &Value) -> Vec<&str> {
    let copies = result["copies"].as_array().unwrap();
    let mut actions: Vec<&str> = copies
        .iter()
        .map(|copy| copy["action"].as_str().unwrap())
        .collect();
    actions.sort_unstable();
    actions
}

/// Asserts that a run failed with `CopyIncomplete`, and returns its error.
#[track_caller]
fn expect_incomplete(run: Result<Value, InvocationError>) -> InvocationError {
    let error = run.unwrap_err();
    assert_eq!(error.error_type, "CopyIncomplete", "{error}");
    error
}
