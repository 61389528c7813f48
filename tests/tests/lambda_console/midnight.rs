//! The main job across midnight.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use scenarios::{DiskFixture, LocalAws, TestFunction, clock, events};
use serde_json::json;

use super::single_node::SingleNode;
use crate::etcds::CLUSTER;

#[tokio::test]
async fn last_point_of_yesterday_outlives_pruning_and_is_restored_by_its_time_of_day() {
    let account = LocalAws::account();
    let site = SingleNode::create(&account, &["main"]).await;
    site.cluster.attach_all().await;
    let backup = TestFunction::named("backup").env("RETENTION", "keep-last=1,keep-daily=2");
    let backup = backup.account(&account).start().await;
    let midnight = clock::now().strftime("%FT00:00:00Z").to_string();
    let midnight = midnight.parse::<Timestamp>().unwrap() + SignedDuration::from_hours(24);
    let slot = |hours| midnight + SignedDuration::from_hours(hours);

    // From 22:00 to 03:00.
    for hours in -2..=3 {
        clock::skip(slot(hours).duration_since(clock::now()).unsigned_abs());
        let tick = events::scheduled(&slot(hours).to_string());
        backup.invoke(tick).await.unwrap();
    }

    let snapshots = account.snapshots().await;
    let slots = snapshots
        .iter()
        .map(|snapshot| snapshot.tags["etcd-backup/recovery-point"].clone());
    let mut kept: Vec<String> = slots.collect();
    kept.sort();
    // The policy applies to the points before the one that the run takes.
    assert_eq!(kept, [-1, 2, 3].map(|hours| slot(hours).to_string()));

    let disk = DiskFixture::load("clean-3.5");
    for snapshot in &snapshots {
        account.put_disk(&snapshot.id, &disk.blocks).await;
    }
    clock::skip(Duration::from_mins(10));
    let rollback = json!({"cluster": CLUSTER, "at": "23:30", "replace": true});
    let responses = site.follow(rollback).await;

    let restored = site.restored_point("main").await;
    assert_eq!(restored, Some(slot(-1).to_string()), "{responses:#?}");
}
