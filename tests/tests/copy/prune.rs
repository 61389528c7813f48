//! `copy` prunes only its own copies, and never follows deletions in the source.

use scenarios::{RawSnapshot, tags};

use super::*;

/// Seeds copies of an original as an operator makes them, with its tags and description.
async fn seed_manual_copies(account: &LocalAccount) {
    let original = snapshots_in(account, REGION).await.remove(0);
    let copies = ["vol-ffffffff", "vol-ffff"].map(|volume| {
        RawSnapshot::new(volume, "2026-11-22T15:00:00Z")
            .tags(&original.tags)
            .description(&original.description)
    });
    let standby = account.in_region(STANDBY_REGION);
    standby.seed_snapshots(&copies).await;
}

/// Returns the IDs of the three oldest copies.
async fn oldest_copies(account: &LocalAccount) -> Vec<String> {
    let copies = standby_snapshots(account).await;
    copies.into_iter().take(3).map(|copy| copy.id).collect()
}

#[tokio::test]
async fn source_local_points_and_manual_copies_never_change() {
    let account = LocalAws::account();
    let originals = seed_copies_and_due_point(&account).await;
    seed_local_points(&account).await;
    seed_manual_copies(&account).await;
    let others = async || {
        let mut snapshots = account.snapshots().await;
        snapshots.retain(|snapshot| original_of(snapshot).is_none());
        (snapshots, account.volumes().await)
    };
    let before = others().await;
    let copy = start_copy_with(&account, &[KEEP_ONE, NO_VERIFY]).await;
    account.clear_calls().await;

    for time in [FIRST_RUN, SECOND_RUN] {
        let result = run_at(&account, &copy, time).await.unwrap();
        assert_eq!(result["pruned"].as_array().unwrap().len(), 3, "{result:#}");
    }

    assert_copied_once(&account, originals.values()).await;
    assert_eq!(others().await, before);
    for call in account.writes().await {
        assert_eq!(call.region, STANDBY_REGION, "{call:?}");
    }
}

#[tokio::test]
async fn deleting_source_snapshots_removes_no_copy() {
    let account = LocalAws::account();
    seed_copies_and_due_point(&account).await;
    let copy = start_copy(&account).await;
    run_at(&account, &copy, FIRST_RUN).await.unwrap();
    let copies = standby_snapshots(&account).await;
    assert_eq!(copies.len(), 9);

    for original in snapshots_in(&account, REGION).await {
        let call = account.ec2().delete_snapshot().snapshot_id(original.id);
        call.send().await.unwrap();
    }
    // Only the copies matter here, and not whether a run reports the loss.
    let _ = run_at(&account, &copy, SECOND_RUN).await;
    for volume in account.volumes().await {
        account.delete_volume(&volume.id).await;
    }
    let _ = run_at(&account, &copy, "2026-12-30T00:00:00Z").await;

    assert_eq!(account.snapshots().await, copies);
}

#[tokio::test]
async fn pinned_copies_are_kept() {
    let account = LocalAws::account();
    seed_copies_and_due_point(&account).await;
    let pin = tags::from_pairs([("etcd-backup/keep", "true")]);
    let oldest = oldest_copies(&account).await;
    account.change_snapshots(oldest).tags(&pin).await;
    let copy = start_copy_with(&account, &[KEEP_ONE, NO_VERIFY]).await;

    run_at(&account, &copy, FIRST_RUN).await.unwrap();

    assert_eq!(standby_snapshots(&account).await.len(), 9);
}

#[tokio::test]
async fn locked_copies_are_kept_without_a_deletion_attempt() {
    let account = LocalAws::account();
    seed_copies_and_due_point(&account).await;
    let standby = account.in_region(STANDBY_REGION);
    for id in oldest_copies(&account).await {
        standby.lock_snapshot(&id).await;
    }
    let copy = start_copy_with(&account, &[KEEP_ONE, NO_VERIFY]).await;

    run_at(&account, &copy, FIRST_RUN).await.unwrap();

    assert!(account.calls("DeleteSnapshot").await.is_empty());
}

#[tokio::test]
async fn refused_deletion_fails_the_run_after_copying() {
    let account = LocalAws::account();
    seed_copies_and_due_point(&account).await;
    account
        .fail_next("DeleteSnapshot")
        .always()
        .with_error("UnauthorizedOperation", 403)
        .await;
    let copy = start_copy_with(&account, &[KEEP_ONE, NO_VERIFY]).await;

    let error = expect_incomplete(run_at(&account, &copy, FIRST_RUN).await);

    assert_eq!(actions(&error.result()), ["started"; 3]);
    assert_eq!(standby_snapshots(&account).await.len(), 9);
}
