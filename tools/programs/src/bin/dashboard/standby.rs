//! Standby region fixture: the region has verified copies of `main` and `events`, and no volumes.

use std::collections::BTreeMap;

use axum::Router;
use scenarios::{KopsCluster, LocalAccount, REGION, STANDBY_REGION, TestFunction, browser, tags};
use serde_json::json;

use crate::restore::{CLUSTER, slot};
use crate::{DashboardResult, server};

const VERIFIED: &str = "etcd-backup/verified";

/// The etcd tag, as `key=value`, of the volume that each copy should become, by the copy's ID.
type ExpectedVolumes = BTreeMap<String, String>;

pub(crate) async fn restore_in_browser(account: &LocalAccount, directory: &str) -> DashboardResult {
    let expected = seed_copies(account).await?;
    let functions = [
        ("console", TestFunction::named("console").in_standby()),
        ("plan", TestFunction::plan().in_standby()),
        ("restore", TestFunction::named("restore").in_standby()),
    ];
    account.clear_calls().await;
    let url = server::serve(account, functions, Router::new()).await?;

    browser::run("standby.mjs", &[&url, directory]).await?;

    for call in account.all_calls().await {
        assert_ne!(
            call.region, REGION,
            "the source region was called: {call:?}"
        );
    }
    assert_restored(account, &expected).await;
    println!("ok  restored main and events from their copies in a standby region");
    Ok(())
}

/// Copies one recovery point of each etcd cluster to the standby region.
async fn seed_copies(account: &LocalAccount) -> DashboardResult<ExpectedVolumes> {
    let cluster = KopsCluster::builder(CLUSTER).create(account).await;
    let point = slot(jiff::Timestamp::now(), 1)?;
    for etcd in ["main", "events"] {
        cluster.verified_point(etcd, &point).await;
    }
    let originals = account.snapshots().await;
    let copy = TestFunction::named("copy").in_standby().account(account);
    let copied = copy.start().await.invoke(json!({})).await;
    copied.map_err(|error| error.to_string())?;

    let standby = account.in_region(STANDBY_REGION);
    let snapshots = account.snapshots().await;
    let mut expected = ExpectedVolumes::new();
    for original in originals {
        let copy = snapshots
            .iter()
            .find(|copy| copy.region == STANDBY_REGION && copy.description.contains(&original.id))
            .ok_or("a snapshot was not copied")?;
        // The snapshots have no blocks to verify, so each copy gets its original's verdict.
        let verdict = tags::from_pairs([(VERIFIED, original.tags[VERIFIED].as_str())]);
        standby.tag(&copy.id, &verdict).await;
        let etcd = &original.tags["etcd-backup/etcd-cluster"];
        let member = &original.tags["etcd-backup/member"];
        expected.insert(copy.id.clone(), format!("k8s.io/etcd/{etcd}={member}"));
    }
    Ok(expected)
}

/// Asserts that the standby has exactly one volume from each copy, tagged as the copy's member and
/// in that member's zone.
async fn assert_restored(account: &LocalAccount, expected: &ExpectedVolumes) {
    let mut volumes = account.volumes().await;
    volumes.retain(|volume| volume.zone.starts_with(STANDBY_REGION));
    assert_eq!(volumes.len(), expected.len(), "{volumes:#?}");
    let mut restored = ExpectedVolumes::new();
    for volume in &volumes {
        let copy = volume.snapshot.clone().unwrap_or_default();
        for (key, value) in &volume.tags {
            if key.starts_with("k8s.io/etcd/") {
                let member = value.split('/').next().unwrap_or_default();
                assert_eq!(volume.zone, format!("{STANDBY_REGION}{member}"));
                restored.insert(copy.clone(), format!("{key}={value}"));
            }
        }
    }
    assert_eq!(&restored, expected);
}
