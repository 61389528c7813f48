//! Past recovery points whose snapshots contain volumes of real etcds.

use std::collections::BTreeMap;

use scenarios::disk::Written;
use scenarios::{Account, Disk, Kops};

pub(crate) const CLUSTER: &str = "k8s.example.com";
pub(crate) const POINT: &str = "2026-11-23T02:00:00Z";

/// Etcd `main` with three members and a recovery point, whose snapshots contain the volumes of a
/// real etcd cluster.
pub(crate) async fn three(account: &Account) -> (Kops<'_>, BTreeMap<String, String>) {
    let cluster = Kops::cluster(CLUSTER).etcd(["main"]).create(account).await;
    let snapshots = cluster.past_point("main", POINT).await;
    for (member, snapshot) in &snapshots {
        account
            .put_disk(snapshot, &Disk::of_member(member).bytes)
            .await;
    }
    (cluster, snapshots)
}

/// Etcd `main` with a single master and a recovery point, whose snapshot contains this fixture.
pub(crate) async fn one(account: &Account, disk: &Written) -> String {
    one_at(POINT, account, disk).await
}

/// The same, for this slot.
pub(crate) async fn one_at(slot: &str, account: &Account, disk: &Written) -> String {
    let cluster = Kops::cluster(CLUSTER).single_master().create(account).await;
    let snapshot = cluster.past_point("main", slot).await.remove("a").unwrap();
    account.put_disk(&snapshot, disk).await;
    snapshot
}
