//! Tests that a `VolumeSnapshot` is restored only together with its data.

use super::csi::{assert_snapshot_rebound, import_snapshot, take_snapshot, volume_snapshot_path};
use super::*;

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn imported_snapshot_is_rebound_to_retained_content() {
    let ns = TestNamespace::new("imported").await;
    import_snapshot(&ns, "golden").await;
    ns.snapshot_and_delete(&[&volume_snapshot_path(&ns, "golden")])
        .await;

    ns.undelete_ok("--kind volumesnapshot").await;
    assert_snapshot_rebound(&ns, "golden").await;
}

/// If the `VolumeSnapshot` were restored with the claim as its `source`, the snapshot controller
/// would take a new snapshot of the claim under the old name.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn pvc_snapshot_is_rebound_to_content_retained_later() {
    let ns = TestNamespace::new("snapped").await;
    let content = take_snapshot(&ns, "before-upgrade", "Delete").await;
    ns.save_snapshot().await;
    ns.patch(&content, json!({"spec": {"deletionPolicy": "Retain"}}))
        .await;
    ns.delete(&volume_snapshot_path(&ns, "before-upgrade"))
        .await;

    ns.undelete_ok("").await;
    assert_snapshot_rebound(&ns, "before-upgrade").await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn snapshot_without_data_is_skipped_even_if_named() {
    let ns = TestNamespace::new("unsnapped").await;
    let content = take_snapshot(&ns, "hourly", "Delete").await;
    let snapshot = volume_snapshot_path(&ns, "hourly");
    ns.snapshot_and_delete(&[&snapshot, &content]).await;

    let result = ns.undelete_ok("--kind volumesnapshot --name hourly").await;
    assert!(
        !ns.exists(&snapshot).await,
        "the VolumeSnapshot should not be restored without its data"
    );
    assert!(!ns.exists(&content).await);
    assert_lists(&result, "left_out", "VolumeSnapshot hourly");
    assert_warns(&result, "VolumeSnapshot", "unsnapped/hourly");
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn content_bound_to_other_snapshot_is_unchanged() {
    let ns = TestNamespace::new("handed-on").await;
    let content = import_snapshot(&ns, "seed").await;
    let snapshot = volume_snapshot_path(&ns, "seed");
    ns.snapshot_and_delete(&[&snapshot]).await;
    let other_snapshot =
        json!({"namespace": "strangers", "name": "theirs", "uid": "of-a-stranger"});
    let rebound = ns
        .patch(
            &content,
            json!({"spec": {"volumeSnapshotRef": other_snapshot}}),
        )
        .await;

    let result = ns.undelete_ok("").await;
    assert_eq!(ns.get(&content).await, rebound);
    assert!(
        !ns.exists(&snapshot).await,
        "the VolumeSnapshot should not be restored without its data"
    );
    assert_warns(&result, "VolumeSnapshot", "handed-on/seed");
}
