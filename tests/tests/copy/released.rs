//! Copies of the recovery points of earlier releases, and an earlier release in the standby region.

use scenarios::tags;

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

#[tokio::test]
#[ignore = "needs a released program"]
async fn releases_trust_each_others_copies() {
    let account = LocalAws::account();
    let cluster = create_source(&account).await;
    let released = released_function("copy").in_standby().account(&account);
    let released = released.start().await;
    let current = start_copy_with(&account, &[KEEP_ONE, NO_VERIFY]).await;
    // A run fails if it finds a copy that it does not trust.
    let run = async |function, time| run_at(&account, function, time).await.unwrap();

    cluster.past_point("main", "2026-11-22T14:00:00Z").await;
    run(&released, "2026-11-22T14:15:00Z").await;
    let released_copies = standby_snapshots(&account).await;
    assert_eq!(released_copies.len(), 3);

    cluster.past_point("main", "2026-11-22T20:00:00Z").await;
    run(&current, "2026-11-22T20:15:00Z").await;
    run(&current, "2026-11-22T20:30:00Z").await;
    for copy in released_copies {
        assert_eq!(account.snapshot(&copy.id).await, None);
    }

    let quorum = cluster.past_point("main", POINT).await;
    let delete = account.ec2().delete_snapshot().snapshot_id(&quorum["c"]);
    delete.send().await.unwrap();
    run(&current, FIRST_RUN).await;

    for volume in account.volumes().await {
        account.delete_volume(&volume.id).await;
    }
    let accepted = tags::from_pairs([("etcd-backup/deletion-accepted", SECOND_RUN)]);
    account.change_snapshots(&quorum["a"]).tags(&accepted).await;
    run(&current, SECOND_RUN).await;

    let copies = standby_snapshots(&account).await;
    let count = |member: &str| {
        let originals = copies.iter().filter_map(original_of);
        originals.filter(|id| *id == quorum[member]).count()
    };
    // The second copy of a's snapshot records the accepted deletion.
    assert_eq!([count("a"), count("b"), count("c")], [2, 1, 0]);
    let result = run(&released, "2026-11-23T02:45:00Z").await;
    assert_eq!(result["outcome"], "succeeded", "{result:#}");
}
