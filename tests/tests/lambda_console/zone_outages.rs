//! Nobody stops a node for a restore that a zone keeps from finishing.

use std::time::Duration;

use scenarios::LocalAws;
use scenarios::control_plane::ControlPlane;
use serde_json::json;

use super::operator::summary;
use super::operator::{Invocation, MAX_INVOCATIONS};
use super::single_node::{OLD, SingleNode, events_with};
use super::zones::scale_groups;
use super::*;
use crate::recover::start_backed_up_cluster;

const ZONE_A: &str = "eu-central-1a";

/// Returns the zones of an etcd cluster's volumes, and asserts that all of them are restored.
async fn restored_zones(account: &LocalAccount, etcd: &str) -> Vec<String> {
    let mut volumes = account.volumes().await;
    volumes.retain(|volume| volume.tags.contains_key(&format!("k8s.io/etcd/{etcd}")));
    assert!(
        volumes.iter().all(|volume| volume.snapshot.is_some()),
        "{volumes:#?}"
    );
    let mut zones: Vec<String> = volumes.into_iter().map(|volume| volume.zone).collect();
    zones.sort();
    zones
}

/// Follows the summaries through the apply, or up to a decision.
async fn follow(plane: &ControlPlane<'_>, account: &LocalAccount, first: Value) -> Value {
    let console = LambdaConsole::start(account).await;
    let mut response = console.plan.invoke(first).await.unwrap();
    for _ in 0..MAX_INVOCATIONS {
        let Some(next) = Invocation::named_in(&response) else {
            return response;
        };
        if summary(&response).contains("to stop the control-plane nodes") {
            scale_groups(plane, 0).await;
        }
        if next.function == "restore" {
            let mut volumes = account.volumes().await.into_iter();
            let is_running = volumes.any(|it| it.instance.is_some() && it.zone != ZONE_A);
            assert!(
                !is_running,
                "the other nodes should be stopped first: {response:#}"
            );
            return console.restore.invoke(next.event).await.unwrap();
        }
        let function = if next.function == "verify" {
            &console.verify
        } else {
            &console.plan
        };
        response = function.invoke(next.event).await.unwrap();
    }
    panic!("the summaries do not end: {response:#}");
}

async fn plane_without_zone_a(account: &LocalAccount) -> ControlPlane<'_> {
    let (plane, shell) = start_backed_up_cluster(account, &["main", "events"]).await;
    for etcd in ["main", "events"] {
        shell
            .run_json(&format!("verify --etcd-cluster {etcd}"))
            .await;
    }
    plane.set_zone_down("a", true).await;
    plane
}

#[tokio::test]
async fn empty_event_reports_that_most_zones_are_down() {
    let account = LocalAws::account();
    let plane = plane_without_zone_a(&account).await;
    plane.set_zone_down("b", true).await;
    let console = LambdaConsole::start(&account).await;

    let status = console.plan.invoke(json!({})).await.unwrap();

    assert_eq!(status["etcd_clusters"][0]["need"], "outage");
    assert_eq!(status["plan"], Value::Null);
}

#[tokio::test]
async fn rollback_leaves_out_the_zone_that_is_down() {
    for starts_with_recover in [false, true] {
        let account = LocalAws::account();
        let plane = plane_without_zone_a(&account).await;
        let mut event = json!({"cluster": CLUSTER, "etcd_cluster": "main,events", "replace": true});
        if starts_with_recover {
            let recover = plane.recover_function().start().await;
            let refused = recover.invoke(event).await.unwrap();
            event = events_with(&refused["refusals"][0]["message"], "members").remove(0);
        }

        follow(&plane, &account, event).await;

        for etcd in ["main", "events"] {
            assert_eq!(
                restored_zones(&account, etcd).await,
                ["eu-central-1b", "eu-central-1c"]
            );
        }
    }
}

#[tokio::test]
async fn rollback_with_one_unread_check_needs_the_override() {
    for (action, starts_with_recover) in [
        ("DescribeVolumeStatus", false),
        ("DescribeInstanceStatus", true),
    ] {
        let account = LocalAws::account();
        let plane = plane_without_zone_a(&account).await;
        let hang = account.fail_next(action).always();
        hang.delay_request(Duration::from_mins(1)).await;
        let function = if starts_with_recover {
            plane.recover_function()
        } else {
            TestFunction::plan().account(&account)
        };
        let mut event = json!({"cluster": CLUSTER, "etcd_cluster": "main,events", "replace": true});

        let function = function.start().await;
        let refused = function.invoke(event.clone()).await.unwrap();

        assert!(summary(&refused).contains(action), "{refused:#}");
        assert_eq!(refused["apply"], Value::Null);
        if starts_with_recover {
            let advice = &refused["refusals"][0]["message"];
            event = events_with(advice, "allow_impaired_zone").remove(0);
        } else {
            event["allow_impaired_zone"] = json!(true);
        }
        plane.set_zone_down("a", false).await;
        plane
            .fail_status_check(plane.kops.volume("main", "a"), "io-performance")
            .await;
        follow(&plane, &account, event).await;
        let volumes = account.volumes().await.into_iter();
        let in_zone_a = volumes.filter(|it| it.snapshot.is_some() && it.zone == ZONE_A);
        assert_eq!(in_zone_a.count(), 2);
    }
}

#[tokio::test]
async fn override_or_denied_lookups_let_a_plan_use_the_zone() {
    let account = LocalAws::account();
    let plane = plane_without_zone_a(&account).await;
    let console = LambdaConsole::start(&account).await;
    let event = |allows| json!({"cluster": CLUSTER, "replace": true, "allow_attached": true, "allow_impaired_zone": allows});
    assert!(console.plan.invoke(event(false)).await.unwrap()["apply"].is_null());
    assert!(console.plan.invoke(event(true)).await.unwrap()["apply"].is_object());

    plane.set_zone_down("a", false).await;
    for action in [
        "DescribeAutoScalingGroups",
        "DescribeInstanceStatus",
        "DescribeVolumeStatus",
    ] {
        account
            .fail_next(action)
            .always()
            .with_error("UnauthorizedOperation", 403)
            .await;
    }
    let planned = console.plan.invoke(event(false)).await.unwrap();
    assert!(
        planned["warnings"]
            .to_string()
            .contains("StatusChecksUnknown")
    );
    console
        .restore
        .invoke(planned["apply"].clone())
        .await
        .unwrap();
    assert!(restored_zones(&account, "main").await.len() >= 2);
}

#[tokio::test]
async fn single_node_moves_with_all_its_volumes_if_the_operator_cannot_wait() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main", "events"])
        .members(["a"]);
    let plane = cluster.create(&account).await.start().await;
    plane.cli().run_json("backup").await;
    plane.set_zone_down("a", true).await;
    let rollback = json!({"cluster": CLUSTER, "replace": true, "allow_unordered": true});
    let refused = follow(&plane, &account, rollback).await;
    let refusals = refused["refusals"].as_array().unwrap();
    let moving = events_with(&refusals.last().unwrap()["message"], "zone").remove(0);
    follow(&plane, &account, moving).await;

    let zones = restored_zones(&account, "main").await;
    assert_ne!(zones, [ZONE_A]);
    assert_eq!(restored_zones(&account, "events").await, zones);
}

#[tokio::test]
async fn moving_one_volume_of_a_node_moves_the_others_unless_that_is_overridden() {
    for (allows, has_backup, moves) in [
        (None, true, true),
        (Some(true), true, false),
        (None, false, false),
    ] {
        let account = LocalAws::account();
        let site = SingleNode::create(&account, &["main", "events"]).await;
        site.add_verified_points("main", OLD, &[1]).await;
        if has_backup {
            site.add_verified_points("events", OLD, &[1]).await;
        }

        let event = json!({"cluster": CLUSTER, "zone": "eu-central-1b", "replace": true, "allow_split_zones": allows});
        site.follow(event).await;

        assert_eq!(restored_zones(&account, "main").await, ["eu-central-1b"]);
        assert_eq!(site.restored_point("events").await.is_some(), moves);
        if moves {
            assert_eq!(restored_zones(&account, "events").await, ["eu-central-1b"]);
        }
    }
}

/// Each call takes 20 s if it hangs.
#[tokio::test]
async fn joint_plan_asks_for_the_zones_only_once() {
    let account = LocalAws::account();
    plane_without_zone_a(&account).await;
    let console = LambdaConsole::start(&account).await;
    account.clear_calls().await;

    let rollback = json!({"cluster": CLUSTER, "etcd_cluster": "main,events", "replace": true});
    console.plan.invoke(rollback).await.unwrap();

    assert_eq!(account.calls("DescribeAvailabilityZones").await.len(), 1);
}
