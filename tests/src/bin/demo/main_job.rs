//! The main job: scheduled backups, pruning, and a restore by snapshot ID.

use jiff::{SignedDuration, Timestamp};
use scenarios::control_plane::ControlPlane;
use scenarios::{DiskFixture, KopsCluster, LocalAccount, TestFunction, events, wait};
use serde_json::json;

use crate::CLUSTER;
use crate::output::DemoFunction;

pub(crate) async fn show(account: &LocalAccount, this_hour: Timestamp) {
    let hours = [2, 1, 0].map(|ago| (this_hour - SignedDuration::from_hours(ago)).to_string());
    account.freeze_clock(&hours[0]).await;
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .single_node()
        .create(account)
        .await
        .start_with_disks(|_| DiskFixture::load("clean-3.5"))
        .await;
    println!(
        "# A kops cluster on simulated AWS keeps etcd on an EBS volume, which is found by its tags."
    );
    print_volume(account, &cluster).await;

    let snapshot = back_up(account, &hours).await;
    restore(account, &cluster, &snapshot).await;
    println!("\n# The new volume has the tags that protokube, etcd-manager and kops look for.");
    print_volume(account, &cluster).await;
}

async fn print_volume(account: &LocalAccount, cluster: &ControlPlane<'_>) {
    let id = cluster
        .live_volume("main", "a")
        .await
        .expect("the member should have a volume");
    let volume = account.volume(&id).await.expect("the volume should exist");
    println!("\n{id} in {}", volume.zone);
    for (key, value) in &volume.tags {
        println!("  {key:<40}{value}");
    }
}

/// Takes a backup at each hour, and returns the latest snapshot's ID.
async fn back_up(account: &LocalAccount, hours: &[String]) -> String {
    let backup = TestFunction::named("backup").env("RETENTION", "keep-last=1");
    let backup = DemoFunction::start("backup", backup, account).await;
    println!("\n# Every hour, an EventBridge schedule invokes the `backup` function.");
    for hour in hours {
        account.freeze_clock(hour).await;
        let label = format!("(the scheduled event for {hour})");
        backup.send_labeled(&label, events::scheduled(hour)).await;
    }
    account.reset_clock().await;

    println!(
        "\n# This demo keeps one older backup, so the first was pruned. These snapshots remain:\n"
    );
    let mut snapshots = account.snapshots().await;
    for snapshot in &snapshots {
        println!("  {}  {}", snapshot.id, snapshot.start_time);
    }
    let latest = snapshots.pop().expect("a snapshot should remain").id;

    let verify = DemoFunction::start("verify", TestFunction::named("verify"), account).await;
    println!(
        "\n# The stack verifies each backup automatically. This demo invokes `verify` directly."
    );
    for earlier in snapshots {
        let event = json!({"snapshot_id": earlier.id});
        verify
            .function
            .invoke(event)
            .await
            .expect("`verify` should succeed");
    }
    verify.send(json!({"snapshot_id": latest})).await;
    latest
}

async fn restore(account: &LocalAccount, cluster: &ControlPlane<'_>, snapshot: &str) {
    let plan = DemoFunction::start("plan", TestFunction::plan(), account).await;
    let restore = DemoFunction::start("restore", TestFunction::named("restore"), account).await;

    println!(
        "\n# The volume is deleted. In the Lambda console, you send the snapshot's ID to `plan`."
    );
    cluster.destroy_volumes("main", &["a"]).await;
    let planned = plan.send(json!({"snapshot_id": snapshot})).await;

    println!("\n# You pause kops and stop the control-plane node.");
    let stopped = json!({"min": 0, "desired": 0, "hook_seconds": 0});
    cluster.change_groups("master-", stopped).await;
    wait::until("the node has stopped", || async {
        let groups = cluster.groups().await.groups;
        groups
            .values()
            .any(|group| group.nodes.iter().all(|node| node.state == "terminated"))
    })
    .await;
    restore.follow(&planned, "apply").await;
}
