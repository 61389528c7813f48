//! Copies of the recovery points of earlier releases.

use super::*;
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
