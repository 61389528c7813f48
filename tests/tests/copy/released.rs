//! Copies of the recovery points of earlier releases, and an earlier release in the standby region.

use super::*;
use crate::recover::survivors::released_function;
use crate::released::cases::cases;
use crate::released::load_account;

#[tokio::test]
async fn points_of_earlier_releases_are_copied() {
    // The points of 0.1 count only after a migration.
    let points = cases("points").into_iter();
    let points = points.filter(|case| case.version != "0.1");
    for case in points.chain(cases("migrated")) {
        let account = load_account(&case).await;
        let newest = "2026-11-22T11:00:00Z";
        let mut originals = account.snapshots().await;
        originals.retain(|snapshot| snapshot.tags["etcd-backup/recovery-point"] == newest);
        assert_eq!(originals.len(), 3, "{}", case.version);
        let copy = start_copy(&account).await;

        // The second run fails if it does not trust the copies.
        for time in ["2026-11-22T11:15:00Z", "2026-11-22T11:30:00Z"] {
            run_at(&account, &copy, time).await.unwrap();
        }

        assert_copied_once(&account, originals.iter().map(|snapshot| &snapshot.id)).await;
    }
}

#[tokio::test]
#[ignore = "needs a released program"]
async fn older_release_does_no_harm_to_copies() {
    let account = LocalAws::account();
    seed_copies_and_due_point(&account).await;
    let copies = standby_snapshots(&account).await;
    let local = seed_local_points(&account).await;
    let backup = released_function("backup")
        .in_standby()
        .account(&account)
        .env("RETENTION", "keep-last=1")
        .start()
        .await;

    let time = "2026-11-23T03:00:00Z";
    run_at(&account, &backup, time).await.unwrap();

    let remaining = standby_snapshots(&account).await;
    assert!(copies.iter().all(|copy| remaining.contains(copy)));
    assert_eq!(account.snapshot(&local[0]).await, None);
}
