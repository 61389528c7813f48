//! Tests for the order in which etcd clusters are snapshotted when EC2 throttles.

use super::super::{BackupPlan, PreviousBackup};
use super::plans::{plan_scheduled, three_volumes};
use crate::model::ec2::ids::Cluster;
use crate::model::ec2::slot::Slot;
use crate::model::fixtures::point;
use crate::model::snapshot::SnapshotState::Completed;

/// Builds a plan with one etcd cluster per entry, given the slot and time of its previous backup.
fn plan_with_previous_backups(previous: &[Option<(&str, &str)>]) -> BackupPlan {
    let mut plan = plan_scheduled(three_volumes(), Vec::new());
    let etcd_cluster = plan.etcd_clusters.remove(0);
    plan.etcd_clusters = previous
        .iter()
        .map(|last| {
            let mut etcd_cluster = etcd_cluster.clone();
            etcd_cluster.previous_backup = last.map(|(slot, at)| PreviousBackup {
                slot: Slot::parse(slot).expect("a slot"),
                last_snapshot_at: at.parse().expect("a time"),
            });
            etcd_cluster
        })
        .collect();
    plan
}

#[test]
fn skipped_clusters_go_first_and_order_alternates() {
    let (older, newer) = ("2026-11-23T00:00:00Z", "2026-11-23T01:00:00Z");
    let plan = plan_with_previous_backups(&[
        Some((newer, "2026-11-23T01:00:05Z")),
        Some((newer, "2026-11-23T01:05:40Z")),
        Some((older, "2026-11-23T00:03:00Z")),
        None,
    ]);
    assert_eq!(plan.snapshot_order(), [3, 2, 1, 0]);
}

#[test]
fn current_slot_is_not_previous_backup() {
    let before = point("2026-11-23T01:00:00Z", &[Completed; 3]);
    let now = point("2026-11-23T02:00:00Z", &[Completed]);
    let plan = plan_scheduled(
        three_volumes(),
        [before.to_ec2_snapshots(), now.to_ec2_snapshots()].concat(),
    );
    let PreviousBackup { slot, .. } = plan.etcd_clusters[0]
        .previous_backup
        .expect("a previous backup");
    assert_eq!(slot, before.slot);
}

#[test]
fn snapshots_beyond_fifty_per_cluster_go_last() {
    let mut plan = plan_with_previous_backups(&[None; 52]);
    let other = Cluster::parse("other.example.com").expect("a name");
    plan.etcd_clusters[51].etcd_cluster.cluster = other;
    for etcd_cluster in &mut plan.etcd_clusters {
        etcd_cluster.members.truncate(1);
    }
    assert_eq!(plan.snapshot_order()[49..], [49, 51, 50]);
}
