//! Each member gets exactly one snapshot for a slot, even if the network fails.

use std::time::Duration;

use jiff::SignedDuration;
use scenarios::{KopsCluster, LocalAws, TestFunction};
use serde_json::json;
use stand_in::{AwsStub, StubCall, StubFleet};

use super::{
    find_point, hours_ago, member_fields, pruned_fields, scheduled_event, start_backup,
    start_backup_with,
};

#[tokio::test]
async fn lost_response_is_resolved_by_lookup() {
    let account = LocalAws::account();
    account.keep_snapshots_pending().await;
    let cluster = KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    let create = |etcd, member| {
        account
            .fail_next("CreateSnapshot")
            .on_volume(cluster.volume(etcd, member))
    };
    create("main", "b").drop_response().await;
    create("events", "a")
        .delay_visibility(Duration::from_secs(3))
        .await;
    create("events", "c").execute_then_fail().await;

    let result = start_backup(&account)
        .await
        .invoke(scheduled_event(1))
        .await
        .unwrap();

    assert_eq!(
        [
            member_fields(&result, "main", "action"),
            member_fields(&result, "events", "action")
        ],
        [["created"; 3]; 2]
    );
    assert_eq!(
        (
            account.calls("CreateSnapshot").await.len(),
            account.snapshots().await.len()
        ),
        (6, 6)
    );
}

#[tokio::test]
async fn lost_request_is_left_to_next_invocation() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .single_node()
        .create(&account)
        .await;
    account
        .fail_next("CreateSnapshot")
        .on_volume(cluster.volume("main", "a"))
        .drop_request()
        .await;
    let backup = start_backup(&account).await;

    let error = backup
        .invoke_with_timeout(Duration::from_secs(4), scheduled_event(1))
        .await
        .unwrap_err();
    assert!(
        error.error_type == "BackupIncomplete" && error.summary().contains("a retry checks again"),
        "{error}"
    );
    assert_eq!(account.calls("CreateSnapshot").await.len(), 2);

    let retried = backup.invoke(scheduled_event(1)).await.unwrap();
    assert_eq!(
        [
            member_fields(&retried, "main", "action"),
            member_fields(&retried, "events", "action")
        ],
        [["created"], ["existing"]]
    );
}

#[tokio::test]
async fn transient_ec2_errors_are_retried() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    for (etcd, member, code, status, times) in [
        ("main", "a", "RequestLimitExceeded", 503, 2),
        ("main", "b", "SnapshotCreationPerVolumeRateExceeded", 400, 2),
        ("main", "c", "ConcurrentSnapshotLimitExceeded", 400, 2),
        ("events", "a", "PendingSnapshotLimitExceeded", 400, 1),
        ("events", "b", "IncorrectState", 400, 1),
    ] {
        let create = account
            .fail_next("CreateSnapshot")
            .on_volume(cluster.volume(etcd, member));
        create.with_error(code, status).times(times).await;
    }

    let result = start_backup(&account)
        .await
        .invoke_with_timeout(Duration::from_mins(14), scheduled_event(1))
        .await
        .unwrap();

    assert_eq!(
        [
            member_fields(&result, "main", "action"),
            member_fields(&result, "events", "action")
        ],
        [["created"; 3]; 2]
    );
    assert_eq!(
        (
            account.calls("CreateSnapshot").await.len(),
            account.snapshots().await.len()
        ),
        (6 + 8, 6)
    );
}

/// Backs up `clusters` six-volume clusters while EC2 limits pending snapshots. The tuple holds the
/// limit and the average pending time in seconds. Returns all `CreateSnapshot` calls.
async fn back_up_fleet(
    clusters: usize,
    (max_pending, seconds): (usize, u64),
    rate: &str,
) -> Vec<StubCall> {
    let account = LocalAws::account();
    let fleet = StubFleet::with_clusters(clusters);
    let ec2 = AwsStub::serve_with_pending_limit(
        fleet,
        Duration::ZERO,
        max_pending,
        Duration::from_secs(seconds),
    )
    .await;
    let function = TestFunction::named("backup")
        .endpoint(ec2.url(), account.id())
        .env("EVENT_BUS", "");
    let backup = function.env("SNAPSHOT_RATE", rate).start().await;
    assert_eq!(
        backup.invoke(scheduled_event(0)).await.unwrap()["outcome"],
        "succeeded"
    );
    ec2.calls()
        .into_iter()
        .filter(|call| call.action == "CreateSnapshot")
        .collect()
}

#[tokio::test]
async fn pending_snapshot_limit_does_not_reduce_rate() {
    let calls = back_up_fleet(4, (12, 1), "100/1").await;
    assert!(calls.len() > 24, "the backup should hit the limit");
    let elapsed = calls[calls.len() - 1].received_at - calls[0].received_at;
    assert!(
        elapsed < Duration::from_secs(8),
        "the pending snapshot limit should not reduce the rate, but the calls took {elapsed:?}"
    );
}

#[tokio::test]
async fn etcd_cluster_waits_until_all_snapshots_fit() {
    let calls = back_up_fleet(20, (100, 5), "100/5").await;
    assert_eq!(calls.len(), 120, "EC2 should reject no calls");
}

#[tokio::test]
async fn waiting_etcd_cluster_blocks_later_clusters() {
    let calls = back_up_fleet(2, (2, 1), "3/10").await;
    let mut order: Vec<String> = calls
        .into_iter()
        .filter_map(|call| call.etcd_cluster)
        .collect();
    assert!(
        order.len() > 12,
        "the backup should hit the limit: {order:?}"
    );
    order.dedup();
    assert_eq!(
        order.len(),
        4,
        "the etcd clusters should be backed up one at a time: {order:?}"
    );
}

#[tokio::test]
async fn throttling_delays_next_etcd_cluster() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    let throttled = cluster.volume("events", "a");
    account
        .fail_next("CreateSnapshot")
        .on_volume(throttled)
        .with_error("RequestLimitExceeded", 503)
        .await;

    start_backup_with(&account, "CONCURRENCY", "3")
        .await
        .invoke(scheduled_event(1))
        .await
        .unwrap();

    let calls = account.calls("CreateSnapshot").await;
    let retry_index = calls
        .iter()
        .rposition(|call| call.param("VolumeId") == Some(throttled));
    assert_eq!(
        retry_index,
        Some(3),
        "the retry should precede main, to keep each etcd cluster's snapshots close in time"
    );
}

#[tokio::test]
async fn throttled_run_finishes_with_concurrency_of_one() {
    let account = LocalAws::account();
    KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    account
        .fail_next("CreateSnapshot")
        .with_error("RequestLimitExceeded", 503)
        .times(3)
        .await;
    // Calls can only overlap if they take time.
    let every_call = account.on_next("*").always();
    every_call.delay_response(Duration::from_millis(100)).await;
    let backup = start_backup_with(&account, "CONCURRENCY", "1").await;

    assert_eq!(
        backup.invoke(scheduled_event(1)).await.unwrap()["outcome"],
        "succeeded"
    );

    let mut calls = account.all_calls().await;
    calls.retain(|call| call.action == "CreateSnapshot" || call.action == "DescribeSnapshots");
    for pair in calls.windows(2) {
        assert!(
            pair[0].ended.unwrap() <= pair[1].started,
            "the calls should not overlap: {pair:?}"
        );
    }
}

#[tokio::test]
async fn concurrent_deliveries_leave_duplicates_for_next_prune() {
    let account = LocalAws::account();
    account.keep_snapshots_pending().await;
    KopsCluster::builder("k8s.example.com")
        .etcd(["main"])
        .create(&account)
        .await;
    let (primary, duplicate) = (start_backup(&account).await, start_backup(&account).await);
    // Both processes list the snapshots before either takes one.
    account
        .on_next("DescribeSnapshots")
        .delay_response(Duration::from_millis(300))
        .times(2)
        .await;

    let (first, second) = tokio::join!(
        primary.invoke(scheduled_event(3)),
        duplicate.invoke(scheduled_event(3))
    );

    assert_eq!(
        [&first.unwrap()["outcome"], &second.unwrap()["outcome"]],
        [&json!("succeeded"); 2]
    );
    assert_eq!(account.snapshots().await.len(), 6);
    account.settle_snapshots().await;
    let result = primary.invoke(scheduled_event(2)).await.unwrap();
    assert_eq!(
        (
            pruned_fields(&result, "snapshot").len(),
            account.snapshots().await.len()
        ),
        (3, 6)
    );
}

#[tokio::test]
async fn redelivery_reports_snapshots_with_least_skew() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .etcd(["main"])
        .create(&account)
        .await;
    let late = SignedDuration::from_secs(9);
    cluster
        .past_point("main", &hours_ago(3))
        .with_delay("b", late)
        .await;
    cluster
        .past_point("main", &hours_ago(3))
        .with_delay("a", late)
        .with_delay("b", late * 2)
        .with_delay("c", late)
        .await;

    let again = start_backup(&account)
        .await
        .invoke(scheduled_event(3))
        .await
        .unwrap();

    assert_eq!(find_point(&again, "main")["skew_ms"], 0, "{again}");
}
