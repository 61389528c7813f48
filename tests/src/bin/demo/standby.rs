//! The region is lost, and a standby region restores the cluster from its copies.

use jiff::{SignedDuration, Timestamp};
use scenarios::{
    DiskFixture, KopsCluster, LocalAccount, REGION, STANDBY_REGION, TestFunction, events,
};
use serde_json::json;

use crate::CLUSTER;
use crate::output::DemoFunction;

pub(crate) async fn show(account: &LocalAccount, this_hour: Timestamp) {
    println!(
        "\n# With `CopyFromRegion`, a second stack in {STANDBY_REGION} keeps verified copies of the backups."
    );
    copy_silently(account, this_hour - SignedDuration::from_hours(1)).await;
    let plan = DemoFunction::start("plan", TestFunction::plan().in_standby(), account).await;
    let restore = TestFunction::named("restore").in_standby();
    let restore = DemoFunction::start("restore", restore, account).await;

    println!("# All of {REGION} is lost. You restore the cluster in {STANDBY_REGION}.");
    let outage = account.fail_next("*").in_region(REGION).always();
    outage.with_error("Unavailable", 503).await;
    let listed = plan.send(json!({})).await;
    let planned = plan.follow(&listed, "plan").await;
    restore.follow(&planned, "apply").await;

    let is_restored = account.volumes().await.iter().any(|volume| {
        volume.zone.starts_with(STANDBY_REGION)
            && volume.snapshot.is_some()
            && volume.tags.contains_key("k8s.io/etcd/main")
    });
    assert!(is_restored, "the standby should have the member's volume");
}

/// Creates a cluster with a backup at `hour`, which the standby copies and verifies.
async fn copy_silently(account: &LocalAccount, hour: Timestamp) {
    let point = hour.to_string();
    account.freeze_clock(&point).await;
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .single_node()
        .create(account)
        .await;
    let snapshots = cluster.past_point("main", &point).await;
    let disk = DiskFixture::load("clean-3.5");
    account.put_disk(&snapshots["a"], &disk.blocks).await;

    let next_run = (hour + SignedDuration::from_mins(15)).to_string();
    account.freeze_clock(&next_run).await;
    for (name, event) in [
        ("copy", events::scheduled(&next_run)),
        (
            "verify",
            json!({"cluster": CLUSTER, "etcd_cluster": "main", "source_region": REGION}),
        ),
    ] {
        let function = TestFunction::named(name).in_standby().account(account);
        let function = function.start().await;
        let response = function.invoke(event).await;
        response.unwrap_or_else(|error| panic!("{error}"));
    }
    account.reset_clock().await;
}
