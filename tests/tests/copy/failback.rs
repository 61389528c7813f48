//! Restores in the original region, which has its own stale points and copies from the standby.

use std::time::Duration;

use scenarios::clock;
use scenarios::contract::has_warning;

use super::regions::{
    Operator, assert_restored_from, back_up, destroy_volumes, events_by_source, live_volumes,
    main_event, mark_verified, refusal_message, run_copy, seed_points, seed_standby,
};
use super::*;
use crate::backup::hours_ago;
use crate::recover::start_backed_up_cluster;

/// Waits for the slot `hour` hours after the start of the test. Then backs up `source`, which has
/// had further writes, and copies that point.
async fn back_up_and_copy(source: &LocalAccount, standby: &LocalAccount, hour: u32) {
    clock::skip(Duration::from_hours(1));
    back_up(source, -i64::from(hour)).await;
    run_copy(source, standby, json!({})).await;
    for account in [source, standby] {
        mark_verified(account, 1000 * u64::from(hour)).await;
    }
}

/// Fails over, and copies the standby's point of hour 1 back. The original region goes on taking
/// snapshots of its stale volumes, so it has the newest point, of hour 2.
async fn fail_over_and_copy_back(original: &LocalAccount, standby: &LocalAccount) {
    let stale = seed_standby(original, standby, KopsCluster::builder(CLUSTER)).await;
    Operator::start(standby).await.follow(json!({})).await;
    back_up_and_copy(standby, original, 1).await;
    clock::skip(Duration::from_hours(1));
    for age in [-1, -2] {
        seed_points(&stale, age).await;
    }
    mark_verified(original, 0).await;
}

/// Asserts that a plan either cannot be applied, or uses the copies from `source`.
#[track_caller]
fn assert_no_local_apply(plan: &Value, source: &str) {
    assert!(
        plan["apply"].is_null() || plan["apply"]["source_region"] == source,
        "{plan:#}"
    );
}

#[tokio::test]
async fn failback_asks_which_history_and_restores_standby_writes() {
    let original = LocalAws::account();
    let standby = original.in_region(STANDBY_REGION);
    fail_over_and_copy_back(&original, &standby).await;
    let operator = Operator::start(&original).await;
    let latest = main_event(json!({"replace": true}));

    let asked = operator.send("plan", &latest).await;

    assert_eq!(asked.get("apply"), None, "{asked:#}");
    let choices = events_by_source(refusal_message(&asked, "AmbiguousHistory"));
    assert!(choices.keys().eq([REGION, STANDBY_REGION]), "{asked:#}");
    let local = operator.follow_to_plan(choices[REGION].clone()).await;
    assert!(local["apply"].is_object(), "{local:#}");
    assert_eq!(local["recovery_point"], hours_ago(-2));
    assert_eq!(local.get("source_region"), None);
    let named = main_event(json!({"replace": true, "recovery_point": hours_ago(-2)}));
    let warned = operator.send("plan", &named).await;
    assert!(warned["apply"].is_object(), "{warned:#}");
    assert!(has_warning(&warned, "OtherHistory", &[]), "{warned:#}");

    let from_standby = main_event(json!({"source_region": STANDBY_REGION}));
    operator.follow(from_standby).await;
    assert_restored_from(&original, STANDBY_REGION, -1).await;

    // Now the standby's own points are the stale ones.
    back_up_and_copy(&original, &standby, 3).await;
    destroy_volumes(&standby).await;
    let operator = Operator::start(&standby).await;
    for first in [json!({}), latest] {
        assert_no_local_apply(&operator.follow_to_plan(first).await, REGION);
    }
}

#[tokio::test]
async fn failback_without_volumes_never_suggests_stale_point() {
    let original = LocalAws::account();
    let standby = original.in_region(STANDBY_REGION);
    fail_over_and_copy_back(&original, &standby).await;
    destroy_volumes(&original).await;
    let operator = Operator::start(&original).await;

    for first in [json!({}), json!({"cluster": CLUSTER})] {
        assert_no_local_apply(&operator.follow_to_plan(first).await, STANDBY_REGION);
    }

    let from_standby = main_event(json!({"source_region": STANDBY_REGION}));
    operator.follow(from_standby).await;
    assert_restored_from(&original, STANDBY_REGION, -1).await;
}

#[tokio::test]
async fn recover_warns_if_copies_hold_another_history() {
    let original = LocalAws::account();
    let standby = original.in_region(STANDBY_REGION);
    let (_plane, shell) = start_backed_up_cluster(&original, &["main"]).await;
    shell.run_json("verify --etcd-cluster main").await;
    let alone = shell.run_json("recover --replace --dry-run").await;
    assert!(!has_warning(&alone, "OtherHistory", &[]), "{alone:#}");
    let cluster = KopsCluster::builder(CLUSTER)
        .zones(["eu-west-1a", "eu-west-1b", "eu-west-1c"])
        .etcd(["main"]);
    seed_standby(&standby, &original, cluster).await;

    let warned = shell.run_json("recover --replace --dry-run").await;

    assert_eq!(warned["outcome"], "planned", "{warned:#}");
    assert!(has_warning(&warned, "OtherHistory", &[]), "{warned:#}");
    original.close().await;
}

#[tokio::test]
async fn failback_with_stopped_nodes_asks_and_then_leads_to_every_etcd_cluster() {
    let original = LocalAws::account();
    let standby = original.in_region(STANDBY_REGION);
    fail_over_and_copy_back(&original, &standby).await;
    for volume in live_volumes(&original).await.into_values() {
        if volume.instance.is_some() {
            original.detach(&volume.id).await;
        }
    }
    let operator = Operator::start(&original).await;

    let asked = operator.follow_to_plan(json!({})).await;
    let choices = events_by_source(refusal_message(&asked, "AmbiguousHistory"));
    let plan = operator
        .follow_to_plan(choices[STANDBY_REGION].clone())
        .await;

    let events = &plan["apply"]["also"][0];
    assert_eq!(events["etcd_cluster"], "events", "{plan:#}");
    assert_eq!(events["source_region"], STANDBY_REGION);
}

#[tokio::test]
async fn choice_for_events_does_not_decide_for_main_if_its_source_was_wiped() {
    let original = LocalAws::account();
    let standby = original.in_region(STANDBY_REGION);
    fail_over_and_copy_back(&original, &standby).await;
    clock::skip(Duration::from_hours(1));
    back_up(&standby, -3).await;
    run_copy(&standby, &original, json!({"etcd_cluster": "main"})).await;
    // The new copy has a lower revision than the one before it.
    mark_verified(&original, 0).await;
    destroy_volumes(&original).await;
    let operator = Operator::start(&original).await;
    let from_standby = json!({"source_region": STANDBY_REGION});
    let events = events::for_etcd_cluster(CLUSTER, "events", from_standby);
    let events = operator.follow_to_plan(events).await;

    let applied = operator.send("restore", &events["apply"]).await;

    for first in [applied["plan"].clone(), json!({})] {
        let main = operator.follow_to_plan(first).await;
        assert_eq!(main["refusals"][0]["type"], "AmbiguousHistory", "{main:#}");
    }
}
