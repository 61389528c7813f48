//! Failures are reported, and everything else continues.

use std::time::Duration;

use scenarios::{KopsCluster, LocalAws, TestFunction, events};

use super::{
    has_warning, hours_ago, member_fields, pruned_fields, scheduled_event, start_backup,
    start_backup_with,
};

#[tokio::test]
async fn member_failure_is_isolated_and_retried_alone() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    cluster.attach_all().await;
    cluster.seed_hourly_points("main", &hours_ago(2), 3).await;
    cluster.seed_hourly_points("events", &hours_ago(2), 3).await;
    let create = account
        .fail_next("CreateSnapshot")
        .on_volume(cluster.volume("main", "b"));
    create
        .with_error_message("Server.Odd", "as EC2 says", 400)
        .await;
    let function = TestFunction::named("backup")
        .account(&account)
        .env("RETENTION", "keep-last=1");
    let backup = function.env("MAX_SKEW", "0s").start().await;

    let error = backup.invoke(scheduled_event(1)).await.unwrap_err();

    assert_eq!(error.error_type, "BackupIncomplete");
    let expected = "1 of 6 members have no usable snapshot: member b of main of k8s.example.com: \
                CreateSnapshot: Server.Odd: as EC2 says";
    assert!(error.summary().contains(expected), "{error}");
    let result = error.result();
    assert_eq!(
        member_fields(&result, "main", "action"),
        ["created", "failed", "created"]
    );
    assert_eq!(member_fields(&result, "events", "action"), ["created"; 3]);
    assert_eq!(pruned_fields(&result, "etcd_cluster"), ["events"; 6]);

    account.clear_calls().await;
    let retried = backup.invoke(scheduled_event(1)).await.unwrap();
    assert_eq!(
        member_fields(&retried, "main", "action"),
        ["existing", "created", "existing"]
    );
    assert!(
        has_warning(
            &retried,
            "PointSkewed",
            &["main of k8s.example.com", "more than 0 ms"]
        ),
        "{retried:#}"
    );
    let calls = account.calls("CreateSnapshot").await;
    assert_eq!(
        (calls.len(), calls[0].param("VolumeId")),
        (1, Some(cluster.volume("main", "b")))
    );
    assert!(
        pruned_fields(&retried, "etcd_cluster").contains(&"main"),
        "{retried:#}"
    );
}

#[tokio::test]
async fn listing_failure_changes_nothing() {
    let account = LocalAws::account();
    KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    account
        .fail_next("DescribeSnapshots")
        .with_error("UnauthorizedOperation", 403)
        .always()
        .await;
    let backup = start_backup(&account).await;
    account.clear_calls().await;

    let error = backup.invoke(scheduled_event(1)).await.unwrap_err();

    assert_eq!(error.error_type, "BackupIncomplete");
    let expected = "nothing was backed up: DescribeSnapshots: UnauthorizedOperation";
    assert!(error.summary().contains(expected), "{error}");
    assert!(account.writes().await.is_empty());
    assert_eq!(account.events().await[0].detail_type, "Etcd Backup Failed");
}

#[tokio::test]
async fn listing_retries_after_throttling_and_dropped_page() {
    let account = LocalAws::account();
    account.set_page_size(2).await;
    KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    // The SDK gives up after five attempts.
    account
        .fail_next("DescribeVolumes")
        .with_error("RequestLimitExceeded", 503)
        .times(6)
        .await;
    account
        .fail_next("DescribeVolumes")
        .after(1)
        .drop_response()
        .await;

    // With a 15-minute timeout, the function keeps trying to list for three minutes.
    let result = start_backup(&account)
        .await
        .invoke_with_timeout(Duration::from_mins(15), scheduled_event(1))
        .await
        .unwrap();

    assert_eq!(
        [
            member_fields(&result, "main", "action"),
            member_fields(&result, "events", "action")
        ],
        [["created"; 3]; 2]
    );
}

#[tokio::test]
async fn near_deadline_remaining_work_is_skipped_and_reported() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    cluster.attach_all().await;
    cluster.seed_hourly_points("main", &hours_ago(2), 3).await;
    cluster.seed_hourly_points("events", &hours_ago(2), 3).await;
    let function = TestFunction::named("backup").account(&account);
    let backup = function
        .env("CONCURRENCY", "3")
        .env("RETENTION", "keep-last=1")
        .start()
        .await;

    // The run stops making calls 3 s before its deadline, and stops waiting for responses 1.5 s
    // before its deadline. In this test, the responses arrive between those two moments.
    let timeout = Duration::from_secs(15);
    account
        .on_next("CreateSnapshot")
        .delay_response(Duration::from_secs(13))
        .always()
        .await;

    let error = backup
        .invoke_with_timeout(timeout, scheduled_event(1))
        .await
        .unwrap_err();

    assert!(
        error.summary().contains("3 of 6 members"),
        "only one etcd cluster should lack snapshots: {error}"
    );
    assert!(
        error
            .summary()
            .contains("not started, because the deadline is near"),
        "{error}"
    );
    assert_eq!(account.calls("CreateSnapshot").await.len(), 3);
    assert!(account.calls("DeleteSnapshot").await.is_empty());
    assert_eq!(backup.metric("PruneBacklog", &[]), [12.0]);
    assert!(backup.run_time() < timeout);
}

#[tokio::test]
async fn no_snapshot_starts_once_next_slot_is_due() {
    let account = LocalAws::account();
    KopsCluster::builder("k8s.example.com")
        .etcd(["main"])
        .create(&account)
        .await;
    account.freeze_clock("2026-11-23T02:59:59Z").await;
    account
        .on_next("CreateSnapshot")
        .delay_response(Duration::from_millis(1500))
        .always()
        .await;
    let backup = start_backup_with(&account, "CONCURRENCY", "1").await;

    let error = backup
        .invoke(events::scheduled("2026-11-23T02:00:00Z"))
        .await
        .unwrap_err();

    assert!(
        error
            .summary()
            .contains("not started, because the deadline is near"),
        "{error}"
    );
    assert_eq!(account.calls("CreateSnapshot").await.len(), 1);
    assert!(backup.run_time() < Duration::from_secs(3));
}

#[tokio::test]
async fn persistent_volume_limit_fails_well_before_deadline() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .etcd(["main"])
        .create(&account)
        .await;
    let full = account
        .fail_next("CreateSnapshot")
        .on_volume(cluster.volume("main", "b"));
    full.with_error("ConcurrentSnapshotLimitExceeded", 400)
        .always()
        .await;
    let backup = start_backup(&account).await;

    let error = backup
        .invoke_with_timeout(Duration::from_secs(30), scheduled_event(1))
        .await
        .unwrap_err();

    assert_eq!(
        member_fields(&error.result(), "main", "action"),
        ["created", "failed", "created"]
    );
    assert!(
        error
            .summary()
            .contains("Wait until its pending snapshots complete"),
        "{error}"
    );
    assert!(
        account.calls("CreateSnapshot").await.len() > 4,
        "the backup should retry CreateSnapshot"
    );
    assert!(
        backup.run_time() < Duration::from_secs(10),
        "{:?}",
        backup.run_time()
    );
}

#[tokio::test]
async fn retry_completes_crashed_run() {
    let account = LocalAws::account();
    account.keep_snapshots_pending().await;
    KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    account
        .on_next("CreateSnapshot")
        .after(3)
        .delay_response(Duration::from_secs(5))
        .always()
        .await;
    let crashing = start_backup_with(&account, "CONCURRENCY", "3").await;

    let (crashed, ()) = tokio::join!(crashing.invoke(scheduled_event(1)), async {
        account.wait_for_calls("CreateSnapshot", 5).await;
        crashing.kill(&account).await;
    });
    assert_eq!(crashed.unwrap_err().error_type, "Runtime.ExitError");
    account.clear_faults().await;
    let retried = start_backup(&account)
        .await
        .invoke(scheduled_event(1))
        .await
        .unwrap();

    assert_eq!(member_fields(&retried, "events", "action"), ["existing"; 3]);
    assert_eq!(account.snapshots().await.len(), 6);
}
