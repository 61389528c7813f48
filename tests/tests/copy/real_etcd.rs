//! Starts real etcd on volumes that were restored from copies. `make test-etcd` runs this test.

use jiff::SignedDuration;
use scenarios::{clock, wait};

use super::regions::{
    ETCD_CLUSTERS, Operator, assert_not_called, live_volumes, lose_region, run_copy,
};
use super::*;
use crate::recover::etcds::launch_real_cluster;

#[tokio::test]
#[ignore = "needs etcd"]
async fn etcd_starts_in_standby_with_every_write_before_point() {
    let source = LocalAws::real_time_account();
    let standby = source.in_region(STANDBY_REGION);
    let plane = launch_real_cluster("ETCD", &source, 3, &ETCD_CLUSTERS, &[]).await;
    plane.cli().run_json("backup").await;
    run_copy(&source, &standby, json!({})).await;
    for etcd in ETCD_CLUSTERS {
        plane.write(etcd, "after", 5).await;
    }
    plane.move_groups_to(STANDBY_REGION).await;
    lose_region(&source).await;
    let start_nodes = async || {
        // Backdating the attachments saves the minute that a second stage waits for.
        let earlier = clock::now() - SignedDuration::from_secs(90);
        standby.freeze_clock(&earlier.to_string()).await;
        for ((_, member), volume) in live_volumes(&standby).await {
            let running = json!({"zones": [volume.zone], "min": 1, "desired": 1});
            let group = format!("master-{member}");
            plane.change_groups(&group, running).await;
        }
        wait::until("all volumes are attached", async || {
            let live = live_volumes(&standby).await;
            live.values().all(|volume| volume.instance.is_some())
        })
        .await;
        standby.reset_clock().await;
    };

    let operator = Operator::start(&standby).await;
    operator.follow_with_nodes(json!({}), start_nodes).await;

    for etcd in ETCD_CLUSTERS {
        let state = plane.etcd_state(etcd, &["before", "after"]).await;
        for member in ["a", "b", "c"] {
            assert_eq!(state["keys"][member], json!([30, 0]), "{etcd}: {state}");
            assert_eq!(state["hashes"][member], state["hashes"]["a"], "{etcd}");
        }
    }
    assert_not_called(&source).await;
    source.close().await;
}
