//! Tests EC2's notifications about this tool's snapshots.

use scenarios::LocalAws;
use scenarios::resources::RecordedCall;

use super::*;

#[tokio::test]
async fn completed_snapshot_is_verified_once() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &healthy_disk()).await;
    let verify = start_verify(&account).await;

    let twice = [completion_event(&snapshot), completion_event(&snapshot)];
    assert_eq!(notify(&verify, &twice).await, [""; 0]);
    assert!(
        verdict(&account, &snapshot)
            .await
            .unwrap()
            .starts_with("ok at=")
    );
    account.clear_calls().await;
    assert_eq!(
        notify(&verify, &twice).await,
        [""; 0],
        "duplicate notifications should not fail"
    );

    assert!(account.calls("ListSnapshotBlocks").await.is_empty());
    assert_eq!(
        published_event_types(&account).await,
        ["Etcd Snapshot Verified"]
    );
}

#[tokio::test]
async fn last_completed_snapshot_triggers_point_verification() {
    let account = LocalAws::account();
    let (_cluster, snapshots) = seed_three_members(&account).await;
    account
        .change_snapshots(&snapshots["b"])
        .state("pending")
        .await;
    let verify = start_verify(&account).await;

    assert_eq!(
        notify(
            &verify,
            &[
                completion_event(&snapshots["a"]),
                completion_event(&snapshots["c"])
            ]
        )
        .await,
        [""; 0]
    );
    assert!(
        verify
            .logs()
            .iter()
            .any(|line| line.contains("still pending: b")),
        "{:#?}",
        verify.logs()
    );
    assert!(account.calls("ListSnapshotBlocks").await.is_empty());
    account.settle_snapshots().await;
    account.clear_calls().await;
    assert_eq!(
        notify(&verify, &[completion_event(&snapshots["b"])]).await,
        [""; 0]
    );
    let listed = account.calls("DescribeSnapshots").await;

    for snapshot in snapshots.values() {
        assert!(
            verdict(&account, snapshot)
                .await
                .unwrap()
                .starts_with("ok at=")
        );
    }
    assert_eq!(
        published_event_types(&account).await,
        ["Etcd Snapshot Verified"]
    );
    assert_eq!(
        account.events().await[0].detail["best_member"],
        "c",
        "the best member should be chosen from all three"
    );
    let filters_by_cluster =
        |call: &RecordedCall| call.params.values().any(|value| *value == json!(CLUSTER));
    assert_eq!(
        listed.iter().map(filters_by_cluster).collect::<Vec<_>>(),
        [false, true, false, false, false, false, false, false],
        "the function should describe the snapshot, then its cluster, then each snapshot before \
         reading it and before tagging it"
    );
}

/// Lambda reads the queue with several pollers, so the members of a point can be in two batches at
/// once.
#[tokio::test]
async fn concurrent_batches_verify_point_once() {
    let account = LocalAws::account();
    let (_cluster, snapshots) = seed_three_members(&account).await;
    account
        .on_next("GetSnapshotBlock")
        .delay_request(std::time::Duration::from_secs(2))
        .await;
    let (first, second) = (start_verify(&account).await, start_verify(&account).await);

    let notifications = [completion_event(&snapshots["a"])];
    let (redelivered, ()) = tokio::join!(notify(&first, &notifications), async {
        account.wait_for_calls("GetSnapshotBlock", 1).await;
        assert_eq!(
            notify(
                &second,
                &[
                    completion_event(&snapshots["b"]),
                    completion_event(&snapshots["c"])
                ]
            )
            .await,
            [""; 0]
        );
    });

    assert_eq!(redelivered, [""; 0]);
    assert_eq!(
        published_event_types(&account).await,
        ["Etcd Snapshot Verified"]
    );
    assert!(
        second
            .logs()
            .iter()
            .any(|line| line.contains("another run has been verifying it")),
        "{:#?}",
        second.logs()
    );
}

/// A custom EventBridge rule can send EC2's notification directly to the function. Lambda then
/// retries it after an error.
#[tokio::test]
async fn direct_notification_works_without_queue() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &healthy_disk()).await;
    let verify = start_verify(&account).await;
    verify.invoke(completion_event(&snapshot)).await.unwrap();
    assert!(
        verdict(&account, &snapshot)
            .await
            .unwrap()
            .starts_with("ok at=")
    );
    account
        .fail_next("DescribeSnapshots")
        .with_error("InternalError", 500)
        .always()
        .await;
    verify
        .invoke(completion_event(&snapshot))
        .await
        .unwrap_err();
}
