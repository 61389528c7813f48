//! Tests a poison snapshot that crashes the function. `verify` tries it twice, and still reads the
//! others.

use std::time::Duration;

use scenarios::{LocalAws, wait};

use super::*;

/// Makes every block read of this snapshot hang.
async fn stall_block_reads(account: &LocalAccount, snapshot: &str) {
    account
        .on_next("GetSnapshotBlock")
        .on_snapshot(snapshot)
        .always()
        .delay_request(Duration::from_mins(9))
        .await;
}

/// Kills a sweep when it starts to read this snapshot, as running out of memory would.
async fn crash_sweep_on_snapshot(account: &LocalAccount, snapshot: &str) {
    account.clear_calls().await;
    let crashing = start_verify(account).await;
    let (killed, ()) = tokio::join!(crashing.invoke(events::scheduled(POINT)), async {
        wait::until("a block of the snapshot is requested", async || {
            let calls = account.calls("GetSnapshotBlock").await;
            calls
                .iter()
                .any(|call| call.param("SnapshotId") == Some(snapshot))
        })
        .await;
        crashing.kill(account).await;
    });
    assert_eq!(killed.unwrap_err().error_type, "Runtime.ExitError");
}

#[tokio::test]
async fn poison_snapshot_is_read_last_then_skipped() {
    let account = LocalAws::account();
    let slots = [
        "2026-11-23T03:00:00Z",
        "2026-11-23T02:00:00Z",
        "2026-11-23T01:00:00Z",
    ];
    let [first, poison, last] = &create_points(&account, slots).await;
    stall_block_reads(&account, poison).await;

    crash_sweep_on_snapshot(&account, poison).await;

    assert!(verdict(&account, first).await.unwrap().starts_with("ok"));
    assert!(
        verification_tag(&account, poison)
            .await
            .unwrap()
            .starts_with("begun at=")
    );
    assert_eq!(
        verification_tag(&account, last).await,
        None,
        "verification of the last snapshot should not have started"
    );

    crash_sweep_on_snapshot(&account, poison).await;

    assert!(
        verdict(&account, last).await.unwrap().starts_with("ok"),
        "the last snapshot should be verified before the one that causes the crash"
    );
    let tag = verdict(&account, poison).await.unwrap();
    assert!(
        tag.starts_with("unsupported at=") && tag.contains("ran out of memory or time twice"),
        "{tag}"
    );

    account.clear_calls().await;
    let result = start_verify(&account)
        .await
        .invoke(events::scheduled(POINT))
        .await
        .unwrap();

    assert_eq!(
        (&result["outcome"], &result["left"]),
        (&json!("verified"), &json!(0))
    );
    assert!(
        account.calls("GetSnapshotBlock").await.is_empty(),
        "the sweep should have nothing left to read"
    );
    account.clear_faults().await;
    let manual = start_verify(&account)
        .await
        .invoke(json!({"snapshot": poison}))
        .await
        .unwrap();
    assert_eq!(manual["members"][0]["verdict"], "ok");
    assert!(
        verdict(&account, poison).await.unwrap().starts_with("ok"),
        "a manual run should still verify the snapshot that caused the crashes"
    );
}

/// The function crashes after reading the point's other snapshots, but before writing their
/// verdicts.
#[tokio::test]
async fn siblings_of_poison_snapshot_are_reverified() {
    let account = LocalAws::account();
    let (_cluster, snapshots) = seed_three_members(&account).await;
    stall_block_reads(&account, &snapshots["c"]).await;
    for _ in 0..2 {
        crash_sweep_on_snapshot(&account, &snapshots["c"]).await;
    }
    for member in ["a", "b"] {
        assert!(
            verdict(&account, &snapshots[member])
                .await
                .unwrap()
                .starts_with("ok"),
            "{member}"
        );
    }
    assert!(
        verdict(&account, &snapshots["c"])
            .await
            .unwrap()
            .starts_with("unsupported")
    );
}

#[tokio::test]
async fn repeated_errors_without_crash_are_still_retried() {
    let account = LocalAws::account();
    let snapshot = seed_single_member_at(&hours_ago(1), &account, &healthy_disk()).await;
    account
        .fail_next("ListSnapshotBlocks")
        .with_error("AccessDeniedException", 403)
        .always()
        .await;
    for _ in 0..3 {
        let error = start_verify(&account)
            .await
            .invoke(events::scheduled(POINT))
            .await
            .unwrap_err();
        assert!(error.summary().contains("AccessDenied"), "{error}");
        assert!(
            verification_tag(&account, &snapshot)
                .await
                .unwrap()
                .starts_with("begun at=")
        );
    }
    account.clear_faults().await;
    start_verify(&account)
        .await
        .invoke(events::scheduled(POINT))
        .await
        .unwrap();
    assert!(
        verdict(&account, &snapshot)
            .await
            .unwrap()
            .starts_with("ok")
    );
}
