//! Tests what `status` and `recover` report about etcd-manager's backup stores.

use std::time::Duration;

use scenarios::contract::has_warning;
use scenarios::control_plane::ControlPlane;
use serde_json::{Value, json};

use super::recoveries::start_cluster;
use super::*;
use crate::recover::ALL_MEMBERS;

const COMMAND_FILE: &str = "2026-11-23T02:20:00Z-000000/_command.json";
const STORE: &str = "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}";

/// Starts a cluster for which `status` reports no problems.
async fn healthy_cluster(account: &LocalAccount) -> (ControlPlane<'_>, Transcript) {
    let (plane, _) = start_cluster(account, &["events", "main"]).await;
    for etcd in ["events", "main"] {
        plane
            .cli()
            .run_json(&format!("verify --etcd-cluster {etcd}"))
            .await;
    }
    (plane, Transcript::for_running_cluster(account).await)
}

/// Returns the name and `need` field of the most urgent etcd cluster, and the exit code of
/// `status`.
async fn most_urgent_status(user: &Transcript) -> Value {
    let output = user.shell.run("status --json").await;
    let status: Value = serde_json::from_str(&output.stdout).unwrap();
    let first = &status["etcd_clusters"][0];
    json!([first["etcd_cluster"], first["need"], output.code])
}

#[tokio::test]
async fn slow_status_reports_pending_command_and_missing_marker() {
    let account = LocalAws::account();
    let (plane, mut user) = healthy_cluster(&account).await;
    plane
        .state
        .put(&plane.control_key("events", COMMAND_FILE), "{}")
        .await;
    assert_eq!(
        most_urgent_status(&user).await,
        json!(["events", "correct-store", 1])
    );
    user.run("status").await;
    user.run_suggestions("aws ").await;
    assert_eq!(
        most_urgent_status(&user).await,
        json!(["main", "nothing", 0])
    );

    user.note("The nodes are stopped, and a lifecycle rule removes the marker of events.");
    let stopped = json!({"min": 0, "desired": 0, "hook_seconds": 0});
    plane.change_groups("master-", stopped).await;
    plane
        .state
        .delete(&plane.control_key("events", "etcd-cluster-created"))
        .await;
    assert_eq!(most_urgent_status(&user).await, json!(["main", "start", 1]));
    user.run("status").await;
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn slow_denied_slow_or_non_s3_store_only_warns() {
    let account = LocalAws::account();
    let (plane, mut user) = healthy_cluster(&account).await;
    let gcs_shell = plane.cli().env("KOPS_STATE_STORE", "gs://state");
    assert!(has_warning(
        &gcs_shell.run_json("status").await,
        "StoreUnknown",
        &[]
    ));

    let listings = account.on_next("ListObjectsV2").always();
    listings.delay_request(Duration::from_secs(30)).await;
    assert!(has_warning(
        &user.shell.run_json("status").await,
        "StoreUnknown",
        &[]
    ));
    account.clear_faults().await;

    account
        .fail_next("ListObjectsV2")
        .with_error("AccessDenied", 403)
        .always()
        .await;
    assert_eq!(user.run("status").await.code, 0);
    insta::assert_snapshot!(user.finish());
}

/// Adds a valid backup to the store, named like etcd-manager's and newer than the recovery point.
async fn add_newer_backup(plane: &ControlPlane<'_>, etcd: &str) {
    let shell = plane.cli().env("STORE", STORE);
    let exported = shell
        .run_json(&format!("export --etcd-cluster {etcd} --member c"))
        .await;
    let name = exported["backup"].as_str().unwrap();
    let prefix = format!("{CLUSTER}/backups/etcd/{etcd}");
    for file in ["etcd.backup.gz", "_etcd_backup.meta"] {
        let bytes = plane.state.get(&format!("{prefix}/{name}/{file}")).await;
        let key = format!("{prefix}/2026-11-23T02:15:00Z-000001/{file}");
        plane.state.put(&key, bytes.unwrap()).await;
    }
}

#[tokio::test]
async fn slow_newer_store_backups_are_restored_after_recovery() {
    let account = LocalAws::account();
    let (plane, mut user) = healthy_cluster(&account).await;
    for etcd in ["events", "main"] {
        add_newer_backup(&plane, etcd).await;
        plane.destroy_volumes(etcd, &ALL_MEMBERS).await;
    }
    user.run("recover --yes").await;
    for etcd in ["events", "main"] {
        let copy = format!("{etcd}/saved-");
        let copied = user.shell.run_shell(&user.find_suggestion(&copy)).await;
        assert_eq!(copied.code, 0, "{copied:?}");
        user.skip_suggestions(&copy);
        let keys = plane.state.keys().await;
        assert_eq!(keys.iter().filter(|key| key.contains(&copy)).count(), 2);
        let plan = user.find_suggestion(&format!("--etcd-cluster {etcd}"));
        let refused = user.shell.run_shell(&plan).await;
        let ready = user.shell.run_shell(refused.next_command()).await;
        let applied = user.shell.run_shell(ready.next_command()).await;
        assert_eq!(applied.code, 0, "{applied:?}");
    }
    let keys = plane.state.keys().await;
    let commands = keys.iter().filter(|key| key.ends_with("_command.json"));
    assert_eq!(commands.count(), 2);
    let backup = "etcd-backup backup";
    let output = user.shell.run_shell(&user.find_suggestion(backup)).await;
    assert_eq!(output.code, 0, "{output:?}");
    user.skip_suggestions(backup);
    insta::assert_snapshot!(user.finish());
}
