//! One stack for an account with production, parked and excluded clusters.

use std::collections::BTreeSet;

use scenarios::cli::TestShell;
use scenarios::control_plane::ControlPlane;
use scenarios::dashboard::View;
use scenarios::disk::SparseBlocks;
use scenarios::{
    DiskFixture, KopsCluster, LocalAccount, LocalAws, RunningFunction, TestFunction, events, wait,
};
use serde_json::{Value, json};

use crate::backup::{hours_ago, scheduled_event};
use crate::etcds::CLUSTER;
use crate::export::export_function;
use crate::lambda_console::operator::summary;
use crate::recover::start_backed_up_cluster;

const DEV: &str = "dev.example.com";
const NIGHTLY: &str = "ci-1.example.com";
const EXCLUDE_NIGHTLY: (&str, &str) = ("EXCLUDE_CLUSTERS", "other.example.com, CI-*");
const PARK_DEV: (&str, &str) = ("PARKED_CLUSTERS", "dev.*");

async fn start(account: &LocalAccount, name: &str, settings: &[(&str, &str)]) -> RunningFunction {
    let mut function = TestFunction::in_default_stack(name).account(account);
    for (variable, value) in settings {
        function = function.env(variable, value);
    }
    function.start().await
}

/// Creates a single-node cluster that has a verified point from an hour ago.
async fn create_cluster<'a>(account: &'a LocalAccount, name: &str) -> KopsCluster<'a> {
    account.freeze_clock(&hours_ago(48)).await;
    let builder = KopsCluster::builder(name).etcd(["main"]).single_node();
    let cluster = builder.create(account).await;
    account.reset_clock().await;
    cluster.verified_point("main", &hours_ago(1)).await;
    cluster
}

async fn backed_up_cluster<'a>(account: &'a LocalAccount, name: &str) -> KopsCluster<'a> {
    let cluster = create_cluster(account, name).await;
    cluster.attach_all().await;
    cluster
}

async fn cluster_at_size_zero<'a>(account: &'a LocalAccount, name: &str) -> ControlPlane<'a> {
    let plane = create_cluster(account, name).await.start().await;
    let stopped = json!({"min": 0, "desired": 0, "hook_seconds": 0, "shutdown_seconds": 0});
    plane.change_groups("master-", stopped).await;
    wait::until("the volume is detached", async || {
        let volume = account.volume(plane.kops.volume("main", "a")).await;
        volume.unwrap().instance.is_none()
    })
    .await;
    plane
}

async fn snapshot_ids(account: &LocalAccount, cluster: &str) -> BTreeSet<String> {
    let snapshots = account.snapshots().await.into_iter();
    let own = snapshots.filter(|it| it.tags["etcd-backup/cluster"] == cluster);
    own.map(|it| it.id).collect()
}

fn page_text(page: &Value) -> String {
    View(page.as_str().unwrap().to_owned()).text()
}

#[tokio::test]
async fn excluded_cluster_is_not_backed_up_pruned_verified_or_monitored() {
    let account = LocalAws::account();
    backed_up_cluster(&account, CLUSTER).await;
    let mut nightly = backed_up_cluster(&account, NIGHTLY).await;
    let unread = nightly.past_point("main", &hours_ago(2)).await;
    let earlier = snapshot_ids(&account, NIGHTLY).await;
    let settings = [EXCLUDE_NIGHTLY, ("RETENTION", "keep-last=1")];
    let backup = start(&account, "backup", &settings).await;

    backup.invoke(scheduled_event(0)).await.unwrap();
    assert_eq!(snapshot_ids(&account, CLUSTER).await.len(), 2);
    assert_eq!(snapshot_ids(&account, NIGHTLY).await, earlier);

    let verify = start(&account, "verify", &settings).await;
    let completed = events::snapshot_notification(&unread["a"], "succeeded");
    verify
        .invoke(events::sqs_batch(&[completed]))
        .await
        .unwrap();
    assert!(account.calls("ListSnapshotBlocks").await.is_empty());

    // An operator who names no cluster may mean either.
    let shell = TestShell::new(&account).env(EXCLUDE_NIGHTLY.0, EXCLUDE_NIGHTLY.1);
    let output = shell.run("plan --replace").await;
    assert!(
        output.code == 2 && output.text().contains(NIGHTLY),
        "{output:?}"
    );

    let of_all = backup.invoke(json!({"dry_run": true})).await.unwrap();
    assert!(summary(&of_all).contains(NIGHTLY), "{of_all:#}");
    let by_name = backup.invoke(json!({"cluster": NIGHTLY})).await.unwrap();
    assert!(by_name["left_out"].is_null(), "{by_name:#}");
    assert_eq!(snapshot_ids(&account, NIGHTLY).await.len(), 3);

    nightly.destroy_volume("main", "a").await;
    backup.invoke(scheduled_event(0)).await.unwrap();
    assert_eq!(backup.metric("MembersMissing", &[]), [0.0; 2]);
    let console = start(&account, "console", &settings).await;
    console.invoke(scheduled_event(0)).await.unwrap();
    assert_eq!(console.metric("QuorumsLost", &[]), [0.0]);
}

#[tokio::test]
async fn excluded_cluster_is_restored_by_name() {
    let account = LocalAws::account();
    backed_up_cluster(&account, CLUSTER).await;
    let mut nightly = backed_up_cluster(&account, NIGHTLY).await;
    let earlier = snapshot_ids(&account, NIGHTLY).await;
    nightly.destroy_volume("main", "a").await;
    let plan = start(&account, "plan", &[EXCLUDE_NIGHTLY]).await;
    let restore = start(&account, "restore", &[EXCLUDE_NIGHTLY]).await;

    let check = json!({"check": true, "cluster": NIGHTLY});
    let checked = restore.invoke(check).await.unwrap();
    assert_eq!(checked["checked"][0]["cluster"], NIGHTLY, "{checked:#}");
    assert!(restore.metric("NotReady", &[]).is_empty());
    let listed = plan.invoke(json!({"cluster": NIGHTLY})).await.unwrap();
    let planned = plan.invoke(listed["plan"].clone()).await.unwrap();
    assert!(summary(&planned).contains("ExcludeClusters"), "{planned:#}");
    restore.invoke(planned["apply"].clone()).await.unwrap();

    let volumes = account.volumes().await;
    let sources: BTreeSet<String> = volumes.into_iter().filter_map(|it| it.snapshot).collect();
    assert_eq!(sources, earlier);
}

#[tokio::test]
async fn recovery_of_an_excluded_cluster_saves_its_survivor() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let survivor = plane.live_volume("main", "b").await.unwrap();
    plane.destroy_volumes("main", &["a", "c"]).await;

    let command = format!("recover --cluster {CLUSTER} --yes");
    let output = shell.env("EXCLUDE_CLUSTERS", "k8s.*").run(&command).await;

    assert_eq!(output.code, 0, "{output:?}");
    let mut snapshots = account.snapshots().await;
    snapshots.retain(|snapshot| snapshot.volume == survivor);
    assert!(snapshots.len() > 1, "{snapshots:#?}");
}

#[tokio::test]
async fn clusters_without_backups_are_named_and_raise_no_alarm() {
    let account = LocalAws::account();
    for name in [CLUSTER, DEV, NIGHTLY] {
        backed_up_cluster(&account, name).await;
    }
    let settings = [("CLUSTERS", CLUSTER), EXCLUDE_NIGHTLY];
    let left_out = json!([
        {"cluster": NIGHTLY, "parameter": "ExcludeClusters"},
        {"cluster": DEV, "parameter": "Clusters"},
    ]);
    let names_both = |text: &str| {
        let names = [NIGHTLY, "ExcludeClusters", DEV];
        assert!(names.iter().all(|name| text.contains(name)), "{text}");
    };

    let console = start(&account, "console", &settings).await;
    let plan = start(&account, "plan", &settings).await;
    let restore = start(&account, "restore", &settings).await;
    for (function, event) in [
        (&console, json!({"status": true})),
        (&plan, json!({})),
        (&restore, json!({"check": true})),
    ] {
        let response = function.invoke(event).await.unwrap();
        assert_eq!(response["left_out"], left_out, "{response:#}");
        names_both(summary(&response));
    }
    assert_eq!(restore.metric("NotReady", &[]), [0.0]);
    names_both(&page_text(&console.invoke(json!({})).await.unwrap()));

    let command = format!("status --clusters {CLUSTER} --exclude-clusters ci-*");
    let output = TestShell::new(&account).run(&command).await;
    assert_eq!(output.code, 0, "{output:?}");
    names_both(&output.text());
}

#[tokio::test]
async fn only_a_listed_cluster_may_be_stopped() {
    let account = LocalAws::account();
    let dev = cluster_at_size_zero(&account, DEV).await;
    account.bucket("backups").await;

    for (setting, is_reported) in [(("PARKED_CLUSTERS", "test.*"), true), (PARK_DEV, false)] {
        let backup = start(&account, "backup", &[setting]).await;
        backup.invoke(scheduled_event(0)).await.unwrap();
        assert_eq!(snapshot_ids(&account, DEV).await.len(), 2);
        let not_working = backup.metric("MembersNotWorking", &[]);
        assert_eq!(not_working, [f64::from(is_reported)]);

        let export = export_function(&account).env(setting.0, setting.1);
        let export = export.start().await;
        export.invoke(scheduled_event(0)).await.unwrap();
        assert_eq!(export.metric("StoreBackupAge", &[])[0] > 0.0, is_reported);

        let shell = TestShell::new(&account).env(setting.0, setting.1);
        let output = shell.run("status").await;
        assert_eq!(output.code, i32::from(is_reported), "{output:?}");
    }

    let marker = dev.control_key("main", "etcd-cluster-created");
    dev.state.delete(&marker).await;
    let output = dev.cli().env(PARK_DEV.0, PARK_DEV.1).run("status").await;
    assert!(
        output.code == 1 && !output.text().contains("Parked"),
        "{output:?}"
    );

    let console = start(&account, "console", &[PARK_DEV]).await;
    for event in [json!({}), json!({"cluster": DEV, "etcd_cluster": "main"})] {
        let page = page_text(&console.invoke(event).await.unwrap());
        assert!(page.contains("Parked"), "{page}");
    }
    dev.destroy_volumes("main", &["a"]).await;
    console.invoke(scheduled_event(0)).await.unwrap();
    assert_eq!(console.metric("QuorumsLost", &[]), [1.0]);
}

#[tokio::test]
async fn unhealthy_clusters_are_counted_and_named_with_stopped_ones_last() {
    let account = LocalAws::account();
    backed_up_cluster(&account, "healthy.example.com").await;
    let dev = cluster_at_size_zero(&account, DEV).await;
    let production = KopsCluster::builder(CLUSTER).create(&account).await;
    production.attach_all().await;
    for etcd in ["main", "events"] {
        production.past_point(etcd, &hours_ago(30)).await;
    }

    let plan = start(&account, "plan", &[]).await;
    let listed = plan.invoke(json!({})).await.unwrap();
    let position = |name| summary(&listed).find(name).expect("the summary names it");
    assert!(position(CLUSTER) < position(DEV), "{listed:#}");
    assert_eq!(listed["etcd_clusters"][0]["cluster"], CLUSTER);
    let output = dev.cli().run("status --json").await;
    let status: Value = serde_json::from_str(&output.stdout).unwrap();
    assert_eq!(status["etcd_clusters"][0]["cluster"], CLUSTER);

    let backup = start(&account, "backup", &[]).await;
    backup.invoke(scheduled_event(0)).await.unwrap();
    assert_eq!(backup.metric("ClustersUnhealthy", &[]), [2.0]);
    // The dashboard's table shows the warnings in the log, newest first.
    let logs = backup.logs();
    let newest = logs.iter().rfind(|line| line.contains("WARN")).unwrap();
    assert!(newest.contains(CLUSTER) && newest.contains(DEV), "{newest}");
    assert!(!newest.contains("healthy.example.com"), "{newest}");
}

#[tokio::test]
async fn steps_of_a_restored_cluster_come_before_its_healthy_neighbor() {
    let account = LocalAws::account();
    backed_up_cluster(&account, DEV).await;
    create_cluster(&account, CLUSTER).await;
    let plan = start(&account, "plan", &[]).await;
    let restore = start(&account, "restore", &[]).await;
    let rollback = json!({"cluster": CLUSTER, "etcd_cluster": "main", "replace": true});
    let planned = plan.invoke(rollback).await.unwrap();
    let restored = restore.invoke(planned["apply"].clone()).await.unwrap();
    let volume = restored["undo"]["volumes"]["a"].as_str().unwrap();
    account.attach_backdated(&[volume], 90).await;

    let listed = plan.invoke(json!({})).await.unwrap();
    let status = TestShell::new(&account).run("status").await;

    assert!(listed["plan"].is_null(), "{listed:#}");
    assert!(summary(&listed).contains(CLUSTER), "{listed:#}");
    let next_command = format!("etcd-backup status --cluster {CLUSTER} --verbose");
    assert!(status.text().contains(&next_command), "{status:?}");
}

#[tokio::test]
async fn only_the_first_blank_snapshot_of_a_new_member_is_not_counted_as_corrupt() {
    let blank = SparseBlocks::default();
    let damaged = DiskFixture::load("clean-3.5").without_meta_pages().blocks;
    for (disk, counts) in [(blank, [0.0, 1.0]), (damaged, [1.0, 1.0])] {
        let account = LocalAws::account();
        let builder = KopsCluster::builder(CLUSTER).etcd(["main"]).single_node();
        let cluster = builder.create(&account).await;
        let verify = start(&account, "verify", &[]).await;
        for age in [2, 1] {
            let snapshot = &cluster.past_point("main", &hours_ago(age)).await["a"];
            account.put_disk(snapshot, &disk).await;
            let completed = events::snapshot_notification(snapshot, "succeeded");
            verify
                .invoke(events::sqs_batch(&[completed]))
                .await
                .unwrap();
            let tags = account.snapshot(snapshot).await.unwrap().tags;
            assert!(tags["etcd-backup/verified"].starts_with("corrupt"));
        }
        assert_eq!(verify.metric("SnapshotsCorrupt", &[]), counts);
    }
}
