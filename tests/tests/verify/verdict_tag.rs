//! Tests the verdict tag. `verify` publishes its event before writing the tag, and preserves
//! another run's verdict.

use std::time::Duration;

use scenarios::{LocalAws, tags};

use super::*;

#[tokio::test]
async fn crash_before_tagging_republishes_on_next_sweep() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &healthy_disk()).await;
    account
        .on_next("CreateTags")
        .after(1)
        .delay_request(Duration::from_mins(5))
        .await;
    let crashing = start_verify(&account).await;

    let (killed, ()) = tokio::join!(crashing.invoke(events::scheduled(POINT)), async {
        account.wait_for_calls("CreateTags", 2).await;
        crashing.kill(&account).await;
    });
    assert_eq!(killed.unwrap_err().error_type, "Runtime.ExitError");
    assert_eq!(
        (
            published_event_types(&account).await.len(),
            verdict(&account, &snapshot).await
        ),
        (1, None)
    );

    start_verify(&account)
        .await
        .invoke(events::scheduled(POINT))
        .await
        .unwrap();

    assert_eq!(
        published_event_types(&account).await,
        ["Etcd Snapshot Verified"; 2]
    );
    assert!(
        verdict(&account, &snapshot)
            .await
            .unwrap()
            .starts_with("ok")
    );
}

#[tokio::test]
async fn only_deep_verification_overrides_concurrent_corrupt_verdict() {
    const CORRUPT_VERDICT: &str = "corrupt at=2026-11-23T02:05:00Z reason=a page";
    for deep in [false, true] {
        let account = LocalAws::account();
        let snapshot = seed_single_member(&account, &healthy_disk()).await;
        let verify = start_verify(&account).await;
        account
            .on_next("GetSnapshotBlock")
            .delay_request(Duration::from_secs(1))
            .await;

        let (result, ()) = tokio::join!(
            verify.invoke(json!({"snapshot": snapshot, "deep": deep})),
            async {
                account.wait_for_calls("GetSnapshotBlock", 1).await;
                account
                    .change_snapshots(&snapshot)
                    .tags(&tags::from_pairs([(
                        "etcd-backup/verified",
                        CORRUPT_VERDICT,
                    )]))
                    .await;
            }
        );

        let (result, tag) = (result.unwrap(), verdict(&account, &snapshot).await.unwrap());
        assert_eq!(result["members"][0]["verdict"], "ok");
        assert_eq!(verify.metric("SnapshotsCorrupt", &[]), [0.0]);
        if deep {
            assert!(
                tag.starts_with("ok") && result["warnings"] == json!([]),
                "{tag}: {result}"
            );
        } else {
            assert!(
                has_warning(
                    &result,
                    "VerdictNotWritten",
                    &["was found corrupt before and stays marked as corrupt"]
                ),
                "{result}"
            );
            assert_eq!(
                (tag.as_str(), account.calls("CreateTags").await.len()),
                (CORRUPT_VERDICT, 1),
                "the corrupt verdict should remain, and only the start of the attempt should be \
                 tagged"
            );
        }
    }
}

#[tokio::test]
async fn tag_is_not_overwritten_if_reread_fails() {
    let account = LocalAws::account();
    let (_cluster, snapshots) = seed_three_members(&account).await;
    let verify = start_verify(&account).await;
    account
        .fail_next("DescribeSnapshots")
        .after(1 + 3)
        .with_error("UnauthorizedOperation", 403)
        .await;

    let result = verify.invoke(events::scheduled(POINT)).await.unwrap();

    let point = &result["recovery_points"][0];
    let expected = ["could not be marked `ok`: DescribeSnapshots: UnauthorizedOperation"];
    assert!(
        has_warning(point, "VerdictNotWritten", &expected),
        "{point}"
    );
    assert_eq!(point["warnings"].as_array().unwrap().len(), 1, "{point}");
    assert_eq!(
        account.calls("CreateTags").await.len(),
        3 + 2,
        "the other snapshots should get their verdict tags"
    );
    verify.invoke(events::scheduled(POINT)).await.unwrap();
    for snapshot in snapshots.values() {
        assert!(
            verdict(&account, snapshot).await.unwrap().starts_with("ok"),
            "the next sweep should verify the remaining snapshots"
        );
    }
}
