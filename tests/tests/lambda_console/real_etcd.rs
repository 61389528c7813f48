//! Follows the summaries through the functions, and starts real etcd on the restored volumes.
//! `make test-etcd` runs these tests.

use scenarios::control_plane::ControlPlane;
use scenarios::{LocalAccount, LocalAws, clock, wait};
use serde_json::{Value, json};

use super::LambdaConsole;
use super::operator::{Invocation, MAX_INVOCATIONS, parts, summary};
use crate::etcds::CLUSTER;
use crate::recover::etcds::{launch_real_cluster, wait_for_new_slot};
use crate::recover::{ALL_MEMBERS, live_volumes};

async fn stop_nodes(account: &LocalAccount, plane: &ControlPlane<'_>) {
    let stopped = json!({"min": 0, "desired": 0, "hook_seconds": 0, "shutdown_seconds": 0});
    plane.change_groups("master-", stopped).await;
    wait::until("all volumes are detached", async || {
        let volumes = account.volumes().await;
        volumes.iter().all(|volume| volume.instance.is_none())
    })
    .await;
}

/// Starts the nodes, and waits until they have attached the members' volumes.
async fn start_nodes(account: &LocalAccount, plane: &ControlPlane<'_>) {
    plane
        .change_groups("master-", json!({"min": 1, "desired": 1}))
        .await;
    for volume in live_volumes(plane).await.into_iter().flatten() {
        wait::until("the volume is attached", async || {
            account.volume(&volume).await.unwrap().instance.is_some()
        })
        .await;
    }
}

/// Sends the event and each one that a summary names, up to the apply. Then starts the nodes, and
/// returns the apply's response.
async fn restore(
    console: &LambdaConsole,
    account: &LocalAccount,
    plane: &ControlPlane<'_>,
    typed: Value,
) -> Value {
    let mut response = console.plan.invoke(typed).await.unwrap();
    for _ in 0..MAX_INVOCATIONS {
        if response["outcome"] == "applied" {
            start_nodes(account, plane).await;
            if response["then"].is_object() {
                // Waiting for a leader takes the place of the minute.
                let mut then = response["then"].take();
                then["allow_unattached"] = json!(true);
                for part in parts(&response) {
                    plane
                        .etcd_state(part["etcd_cluster"].as_str().unwrap(), &[])
                        .await;
                }
                response = console.restore.invoke(then).await.unwrap();
                start_nodes(account, plane).await;
            }
            return response;
        }
        if summary(&response).contains("to stop the control-plane nodes") {
            stop_nodes(account, plane).await;
        }
        let next = Invocation::named_in(&response).unwrap_or_else(|| panic!("{response}"));
        let function = match next.function.as_str() {
            "verify" => &console.verify,
            "restore" => &console.restore,
            _ => &console.plan,
        };
        response = function.invoke(next.event).await.unwrap();
    }
    panic!("the chain of suggested events should end: {response}");
}

/// Takes a recovery point and verifies it, and returns the most urgent need in the status.
async fn back_up_and_verify(console: &LambdaConsole, account: &LocalAccount) -> Value {
    wait_for_new_slot(account).await;
    console.backup.invoke(json!({})).await.unwrap();
    let newest = json!({"cluster": CLUSTER});
    console.verify.invoke(newest).await.unwrap();
    let listed = console.plan.invoke(json!({})).await.unwrap();
    listed["etcd_clusters"][0]["need"].clone()
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn rollback_gets_the_quorum_of_a_later_point() {
    let account = LocalAws::real_time_account();
    let plane = launch_real_cluster("ETCD", &account, 3, &["main"], &[]).await;
    let console = LambdaConsole::start(&account).await;
    console.backup.invoke(json!({})).await.unwrap();
    console
        .verify
        .invoke(json!({"cluster": CLUSTER}))
        .await
        .unwrap();

    plane.write("main", "after", 5).await;
    plane.destroy_volumes("main", &["b"]).await;
    // This waits for a leader, and for both members to have every write.
    plane.etcd_state("main", &[]).await;
    wait_for_new_slot(&account).await;
    console
        .backup
        .invoke(json!({}))
        .await
        .expect_err("member b should be reported");
    let limit = clock::now();
    plane.write("main", "since", 7).await;

    let typed = json!({"cluster": CLUSTER, "replace": true, "at": limit});
    restore(&console, &account, &plane, typed).await;
    let state = plane
        .etcd_state("main", &["before", "after", "since"])
        .await;
    assert_eq!(state["keys"], json!({"a": [30, 5, 0], "c": [30, 5, 0]}));
    assert_eq!(state["hashes"]["a"], state["hashes"]["c"]);
    account.close().await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn unverified_backup_of_a_blank_volume_does_not_hide_the_data() {
    let account = LocalAws::real_time_account();
    let plane = launch_real_cluster("ETCD", &account, 1, &["main"], &[]).await;
    let console = LambdaConsole::start(&account).await;
    console.backup.invoke(json!({})).await.unwrap();

    plane.destroy_volumes("main", &ALL_MEMBERS[..1]).await;
    stop_nodes(&account, &plane).await;
    wait_for_new_slot(&account).await;
    plane.allow_new_etcd().await;
    plane.kops_update().await;
    start_nodes(&account, &plane).await;
    plane.write("main", "since", 3).await;
    let empty = plane.etcd_state("main", &["before", "since"]).await;
    assert_eq!(empty["keys"], json!({"a": [0, 3]}));
    console.backup.invoke(json!({})).await.unwrap();

    restore(&console, &account, &plane, json!({})).await;
    let state = plane.etcd_state("main", &["before", "since"]).await;
    assert_eq!(state["keys"], json!({"a": [30, 0]}));
    account.close().await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn wipe_after_a_restore_raises_the_alarm_and_the_data_comes_back() {
    let account = LocalAws::real_time_account();
    let plane = launch_real_cluster("ETCD", &account, 3, &["main"], &[]).await;
    let console = LambdaConsole::start(&account).await;
    back_up_and_verify(&console, &account).await;
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    stop_nodes(&account, &plane).await;
    restore(&console, &account, &plane, json!({})).await;

    plane.wipe_etcd("main").await;
    let empty = plane.etcd_state("main", &["before"]).await;
    assert_eq!(empty["keys"], json!({"a": [0], "b": [0], "c": [0]}));
    assert_eq!(back_up_and_verify(&console, &account).await, "compare");
    assert_eq!(console.verify.metric("DataReplaced", &[]), [0.0, 1.0]);

    restore(&console, &account, &plane, json!({})).await;
    let state = plane.etcd_state("main", &["before"]).await;
    assert_eq!(state["keys"], json!({"a": [30], "b": [30], "c": [30]}));
    assert_eq!(back_up_and_verify(&console, &account).await, "nothing");
    assert_eq!(console.verify.metric("DataReplaced", &[]), [0.0, 1.0, 0.0]);
    account.close().await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn undo_after_the_restored_etcd_has_passed_the_old_revision_is_quiet() {
    let account = LocalAws::real_time_account();
    let plane = launch_real_cluster("ETCD", &account, 1, &["main"], &[]).await;
    let console = LambdaConsole::start(&account).await;
    back_up_and_verify(&console, &account).await;
    plane.write("main", "after", 5).await;
    let rollback = json!({"cluster": CLUSTER, "replace": true});
    let applied = restore(&console, &account, &plane, rollback).await;
    plane.write("main", "since", 100).await;
    plane.etcd_state("main", &[]).await;
    back_up_and_verify(&console, &account).await;

    stop_nodes(&account, &plane).await;
    let undo = applied["undo"].clone();
    console.restore.invoke(undo).await.unwrap();
    start_nodes(&account, &plane).await;
    let prefixes = ["before", "after", "since"];
    plane.etcd_state("main", &prefixes).await;
    assert_eq!(back_up_and_verify(&console, &account).await, "nothing");
    assert_eq!(console.verify.metric("DataReplaced", &[]), [0.0; 3]);

    plane.destroy_volumes("main", &ALL_MEMBERS[..1]).await;
    stop_nodes(&account, &plane).await;
    restore(&console, &account, &plane, json!({})).await;
    let state = plane.etcd_state("main", &prefixes).await;
    assert_eq!(state["keys"], json!({"a": [30, 5, 0]}));
    account.close().await;
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn six_volumes_are_rolled_back_undone_and_restored_after_a_total_loss() {
    const BOTH: [&str; 2] = ["main", "events"];
    let account = LocalAws::real_time_account();
    let plane = launch_real_cluster("ETCD", &account, 3, &BOTH, &[]).await;
    let console = LambdaConsole::start(&account).await;
    let assert_keys = async |keys: [u32; 2]| {
        for etcd in BOTH {
            let state = plane.etcd_state(etcd, &["before", "after"]).await;
            assert_eq!(
                state["keys"],
                json!({"a": keys, "b": keys, "c": keys}),
                "{etcd}"
            );
        }
    };
    assert_keys([30, 0]).await;
    console.backup.invoke(json!({})).await.unwrap();
    for etcd in BOTH {
        plane.write(etcd, "after", 5).await;
    }
    assert_keys([30, 5]).await;
    let old_volumes = live_volumes(&plane).await;
    let point = account.snapshots().await[0].tags["etcd-backup/recovery-point"].clone();

    let rollback = json!({
        "cluster": CLUSTER, "etcd_cluster": "main,events", "recovery_point": point, "replace": true
    });
    let applied = restore(&console, &account, &plane, rollback).await;
    assert_keys([30, 0]).await;

    stop_nodes(&account, &plane).await;
    console
        .restore
        .invoke(applied["undo"].clone())
        .await
        .unwrap();
    assert_eq!(live_volumes(&plane).await, old_volumes);
    start_nodes(&account, &plane).await;
    assert_keys([30, 5]).await;

    wait_for_new_slot(&account).await;
    console.backup.invoke(json!({})).await.unwrap();
    for etcd in BOTH {
        plane.destroy_volumes(etcd, &ALL_MEMBERS).await;
    }
    stop_nodes(&account, &plane).await;
    restore(&console, &account, &plane, json!({})).await;
    assert_keys([30, 5]).await;
    account.close().await;
}
