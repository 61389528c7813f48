//! Tests batches of notifications, most of which concern foreign snapshots.

use scenarios::{KopsCluster, LocalAws, RawSnapshot};

use super::*;

/// Snapshots that another tool took of one of kops' volumes.
async fn create_foreign_snapshots(account: &LocalAccount, count: usize) -> Vec<String> {
    let cluster = KopsCluster::builder("other.example.com")
        .single_node()
        .create(account)
        .await;
    let snapshot = RawSnapshot::new(cluster.volume("main", "a"), POINT);
    account.seed_snapshots(&vec![snapshot; count]).await
}

#[tokio::test]
async fn batch_of_foreign_snapshots_costs_one_call() {
    // The size of a batch that Lambda delivers, as the template sets it.
    const BATCH_SIZE: usize = 100;
    let account = LocalAws::account();
    let others = create_foreign_snapshots(&account, BATCH_SIZE - 1).await;
    let verify = start_verify(&account).await;
    account.clear_calls().await;
    // Include failed snapshots, and one that its tool has already deleted.
    let mut notifications: Vec<Value> = others[2..]
        .iter()
        .map(|snapshot| completion_event(snapshot))
        .collect();
    notifications.extend([
        failure_event(&others[0]),
        failure_event(&others[1]),
        completion_event("snap-0123456789abcdef0"),
    ]);

    assert_eq!(notify(&verify, &notifications).await, [""; 0]);

    let calls: Vec<String> = account
        .all_calls()
        .await
        .into_iter()
        .map(|call| call.action)
        .collect();
    assert_eq!(calls, ["DescribeSnapshots"]);
    assert!(verify.metrics().is_empty() && published_event_types(&account).await.is_empty());
}

#[tokio::test]
async fn only_failed_messages_are_redelivered() {
    let account = LocalAws::account();
    let others = create_foreign_snapshots(&account, 2).await;
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .create(&account)
        .await;
    let mut snapshots = Vec::new();
    for etcd in ["main", "events"] {
        let snapshot = cluster.past_point(etcd, POINT).await.remove("a").unwrap();
        account.put_disk(&snapshot, &healthy_disk()).await;
        snapshots.push(snapshot);
    }
    let broken = cluster
        .past_point("main", "2026-11-23T01:00:00Z")
        .with_state("a", "error")
        .await
        .remove("a")
        .unwrap();
    let failing = account
        .fail_next("ListSnapshotBlocks")
        .on_snapshot(&snapshots[0])
        .always();
    failing.with_error("InternalServerException", 500).await;
    account
        .fail_next("PutEvents")
        .with_error("AccessDeniedException", 400)
        .await;
    let verify = start_verify(&account).await;

    let mut notifications: Vec<Value> = [&others[0], &snapshots[0], &snapshots[1], &others[1]]
        .map(|snapshot| completion_event(snapshot))
        .into();
    // A malformed message is not redelivered, because it would fail again.
    notifications.extend([failure_event(&broken), json!("no notification")]);
    assert_eq!(notify(&verify, &notifications).await, ["5", "2"]);

    assert!(
        verdict(&account, &snapshots[1])
            .await
            .unwrap()
            .starts_with("ok at="),
        "the snapshot should still be verified"
    );
    assert_eq!(verify.metric("NotificationsFailed", &[]), [3.0]);
    assert_eq!(notify(&verify, &[failure_event(&broken)]).await, [""; 0]);
    assert_eq!(
        published_event_types(&account).await,
        ["Etcd Snapshot Verified", "Etcd Backup Failed"]
    );
    let detail = &account.events().await[1].detail;
    assert!(
        detail["failure"].as_str().unwrap().contains(&broken),
        "{detail:#}"
    );
}

#[tokio::test]
async fn throttling_redelivers_all_messages_without_alarm() {
    let account = LocalAws::account();
    let others = create_foreign_snapshots(&account, 1).await;
    let snapshot = seed_single_member(&account, &healthy_disk()).await;
    let verify = start_verify(&account).await;
    let notifications = [failure_event(&others[0]), completion_event(&snapshot)];
    for calls_before in [0, 1] {
        let throttled = account
            .fail_next("DescribeSnapshots")
            .after(calls_before)
            .always();
        throttled.with_error("RequestLimitExceeded", 503).await;
        assert_eq!(notify(&verify, &notifications).await, ["1", "2"]);
        account.clear_faults().await;
    }
    assert!(verify.metrics().is_empty() && verdict(&account, &snapshot).await.is_none());

    assert_eq!(notify(&verify, &notifications).await, [""; 0]);
    assert!(
        verdict(&account, &snapshot)
            .await
            .unwrap()
            .starts_with("ok at=")
    );
}

#[tokio::test]
async fn denied_listing_fails_invocation_with_remedy() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &healthy_disk()).await;
    account
        .fail_next("DescribeSnapshots")
        .with_error("UnauthorizedOperation", 403)
        .await;

    let error = start_verify(&account)
        .await
        .invoke(events::sqs_batch(&[completion_event(&snapshot)]))
        .await
        .unwrap_err();

    assert_eq!(error.error_type, "VerifyIncomplete");
    let expected = "fix this before retrying: a policy denies it";
    assert!(error.summary().contains(expected), "{error}");
}
