//! A full quota of 20 concurrent copies, or throttling, makes `copy` wait instead of fail.

use std::time::Duration;

use super::*;

/// Creates four clusters with one recovery point each, and returns the 24 snapshot IDs.
async fn seed_fleet(account: &LocalAccount) -> Vec<String> {
    account.freeze_clock(CREATED).await;
    let mut originals = Vec::new();
    for number in 0..4 {
        let name = format!("k8s-{number}.example.com");
        let cluster = KopsCluster::builder(&name).create(account).await;
        for etcd in ["main", "events"] {
            originals.extend(cluster.past_point(etcd, POINT).await.into_values());
        }
    }
    originals
}

async fn run_for_two_minutes(account: &LocalAccount, copy: &RunningFunction) -> Value {
    let timeout = Duration::from_mins(2);
    account.freeze_clock(FIRST_RUN).await;
    let run = copy.invoke_with_timeout(timeout, events::scheduled(FIRST_RUN));
    let result = run.await.unwrap();
    assert!(copy.run_time() < timeout, "{:?}", copy.run_time());
    result
}

#[tokio::test]
async fn run_waits_for_free_quota() {
    let account = LocalAws::account();
    seed_fleet(&account).await;
    let duration = Duration::from_secs(20);
    account.set_copy_duration(duration).await;
    let copy = start_copy(&account).await;

    let result = run_for_two_minutes(&account, &copy).await;

    assert_eq!(actions(&result), ["started"; 24]);
    assert_eq!(standby_snapshots(&account).await.len(), 24);
    assert!(copy.run_time() >= duration, "{:?}", copy.run_time());
    // One refused call every two seconds at most.
    assert!(account.calls("CopySnapshot").await.len() <= 24 + 11);
}

#[tokio::test]
async fn quota_that_stays_full_leaves_the_rest_to_the_next_run() {
    let account = LocalAws::account();
    let originals = seed_fleet(&account).await;
    account.keep_snapshots_pending().await;
    let copy = start_copy(&account).await;

    let result = run_for_two_minutes(&account, &copy).await;

    assert_eq!(result["outcome"], "succeeded");
    assert_eq!(actions(&result)[..20], ["started"; 20]);
    assert_eq!(actions(&result)[20..], ["waiting"; 4]);
    account.settle_snapshots().await;
    run_at(&account, &copy, SECOND_RUN).await.unwrap();
    account.settle_snapshots().await;
    assert_copied_once(&account, &originals).await;
}

#[tokio::test]
async fn throttled_copy_is_repeated() {
    let account = LocalAws::account();
    let (_, originals) = seed_source(&account).await;
    account
        .fail_next("CopySnapshot")
        .times(3)
        .with_error("RequestLimitExceeded", 503)
        .await;

    run_for_two_minutes(&account, &start_copy(&account).await).await;

    assert_copied_once(&account, originals.values()).await;
}
