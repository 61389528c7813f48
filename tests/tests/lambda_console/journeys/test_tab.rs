//! Journeys in the Lambda console's Test tab.

use insta::assert_snapshot;
use scenarios::control_plane::Joining;
use scenarios::{DiskFixture, KopsCluster, LocalAccount, LocalAws, clock};
use serde_json::json;

use super::journey::Journey;
use crate::etcds::CLUSTER;
use crate::lambda_console::single_node::events_with;
use crate::recover::ALL_MEMBERS;

pub(super) const BOTH: [&str; 2] = ["main", "events"];

/// Starts kops' default layout for high availability: three nodes, each with a member of both etcd
/// clusters.
pub(super) async fn three_nodes(account: &LocalAccount) -> Journey<'_> {
    let plane = KopsCluster::builder(CLUSTER).create(account).await;
    let plane = plane.start().await;
    plane.enable_member_replacement(Joining::Automatic).await;
    Journey::start(account, plane).await
}

/// Starts three nodes, backs them up and deletes all volumes. Returns one of `main`'s snapshots.
pub(super) async fn total_loss(account: &LocalAccount) -> (Journey<'_>, String) {
    let plane = KopsCluster::builder(CLUSTER).create(account).await;
    // Without replication, one member lags behind, and so the restore takes two stages.
    let mut journey = Journey::start(account, plane.start().await).await;
    let snapshot = journey.scheduled_backup().await.remove(3);
    for etcd in BOTH {
        journey.plane.destroy_volumes(etcd, &ALL_MEMBERS).await;
    }
    journey.note("All six etcd volumes are deleted. The nodes still run.");
    (journey, snapshot)
}

/// Starts one node without etcd-manager, backs it up and deletes its volume. Returns the snapshot.
pub(super) async fn protokube_loss(account: &LocalAccount) -> (Journey<'_>, String) {
    let kops = KopsCluster::builder(CLUSTER).single_node().etcd(["main"]);
    let kops = kops.create(account).await;
    let plane = kops.start_with_disks(|_| DiskFixture::load("clean-3.4"));
    let mut journey = Journey::start(account, plane.await).await;
    let snapshot = journey.scheduled_backup().await.remove(0);
    journey.plane.destroy_volumes("main", &["a"]).await;
    journey.note("The only etcd volume of an old cluster is deleted.");
    (journey, snapshot)
}

/// Starts one node, whose etcd clusters are both wiped after a backup.
pub(super) async fn wipe(account: &LocalAccount) -> Journey<'_> {
    let kops = KopsCluster::builder(CLUSTER).single_node().create(account);
    let plane = kops
        .await
        .start_with_disks(|_| DiskFixture::load("snapshotted-3.5"));
    let mut journey = Journey::start(account, plane.await).await;
    journey.scheduled_backup().await;
    let empty = DiskFixture::load("clean-3.5").blocks;
    for volume in journey.plane.kops.volumes() {
        journey.plane.overwrite(&volume.id, &empty).await;
    }
    journey.scheduled_backup().await;
    journey.note("Between two hourly backups, both etcd clusters of the only node start anew.");
    journey
}

#[tokio::test]
async fn first_backup_and_rehearsal() {
    let account = LocalAws::account();
    let mut journey = three_nodes(&account).await;
    journey.note("The stack is new, and the cluster is healthy.");

    journey.send("plan", &json!({})).await;
    journey.send("backup", &json!({})).await;
    journey.note("An hour passes.");
    journey.scheduled_backup().await;
    let status = journey.send("plan", &json!({})).await;
    let first_plan = journey.follow(&status).await;
    journey.follow(&first_plan).await;

    assert_snapshot!(journey.transcript());
}

#[tokio::test]
async fn rollback_by_time_and_undo() {
    let account = LocalAws::account();
    let mut journey = three_nodes(&account).await;
    journey.scheduled_backup().await;
    let at = clock::now().strftime("%Y-%m-%d %H:%M").to_string();
    journey.scheduled_backup().await;
    journey
        .note("The cluster is healthy, but somebody deleted objects between the last two backups.");

    let rollback =
        json!({"cluster": CLUSTER, "etcd_cluster": "main,events", "at": at, "replace": true});
    let planned = journey.send("plan", &rollback).await;
    let restored = journey.follow_to_end(planned).await;
    journey.start_nodes().await;
    journey.scheduled_backup().await;
    journey.note("After the next hourly backup, the operator wants the old volumes back.");
    journey.send("restore", &restored["undo"]).await;
    journey.stop_nodes().await;
    journey.send("restore", &restored["undo"]).await;
    journey.note("The operator sends the undo again by mistake.");
    journey.send("restore", &restored["undo"]).await;
    journey.start_nodes().await;
    journey.send("backup", &json!({})).await;

    assert_snapshot!(journey.transcript());
}

#[tokio::test]
async fn total_loss_from_the_empty_event() {
    let account = LocalAws::account();
    let (mut journey, _) = total_loss(&account).await;

    let status = journey.send("plan", &json!({})).await;
    let planned = journey.follow(&status).await;
    journey.note("The operator follows the step that checks policies.");
    let checked = journey.send("restore", &planned["plan"]).await;
    journey.stop_nodes().await;
    let first_stage = journey.follow(&checked).await;
    journey.note("The operator sends `then` before starting the nodes.");
    journey.follow(&first_stage).await;
    journey.start_nodes().await;
    journey.note("The operator has closed the tab, and asks for the status.");
    let status = journey.send("plan", &json!({})).await;
    journey.follow(&status).await;

    assert_snapshot!(journey.transcript());
}

#[tokio::test]
async fn total_loss_from_a_snapshot_id() {
    let account = LocalAws::account();
    let (mut journey, snapshot) = total_loss(&account).await;
    journey.stop_nodes().await;

    let planned = journey
        .send("plan", &json!({"snapshot_id": snapshot}))
        .await;
    journey.follow_to_end(planned).await;

    assert_snapshot!(journey.transcript());
}

#[tokio::test]
async fn protokube_volume_from_its_snapshot_id() {
    let account = LocalAws::account();
    let (mut journey, snapshot) = protokube_loss(&account).await;
    journey.stop_nodes().await;

    let planned = journey
        .send("plan", &json!({"snapshot_id": snapshot}))
        .await;
    journey.follow_to_end(planned).await;

    assert_snapshot!(journey.transcript());
}

#[tokio::test]
async fn wipe_from_the_alarm() {
    let account = LocalAws::account();
    let mut journey = wipe(&account).await;
    let mut alarms = account.events().await;
    alarms
        .retain(|it| it.detail_type == "Etcd Data Replaced" && it.detail["etcd_cluster"] == "main");
    let message = &alarms[0].detail["message"];
    journey.note(&format!(
        "The alarm's message: {}",
        message.as_str().unwrap()
    ));

    let suggested = events_with(message, "mode").remove(0);
    let planned = journey.send("plan", &suggested).await;
    journey.follow_to_end(planned).await;

    assert_snapshot!(journey.transcript());
}

#[tokio::test]
async fn wipe_from_the_empty_event() {
    let account = LocalAws::account();
    let mut journey = wipe(&account).await;

    let status = journey.send("plan", &json!({})).await;
    journey.follow_to_end(status).await;

    assert!(journey.sent <= 4, "the budget is four events");
    assert_snapshot!(journey.transcript());
}
