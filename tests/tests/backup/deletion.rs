//! Tests of `accept_deletion`, which confirms that a cluster was deleted on purpose.

use scenarios::cli::TestShell;
use scenarios::{KopsCluster, LocalAccount, LocalAws};
use serde_json::{Value, json};

use super::{hours_ago, scheduled_event, start_backup, start_backup_with};
use crate::etcds::CLUSTER;
use crate::recover::interference::kill_at_milestone;
use crate::recover::{ALL_MEMBERS, assert_recover_succeeds, is_restored, start_backed_up_cluster};

const DELETED_CLUSTER: &str = "test.example.com";
const ACCEPTED_TAG: &str = "etcd-backup/deletion-accepted";

fn accept_deletion_event(cluster: &str) -> Value {
    json!({"cluster": cluster, "accept_deletion": true})
}

/// Creates two clusters with recovery points from one and two hours ago, and deletes the volumes of
/// [`DELETED_CLUSTER`].
async fn set_up_deleted_cluster(account: &LocalAccount) {
    for name in [CLUSTER, DELETED_CLUSTER] {
        let mut cluster = KopsCluster::builder(name).create(account).await;
        if name != DELETED_CLUSTER {
            cluster.attach_all().await;
        }
        for etcd in ["main", "events"] {
            cluster.past_point(etcd, &hours_ago(2)).await;
            cluster.verified_point(etcd, &hours_ago(1)).await;
            if name == DELETED_CLUSTER {
                for member in ALL_MEMBERS {
                    cluster.destroy_volume(etcd, member).await;
                }
            }
        }
    }
}

/// Returns the `backup` event that `status` suggests as its most urgent step.
async fn suggested_event(account: &LocalAccount) -> Value {
    let console = scenarios::TestFunction::named("console")
        .account(account)
        .start()
        .await;
    let status = console.invoke(json!({"status": true})).await.unwrap();
    let parts = status["etcd_clusters"][0]["advice"][0]["details"]
        .as_array()
        .unwrap();
    parts
        .iter()
        .find_map(|part| part.pointer("/do/send/backup"))
        .unwrap()
        .clone()
}

#[tokio::test]
async fn accepting_deletion_stops_failures_and_cluster_metrics() {
    for clusters in ["*", &format!("{CLUSTER},{DELETED_CLUSTER}")] {
        let account = LocalAws::account();
        set_up_deleted_cluster(&account).await;
        let backup = start_backup_with(&account, "CLUSTERS", clusters).await;
        backup.invoke(scheduled_event(0)).await.unwrap_err();
        let event = suggested_event(&account).await;
        assert_eq!(event, accept_deletion_event(DELETED_CLUSTER));

        let before = account.snapshots().await;
        // Lambda may deliver an event twice.
        for _ in 0..2 {
            let response = backup.invoke(event.clone()).await.unwrap();
            assert_eq!(response["outcome"], "accepted");
            let last = hours_ago(1);
            assert_eq!(
                response["last_points"],
                json!({"events": last, "main": last})
            );
        }
        let mut after = account.snapshots().await;
        for snapshot in &mut after {
            let is_in_last_point = snapshot.tags["etcd-backup/cluster"] == DELETED_CLUSTER
                && snapshot.tags["etcd-backup/recovery-point"] == hours_ago(1);
            assert_eq!(
                snapshot.tags.remove(ACCEPTED_TAG).is_some(),
                is_in_last_point
            );
        }
        assert_eq!(after, before);

        let has_cluster_metrics =
            |lines: &[Value]| lines.iter().any(|line| line["Cluster"] == DELETED_CLUSTER);
        let earlier = backup.metrics();
        assert!(has_cluster_metrics(&earlier));
        let response = backup.invoke(scheduled_event(0)).await.unwrap();
        assert_eq!(response["warnings"], json!([]), "{clusters}");
        assert!(!has_cluster_metrics(&backup.metrics()[earlier.len()..]));
        assert_eq!(backup.metric("MembersMissing", &[]), [6.0, 0.0]);
    }
}

#[tokio::test]
async fn status_passes_after_command_from_dry_run() {
    let account = LocalAws::account();
    set_up_deleted_cluster(&account).await;
    let shell = TestShell::new(&account);
    account.clear_calls().await;
    let dry_run = format!("backup --cluster {DELETED_CLUSTER} --accept-deletion --dry-run");
    assert_eq!(shell.run_json(&dry_run).await["outcome"], "planned");
    let planned = shell.run(&dry_run).await;
    assert!(account.writes().await.is_empty());
    assert_eq!(shell.run("status").await.code, 1);

    let accepted = shell.run_shell(planned.next_command()).await;
    assert_eq!(accepted.code, 0, "{accepted:?}");
    assert_eq!(shell.run_shell(accepted.next_command()).await.code, 0);
    let status = shell.run_json("status").await;
    let all = status["etcd_clusters"].as_array().unwrap();
    assert_eq!(all.len(), 4);
    for entry in all {
        let is_deleted = entry["cluster"] == DELETED_CLUSTER;
        assert_eq!(entry["need"] == "deleted", is_deleted, "{entry}");
        assert_eq!(entry["deletion_accepted"] == true, is_deleted, "{entry}");
    }
}

#[tokio::test]
async fn refused_acceptance_changes_nothing() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main", "events"]).await;
    let backup = start_backup(&account).await;
    let refusal = async |event: Value| {
        account.clear_calls().await;
        let error = backup.invoke(event).await.unwrap_err();
        assert!(account.writes().await.is_empty(), "{error:?}");
        error.error_type
    };
    let event_with = |field: &str, value: Value| {
        let mut event = accept_deletion_event(CLUSTER);
        event[field] = value;
        event
    };
    assert_eq!(
        refusal(json!({"accept_deletion": true})).await,
        "InvalidRequest"
    );
    assert_eq!(
        refusal(event_with("prune", json!(true))).await,
        "InvalidRequest"
    );
    assert_eq!(
        refusal(accept_deletion_event(DELETED_CLUSTER)).await,
        "NoSuchRecoveryPoint"
    );
    assert_eq!(
        refusal(accept_deletion_event(CLUSTER)).await,
        "MemberClaimed"
    );

    // A remaining volume in another etcd cluster shows that `main` was not deleted on purpose.
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    plane.destroy_volumes("events", &["a", "b"]).await;
    let only_main = event_with("etcd_cluster", json!("main"));
    assert_eq!(refusal(only_main).await, "MemberClaimed");

    plane.destroy_volumes("events", &["c"]).await;
    kill_at_milestone(&account, &shell, "", "intent").await;
    assert_eq!(
        refusal(accept_deletion_event(CLUSTER)).await,
        "RestoreInProgress"
    );
}

#[tokio::test]
async fn export_check_skips_deleted_cluster() {
    let account = LocalAws::account();
    set_up_deleted_cluster(&account).await;
    account.bucket("backups").await;
    let export = crate::export::export_function(&account).start().await;
    let watched = async || -> Value {
        let response = export.invoke(scheduled_event(0)).await.unwrap();
        let stores = response["stores"].as_array().unwrap();
        stores
            .iter()
            .map(|store| store["cluster"].clone())
            .collect()
    };
    assert_eq!(
        watched().await,
        json!([CLUSTER, CLUSTER, DELETED_CLUSTER, DELETED_CLUSTER])
    );
    let backup = start_backup(&account).await;
    backup
        .invoke(accept_deletion_event(DELETED_CLUSTER))
        .await
        .unwrap();
    assert_eq!(watched().await, json!([CLUSTER, CLUSTER]));
}

#[tokio::test]
async fn recovering_deleted_cluster_resumes_monitoring() {
    let account = LocalAws::account();
    // The acceptance and the recovery must not fall in the same second.
    account.set_clock_lag(60).await;
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    shell
        .run_json(&format!("backup --cluster {CLUSTER} --accept-deletion"))
        .await;
    shell.run_json("status").await;
    start_backup(&account)
        .await
        .invoke(json!({}))
        .await
        .unwrap();

    account.set_clock_lag(0).await;
    assert_recover_succeeds(&shell, &format!("--cluster {CLUSTER}"), "recovered").await;
    assert!(is_restored(&account, &plane, "main").await);
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    assert_eq!(shell.run("status").await.code, 1);
}
