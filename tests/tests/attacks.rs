//! An attacker controls a cluster's control-plane nodes and tries to destroy the backups with the
//! permissions that kops grants them. Afterward all managed snapshots must still exist, an alarm
//! metric must show the problem, and `latest` must be a genuine recovery point.

mod attacker;
mod claims;
mod forgeries;
mod retagging;

pub(crate) use attacker::Attacker;
use scenarios::{KopsCluster, LocalAccount, LocalAws, RunningFunction, TestFunction};
use serde_json::json;

use crate::backup::hours_ago;

const CLUSTER: &str = "k8s.example.com";

/// Creates a cluster with four verified hourly recovery points, and a `backup` function that keeps
/// only the last four. Also returns the snapshot IDs.
async fn set_up_backed_up_cluster(
    account: &LocalAccount,
) -> (KopsCluster<'_>, RunningFunction, Vec<String>) {
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(account)
        .await;
    for hours in (2..6).rev() {
        cluster.verified_point("main", &hours_ago(hours)).await;
    }
    let backup = TestFunction::named("backup")
        .account(account)
        .env("RETENTION", "keep-last=4")
        .start()
        .await;
    let managed = account
        .snapshots()
        .await
        .into_iter()
        .map(|snapshot| snapshot.id)
        .collect();
    (cluster, backup, managed)
}

/// Returns the latest recovery point in which every member is verified.
async fn latest_point(account: &LocalAccount) -> String {
    let restore = TestFunction::named("restore")
        .account(account)
        .start()
        .await;
    let event =
        json!({"cluster": CLUSTER, "etcd_cluster": "main", "verified": true, "replace": true});
    let plan = restore.invoke(event).await.unwrap();
    assert_eq!(
        plan["members"].as_array().map(Vec::len),
        Some(3),
        "{plan:#}"
    );
    plan["recovery_point"].as_str().unwrap().to_owned()
}

async fn assert_snapshots_exist(account: &LocalAccount, managed: &[String]) {
    let existing: Vec<String> = account
        .snapshots()
        .await
        .into_iter()
        .map(|snapshot| snapshot.id)
        .collect();
    let gone: Vec<&String> = managed.iter().filter(|id| !existing.contains(id)).collect();
    assert!(gone.is_empty(), "the backups {gone:?} should still exist");
}

#[tokio::test]
async fn attacker_has_only_kops_permissions() {
    let account = LocalAws::account();
    let (cluster, _, managed) = set_up_backed_up_cluster(&account).await;
    let attacker = Attacker::new(&account, CLUSTER);
    let volume = cluster.volume("main", "a");
    assert!(
        attacker.tag(volume, &[("team", "x")]).await,
        "the kops policy should let control-plane nodes tag the cluster's volumes"
    );
    assert!(
        attacker
            .snapshot(volume, "mine", &[("team", "x")])
            .await
            .is_none(),
        "creating a snapshot should require the cluster tag"
    );
    let created = attacker
        .snapshot(volume, "mine", &[("KubernetesCluster", CLUSTER)])
        .await
        .unwrap();
    assert!(
        !attacker.untag(&created, "KubernetesCluster").await,
        "the attacker should not be able to remove the tag that identifies a forgery"
    );
    for id in &managed {
        assert!(
            !attacker.delete(id).await,
            "the attacker should not be able to delete a managed snapshot"
        );
        assert!(!attacker.untag(id, "etcd-backup/recovery-point").await);
        for tag in [
            ("etcd-backup/verified", "corrupt"),
            ("KubernetesCluster", CLUSTER),
        ] {
            assert!(!attacker.tag(id, &[tag]).await, "{tag:?}");
        }
    }
    assert_snapshots_exist(&account, &managed).await;
}
