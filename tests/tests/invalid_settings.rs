//! Tests that an invalid pruning or tagging setting, or cluster pattern, blocks neither backups nor restores.

use scenarios::cli::LambdaApiStub;
use scenarios::contract::has_warning;
use scenarios::{KopsCluster, LocalAws, TestFunction, events};
use serde_json::json;

use crate::backup::{hours_ago, scheduled_event};
use crate::etcds::CLUSTER;
use crate::recover::{ALL_MEMBERS, assert_recover_succeeds, start_backed_up_cluster};

/// Invalid values that the template's parameter patterns still accept.
const DUPLICATE_RETENTION_RULE: &str = "keep-last=1,keep-monthly=12,keep-monthly=3";
const TAGS_WITH_RESERVED_KEY: &str = "Name=etcd,CostCenter=42";

#[tokio::test]
async fn backup_creates_snapshots_skips_pruning_then_fails() {
    let more_tags: Vec<String> = (0..40).map(|index| format!("tag-{index}=x")).collect();
    let too_many_tags = format!("CostCenter=42,{}", more_tags.join(","));
    for (variable, value) in [
        ("RETENTION", DUPLICATE_RETENTION_RULE),
        ("PRUNE", "no"),
        ("MAX_PRUNE", "0"),
        ("SNAPSHOT_TAGS", TAGS_WITH_RESERVED_KEY),
        ("SNAPSHOT_TAGS", &too_many_tags),
        ("COPY_LABELS", "no"),
        ("EXCLUDE_CLUSTERS", "*"),
        ("EXCLUDE_CLUSTERS", "k8s.example.co?"),
        ("PARKED_CLUSTERS", "dev test"),
    ] {
        let account = LocalAws::account();
        let cluster = KopsCluster::builder(CLUSTER)
            .etcd(["main"])
            .single_node()
            .create(&account)
            .await;
        // Create enough points that even a fallback to the default retention would prune some of
        // them.
        cluster.seed_hourly_points("main", &hours_ago(1), 30).await;
        let backup = TestFunction::named("backup")
            .account(&account)
            .env("RETENTION", "keep-last=1")
            .env("SNAPSHOT_TAGS", "CostCenter=42")
            .env(variable, value)
            .start()
            .await;

        // Lambda retries a scheduled run that has failed.
        for _ in 0..2 {
            let error = backup.invoke(scheduled_event(0)).await.unwrap_err();
            assert_eq!(error.error_type, "InvalidConfiguration", "{error}");
            assert!(error.error_message.starts_with(variable), "{error}");
            let snapshots = account.snapshots().await;
            assert_eq!(snapshots.len(), 31, "{variable}");
            assert_eq!(snapshots[30].tags["CostCenter"], "42");
        }
    }
}

#[tokio::test]
async fn manual_pruning_blames_only_the_invalid_setting() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER).single_node();
    cluster.create(&account).await;
    let backup = TestFunction::named("backup").account(&account);
    let backup = backup.env("RETENTION", "keep-last=0").start().await;

    backup.invoke(json!({"prune": true})).await.unwrap_err();

    let log = backup.logs().concat();
    assert!(log.contains("pauses all pruning"), "{log}");
    assert!(!log.contains("PRUNE=off"), "{log}");
}

#[tokio::test]
async fn other_functions_warn_and_loss_is_still_reported() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .single_node()
        .create(&account)
        .await;
    cluster.verified_point("main", &hours_ago(1)).await;
    cluster.destroy_volume("main", "a").await;
    let start = async |function: TestFunction| {
        function
            .account(&account)
            .env("RETENTION", DUPLICATE_RETENTION_RULE)
            .env("VOLUME_TAGS", TAGS_WITH_RESERVED_KEY)
            .start()
            .await
    };
    let backup = start(TestFunction::named("backup")).await;
    let error = backup.invoke(scheduled_event(0)).await.unwrap_err();
    assert_eq!(error.error_type, "BackupIncomplete", "{error}");

    let console = start(TestFunction::named("console")).await;
    let status = console.invoke(json!({"status": true})).await.unwrap();
    assert!(
        has_warning(&status, "SettingIgnored", &["RETENTION"]),
        "{status}"
    );
    let view = console.invoke(json!({})).await.unwrap();
    assert!(view.as_str().unwrap().contains("RETENTION"), "{view}");

    let plan = start(TestFunction::plan()).await;
    let planned = plan
        .invoke(events::for_etcd_cluster(CLUSTER, "main", json!({})))
        .await
        .unwrap();
    assert!(
        has_warning(&planned, "SettingIgnored", &["VOLUME_TAGS"]),
        "{planned}"
    );
    assert_eq!(planned["steps"][0]["tags"], json!({"CostCenter": "42"}));
    let restore = start(TestFunction::named("restore")).await;
    let applied = restore.invoke(planned["apply"].clone()).await.unwrap();
    assert_eq!(applied["acceptance"]["protokube"], "ok");
}

#[tokio::test]
async fn cli_ignores_invalid_stack_setting_but_rejects_invalid_flag() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    shell.run_json("verify").await;
    let mut functions = Vec::new();
    for name in [
        "etcd-volume-backup-backup",
        "etcd-volume-backup-restore",
        "etcd-volume-backup-export",
    ] {
        let function = TestFunction::named(name.rsplit('-').next().unwrap()).account(&account);
        functions.push((name, function.start().await));
    }
    let settings = json!({
        "RETENTION": DUPLICATE_RETENTION_RULE,
        "SNAPSHOT_TAGS": TAGS_WITH_RESERVED_KEY,
        "VOLUME_TAGS": TAGS_WITH_RESERVED_KEY,
        "STORE": "s3://without-placeholders",
    });
    let deployed = LambdaApiStub::serve(functions, settings).await;
    let shell = shell.env("AWS_ENDPOINT_URL_LAMBDA", &deployed.url);

    let status = shell.run("status").await;
    assert!(
        status.code == 0 && status.stderr.contains("etcd-volume-backup-backup"),
        "{status:?}"
    );
    let with_flag = shell
        .run(&format!("status --retention {DUPLICATE_RETENTION_RULE}"))
        .await;
    assert_eq!(with_flag.code, 2, "{with_flag:?}");

    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    assert_recover_succeeds(&shell, "", "recovered").await;
}
