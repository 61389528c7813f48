//! Rollbacks after the members have moved to another zone (kops#5866), and mistyped zones.

use std::time::Duration;

use scenarios::control_plane::ControlPlane;
use scenarios::executions::STEP_TIMEOUT;
use scenarios::{DiskFixture, LocalAws, RawVolume, clock};
use serde_json::json;

use super::*;
use crate::recover::function::{assert_finished, start_execution};
use crate::recover::{ALL_MEMBERS, is_restored, wait_for_attachments};

const OLD_ZONE: &str = "eu-central-1a";
const NEW_ZONE: &str = "eu-central-1b";

/// Backs up a cluster in the old zone, and then moves its volumes and groups to the new one.
async fn moved_cluster(account: &LocalAccount) -> ControlPlane<'_> {
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .zones([OLD_ZONE])
        .members(ALL_MEMBERS);
    let plane = cluster.create(account).await.start().await;
    plane.cli().run_json("backup").await;
    plane.cli().run_json("verify").await;
    scale_groups(&plane, 0).await;
    for old in plane.kops.volumes() {
        account.delete_volume(&old.id).await;
        let moved = RawVolume::in_zone(NEW_ZONE)
            .tags(&old.tags)
            .create(account)
            .await;
        plane
            .overwrite(&moved, &DiskFixture::for_member(&old.member).blocks)
            .await;
    }
    plane
        .change_groups("master-", json!({"zones": [NEW_ZONE]}))
        .await;
    plane
}

/// Resizes the groups, and gives their nodes time to stop or to start etcd.
pub(super) async fn scale_groups(plane: &ControlPlane<'_>, size: u32) {
    let sizes = json!({"min": size, "desired": size, "hook_seconds": 0});
    plane.change_groups("master-", sizes).await;
    // The simulated groups advance only when they are observed.
    plane.groups().await;
    clock::sleep(Duration::from_secs(90)).await;
}

#[tokio::test]
async fn nodes_attach_volumes_restored_from_before_their_move() {
    let account = LocalAws::account();
    let plane = moved_cluster(&account).await;
    let LambdaConsole { plan, restore, .. } = LambdaConsole::start(&account).await;

    let planned = plan
        .invoke(json!({"cluster": CLUSTER, "replace": true}))
        .await
        .unwrap();
    let applied = restore.invoke(planned["apply"].clone()).await.unwrap();
    scale_groups(&plane, 1).await;
    restore.invoke(applied["then"].clone()).await.unwrap();

    assert!(is_restored(&account, &plane, "main").await);
    wait_for_attachments(&account, &plane).await;
}

#[tokio::test]
async fn nodes_attach_volumes_recovered_from_before_their_move() {
    let account = LocalAws::account();
    let plane = moved_cluster(&account).await;
    scale_groups(&plane, 1).await;
    let recover = plane.recover_function().start().await;

    let mut execution = start_execution(&account, &recover, json!({"replace": true})).await;

    assert_finished(
        &execution.finish(&recover, STEP_TIMEOUT).await,
        "recovered",
        false,
    );
    assert!(is_restored(&account, &plane, "main").await);
    wait_for_attachments(&account, &plane).await;
}

#[tokio::test]
async fn unknown_zone_is_refused_if_zones_can_be_listed() {
    let account = LocalAws::account();
    cluster_with_lost_members(&account, &ALL_MEMBERS).await;
    let plan = TestFunction::plan().account(&account).start().await;
    let event = json!({"cluster": CLUSTER, "zones": {"a": "eu-central-1z"}});

    let refused = plan.invoke(event.clone()).await.unwrap();
    assert_eq!(refused["refusals"][0]["type"], "InvalidRequest");
    assert!(refused["apply"].is_null());

    let lookups = account.on_next("DescribeAvailabilityZones").always();
    lookups.delay_response(Duration::from_mins(5)).await;
    assert!(plan.invoke(event.clone()).await.unwrap()["apply"].is_object());

    account.clear_faults().await;
    account
        .fail_next("DescribeAvailabilityZones")
        .with_error("UnauthorizedOperation", 403)
        .await;
    assert!(plan.invoke(event).await.unwrap()["apply"].is_object());
}
