//! Tests which snapshots `backup` prunes and, more importantly, which it keeps.

use std::time::Duration;

use scenarios::{KopsCluster, LocalAws, RawSnapshot, TestFunction, tags};
use serde_json::json;

use super::{
    has_warning, hours_ago, member_fields, pruned_fields, scheduled_event, start_backup_with,
};

#[tokio::test]
async fn similar_foreign_snapshots_are_not_pruned() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .etcd(["main"])
        .create(&account)
        .await;
    cluster.attach_all().await;
    cluster.seed_hourly_points("main", &hours_ago(2), 2).await;
    let a = cluster.get("main", "a");
    let start = hours_ago(50);
    let backup_tags = tags::snapshot(
        &a.tags,
        &start,
        &format!("id={} type=gp3 size=20 zone=eu-central-1a", a.id),
    );
    let mut without_point_tag = backup_tags.clone();
    without_point_tag.remove("etcd-backup/recovery-point");
    let foreign = account
        .seed_snapshots(&[
            RawSnapshot::new(&a.id, &start).tags(&a.tags),
            RawSnapshot::new(&a.id, &start).tags(&without_point_tag),
            // A copy made by AWS Backup, with all the backup tags but a different volume ID.
            RawSnapshot::new("vol-ffffffff", &start).tags(&backup_tags),
            RawSnapshot::new(&a.id, &start)
                .tags(&backup_tags)
                .owned_by("999999999999"),
        ])
        .await;

    let result = start_backup_with(&account, "RETENTION", "keep-last=1")
        .await
        .invoke(scheduled_event(1))
        .await
        .unwrap();

    assert_eq!(
        pruned_fields(&result, "recovery_point"),
        [hours_ago(3), hours_ago(3), hours_ago(3)]
    );
    assert_eq!(result["kept"], json!(2), "copies should not be counted");
    for id in foreign {
        assert!(account.snapshot(&id).await.is_some(), "{id}");
    }
}

#[tokio::test]
async fn locked_or_possibly_locked_snapshots_are_kept() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .etcd(["main"])
        .single_node()
        .create(&account)
        .await;
    cluster.attach_all().await;
    cluster.seed_hourly_points("main", &hours_ago(2), 8).await;
    let snapshots = account.snapshots().await;
    // Lock the oldest snapshots, as many as one run may delete.
    for snapshot in &snapshots[..2] {
        account.lock_snapshot(&snapshot.id).await;
    }
    account
        .fail_next("DescribeLockedSnapshots")
        .with_error("UnauthorizedOperation", 403)
        .await;
    let function = TestFunction::named("backup")
        .account(&account)
        .env("RETENTION", "keep-last=2");
    let backup = function.env("MAX_PRUNE", "2").start().await;

    let unlisted = backup.invoke(scheduled_event(1)).await.unwrap();
    let reason =
        "the locked snapshots could not be listed: DescribeLockedSnapshots: UnauthorizedOperation";
    assert!(
        has_warning(&unlisted, "PruningPaused", &[reason]),
        "{unlisted}"
    );
    assert!(account.calls("DeleteSnapshot").await.is_empty());

    account.set_page_size(1).await;
    let result = backup.invoke(scheduled_event(1)).await.unwrap();
    assert_eq!(
        pruned_fields(&result, "snapshot"),
        [&snapshots[2].id, &snapshots[3].id],
        "{result:#}"
    );
    assert_eq!(account.calls("DeleteSnapshot").await.len(), 2);
    assert_eq!(
        backup.metric("PruneBacklog", &[]),
        [6.0, 3.0],
        "snapshots that may be locked should count toward PruneBacklog"
    );
}

#[tokio::test]
async fn rejected_deletion_warns_but_missing_snapshot_does_not() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .etcd(["main"])
        .single_node()
        .create(&account)
        .await;
    cluster.attach_all().await;
    cluster.seed_hourly_points("main", &hours_ago(2), 5).await;
    let snapshots = account.snapshots().await;
    account
        .fail_next("DeleteSnapshot")
        .on_snapshot(&snapshots[0].id)
        .with_error("InvalidSnapshot.InUse", 400)
        .await;
    account
        .fail_next("DeleteSnapshot")
        .on_snapshot(&snapshots[1].id)
        .with_error("InvalidSnapshot.NotFound", 400)
        .await;
    let backup = start_backup_with(&account, "RETENTION", "keep-last=2").await;

    let result = backup.invoke(scheduled_event(1)).await.unwrap();

    let reason = [
        &snapshots[0].id,
        "was not deleted: DeleteSnapshot: InvalidSnapshot.InUse",
        "Fast Snapshot Restore",
        "etcd-backup/keep",
    ];
    assert!(has_warning(&result, "DeletionRefused", &reason), "{result}");
    assert_eq!(
        pruned_fields(&result, "snapshot"),
        [&snapshots[1].id, &snapshots[2].id]
    );
}

#[tokio::test]
async fn snapshot_retry_does_not_queue_behind_deletions() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .single_node()
        .create(&account)
        .await;
    cluster.attach_all().await;
    cluster
        .seed_hourly_points("events", &hours_ago(2), 41)
        .await;
    let waiting = cluster.volume("main", "a");
    account
        .fail_next("CreateSnapshot")
        .on_volume(waiting)
        .with_error("ConcurrentSnapshotLimitExceeded", 400)
        .await;
    account
        .on_next("DeleteSnapshot")
        .delay_response(Duration::from_millis(100))
        .always()
        .await;
    let function = TestFunction::named("backup").account(&account);
    let function = function
        .env("CONCURRENCY", "2")
        .env("RETENTION", "keep-last=1")
        .env("MAX_PRUNE", "100");

    let result = function
        .start()
        .await
        .invoke(scheduled_event(1))
        .await
        .unwrap();

    assert_eq!(
        (
            member_fields(&result, "main", "action"),
            pruned_fields(&result, "snapshot").len()
        ),
        (vec!["created"], 40)
    );
    let calls = account.all_calls().await;
    let retry_index = calls
        .iter()
        .rposition(|call| call.action == "CreateSnapshot")
        .unwrap();
    let before = calls[..retry_index]
        .iter()
        .filter(|call| call.action == "DeleteSnapshot")
        .count();
    assert!(
        before <= 20,
        "at most 20 of 40 deletions should come first, got {before}"
    );
}

/// Failed snapshots count toward `ConcurrentSnapshotLimitExceeded`.
#[tokio::test]
async fn repeated_failed_snapshots_are_deleted_although_the_backup_fails() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .etcd(["main"])
        .single_node()
        .create(&account)
        .await;
    // These expired points would use up `MAX_PRUNE`.
    cluster.seed_hourly_points("main", &hours_ago(9), 6).await;
    let failed_at = |hours| {
        cluster
            .past_point("main", &hours_ago(hours))
            .with_state("a", "error")
    };
    failed_at(7).pinned().await;
    account.lock_snapshot(&failed_at(6).await["a"]).await;
    failed_at(2).await;
    let kept = account.snapshots().await;
    for hours in [5, 4, 3] {
        failed_at(hours).await;
    }
    account
        .fail_next("CreateSnapshot")
        .with_error("ConcurrentSnapshotLimitExceeded", 400)
        .always()
        .await;
    let backup = TestFunction::named("backup")
        .account(&account)
        .env("RETENTION", "keep-last=1")
        .env("MAX_PRUNE", "4")
        .start()
        .await;

    let error = backup.invoke(scheduled_event(1)).await.unwrap_err();

    assert_eq!(pruned_fields(&error.result(), "snapshot").len(), 3);
    assert_eq!(account.snapshots().await, kept);
}
