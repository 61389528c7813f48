//! Journeys in which the operator asks again, changes their mind, or does only a part.

use std::time::Duration;

use insta::assert_snapshot;
use scenarios::dashboard::Dashboard;
use scenarios::{DiskFixture, KopsCluster, LocalAccount, LocalAws, clock};
use serde_json::{Value, json};

use super::journey::Journey;
use super::test_tab::{three_nodes, total_loss, wipe};
use crate::etcds::CLUSTER;
use crate::lambda_console::operator::summary;
use crate::lambda_console::single_node::events_with;

fn single_member_disk(_: &str) -> DiskFixture {
    DiskFixture::load("clean-3.5")
}

pub(super) async fn backed_up_node(account: &LocalAccount) -> Journey<'_> {
    let kops = KopsCluster::builder(CLUSTER).single_node().create(account);
    let plane = kops.await.start_with_disks(single_member_disk);
    let mut journey = Journey::start(account, plane.await).await;
    journey.scheduled_backup().await;
    journey
}

pub(super) fn rollback(etcd_clusters: &str) -> Value {
    json!({"cluster": CLUSTER, "etcd_cluster": etcd_clusters, "replace": true})
}

#[tokio::test]
async fn separate_rollbacks_of_which_one_is_undone() {
    let account = LocalAws::account();
    let mut journey = backed_up_node(&account).await;
    journey.stop_nodes().await;
    let planned = journey.send("plan", &rollback("main")).await;
    let main = journey.follow(&planned).await;
    let events = journey.send("plan", &rollback("events")).await;
    journey.follow(&events).await;

    journey.note("The operator sends the first apply again, and then undoes it twice.");
    journey.follow(&planned).await;
    journey.send("restore", &main["undo"]).await;
    journey.send("restore", &main["undo"]).await;
    journey.send("plan", &json!({})).await;

    assert_snapshot!(journey.transcript());
}

#[tokio::test]
async fn wipe_of_which_only_main_is_restored() {
    let account = LocalAws::account();
    let mut journey = wipe(&account).await;
    let dashboard = Dashboard::start(&account).await;
    let overview = dashboard.invoke("console", &json!({})).await;
    journey.show("open the dashboard", overview).await;

    journey.stop_nodes().await;
    let planned = journey.send("plan", &rollback("main")).await;
    journey.send("restore", &planned["apply"]).await;
    journey.send("plan", &json!({})).await;

    assert_snapshot!(journey.transcript());
}

#[tokio::test]
async fn second_stage_waits_for_a_wiped_etcd_cluster() {
    let account = LocalAws::account();
    let plane = KopsCluster::builder(CLUSTER).create(&account).await;
    let mut journey = Journey::start(&account, plane.start().await).await;
    journey.scheduled_backup().await;
    let empty = DiskFixture::load("clean-3.5").blocks;
    for member in ["a", "b", "c"] {
        let volume = journey.plane.kops.volume("events", member);
        journey.plane.overwrite(volume, &empty).await;
    }
    journey.scheduled_backup().await;
    journey.stop_nodes().await;
    let planned = journey.send("plan", &rollback("main")).await;
    let first_stage = journey.send("restore", &planned["apply"]).await;
    assert!(first_stage["then"].is_object(), "{}", journey.transcript());

    let status = journey.send("plan", &json!({})).await;

    let [main, events] = [0, 1].map(|index| &status["etcd_clusters"][index]["next_steps"][0]);
    assert!(
        main.to_string()
            .contains("Do not start any node until events"),
        "{main}"
    );
    assert_eq!(events_with(events, "replace")[0]["etcd_cluster"], "events");
}

#[tokio::test]
async fn plan_of_only_a_cluster_leads_to_all_lost_volumes() {
    let account = LocalAws::account();
    let (mut journey, _) = total_loss(&account).await;

    let planned = journey.send("plan", &json!({"cluster": CLUSTER})).await;
    assert_eq!(planned["plan"]["etcd_cluster"], "main,events");
    journey.follow_to_end(planned).await;

    assert!(journey.sent <= 4, "{}", journey.transcript());
}

#[tokio::test]
async fn healthy_cluster_is_rolled_back_to_an_earlier_time() {
    let account = LocalAws::account();
    let mut journey = three_nodes(&account).await;
    journey.scheduled_backup().await;
    let earlier = account.snapshots().await.remove(0).tags;
    journey.scheduled_backup().await;

    let status = journey.send("plan", &json!({})).await;
    assert!(
        summary(&status).contains(r#"add `"at": "#),
        "{}",
        summary(&status)
    );
    let mut event = status["plan"].clone();
    event["at"] = json!("30m ago");
    let planned = journey.send("plan", &event).await;
    let restored = journey.follow_to_end(planned).await;

    assert_eq!(restored["outcome"], "applied");
    assert_eq!(
        restored["recovery_point"],
        earlier["etcd-backup/recovery-point"]
    );
}

#[tokio::test]
async fn several_healthy_clusters_are_named_and_none_is_chosen() {
    const OTHER: &str = "other.example.com";
    let account = LocalAws::account();
    let other = KopsCluster::builder(OTHER)
        .single_node()
        .create(&account)
        .await;
    let _running = other.start_with_disks(single_member_disk).await;
    let mut journey = backed_up_node(&account).await;

    let status = journey.send("plan", &json!({})).await;

    for word in [CLUSTER, OTHER, "`cluster`"] {
        assert!(summary(&status).contains(word), "{}", journey.transcript());
    }
    assert_eq!(status["plan"], Value::Null);
}

#[tokio::test]
async fn pinned_point_is_named_without_its_seconds() {
    let account = LocalAws::account();
    let mut journey = backed_up_node(&account).await;
    clock::skip(Duration::from_secs(5));
    let minute = clock::now().strftime("%Y-%m-%d %H:%M").to_string();
    let pinned = journey.send("backup", &json!({"keep": true})).await;
    assert!(summary(&pinned).contains("pinned"));

    let mut event = rollback("main,events");
    event["recovery_point"] = json!(minute);
    let planned = journey.send("plan", &event).await;

    assert_eq!(planned["recovery_point"], pinned["slot"]);
    assert_eq!(planned["also"][0]["recovery_point"], pinned["slot"]);
}

#[tokio::test]
async fn pending_point_is_not_taken_for_a_partial_rollback() {
    let account = LocalAws::account();
    let mut journey = three_nodes(&account).await;
    account.keep_snapshots_pending().await;
    let pending = journey.send("backup", &json!({})).await;

    let mut event = rollback("main");
    event["recovery_point"] = pending["slot"].clone();
    let planned = journey.send("plan", &event).await;

    let refusals = planned["refusals"].to_string();
    assert!(refusals.contains("SnapshotNotCompleted"), "{refusals}");
    assert!(!refusals.contains("allow_rollback"), "{refusals}");
}

#[tokio::test]
async fn lost_member_is_replaced_as_the_default_stack_allows() {
    let account = LocalAws::account();
    let mut journey = three_nodes(&account).await;
    journey.scheduled_backup().await;
    for etcd in ["main", "events"] {
        journey.plane.destroy_volumes(etcd, &["b"]).await;
    }

    let status = journey.send("plan", &json!({})).await;

    assert_eq!(status["recover"], Value::Null);
    assert_snapshot!(journey.transcript());
}

#[tokio::test]
async fn writes_that_a_late_undo_left_behind_return_for_both_etcd_clusters() {
    let account = LocalAws::account();
    let mut journey = three_nodes(&account).await;
    journey.scheduled_backup().await;
    let planned = journey.send("plan", &rollback("main,events")).await;
    let restored = journey.follow_to_end(planned).await;
    journey.start_nodes().await;
    journey.scheduled_backup().await;
    clock::skip(Duration::from_hours(25));
    journey.scheduled_backup().await;
    journey.stop_nodes().await;
    journey.send("restore", &restored["undo"]).await;
    journey.start_nodes().await;

    let status = journey.send("plan", &json!({})).await;
    let mut offered = events_with(&status["warnings"][0]["message"], "recovery_point").remove(0);
    assert_eq!(offered["etcd_cluster"], "main,events");

    // The alarm is about one etcd cluster.
    offered["etcd_cluster"] = json!("main");
    let planned = journey.send("plan", &offered).await;
    assert_eq!(
        planned["plan"]["etcd_cluster"],
        "main,events",
        "{}",
        summary(&planned)
    );
}

#[tokio::test]
async fn dashboard_continues_an_interrupted_rollback() {
    let account = LocalAws::account();
    let mut journey = three_nodes(&account).await;
    journey.scheduled_backup().await;
    journey.stop_nodes().await;
    let planned = journey.send("plan", &rollback("main")).await;
    let creations = account
        .fail_next("CreateVolume")
        .body_lacks("DryRun")
        .after(1)
        .always();
    creations
        .with_error("InsufficientVolumeCapacity", 503)
        .await;
    assert_eq!(
        journey.send("restore", &planned["apply"]).await,
        Value::Null
    );
    account.clear_faults().await;

    let dashboard = Dashboard::start(&account).await;
    let page = dashboard.open(CLUSTER, "main").await;
    let plan = dashboard.click(&page, "Continue").await;

    assert!(plan.button("Apply this plan").is_some(), "{}", plan.text());
}

#[tokio::test]
async fn dashboard_plans_again_after_a_stale_apply() {
    let account = LocalAws::account();
    let mut journey = backed_up_node(&account).await;
    journey.stop_nodes().await;
    let dashboard = Dashboard::start(&account).await;
    let stale = dashboard.invoke("plan", &rollback("main")).await;
    clock::skip(Duration::from_hours(25));

    let refused = dashboard.click(&stale, "Apply this plan").await;
    let plan = dashboard.click(&refused, "Plan again").await;
    dashboard.click(&plan, "Apply this plan").await;

    let mut volumes = account.volumes().await.into_iter();
    assert!(volumes.any(|volume| volume.snapshot.is_some()));
}
