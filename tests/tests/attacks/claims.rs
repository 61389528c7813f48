//! The attacker retags the cluster's volumes, which control-plane nodes are allowed to do.

use scenarios::{LocalAws, RawVolume, tags};
use serde_json::json;

use super::{Attacker, CLUSTER, assert_snapshots_exist, latest_point, set_up_backed_up_cluster};
use crate::backup::{hours_ago, scheduled_event};

#[tokio::test]
async fn untagged_members_fail_backup_without_pruning() {
    let account = LocalAws::account();
    let (cluster, backup, managed) = set_up_backed_up_cluster(&account).await;
    let attacker = Attacker::new(&account, CLUSTER);
    for member in ["b", "c"] {
        assert!(
            attacker
                .untag(cluster.volume("main", member), "k8s.io/etcd/main")
                .await
        );
    }
    assert!(
        attacker
            .tag(cluster.volume("main", "a"), &[("k8s.io/etcd/main", "a/a")])
            .await
    );

    for hours in [1, 0] {
        let error = backup.invoke(scheduled_event(hours)).await.unwrap_err();
        assert_eq!(error.error_type, "BackupIncomplete");
        assert!(
            ["2 of 3 members", "MembersShrunk"]
                .iter()
                .all(|expected| error.summary().contains(expected)),
            "{error}"
        );
    }

    assert_snapshots_exist(&account, &managed).await;
    assert_eq!(
        latest_point(&account).await,
        hours_ago(2),
        "a single member's snapshot should not count as a recovery point"
    );
    assert_eq!(backup.metric("MembersMissing", &[]), [2.0, 2.0]);

    // The operator confirms that the members were removed on purpose.
    backup
        .invoke(json!({"cluster": CLUSTER, "accept_members": true}))
        .await
        .unwrap();
    assert_eq!(
        backup.invoke(json!({})).await.unwrap()["outcome"],
        "succeeded"
    );
}

#[tokio::test]
async fn lost_member_is_reported_before_invalid_tags() {
    let account = LocalAws::account();
    let (mut cluster, backup, managed) = set_up_backed_up_cluster(&account).await;
    let bad = [
        ("KubernetesCluster", "a.example.com"),
        ("k8s.io/etcd/a", "?"),
        ("k8s.io/etcd/b", "x/y"),
    ];
    RawVolume::in_zone("eu-central-1a")
        .tags(&tags::from_pairs(bad))
        .create(&account)
        .await;
    cluster.destroy_volume("main", "b").await;

    let error = backup.invoke(scheduled_event(0)).await.unwrap_err();

    let first = error
        .summary()
        .split(": ")
        .nth(2)
        .unwrap_or_default()
        .to_owned();
    assert_eq!(first, "member b of main of k8s.example.com", "{error}");
    assert_snapshots_exist(&account, &managed).await;
}
