//! Reads that take too long. `verify` stops them in time, and the next sweep continues.

use std::time::Duration;

use scenarios::LocalAws;

use super::*;

/// The timeout of the invocations in these tests.
const TIMEOUT: Duration = Duration::from_secs(6);
/// A delay that exceeds every timeout in these tests.
const HANG_DURATION: Duration = Duration::from_mins(1);

/// Delays every block of this snapshot until after the timeout.
async fn stall_block_reads(account: &LocalAccount, snapshot: &str) {
    account
        .on_next("GetSnapshotBlock")
        .on_snapshot(snapshot)
        .always()
        .delay_request(HANG_DURATION)
        .await;
}

#[tokio::test]
async fn one_slow_snapshot_does_not_starve_others() {
    let account = LocalAws::account();
    let [denied, slow, older] = create_points(&account, [1, 2, 3].map(hours_ago)).await;
    account
        .fail_next("ListSnapshotBlocks")
        .on_snapshot(&denied)
        .with_error("AccessDeniedException", 403)
        .always()
        .await;
    stall_block_reads(&account, &slow).await;

    let error = start_verify(&account)
        .await
        .invoke_with_timeout(2 * TIMEOUT, events::scheduled(POINT))
        .await
        .unwrap_err();

    assert!(
        error
            .summary()
            .starts_with("2 of 3 snapshots were not verified: "),
        "{error}"
    );
    assert!(
        error.summary().contains(&denied) && error.summary().contains(&slow),
        "{error}"
    );
    assert_eq!(verdict(&account, &slow).await, None);
    assert!(verdict(&account, &older).await.unwrap().starts_with("ok"));
}

#[tokio::test]
async fn timed_out_sweep_keeps_progress_and_defers_rest() {
    let account = LocalAws::account();
    let (_cluster, snapshots) = seed_three_members(&account).await;
    stall_block_reads(&account, &snapshots["b"]).await;
    let verify = start_verify(&account).await;

    let result = verify
        .invoke_with_timeout(TIMEOUT, events::scheduled(POINT))
        .await
        .unwrap();

    assert_eq!(
        (&result["outcome"], &result["left"]),
        (&json!("verified"), &json!(2)),
        "{result}"
    );
    assert_eq!(result["warnings"], json!([]));
    assert!(verify.run_time() < TIMEOUT);
    let calls = account.calls("GetSnapshotBlock").await;
    assert!(
        calls
            .iter()
            .any(|call| call.param("SnapshotId") == Some(&snapshots["b"])),
        "verification of member b's snapshot should have started"
    );
    assert_eq!(
        published_event_types(&account).await,
        ["Etcd Snapshot Verified"]
    );
    assert!(
        verdict(&account, &snapshots["a"])
            .await
            .unwrap()
            .starts_with("ok")
    );
    assert_eq!(
        (
            verdict(&account, &snapshots["b"]).await,
            verdict(&account, &snapshots["c"]).await
        ),
        (None, None)
    );
}

#[tokio::test]
async fn stalled_block_listing_fails_before_deadline() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &healthy_disk()).await;
    account
        .on_next("ListSnapshotBlocks")
        .always()
        .delay_request(HANG_DURATION)
        .await;
    let verify = start_verify(&account).await;

    let error = verify
        .invoke_with_timeout(Duration::from_secs(3), json!({"snapshot": snapshot}))
        .await
        .unwrap_err();

    assert_eq!(error.error_type, "VerifyIncomplete");
    assert!(
        error
            .summary()
            .contains("EBS did not list the blocks before the deadline"),
        "{error}"
    );
    assert!(verify.run_time() < Duration::from_secs(3));
    assert!(
        verdict(&account, &snapshot).await.is_none()
            && published_event_types(&account).await.is_empty()
    );
}

#[tokio::test]
async fn verdict_write_timeout_still_publishes_and_warns() {
    // `verify` reads the verdict tag before each write to it. Let the first read and write of the
    // tag succeed, because they happen before the snapshot is inspected, and delay only the later
    // calls.
    for (action, after) in [("CreateTags", 1), ("DescribeSnapshots", 2)] {
        let account = LocalAws::account();
        let snapshot = seed_single_member(&account, &healthy_disk()).await;
        account.clear_calls().await;
        account
            .on_next(action)
            .after(after)
            .always()
            .delay_request(HANG_DURATION)
            .await;
        let verify = start_verify(&account).await;

        let result = verify
            .invoke_with_timeout(TIMEOUT, json!({"snapshot": snapshot}))
            .await
            .unwrap();

        let expected = ["could not be marked `ok`: EC2 did not respond before the deadline"];
        assert!(
            has_warning(&result, "VerdictNotWritten", &expected),
            "{result}"
        );
        assert!(verify.run_time() < TIMEOUT, "{action}");
        assert_eq!(
            published_event_types(&account).await,
            ["Etcd Snapshot Verified"]
        );
        account.clear_faults().await;
        assert!(verdict(&account, &snapshot).await.is_none());
    }
}

#[tokio::test]
async fn stalled_progress_marker_does_not_block_verification() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &healthy_disk()).await;
    account
        .on_next("CreateTags")
        .delay_request(HANG_DURATION)
        .await;

    let result = start_verify(&account)
        .await
        .invoke_with_timeout(TIMEOUT, events::scheduled(POINT))
        .await
        .unwrap();

    assert_eq!(result["outcome"], "verified");
    assert!(
        verdict(&account, &snapshot)
            .await
            .unwrap()
            .starts_with("ok")
    );
}
