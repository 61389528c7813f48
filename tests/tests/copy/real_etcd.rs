//! Starts real etcd on volumes that were restored from copies. `make test-etcd` runs this test.

use jiff::SignedDuration;
use scenarios::control_plane::ControlPlane;
use scenarios::{clock, wait};

use super::regions::{
    ETCD_CLUSTERS, Operator, assert_not_called, function_in, live_volumes, lose_region, run_copy,
};
use super::*;
use crate::recover::etcds::{launch_real_cluster, wait_for_new_slot};

async fn start_nodes(standby: &LocalAccount, plane: &ControlPlane<'_>) {
    // Backdating the attachments saves the minute that a second stage waits for.
    let earlier = clock::now() - SignedDuration::from_secs(90);
    standby.freeze_clock(&earlier.to_string()).await;
    for ((_, member), volume) in live_volumes(standby).await {
        let running = json!({"zones": [volume.zone], "min": 1, "desired": 1});
        let group = format!("master-{member}");
        plane.change_groups(&group, running).await;
    }
    wait::until("all volumes are attached", async || {
        let live = live_volumes(standby).await;
        live.values().all(|volume| volume.instance.is_some())
    })
    .await;
    standby.reset_clock().await;
}

async fn stop_nodes(standby: &LocalAccount, plane: &ControlPlane<'_>) {
    let stopped = json!({"min": 0, "desired": 0, "hook_seconds": 0, "shutdown_seconds": 0});
    plane.change_groups("master-", stopped).await;
    wait::until("all volumes are detached", async || {
        let live = live_volumes(standby).await;
        live.values().all(|volume| volume.instance.is_none())
    })
    .await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn etcd_starts_in_standby_with_every_write_before_point() {
    let source = LocalAws::real_time_account();
    let standby = source.in_region(STANDBY_REGION);
    let plane = launch_real_cluster("ETCD", &source, 3, &ETCD_CLUSTERS, &[]).await;
    plane.cli().run_json("backup").await;
    run_copy(&source, &standby, json!({})).await;
    for etcd in ETCD_CLUSTERS {
        plane.write(etcd, "after", 5).await;
    }
    plane.move_groups_to(STANDBY_REGION).await;
    lose_region(&source).await;

    let operator = Operator::start(&standby).await;
    let start = async || start_nodes(&standby, &plane).await;
    operator.follow_with_nodes(json!({}), start).await;

    for etcd in ETCD_CLUSTERS {
        let state = plane.etcd_state(etcd, &["before", "after"]).await;
        for member in ["a", "b", "c"] {
            assert_eq!(state["keys"][member], json!([30, 0]), "{etcd}: {state}");
            assert_eq!(state["hashes"][member], state["hashes"]["a"], "{etcd}");
        }
    }
    assert_not_called(&source).await;
    source.close().await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn wipe_after_a_failover_raises_the_alarm_and_the_copy_comes_back() {
    let source = LocalAws::real_time_account();
    let standby = source.in_region(STANDBY_REGION);
    let plane = launch_real_cluster("ETCD", &source, 3, &["main"], &[]).await;
    plane.cli().run_json("backup").await;
    run_copy(&source, &standby, json!({})).await;
    plane.move_groups_to(STANDBY_REGION).await;
    lose_region(&source).await;
    let operator = Operator::start(&standby).await;
    let start = async || start_nodes(&standby, &plane).await;
    operator.follow_with_nodes(json!({}), start).await;
    let backup = function_in(&standby, TestFunction::named("backup"))
        .start()
        .await;
    let back_up_and_verify = async || {
        wait_for_new_slot(&standby).await;
        backup.invoke(json!({})).await.unwrap();
        operator.send("verify", &json!({"cluster": CLUSTER})).await
    };
    let alarms = || {
        let values = operator.verify.metric("DataReplaced", &[]);
        values.iter().filter(|value| **value > 0.0).count()
    };

    plane.wipe_etcd("main").await;
    let empty = plane.etcd_state("main", &["before"]).await;
    assert_eq!(empty["keys"], json!({"a": [0], "b": [0], "c": [0]}));
    back_up_and_verify().await;
    assert_eq!(alarms(), 1);

    let listed = operator.send("plan", &json!({})).await;
    stop_nodes(&standby, &plane).await;
    operator
        .follow_with_nodes(listed["plan"].clone(), start)
        .await;
    let state = plane.etcd_state("main", &["before"]).await;
    assert_eq!(state["keys"], json!({"a": [30], "b": [30], "c": [30]}));
    back_up_and_verify().await;
    let listed = operator.send("plan", &json!({})).await;
    assert_eq!(listed["etcd_clusters"][0]["need"], "nothing", "{listed:#}");
    assert_eq!(alarms(), 1);
    assert_not_called(&source).await;
    source.close().await;
}
