//! End-to-end tests of the `restore` and `plan` Lambda functions: their calls and call order, and
//! their behavior under failures, concurrent restores and restrictive policies. The rules are
//! tested in `core::restore::tests`.

mod added_fields;
mod apply;
mod bad_input;
mod concurrency;
mod crashes;
mod dashboard;
mod diverged_members;
mod faults;
mod foreign;
mod joint;
mod kops_clusters;
mod locks_and_copies;
mod monitoring;
mod new_volume;
mod policies;
mod read_only;
mod refusals;
mod required_tags;
mod runbook;
mod snapshot_sets;
mod stage_crashes;
mod stages;
mod undo;
mod verdicts;
mod wipes;

use std::time::Duration;

use scenarios::contract::has_warning;
use scenarios::resources::SimulatedVolume;
use scenarios::tag_history::{VolumeTagState, claims};
use scenarios::{
    InvocationError, KopsCluster, LocalAccount, LocalAws, RunningFunction, TestFunction, tags,
};
use serde_json::{Value, json};

const CLUSTER: &str = "k8s.example.com";
/// A past recovery point.
const POINT: &str = "2026-11-23T02:00:00Z";

const MEMBERS: [&str; 3] = ["a", "b", "c"];

/// Creates a cluster with one control-plane node and one recovery point of `main`.
async fn single_member_cluster(account: &LocalAccount) -> KopsCluster<'_> {
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .create(account)
        .await;
    cluster.verified_point("main", POINT).await;
    cluster
}

/// Creates a three-member `main` etcd cluster with one recovery point.
async fn three_member_cluster(account: &LocalAccount) -> KopsCluster<'_> {
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(account)
        .await;
    cluster.verified_point("main", POINT).await;
    cluster
}

/// Creates a three-member cluster whose recovery point must be restored in two stages: `c` and `a`,
/// then `b`.
async fn two_stage_cluster(account: &LocalAccount) -> KopsCluster<'_> {
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(account)
        .await;
    cluster.past_point("main", POINT).with_staged_start().await;
    cluster
}

/// Starts the `restore` function with default settings.
async fn start_restore(account: &LocalAccount) -> RunningFunction {
    TestFunction::named("restore")
        .account(account)
        .start()
        .await
}

/// Builds an event for the `main` etcd cluster with the given extra fields.
fn main_event(fields: Value) -> Value {
    with_fields(&json!({"cluster": CLUSTER, "etcd_cluster": "main"}), fields)
}

/// Returns a copy of `event` with `fields` merged in.
fn with_fields(event: &Value, fields: Value) -> Value {
    let mut event = event.clone();
    let Value::Object(fields) = fields else {
        panic!("the fields should be a JSON object: {fields}")
    };
    event.as_object_mut().unwrap().extend(fields);
    event
}

/// Plans, and returns the event that applies the plan.
async fn plan_restore(restore: &RunningFunction, event: Value) -> Value {
    let plan = restore
        .invoke(event.clone())
        .await
        .unwrap_or_else(|error| panic!("{event}: {error}"));
    assert_eq!(plan["outcome"], "planned");
    assert!(
        plan["apply"].is_object(),
        "the plan for {event} should have an `apply` event: {}",
        plan["refusals"]
    );
    plan["apply"].clone()
}

/// Plans a restore, applies it and returns the response.
async fn plan_and_apply(restore: &RunningFunction, event: Value) -> Value {
    let apply = plan_restore(restore, event).await;
    let result = restore
        .invoke(apply.clone())
        .await
        .unwrap_or_else(|error| panic!("{apply}: {error}"));
    assert_eq!(result["outcome"], "applied");
    result
}

/// Sends an event that finishes a restore, for example after a failure.
async fn finish_restore(restore: &RunningFunction, event: &Value) -> Value {
    let result = restore
        .invoke(event.clone())
        .await
        .unwrap_or_else(|error| panic!("{event}: {error}"));
    assert!(is_accepted(&result), "{result:#}");
    result
}

/// Resends the event of a finished restore, and asserts that every step is already done and nothing
/// is written.
async fn assert_already_applied(
    account: &LocalAccount,
    restore: &RunningFunction,
    event: &Value,
) -> Value {
    account.clear_calls().await;
    let again = finish_restore(restore, event).await;
    assert!(
        steps(&again).iter().all(|step| step.ends_with("already")),
        "{again:#}"
    );
    assert!(account.writes().await.is_empty());
    again
}

/// Asserts that `event` is refused with error type `kind` and changes nothing. Returns the error
/// message.
async fn assert_refused(
    account: &LocalAccount,
    restore: &RunningFunction,
    event: &Value,
    kind: &str,
) -> String {
    account.clear_calls().await;
    let error = restore.invoke(event.clone()).await.unwrap_err();
    assert_eq!(error.error_type, kind, "{event}: {error}");
    assert!(account.writes().await.is_empty(), "{error}");
    error.error_message
}

/// Builds the event that undoes the restore that created the given volumes. The event also lists
/// all retired volumes.
async fn undo_event(account: &LocalAccount, created: Value) -> Value {
    let volumes = account.volumes().await.into_iter();
    let old = volumes
        .filter(|volume| volume.tags.contains_key("etcd-backup/replaced-by"))
        .map(|volume| volume.id);
    main_event(json!({"mode": "undo", "volumes": created, "old_volumes": old.collect::<Vec<_>>()}))
}

/// Asserts that the volumes in `before` are unchanged, including all tags.
async fn assert_volumes_unchanged(account: &LocalAccount, before: &[SimulatedVolume]) {
    let after = account.volumes().await;
    for old in before {
        assert!(
            after.contains(old),
            "{old:?} should be unchanged, but is {:?}",
            after.iter().find(|volume| volume.id == old.id)
        );
    }
}

/// Replays the call log from the state `before`. Asserts that no member is ever claimed by two
/// volumes, and that old and new volumes are never live together.
async fn assert_safe_after_each_call(account: &LocalAccount, before: &[SimulatedVolume]) {
    for (step, ledger) in VolumeTagState::from_volumes(before).replay(&account.all_calls().await) {
        for member in MEMBERS {
            let claimants = ledger.claimants(CLUSTER, "main", member);
            assert!(
                claimants.len() <= 1,
                "{step}: at most one volume should claim member {member}: {claimants:?}"
            );
        }
        assert!(
            !ledger.is_mixed(CLUSTER, "main", &MEMBERS),
            "{step}: old and new volumes should not have member tags at the same time"
        );
    }
}

/// The volumes that protokube or etcd-manager would use for this member of `main`.
async fn claimants(account: &LocalAccount, member: &str) -> Vec<String> {
    let volumes = account.volumes().await;
    volumes
        .into_iter()
        .filter(|volume| claims(&volume.tags, CLUSTER, "main", member))
        .map(|volume| volume.id)
        .collect()
}

/// The types of a plan's refusals.
fn refusal_types(plan: &Value) -> Vec<&str> {
    plan["refusals"]
        .as_array()
        .into_iter()
        .flatten()
        .map(|refusal| refusal["type"].as_str().unwrap())
        .collect()
}

fn is_accepted(result: &Value) -> bool {
    result["acceptance"] == json!({"protokube": "ok", "etcd_manager": "ok", "kops": "ok"})
}

/// Formats each step of a result as its name, member and state.
fn steps(result: &Value) -> Vec<String> {
    let steps = result["steps"].as_array().unwrap().iter();
    steps
        .map(|step| {
            format!(
                "{} {} {}",
                text(&step["step"]),
                text(&step["member"]),
                text(&step["state"])
            )
        })
        .collect()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or("-")
}

/// Returns the value of `field` for each member in a result.
fn member_values<'a>(result: &'a Value, field: &str) -> Vec<&'a str> {
    result["members"]
        .as_array()
        .unwrap()
        .iter()
        .map(|member| text(&member[field]))
        .collect()
}

/// The new volumes of the members that start in this stage.
fn stage_volumes(result: &Value, stage: u64) -> Vec<&str> {
    let members = result["members"].as_array().unwrap().iter();
    members
        .filter(|member| member["stage"] == stage)
        .map(|member| text(&member["new_volume"]))
        .collect()
}

/// The new volume of the first member, as EC2 shows it.
async fn new_volume(account: &LocalAccount, result: &Value) -> SimulatedVolume {
    account
        .volume(member_values(result, "new_volume")[0])
        .await
        .unwrap()
}

/// Returns whether any string in `list` contains all the given substrings.
fn any_contains_all(list: &Value, needles: &[&str]) -> bool {
    let texts = list.as_array().unwrap().iter();
    texts.into_iter().any(|item| {
        needles
            .iter()
            .all(|needle| item.as_str().unwrap().contains(needle))
    })
}
