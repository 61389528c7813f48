//! How `verify` reads the blocks of a snapshot. It never treats missing data as zeros.

use std::time::Duration;

use scenarios::{Disk, LocalAws};

use super::*;

#[tokio::test]
async fn more_blocks_than_any_volume_of_etcd_has_are_not_even_listed() {
    let account = LocalAws::account();
    let snapshot = one(&account, &Written::new()).await;
    account.put_full_disk(&snapshot, 200).await;

    let error = verify(&account)
        .await
        .invoke(json!({"snapshot": snapshot}))
        .await
        .unwrap_err();

    assert_eq!(error.error_type, "VerifyIncomplete");
    assert!(
        error.sentence().contains("more than 262144 blocks"),
        "{error}"
    );
    assert_eq!(
        account.calls("ListSnapshotBlocks").await.len(),
        27,
        "pages of 10,000, of 41"
    );
    assert!(account.calls("GetSnapshotBlock").await.is_empty());
    assert!(verdict(&account, &snapshot).await.is_none());
}

/// A block in the part of the journal that is replayed. `verify` reads it ahead, and needs it.
const NEEDED: (&str, &str) = ("dirty-journal-3.5", "30");
/// A block in the old part of the journal, which is not replayed. `verify` reads it ahead, but does
/// not need it.
const NOT_NEEDED: (&str, &str) = ("wrapped-journal-3.5", "28");

#[tokio::test]
async fn a_block_that_failed_is_asked_for_once_more_if_it_is_needed() {
    for ((fixture, block), failures, requests, is_read) in [
        (NEEDED, 1, 2, true),
        (NEEDED, 99, 2, false),
        (NOT_NEEDED, 99, 1, true),
    ] {
        let account = LocalAws::account();
        let snapshot = one(&account, &Disk::fixture(fixture).bytes).await;
        let failing = account
            .fail_next("GetSnapshotBlock")
            .on("BlockIndex", block)
            .times(failures);
        failing.with("AccessDeniedException", 403).await;

        match verify(&account)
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
                let says = "block 30: GetSnapshotBlock: AccessDeniedException";
                assert!(error.sentence().contains(says), "{error}");
                assert!(
                    verdict(&account, &snapshot).await.is_none() && told(&account).await.is_empty()
                );
            }
        }

        let calls = account.calls("GetSnapshotBlock").await;
        let of_block = calls
            .iter()
            .filter(|call| call.param("BlockIndex") == Some(block));
        assert_eq!(of_block.count(), requests, "{fixture}, {failures} failures");
    }
}

#[tokio::test]
async fn a_block_that_arrives_short_or_damaged_is_asked_for_again_and_never_used() {
    for (is_short, says) in [
        (true, "block 0: GetSnapshotBlock: 262144 bytes, not 524288"),
        (false, "SHA-256"),
    ] {
        let account = LocalAws::account();
        let snapshot = one(&account, &sound()).await;
        let verify = verify(&account).await;
        let spoil = async |blocks| {
            if is_short {
                account.shorten_next_blocks(blocks).await;
            } else {
                account.damage_next_blocks(blocks).await;
            }
        };

        spoil(1000).await;
        let error = verify
            .invoke(json!({"snapshot": snapshot}))
            .await
            .unwrap_err();

        assert_eq!(error.error_type, "VerifyIncomplete");
        assert!(
            error.sentence().contains(says) && error.sentence().contains("Try again"),
            "{error}"
        );
        assert!(verdict(&account, &snapshot).await.is_none() && told(&account).await.is_empty());
        spoil(1).await;
        assert_eq!(
            verify.invoke(json!({"snapshot": snapshot})).await.unwrap()["members"][0]["verdict"],
            "ok"
        );
    }
}

#[tokio::test]
async fn tokens_that_expire_at_the_same_time_are_listed_anew_once() {
    let account = LocalAws::account();
    let snapshot = one(&account, &Disk::fixture(NEEDED.0).bytes).await;
    let verify = verify(&account).await;
    // The first three reads find the journal. Then `verify` reads the whole journal ahead, in
    // parallel.
    account
        .on_next("GetSnapshotBlock")
        .after(3)
        .times(11)
        .done_after(Duration::from_secs(1))
        .await;
    account
        .on_next("ListSnapshotBlocks")
        .after(1)
        .always()
        .done_after(Duration::from_millis(300))
        .await;

    let (result, ()) = tokio::join!(verify.invoke(json!({"snapshot": snapshot})), async {
        account.until_called("GetSnapshotBlock", 9).await;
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
async fn a_snapshot_whose_list_of_blocks_changes_gets_no_verdict() {
    let account = LocalAws::account();
    let snapshot = one(&account, &sound()).await;
    let verify = verify(&account).await;
    account
        .on_next("GetSnapshotBlock")
        .done_after(Duration::from_millis(700))
        .await;

    let (result, ()) = tokio::join!(verify.invoke(json!({"snapshot": snapshot})), async {
        account.until_called("GetSnapshotBlock", 1).await;
        account.put_block(&snapshot, 16_000, &[1]).await;
        account.expire_block_tokens().await;
    });

    let error = result.unwrap_err();
    assert_eq!(error.error_type, "VerifyIncomplete");
    assert!(
        error.sentence().contains("the EBS block list has changed"),
        "{error}"
    );
    assert!(verdict(&account, &snapshot).await.is_none() && told(&account).await.is_empty());
}
