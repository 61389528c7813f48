//! `restore` and `plan`, as Lambda runs them: which calls they make, in which order, and what
//! survives failures, rivals and policies. The rules are tested in `core::restore::tests`.

mod apply;
mod bad_input;
mod cut;
mod cut_stages;
mod faults;
mod foreign;
mod kops_clusters;
mod looking;
mod new_volume;
mod policies;
mod refusals;
mod required_tags;
mod rivals;
mod runbook;
mod sets;
mod stages;
mod tells;
mod undo;
mod verdicts;
mod went_on;

use std::time::Duration;

use scenarios::contract::warns;
use scenarios::ledger::{Ledger, claims};
use scenarios::observed::Volume;
use scenarios::{Account, Function, FunctionError, Kops, LocalAws, RunningFunction, tags};
use serde_json::{Value, json};

const CLUSTER: &str = "k8s.example.com";
/// A past recovery point.
const POINT: &str = "2026-11-23T02:00:00Z";

const MEMBERS: [&str; 3] = ["a", "b", "c"];

/// A single master's cluster, with one point of etcd `main`.
async fn single(account: &Account) -> Kops<'_> {
    let cluster = Kops::cluster(CLUSTER).single_master().create(account).await;
    cluster.verified_point("main", POINT).await;
    cluster
}

/// Etcd `main` with three members, and one point of it.
async fn three(account: &Account) -> Kops<'_> {
    let cluster = Kops::cluster(CLUSTER).etcd(["main"]).create(account).await;
    cluster.verified_point("main", POINT).await;
    cluster
}

/// The same, but the members must start in stages: c and a, then b.
async fn three_in_stages(account: &Account) -> Kops<'_> {
    let cluster = Kops::cluster(CLUSTER).etcd(["main"]).create(account).await;
    cluster.past_point("main", POINT).that_needs_stages().await;
    cluster
}

/// The function with its defaults.
async fn restore(account: &Account) -> RunningFunction {
    Function::named("restore").account(account).start().await
}

/// An event about etcd `main`, with these fields.
fn main(fields: Value) -> Value {
    with(&json!({"cluster": CLUSTER, "etcd_cluster": "main"}), fields)
}

/// The event with these fields too.
fn with(event: &Value, fields: Value) -> Value {
    let mut event = event.clone();
    let Value::Object(fields) = fields else {
        panic!("no fields: {fields}")
    };
    event.as_object_mut().unwrap().extend(fields);
    event
}

/// Plans, and returns the event that applies the plan.
async fn planned(restore: &RunningFunction, event: Value) -> Value {
    let plan = restore
        .invoke(event.clone())
        .await
        .unwrap_or_else(|error| panic!("{event}: {error}"));
    assert_eq!(plan["outcome"], "planned");
    assert!(
        plan["apply"].is_object(),
        "{event} is refused: {}",
        plan["refusals"]
    );
    plan["apply"].clone()
}

/// Plans and applies.
async fn applied(restore: &RunningFunction, event: Value) -> Value {
    let apply = planned(restore, event).await;
    let result = restore
        .invoke(apply.clone())
        .await
        .unwrap_or_else(|error| panic!("{apply}: {error}"));
    assert_eq!(result["outcome"], "applied");
    result
}

/// Sends an event that finishes a restore, for example after a failure.
async fn finishes(restore: &RunningFunction, event: &Value) -> Value {
    let result = restore
        .invoke(event.clone())
        .await
        .unwrap_or_else(|error| panic!("{event}: {error}"));
    assert!(is_accepted(&result), "{result:#}");
    result
}

/// Sends an event whose restore is finished. It must find every step done, and write nothing.
async fn finds_all_done(account: &Account, restore: &RunningFunction, event: &Value) -> Value {
    account.forget_calls().await;
    let again = finishes(restore, event).await;
    assert!(
        steps(&again).iter().all(|step| step.ends_with("already")),
        "{again:#}"
    );
    assert!(account.writes().await.is_empty());
    again
}

/// Sends an event that must be refused with this type, and must change nothing. Returns the
/// message.
async fn refused(
    account: &Account,
    restore: &RunningFunction,
    event: &Value,
    kind: &str,
) -> String {
    account.forget_calls().await;
    let error = restore.invoke(event.clone()).await.unwrap_err();
    assert_eq!(error.error_type, kind, "{event}: {error}");
    assert!(account.writes().await.is_empty(), "{error}");
    error.error_message
}

/// The event that undoes the restore that made these volumes. It also names all retired volumes.
async fn undo_of(account: &Account, made: Value) -> Value {
    let volumes = account.volumes().await.into_iter();
    let old = volumes
        .filter(|volume| volume.tags.contains_key("etcd-backup/replaced-by"))
        .map(|volume| volume.id);
    main(json!({"mode": "undo", "volumes": made, "old_volumes": old.collect::<Vec<_>>()}))
}

/// Checks that these volumes are as before, to the last tag.
async fn check_as_before(account: &Account, before: &[Volume]) {
    let after = account.volumes().await;
    for old in before {
        assert!(
            after.contains(old),
            "{old:?} is {:?}",
            after.iter().find(|one| one.id == old.id)
        );
    }
}

/// Checks each moment since `before`: at most one volume belongs to a member, and old and new
/// members never meet.
async fn check_every_moment(account: &Account, before: &[Volume]) {
    for (moment, now) in Ledger::from(before).moments(&account.all_calls().await) {
        for member in MEMBERS {
            let claimants = now.claimants(CLUSTER, "main", member);
            assert!(
                claimants.len() <= 1,
                "{moment}: {claimants:?} claim {member}"
            );
        }
        assert!(
            !now.is_mixed(CLUSTER, "main", &MEMBERS),
            "{moment}: old and new side by side"
        );
    }
}

/// The volumes that protokube or etcd-manager would use for this member of `main`.
async fn claimants(account: &Account, member: &str) -> Vec<String> {
    let volumes = account.volumes().await;
    volumes
        .into_iter()
        .filter(|one| claims(&one.tags, CLUSTER, "main", member))
        .map(|one| one.id)
        .collect()
}

/// The types of a plan's refusals.
fn refusals(plan: &Value) -> Vec<&str> {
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

/// The steps of a result: name, member, state.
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

/// A field of every member of a result.
fn each<'a>(result: &'a Value, field: &str) -> Vec<&'a str> {
    result["members"]
        .as_array()
        .unwrap()
        .iter()
        .map(|member| text(&member[field]))
        .collect()
}

/// The new volumes of the members that start in this stage.
fn of_stage(result: &Value, stage: u64) -> Vec<&str> {
    let members = result["members"].as_array().unwrap().iter();
    members
        .filter(|member| member["stage"] == stage)
        .map(|member| text(&member["new_volume"]))
        .collect()
}

/// The new volume of the first member, as EC2 shows it.
async fn new_volume(account: &Account, result: &Value) -> Volume {
    account.volume(each(result, "new_volume")[0]).await.unwrap()
}

/// Whether one of a list's texts has all these words.
fn says(list: &Value, words: &[&str]) -> bool {
    let texts = list.as_array().unwrap().iter();
    texts.into_iter().any(|one| {
        words
            .iter()
            .all(|word| one.as_str().unwrap().contains(word))
    })
}
