//! The events that a plan suggests are safe to send.

use regex_lite::Regex;
use scenarios::contract::has_warning;
use scenarios::{DiskFixture, LocalAws, REGION, events};
use serde_json::json;

use super::operator::{Invocation, summary};
use super::*;
use crate::recover::ALL_MEMBERS;

fn latest_point_event() -> Value {
    events::for_etcd_cluster(CLUSTER, "main", json!({}))
}

#[tokio::test]
async fn policy_check_event_changes_nothing() {
    let account = LocalAws::account();
    cluster_with_lost_members(&account, &ALL_MEMBERS).await;
    let LambdaConsole { plan, restore, .. } = LambdaConsole::start(&account).await;
    plan.invoke(latest_point_event()).await.unwrap();

    account.clear_calls().await;
    let checked = restore.invoke(copy_event(&plan, "plan")).await.unwrap();
    assert_eq!(checked["outcome"], "planned");
    let calls = account.all_calls().await;
    assert!(
        calls
            .iter()
            .any(|call| call.param("DryRun") == Some("true"))
    );
    assert!(account.writes().await.is_empty());
}

#[tokio::test]
async fn aws_commands_name_the_region_once() {
    let account = LocalAws::account();
    let cluster = cluster_with_lost_members(&account, &[]).await;
    cluster.attach("main", "a").await;
    let plan = TestFunction::plan()
        .with_deployed_name("plan")
        .account(&account)
        .start()
        .await;
    let mut event = json!({"cluster": CLUSTER, "replace": true});
    let response = plan.invoke(event.clone()).await.unwrap();
    event["widgetContext"] = json!({});
    let view = plan.invoke(event).await.unwrap();

    let command = Regex::new("[`>]aws [^`<]+").unwrap();
    for shown in [response["next_steps"].to_string(), view.to_string()] {
        assert!(command.is_match(&shown), "{shown}");
        for found in command.find_iter(&shown) {
            let (_, region) = found.as_str().split_once(" --region ").unwrap_or_default();
            assert_eq!(region, REGION, "{}", found.as_str());
        }
    }
}

#[tokio::test]
async fn plan_warns_before_retiring_survivor() {
    for (lost, is_warned) in [(1, false), (2, true), (3, false)] {
        let account = LocalAws::account();
        cluster_with_lost_members(&account, &ALL_MEMBERS[..lost]).await;
        let plan = TestFunction::plan()
            .with_deployed_name("plan")
            .account(&account)
            .start()
            .await;
        let replace = events::for_etcd_cluster(CLUSTER, "main", json!({"replace": true}));
        let first = plan.invoke(latest_point_event()).await.unwrap();
        let ready = plan.invoke(replace.clone()).await.unwrap();
        assert!(ready["apply"].is_object(), "{ready}");
        assert_eq!(first["recover"].is_object(), is_warned, "{first}");
        assert_eq!(has_warning(&ready, "WritesLost", &[]), is_warned, "{ready}");
        assert_eq!(summary(&ready).contains("`recover`"), is_warned, "{ready}");
        let mut widget_event = replace;
        widget_event["widgetContext"] = json!({});
        let view = plan.invoke(widget_event).await.unwrap();
        let (before_button, _) = view
            .as_str()
            .unwrap()
            .split_once("Apply this plan")
            .unwrap();
        assert_eq!(before_button.contains("etcd-backup recover"), is_warned);
    }
}

/// Seeds an unverified recovery point with the contents that `disk` returns for each member.
async fn seed_unverified_point(
    account: &LocalAccount,
    cluster: &KopsCluster<'_>,
    slot: &str,
    disk: fn(&str) -> DiskFixture,
) {
    for (member, snapshot) in cluster.past_point("main", slot).await {
        account.put_disk(&snapshot, &disk(&member).blocks).await;
    }
}

fn default_disk(member: &str) -> DiskFixture {
    DiskFixture::for_member(member)
}

/// Follows the suggested events, starting from `response`, and returns the first plan whose summary
/// says to apply it.
async fn follow_suggestions(console: &LambdaConsole, mut response: Value) -> Value {
    for _ in 0..8 {
        let next = Invocation::named_in(&response)
            .unwrap_or_else(|| panic!("the summary should name an event: {}", summary(&response)));
        let function = match next.function.as_str() {
            "plan" => &console.plan,
            "verify" => &console.verify,
            _ => return response,
        };
        response = function.invoke(next.event).await.unwrap();
    }
    panic!("the suggested events should not form a loop: {response}")
}

#[tokio::test]
async fn suggestions_skip_points_of_blank_replacement_cluster() {
    let account = LocalAws::account();
    let console = LambdaConsole::start(&account).await;
    let mut cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    seed_unverified_point(&account, &cluster, &hours_ago(2), default_disk).await;
    console.verify.invoke(latest_point_event()).await.unwrap();
    for member in ALL_MEMBERS {
        cluster.replace("main", member).await;
    }
    let other_cluster_disk = |member: &str| DiskFixture::from_set("3.5-close-0", member);
    seed_unverified_point(&account, &cluster, &hours_ago(0), other_cluster_disk).await;

    for (function, event) in [
        (&console.verify, latest_point_event()),
        (&console.plan, latest_point_event()),
        (&console.plan, json!({})),
    ] {
        let ready = follow_suggestions(&console, function.invoke(event).await.unwrap()).await;
        assert_eq!(ready["recovery_point"], hours_ago(2));
    }
}

#[tokio::test]
async fn corrupt_point_suggests_previous_unverified_point() {
    let account = LocalAws::account();
    let console = LambdaConsole::start(&account).await;
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    seed_unverified_point(&account, &cluster, &hours_ago(1), default_disk).await;
    cluster.past_point("main", &hours_ago(0)).await;

    let corrupt = console.verify.invoke(latest_point_event()).await.unwrap();
    assert_eq!(corrupt["members"][0]["verdict"], "corrupt");
    let ready = follow_suggestions(&console, corrupt).await;
    assert_eq!(ready["recovery_point"], hours_ago(1));
}

#[tokio::test]
async fn new_plan_suggests_pending_second_stage() {
    let account = LocalAws::account();
    cluster_with_lost_members(&account, &ALL_MEMBERS).await;
    let LambdaConsole { plan, restore, .. } = LambdaConsole::start(&account).await;
    plan.invoke(latest_point_event()).await.unwrap();
    restore.invoke(copy_event(&plan, "apply")).await.unwrap();
    start_nodes(&account).await;

    // `etcd-backup apply` runs the `then` event of a saved response, so a refused plan must not
    // have one.
    let refused = plan.invoke(latest_point_event()).await.unwrap();
    assert_eq!(refused.get("then"), None);
    plan.invoke(copy_event(&plan, "plan")).await.unwrap();
    let finished = restore.invoke(copy_event(&plan, "then")).await.unwrap();
    assert_eq!(finished["stage"], 2);
}

#[tokio::test]
async fn suggestions_from_snapshot_preserve_other_event_fields() {
    let account = LocalAws::account();
    let console = LambdaConsole::start(&account).await;
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    seed_unverified_point(&account, &cluster, &hours_ago(1), default_disk).await;
    let LambdaConsole { verify, plan, .. } = &console;
    let snapshot = account.snapshots().await.remove(0).id;

    plan.invoke(json!({"snapshot": snapshot, "size": 50}))
        .await
        .unwrap();
    plan.invoke(copy_event(plan, "plan")).await.unwrap();
    verify.invoke(copy_event(plan, "verify")).await.unwrap();
    let ready = follow_suggestions(
        &console,
        plan.invoke(copy_event(plan, "plan")).await.unwrap(),
    )
    .await;
    assert_eq!(ready["apply"]["size"], 50);
}

#[tokio::test]
async fn plan_names_a_volume_that_has_only_lost_its_tags() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .single_node()
        .create(&account)
        .await;
    cluster.verified_point("main", &hours_ago(1)).await;
    let volume = cluster.volume("main", "a");
    account
        .untag(volume, &["Name", "KubernetesCluster", "k8s.io/etcd/main"])
        .await;
    let plan = TestFunction::plan().account(&account).start().await;

    for replace in [false, true] {
        let planned = plan
            .invoke(json!({"cluster": CLUSTER, "replace": replace}))
            .await
            .unwrap();

        assert!(summary(&planned).contains(volume), "{planned}");
        assert!(has_warning(&planned, "WritesLost", &["create-tags"]));
        assert_eq!(Invocation::named_in(&planned).is_some(), replace);
    }
}

#[tokio::test]
async fn verify_only_returns_the_plan_event_even_if_it_fails() {
    let account = LocalAws::account();
    let snapshot =
        crate::etcds::seed_single_member(&account, &DiskFixture::load("clean-3.5").blocks).await;
    let verify = TestFunction::named("verify")
        .account(&account)
        .start()
        .await;
    let send = |plan: Value| verify.invoke(json!({"snapshot": snapshot, "plan": plan}));
    for invalid in [
        json!({"mode": "apply"}),
        json!({"retire": []}),
        json!({"sise": 40}),
        json!("plan"),
    ] {
        assert_eq!(
            send(invalid).await.unwrap_err().error_type,
            "InvalidRequest"
        );
    }

    let plan = json!({"mode": "plan", "snapshot": snapshot, "size": 40});
    account
        .fail_next("ListSnapshotBlocks")
        .with_error("AccessDeniedException", 403)
        .await;
    let error = send(plan.clone()).await.unwrap_err();
    assert_eq!(error.suggested_event("plan").unwrap()["size"], 40);
    assert_eq!(send(plan.clone()).await.unwrap()["plan"], plan);
}

#[tokio::test]
async fn plan_of_a_started_restore_does_not_deny_its_changes() {
    let account = LocalAws::account();
    cluster_with_lost_members(&account, &ALL_MEMBERS).await;
    let LambdaConsole { plan, restore, .. } = LambdaConsole::start(&account).await;
    let before = plan.invoke(json!({"cluster": CLUSTER})).await.unwrap();
    restore.invoke(before["apply"].clone()).await.unwrap();

    let after = plan
        .invoke(json!({"cluster": CLUSTER, "id": before["apply"]["id"]}))
        .await
        .unwrap();

    let denies = [before, after].map(|plan| summary(&plan).contains("Nothing has changed"));
    assert_eq!(denies, [true, false]);
}

#[tokio::test]
async fn rollback_warns_of_a_blank_volume_only_until_its_member_has_joined() {
    let account = LocalAws::account();
    let builder = KopsCluster::builder(CLUSTER).etcd(["main"]);
    let mut cluster = builder.create(&account).await;
    cluster.verified_point("main", &hours_ago(3)).await;
    account.freeze_clock(&hours_ago(2)).await;
    for member in ALL_MEMBERS {
        cluster.replace("main", member).await;
    }
    account.reset_clock().await;
    let LambdaConsole { plan, .. } = LambdaConsole::start(&account).await;
    let is_warned = async || {
        let rollback = json!({"cluster": CLUSTER, "recovery_point": hours_ago(3), "replace": true});
        let planned = plan.invoke(rollback).await.unwrap();
        let mut warnings = planned["warnings"].as_array().unwrap().iter();
        warnings.any(|warning| warning["type"] == "VolumeReplaced")
    };
    assert!(is_warned().await);

    let mut joined = cluster.verified_point("main", &hours_ago(1));
    for member in ALL_MEMBERS {
        joined = joined.with_position(member, 900, 900);
    }
    joined.await;

    assert!(!is_warned().await);
}
