//! How `verify` reads the blocks of a snapshot. It never treats missing data as zeros.

use std::time::Duration;

use scenarios::{DiskFixture, LocalAws};

use super::*;

#[tokio::test]
async fn listing_stops_at_block_count_limit() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &SparseBlocks::new()).await;
    account.put_full_disk(&snapshot, 200).await;

    let error = start_verify(&account)
        .await
        .invoke(json!({"snapshot": snapshot}))
        .await
        .unwrap_err();

    assert_eq!(error.error_type, "VerifyIncomplete");
    assert!(
        error.summary().contains("more than 262144 blocks"),
        "{error}"
    );
    assert_eq!(
        account.calls("ListSnapshotBlocks").await.len(),
        27,
        "only 27 of the 41 pages of 10,000 blocks should be listed"
    );
    assert!(account.calls("GetSnapshotBlock").await.is_empty());
    assert!(verdict(&account, &snapshot).await.is_none());
}

/// A block in the part of the journal that is replayed. `verify` reads it ahead, and needs it.
const REQUIRED_BLOCK: (&str, &str) = ("dirty-journal-3.5", "30");
/// A block in the old part of the journal, which is not replayed. `verify` reads it ahead, but does
/// not need it.
const UNUSED_BLOCK: (&str, &str) = ("wrapped-journal-3.5", "28");

#[tokio::test]
async fn failed_prefetch_is_retried_only_if_needed() {
    for ((fixture, block), failures, requests, is_read) in [
        (REQUIRED_BLOCK, 1, 2, true),
        (REQUIRED_BLOCK, 99, 2, false),
        (UNUSED_BLOCK, 99, 1, true),
    ] {
        let account = LocalAws::account();
        let snapshot = seed_single_member(&account, &DiskFixture::load(fixture).blocks).await;
        let failing = account
            .fail_next("GetSnapshotBlock")
            .on_param("BlockIndex", block)
            .times(failures);
        failing.with_error("AccessDeniedException", 403).await;

        match start_verify(&account)
            .await
            .invoke(json!({"snapshot": snapshot}))
            .await
        {
            Ok(result) => assert!(
                is_read && result["members"][0]["verdict"] == "ok",
                "{result:#}"
            ),
            Err(error) => {
                assert!(
                    !is_read && error.error_type == "VerifyIncomplete",
                    "{error}"
                );
                let expected = "block 30: GetSnapshotBlock: AccessDeniedException";
                assert!(error.summary().contains(expected), "{error}");
                assert!(
                    verdict(&account, &snapshot).await.is_none()
                        && published_event_types(&account).await.is_empty()
                );
            }
        }

        let calls = account.calls("GetSnapshotBlock").await;
        let block_calls = calls
            .iter()
            .filter(|call| call.param("BlockIndex") == Some(block));
        assert_eq!(
            block_calls.count(),
            requests,
            "the request count should match for {fixture} with {failures} failures"
        );
    }
}

#[tokio::test]
async fn truncated_or_corrupt_block_is_refetched() {
    for (is_short, expected) in [
        (true, "block 0: GetSnapshotBlock: 262144 bytes, not 524288"),
        (false, "SHA-256"),
    ] {
        let account = LocalAws::account();
        let snapshot = seed_single_member(&account, &healthy_disk()).await;
        let verify = start_verify(&account).await;
        let corrupt_next = async |blocks| {
            if is_short {
                account.truncate_next_blocks(blocks).await;
            } else {
                account.damage_next_blocks(blocks).await;
            }
        };

        corrupt_next(1000).await;
        let error = verify
            .invoke(json!({"snapshot": snapshot}))
            .await
            .unwrap_err();

        assert_eq!(error.error_type, "VerifyIncomplete");
        assert!(
            error.summary().contains(expected) && error.summary().contains("Try again"),
            "{error}"
        );
        assert!(
            verdict(&account, &snapshot).await.is_none()
                && published_event_types(&account).await.is_empty()
        );
        corrupt_next(1).await;
        assert_eq!(
            verify.invoke(json!({"snapshot": snapshot})).await.unwrap()["members"][0]["verdict"],
            "ok"
        );
    }
}

#[tokio::test]
async fn concurrently_expired_tokens_are_refreshed_once() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &DiskFixture::load(REQUIRED_BLOCK.0).blocks).await;
    let verify = start_verify(&account).await;
    // The first three reads find the journal. Then `verify` reads the whole journal ahead, in
    // parallel.
    account
        .on_next("GetSnapshotBlock")
        .after(3)
        .times(11)
        .delay_request(Duration::from_secs(1))
        .await;
    account
        .on_next("ListSnapshotBlocks")
        .after(1)
        .always()
        .delay_request(Duration::from_millis(300))
        .await;

    let (result, ()) = tokio::join!(verify.invoke(json!({"snapshot": snapshot})), async {
        account.wait_for_calls("GetSnapshotBlock", 9).await;
        account.expire_block_tokens().await;
    });

    assert_eq!(result.unwrap()["members"][0]["verdict"], "ok");
    let expired = account
        .calls("GetSnapshotBlock")
        .await
        .iter()
        .filter(|call| call.status == Some(400))
        .count();
    assert!(expired >= 6, "{expired}");
    assert_eq!(account.calls("ListSnapshotBlocks").await.len(), 2);
}

#[tokio::test]
async fn changed_block_list_produces_no_verdict() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &healthy_disk()).await;
    let verify = start_verify(&account).await;
    account
        .on_next("GetSnapshotBlock")
        .delay_request(Duration::from_millis(700))
        .await;

    let (result, ()) = tokio::join!(verify.invoke(json!({"snapshot": snapshot})), async {
        account.wait_for_calls("GetSnapshotBlock", 1).await;
        account.put_block(&snapshot, 16_000, &[1]).await;
        account.expire_block_tokens().await;
    });

    let error = result.unwrap_err();
    assert_eq!(error.error_type, "VerifyIncomplete");
    assert!(
        error.summary().contains("the EBS block list has changed"),
        "{error}"
    );
    assert!(
        verdict(&account, &snapshot).await.is_none()
            && published_event_types(&account).await.is_empty()
    );
}
