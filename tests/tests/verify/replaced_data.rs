//! Tests detection of a different etcd cluster on the same volumes, after etcd-manager has moved
//! the original data aside and created a new cluster.

use std::collections::BTreeMap;

use scenarios::{KopsCluster, LocalAws};

use super::*;

async fn populate_snapshots(
    account: &LocalAccount,
    snapshots: &BTreeMap<String, String>,
    disk: impl Fn(&str) -> DiskFixture,
) -> Vec<Value> {
    for (member, snapshot) in snapshots {
        account.put_disk(snapshot, &disk(member).blocks).await;
    }
    snapshots
        .values()
        .map(|snapshot| completion_event(snapshot))
        .collect()
}

#[tokio::test]
async fn replaced_data_is_reported_once_with_rollback_plan() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    let [good, emptied, later] = [9, 7, 6].map(hours_ago);
    let old = populate_snapshots(
        &account,
        &cluster.past_point("main", &good).await,
        |member| DiskFixture::from_set("3.5-close-0", member),
    )
    .await;
    let skipped = hours_ago(8);
    populate_snapshots(
        &account,
        &cluster.past_point("main", &skipped).await,
        |member| DiskFixture::from_set("3.5-close-0", member),
    )
    .await;
    let new = |member: &str| DiskFixture::for_member(member);
    let first =
        populate_snapshots(&account, &cluster.past_point("main", &emptied).await, new).await;
    let second = populate_snapshots(&account, &cluster.past_point("main", &later).await, new).await;
    let verify = start_verify(&account).await;

    for notifications in [old, first, second] {
        assert_eq!(notify(&verify, &notifications).await, [""; 0]);
    }

    let (verified, replaced) = ("Etcd Snapshot Verified", "Etcd Data Replaced");
    assert_eq!(
        published_event_types(&account).await,
        [verified, verified, replaced, verified]
    );
    let data = &account.events().await[2].detail;
    assert_eq!(
        (&data["last_before"], &data["recovery_point"]),
        (&json!(good), &json!(emptied))
    );
    assert_eq!(verify.metric("DataReplaced", &[]), [0.0, 1.0, 0.0]);
    assert!(
        verify
            .logs()
            .iter()
            .any(|line| line.contains("DataReplaced: the data of main of")),
        "{:#?}",
        verify.logs()
    );

    let plan = TestFunction::plan().account(&account).start().await;
    let latest = json!({"cluster": CLUSTER, "etcd_cluster": "main", "recovery_point": "latest", "replace": true});
    let unverified = plan.invoke(latest.clone()).await.unwrap();
    assert!(unverified["apply"].is_null(), "{unverified:#}");
    verify.invoke(unverified["verify"].clone()).await.unwrap();
    let rollback = plan.invoke(latest).await.unwrap();
    assert_eq!(rollback["apply"]["recovery_point"], skipped, "{rollback:#}");
}

#[tokio::test]
async fn each_manual_verification_warns_of_replaced_data_but_only_the_first_notifies() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .create(&account)
        .await;
    cluster.verified_point("main", "2026-11-23T01:00:00Z").await;
    let snapshot = cluster.past_point("main", POINT).await.remove("a").unwrap();
    account.put_disk(&snapshot, &healthy_disk()).await;
    let verify = start_verify(&account).await;

    for _ in 0..2 {
        let result = verify.invoke(json!({"snapshot": snapshot})).await.unwrap();
        assert!(
            has_warning(&result, "DataReplaced", &["44788c1a5d31b4a3 instead of c1"]),
            "{result:#}"
        );
    }

    let (verified, replaced) = ("Etcd Snapshot Verified", "Etcd Data Replaced");
    assert_eq!(
        published_event_types(&account).await,
        [verified, replaced, verified]
    );
}
