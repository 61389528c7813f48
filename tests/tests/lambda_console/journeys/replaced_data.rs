//! Journeys after a new etcd has replaced the data.

use insta::assert_snapshot;
use scenarios::dashboard::Dashboard;
use scenarios::{DiskFixture, LocalAws, clock};
use serde_json::json;

use super::second_looks::backed_up_node;
use super::test_tab::{BOTH, wipe};
use crate::etcds::CLUSTER;

#[tokio::test]
async fn recover_from_the_empty_event() {
    let account = LocalAws::account();
    let mut journey = wipe(&account).await;
    journey.enable_recover().await;
    let snapshots = account.snapshots().await;
    let before_wipe = &snapshots[0].tags["etcd-backup/recovery-point"];

    let asked = journey.send("recover", &json!({})).await;
    let planned = journey.send("recover", &asked["recover"]).await;

    for etcd in BOTH {
        let mut parts = planned["etcd_clusters"].as_array().unwrap().iter();
        let part = parts.find(|it| it["etcd_cluster"] == etcd).unwrap();
        assert_eq!(part["recovery_point"], *before_wipe);
    }
    assert_snapshot!(journey.transcript());
}

#[tokio::test]
async fn rollback_to_a_time_after_the_wipe() {
    let account = LocalAws::account();
    let mut journey = wipe(&account).await;
    journey.enable_recover().await;
    let at = clock::now().strftime("%F %H:00").to_string();

    let event =
        json!({"cluster": CLUSTER, "etcd_cluster": "main,events", "at": at, "replace": true});
    journey.send("plan", &event).await;
    journey.send("recover", &event).await;

    assert_snapshot!(journey.transcript());
}

#[tokio::test]
async fn plans_from_the_pages_of_both_points() {
    let account = LocalAws::account();
    let mut journey = wipe(&account).await;
    let dashboard = Dashboard::start(&account).await;
    let main = dashboard.open(CLUSTER, "main").await;

    let mut points = main.buttons();
    points.retain(|it| it.function == "console" && it.label.ends_with(" UTC"));
    for point in points {
        journey.note(&format!("The operator opens the point {}.", point.label));
        let page = dashboard.click(&main, &point.label).await;
        journey
            .click(&dashboard, &page, "Plan a manual restore of main")
            .await;
    }

    assert_snapshot!(journey.transcript());
}

#[tokio::test]
async fn plan_for_the_predecessor_of_a_recreated_cluster() {
    let account = LocalAws::account();
    let mut journey = backed_up_node(&account).await;
    let at = clock::now().strftime("%F %R").to_string();
    for etcd in BOTH {
        journey.plane.destroy_volumes(etcd, &["a"]).await;
    }
    let deletion = json!({"cluster": CLUSTER, "accept_deletion": true});
    journey.send("backup", &deletion).await;
    clock::skip(std::time::Duration::from_mins(10));
    journey.plane.kops_update().await;
    let new_etcd = DiskFixture::load("aged-3.5").blocks;
    for etcd in BOTH {
        let volume = journey.plane.live_volume(etcd, "a").await.unwrap();
        journey.plane.overwrite(&volume, &new_etcd).await;
    }
    journey.scheduled_backup().await;
    journey.note("The cluster is created again, and backed up.");

    journey
        .send(
            "plan",
            &json!({"cluster": CLUSTER, "at": at, "replace": true}),
        )
        .await;

    assert_snapshot!(journey.transcript());
}
