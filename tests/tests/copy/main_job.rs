//! `copy` copies the newest recovery point, and `verify` reads the copies.

use super::*;
use crate::etcds::seed_three_members;

/// Copies a recovery point that contains real etcd volumes. Returns the `copy` function.
async fn copy_real_volumes(account: &LocalAccount) -> RunningFunction {
    account.freeze_clock(CREATED).await;
    seed_three_members(account).await;
    let copy = start_copy(account).await;
    run_at(account, &copy, FIRST_RUN).await.unwrap();
    copy
}

/// Starts `verify` with a frequency that would skip a local point of that hour.
async fn start_verify(account: &LocalAccount) -> RunningFunction {
    standby_function("verify", account)
        .env("VERIFY", "daily")
        .start()
        .await
}

async fn notify_of_all_copies(account: &LocalAccount, verify: &RunningFunction) {
    let notifications: Vec<Value> = standby_snapshots(account)
        .await
        .iter()
        .map(|copy| events::copy_notification(&copy.id, original_of(copy).unwrap(), "succeeded"))
        .collect();
    let batch = events::sqs_batch(&notifications);
    let response = verify.invoke(batch).await.unwrap();
    assert_eq!(response["batchItemFailures"], json!([]));
}

async fn assert_only_copies_are_verified(account: &LocalAccount) {
    let snapshots = account.snapshots().await;
    assert_eq!(snapshots.len(), 6);
    for snapshot in snapshots {
        let verdict = snapshot.tags.get(VERIFIED);
        assert_eq!(
            verdict.and_then(|verdict| verdict.split(' ').next()),
            (snapshot.region == STANDBY_REGION).then_some("ok"),
            "{snapshot:?}"
        );
    }
    // That event starts an export of local data.
    let published = account.events().await;
    let mut types = published.iter().map(|event| event.detail_type.as_str());
    assert!(!types.any(|kind| kind == "Etcd Snapshot Verified"));
}

#[tokio::test]
async fn newest_point_is_copied_and_reported() {
    let account = LocalAws::account();
    let (cluster, originals) = seed_source(&account).await;
    cluster.past_point("main", "2026-11-22T20:00:00Z").await;
    let copy = start_copy(&account).await;

    let result = run_at(&account, &copy, FIRST_RUN).await.unwrap();

    assert_copied_once(&account, originals.values()).await;
    assert_eq!(result["outcome"], "succeeded");
    assert_eq!(result["source_region"], REGION);
    assert_eq!(actions(&result), ["started"; 3]);
    let reports = result["copies"].as_array().unwrap();
    for snapshot in standby_snapshots(&account).await {
        let member = &snapshot.tags["etcd-backup/member"][..1];
        let expected = json!({
            "cluster": CLUSTER, "etcd_cluster": "main", "recovery_point": POINT, "member": member,
            "original": originals[member], "snapshot": snapshot.id, "action": "started"
        });
        assert!(reports.contains(&expected), "{result:#}");
    }
}

#[tokio::test]
async fn notification_verifies_copies_and_sets_copy_age() {
    let account = LocalAws::account();
    let copy = copy_real_volumes(&account).await;
    run_at(&account, &copy, SECOND_RUN).await.unwrap();
    assert_eq!(copy.metric("CopyAge", &[]), [0.0; 2]);

    notify_of_all_copies(&account, &start_verify(&account).await).await;

    assert_only_copies_are_verified(&account).await;
    run_at(&account, &copy, THREE_HOURS_LATER).await.unwrap();
    assert_copy_age_is_three_hours(&copy);
    assert_eq!(copy.metric("CopiesMissing", &[]).last(), Some(&0.0));
}

#[tokio::test]
async fn sweep_verifies_copies_unless_verify_is_off() {
    let account = LocalAws::account();
    copy_real_volumes(&account).await;
    let off = standby_function("verify", &account).env("VERIFY", "off");
    let off = off.start().await;
    notify_of_all_copies(&account, &off).await;
    run_at(&account, &off, THREE_HOURS_LATER).await.unwrap();
    assert!(account.calls("ListSnapshotBlocks").await.is_empty());

    let verify = start_verify(&account).await;
    let sweep = run_at(&account, &verify, THREE_HOURS_LATER).await.unwrap();

    assert_only_copies_are_verified(&account).await;
    assert_eq!(sweep["recovery_points"][0]["source_region"], REGION);
}

#[tokio::test]
async fn run_with_nothing_due_only_lists() {
    let account = LocalAws::account();
    let (cluster, _) = seed_source(&account).await;
    let copy = start_copy(&account).await;
    run_at(&account, &copy, FIRST_RUN).await.unwrap();
    cluster.past_point("main", "2026-11-23T03:00:00Z").await;
    account.clear_calls().await;

    let result = run_at(&account, &copy, THREE_HOURS_LATER).await.unwrap();

    assert_eq!(result["copies"], json!([]));
    for call in account.all_calls().await {
        assert!(call.action.starts_with("Describe"), "{call:?}");
        // Describing each snapshot separately is too slow for large accounts (ebs_snapper#96).
        assert_eq!(call.param("SnapshotId.1"), None);
    }
}

#[tokio::test]
async fn manual_run_ignores_interval_and_dry_run_changes_nothing() {
    let account = LocalAws::account();
    let (cluster, first) = seed_source(&account).await;
    let copy = start_copy(&account).await;
    run_at(&account, &copy, FIRST_RUN).await.unwrap();
    let second = cluster.past_point("main", "2026-11-23T03:00:00Z").await;
    account.freeze_clock("2026-11-23T03:05:00Z").await;
    let send = async |event: &str| {
        let event = serde_json::from_str(event).unwrap();
        copy.invoke(event).await.unwrap()
    };
    account.clear_calls().await;

    let planned = send(include_str!("../../../events/copy/dry-run.json")).await;
    assert_eq!(planned["outcome"], "planned");
    assert_eq!(actions(&planned), ["planned"; 3]);
    assert!(account.writes().await.is_empty());

    let narrowed = send(include_str!("../../../events/copy/one-etcd-cluster.json")).await;
    assert_eq!(actions(&narrowed), ["started"; 3]);
    assert_eq!(copy.metric("CopyAge", &[]).len(), 1);

    send(include_str!("../../../events/copy/now.json")).await;
    assert_copied_once(&account, first.values().chain(second.values())).await;
}
