//! Tests of `accept_data`, which confirms that etcd's data was replaced on purpose.

use scenarios::cli::TestShell;
use scenarios::{DiskFixture, KopsCluster, LocalAccount, LocalAws};
use serde_json::{Value, json};

use super::{hours_ago, start_backup};
use crate::etcds::CLUSTER;

pub(crate) fn sample_event() -> Value {
    serde_json::from_str(include_str!("../../../events/backup/accept-data.json")).unwrap()
}

/// Creates verified recovery points from two hours and one hour ago, between which the data of
/// `main` was replaced.
pub(crate) async fn set_up_replaced_data(account: &LocalAccount) {
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(account)
        .await;
    cluster.attach_all().await;
    let old: fn(&str) -> DiskFixture = |member| DiskFixture::from_set("3.5-close-0", member);
    for (hours, disk) in [(2, old), (1, |member| DiskFixture::for_member(member))] {
        for (member, snapshot) in cluster.past_point("main", &hours_ago(hours)).await {
            account.put_disk(&snapshot, &disk(&member).blocks).await;
        }
        TestShell::new(account).run_json("verify").await;
    }
}

#[tokio::test]
async fn accept_data_tags_first_new_point_and_clears_status() {
    let account = LocalAws::account();
    set_up_replaced_data(&account).await;
    let shell = TestShell::new(&account);
    let before = account.snapshots().await;
    let dry_run = format!("backup --cluster {CLUSTER} --accept-data --dry-run");
    assert_eq!(shell.run_json(&dry_run).await["outcome"], "planned");
    assert_eq!(shell.run("status").await.code, 1);

    let backup = start_backup(&account).await;
    // Lambda may deliver an event twice.
    for _ in 0..2 {
        let response = backup.invoke(sample_event()).await.unwrap();
        assert_eq!(response["outcome"], "accepted");
        assert_eq!(
            response["replacements"],
            json!({"main": {"last_before": hours_ago(2), "recovery_point": hours_ago(1)}})
        );
    }
    let mut after = account.snapshots().await;
    for snapshot in &mut after {
        let has_new_data = snapshot.tags["etcd-backup/recovery-point"] == hours_ago(1);
        let tag = snapshot.tags.remove("etcd-backup/data-accepted");
        assert_eq!(tag.is_some(), has_new_data);
    }
    assert_eq!(after, before);
    assert_eq!(shell.run("status").await.code, 0);
}

#[tokio::test]
async fn invalid_event_changes_nothing() {
    let account = LocalAws::account();
    set_up_replaced_data(&account).await;
    let before = account.snapshots().await;
    let backup = start_backup(&account).await;
    for (field, value, error_type) in [
        ("cluster", Value::Null, "InvalidRequest"),
        ("keep", json!(true), "InvalidRequest"),
        ("accept_deletion", json!(true), "InvalidRequest"),
        ("etcd_cluster", json!("events"), "NoSuchRecoveryPoint"),
    ] {
        let mut event = sample_event();
        event[field] = value;
        let error = backup.invoke(event).await.unwrap_err();
        assert_eq!(error.error_type, error_type, "{field}");
    }
    assert_eq!(account.snapshots().await, before);
}
