//! The restore of an ordinary cluster: three members each of `main` and `events`.

use jiff::Timestamp;
use scenarios::{KopsCluster, LocalAccount, TestFunction};
use serde_json::json;

use crate::CLUSTER;
use crate::output::DemoFunction;

/// The second stage requires that the first one's volumes have been attached for a minute.
const NODE_UPTIME_SECS: i64 = 90;

pub(crate) async fn show(account: &LocalAccount, this_hour: Timestamp) {
    let mut cluster = KopsCluster::builder(CLUSTER).create(account).await;
    for etcd in ["main", "events"] {
        let point = cluster.verified_point(etcd, &this_hour.to_string());
        point.with_staged_start().await;
        for member in ["a", "b", "c"] {
            cluster.destroy_volume(etcd, member).await;
        }
    }
    let plan = DemoFunction::start(
        "plan",
        TestFunction::plan().env("RECOVER_FUNCTION", ""),
        account,
    )
    .await;
    let restore = DemoFunction::start("restore", TestFunction::named("restore"), account).await;

    println!(
        "\n# A cluster with three nodes loses all six volumes. Each summary names the next event."
    );
    let listed = plan.send(json!({})).await;
    let planned = plan.follow(&listed, "plan").await;
    let applied = restore.follow(&planned, "apply").await;

    println!("\n# You check etcd-manager's store, and start the nodes.");
    let mut tagged = account.volumes().await;
    tagged.retain(|volume| {
        volume
            .tags
            .keys()
            .any(|key| key.starts_with("k8s.io/etcd/"))
    });
    let ids: Vec<&str> = tagged.iter().map(|volume| volume.id.as_str()).collect();
    account.attach_backdated(&ids, NODE_UPTIME_SECS).await;
    restore.follow(&applied, "then").await;
}
