//! Discovery of volumes that were modified after kops created them.

use scenarios::{KopsCluster, LocalAws};
use serde_json::json;

use super::{has_warning, member_fields, scheduled_event, start_backup, start_backup_with};

#[tokio::test]
async fn duplicate_volumes_are_snapshotted_once_and_fail_run() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .etcd(["main"])
        .create(&account)
        .await;
    let spare = cluster.duplicate("main", "a").await;
    cluster.attach("main", "a").await;
    let backup = start_backup(&account).await;

    let error = backup.invoke(scheduled_event(1)).await.unwrap_err();
    backup.invoke(scheduled_event(1)).await.unwrap_err();

    let attached = cluster.volume("main", "a");
    assert_eq!(
        member_fields(&error.result(), "main", "action"),
        ["failed", "failed", "created", "created"]
    );
    // Regression check for the case in kubernetes/kops#8069: the message was repeated for each
    // volume and did not say which one was in use.
    assert_eq!(
        error
            .summary()
            .matches("all have this member's tag")
            .count(),
        1,
        "{error}"
    );
    assert!(
        error
            .summary()
            .contains(&format!("{attached} (attached to i-")),
        "{error}"
    );
    let snapshots = account.snapshots().await;
    for volume in [attached, &spare] {
        assert_eq!(
            snapshots
                .iter()
                .filter(|snapshot| snapshot.volume == volume)
                .count(),
            1,
            "{volume}"
        );
    }
}

#[tokio::test]
async fn missing_cluster_tag_on_only_volume_fails_run() {
    for clusters in ["*", "k8s.example.com"] {
        let account = LocalAws::account();
        let cluster = KopsCluster::builder("k8s.example.com")
            .etcd(["main"])
            .create(&account)
            .await;
        cluster.attach("main", "a").await;
        let spare = cluster.duplicate("main", "c").await;
        for volume in [
            cluster.volume("main", "a"),
            cluster.volume("main", "b"),
            &spare,
        ] {
            account.untag(volume, &["KubernetesCluster"]).await;
        }
        let backup = start_backup_with(&account, "CLUSTERS", clusters).await;

        let error = backup.invoke(scheduled_event(1)).await.unwrap_err();

        let result = error.result();
        assert_eq!(
            member_fields(&result, "main", "action"),
            ["failed", "failed", "created"],
            "{result:#}"
        );
        let expected = "--tags Key=KubernetesCluster,Value=k8s.example.com --region eu-central-1`";
        assert!(
            member_fields(&result, "main", "error")[..2]
                .iter()
                .all(|error| error.contains(expected)),
            "{result:#}"
        );
        assert!(error.summary().contains(expected), "{error}");
        assert!(
            has_warning(
                &result,
                "VolumeTagsUnclear",
                &[&spare, "is missing `KubernetesCluster`"]
            ),
            "{result:#}"
        );
    }
}

#[tokio::test]
async fn unrelated_resources_with_etcd_in_a_tag_key_change_nothing() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .etcd(["main"])
        .create(&account)
        .await;
    cluster.verified_point("main", &super::hours_ago(2)).await;
    let backup = start_backup(&account).await;
    let plan = scenarios::TestFunction::plan()
        .account(&account)
        .start()
        .await;
    let observe = async || {
        let backed_up = backup.invoke(json!({"dry_run": true})).await.unwrap();
        let planned = plan
            .invoke(json!({"cluster": cluster.name, "replace": true}))
            .await
            .unwrap();
        json!([
            backed_up["recovery_points"],
            backed_up["warnings"],
            planned["apply"]["plan"],
            planned["warnings"]
        ])
    };
    let before = observe().await;

    let tags = [
        ("example.com/etcd/main", "a/a,b,c"),
        ("KubernetesCluster", "k8s.example.com"),
    ];
    let volume = scenarios::RawVolume::in_zone("eu-central-1a")
        .tagged(tags)
        .create(&account)
        .await;
    // Neither resource can be parsed, which would be a warning if it were relevant.
    account.change_volumes(&volume).state("unheard-of").await;
    let snapshot = scenarios::RawSnapshot::new("", &super::hours_ago(1)).tagged(tags);
    account.seed_snapshots(&[snapshot]).await;

    assert_eq!(observe().await, before);
    account.clear_calls().await;
    backup.invoke(json!({"dry_run": true})).await.unwrap();
    assert_eq!(
        account.all_calls().await.len(),
        4,
        "discovery should list only volumes, locks, and snapshots by tag and by description"
    );
}
