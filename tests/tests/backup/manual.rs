//! Manual invocations of `backup`.

use std::time::Duration;

use scenarios::{KopsCluster, LocalAws, TestFunction, clock};
use serde_json::json;

use super::{
    has_warning, hours_ago, member_fields, pruned_fields, scheduled_event, start_backup,
    start_backup_with,
};

#[tokio::test]
async fn manual_backup_uses_current_time_and_can_pin() {
    let account = LocalAws::account();
    KopsCluster::builder("k8s.example.com")
        .etcd(["main"])
        .create(&account)
        .await;
    let backup = start_backup(&account).await;
    let before = clock::now();

    let result = backup.invoke(json!({"keep": true})).await.unwrap();

    let slot: jiff::Timestamp = result["slot"].as_str().unwrap().parse().unwrap();
    assert!(
        slot.duration_since(before).as_secs().abs() <= 2,
        "the slot {slot} should be the invocation time"
    );
    assert_eq!(member_fields(&result, "main", "action"), ["created"; 3]);
    for snapshot in account.snapshots().await {
        let tag = |key: &str| snapshot.tags[key].as_str();
        assert_eq!(
            (tag("etcd-backup/trigger"), tag("etcd-backup/keep")),
            ("manual", "true")
        );
    }
}

#[tokio::test]
async fn redelivered_invocation_creates_no_duplicate_snapshots() {
    let account = LocalAws::account();
    KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    let backup = start_backup(&account).await;
    let request = "11111111-2222-4333-8444-555555555555";

    let first = backup.invoke_with_id(request, json!({})).await.unwrap();
    clock::sleep(Duration::from_millis(1100)).await;
    let again = backup.invoke_with_id(request, json!({})).await.unwrap();

    assert_eq!(first["slot"], again["slot"]);
    assert_eq!(member_fields(&again, "main", "action"), ["existing"; 3]);
    assert_eq!(account.snapshots().await.len(), 6);
}

#[tokio::test]
async fn manual_pruning_is_opt_in_and_scoped() {
    let account = LocalAws::account();
    for name in ["k8s.example.com", "other.example.com"] {
        let cluster = KopsCluster::builder(name).create(&account).await;
        cluster.seed_hourly_points("main", &hours_ago(1), 3).await;
        cluster.seed_hourly_points("events", &hours_ago(1), 3).await;
    }
    let function = || {
        TestFunction::named("backup")
            .account(&account)
            .env("RETENTION", "keep-last=1")
    };
    let (backup, paused) = (
        function().start().await,
        function().env("PRUNE", "off").start().await,
    );

    let without_prune = backup.invoke(json!({})).await.unwrap();
    let while_paused = paused.invoke(json!({"prune": true})).await.unwrap();
    assert!(
        has_warning(&while_paused, "PruningPaused", &["PRUNE=off"]),
        "{while_paused}"
    );
    assert_eq!(
        (&without_prune["pruned"], &while_paused["pruned"]),
        (&json!([]), &json!([]))
    );
    assert!(account.calls("DeleteSnapshot").await.is_empty());

    account.clear_calls().await;
    let event = json!({"cluster": "k8s.example.com", "etcd_cluster": "main", "prune": true});
    let result = backup.invoke(event).await.unwrap();
    assert_eq!(result["recovery_points"].as_array().unwrap().len(), 1);
    let deleted = pruned_fields(&result, "snapshot").len();
    assert!(
        deleted > 0 && account.calls("DeleteSnapshot").await.len() == deleted,
        "{result}"
    );
    assert!(
        pruned_fields(&result, "cluster")
            .iter()
            .all(|cluster| *cluster == "k8s.example.com"),
        "{result}"
    );
    assert!(
        pruned_fields(&result, "etcd_cluster")
            .iter()
            .all(|etcd| *etcd == "main"),
        "{result}"
    );
}

#[tokio::test]
async fn dry_run_reports_plan_without_side_effects() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    cluster.seed_hourly_points("main", &hours_ago(1), 2).await;
    cluster.destroy_volume("events", "c").await;
    let backup = start_backup_with(&account, "RETENTION", "keep-last=1").await;
    account.clear_calls().await;

    let result = backup
        .invoke(json!({"dry_run": true, "prune": true}))
        .await
        .unwrap();

    assert_eq!(result["outcome"], "planned");
    assert_eq!(member_fields(&result, "main", "action"), ["planned"; 3]);
    assert_eq!(
        member_fields(&result, "events", "action"),
        ["planned", "planned", "failed"]
    );
    assert_eq!(
        pruned_fields(&result, "recovery_point"),
        [hours_ago(2), hours_ago(2), hours_ago(2)]
    );
    assert!(account.writes().await.is_empty());
    assert!(account.events().await.is_empty() && backup.metrics().is_empty());
}

#[tokio::test]
async fn only_prune_frees_snapshot_quota() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .single_node()
        .etcd(["main"])
        .create(&account)
        .await;
    cluster.seed_hourly_points("main", &hours_ago(1), 5).await;
    let backup = start_backup_with(&account, "RETENTION", "keep-last=1").await;
    account
        .fail_next("CreateSnapshot")
        .with_error("SnapshotLimitExceeded", 400)
        .await;
    let full = backup.invoke(scheduled_event(0)).await.unwrap_err();
    assert!(
        full.summary().contains("fix this before retrying")
            && full.summary().contains("only_prune"),
        "{full}"
    );
    assert_eq!(
        account.snapshots().await.len(),
        5,
        "an etcd cluster whose backup failed should not be pruned"
    );
    account.clear_calls().await;

    let result = backup.invoke(json!({"only_prune": true})).await.unwrap();

    assert_eq!(
        (&result["outcome"], &result["recovery_points"]),
        (&json!("succeeded"), &json!([])),
        "{result:#}"
    );
    assert_eq!(
        (
            pruned_fields(&result, "snapshot").len(),
            account.snapshots().await.len()
        ),
        (4, 1)
    );
    assert!(account.calls("CreateSnapshot").await.is_empty());
}

#[tokio::test]
async fn only_prune_skips_unhealthy_etcd_cluster() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder("k8s.example.com")
        .single_node()
        .etcd(["main"])
        .create(&account)
        .await;
    cluster.seed_hourly_points("main", &hours_ago(1), 5).await;
    let backup = start_backup_with(&account, "RETENTION", "keep-last=1").await;
    let duplicate = cluster.duplicate("main", "a").await;
    let assert_not_pruned = async |problem: &str| {
        let error = backup
            .invoke(json!({"only_prune": true}))
            .await
            .unwrap_err();
        assert!(
            error.error_type == "BackupIncomplete" && error.summary().contains(problem),
            "{error}"
        );
        assert_eq!(
            account.snapshots().await.len(),
            5,
            "no snapshot should be deleted or created"
        );
    };
    assert_not_pruned("all have this member's tag").await;
    account.delete_volume(&duplicate).await;
    cluster.destroy_volume("main", "a").await;
    assert_not_pruned("no volumes").await;
}
