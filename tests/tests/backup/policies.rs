//! Backups under organization policies that reject a custom tag or require one.

use scenarios::{KopsCluster, LocalAccount, LocalAws, TestFunction};

use super::{has_warning, member_fields, scheduled_event, start_backup, start_backup_with};

/// Creates a cluster whose volumes have a custom tag that a policy rejects. The tag is also encoded
/// in a backup tag's value, which a policy on tag keys does not see.
async fn create_cluster_with_forbidden_tag(account: &LocalAccount, cluster: &str) {
    KopsCluster::builder(cluster)
        .etcd(["main"])
        .cloud_labels([("CostCenter", "42")])
        .create(account)
        .await;
    account
        .fail_next("CreateSnapshot")
        .body_contains("Key=CostCenter")
        .always()
        .with_error("TagPolicyViolation", 400)
        .await;
}

#[tokio::test]
async fn rejected_tag_fallback_survives_lost_response() {
    let account = LocalAws::account();
    create_cluster_with_forbidden_tag(&account, "k8s.example.com").await;
    account
        .fail_next("CreateSnapshot")
        .body_lacks("Key=CostCenter")
        .drop_response()
        .await;

    let result = start_backup(&account)
        .await
        .invoke(scheduled_event(0))
        .await
        .unwrap();

    assert_eq!(
        member_fields(&result, "main", "action"),
        ["created"; 3],
        "{result:#}"
    );
    let expected = [
        "member a",
        "a policy rejected the volume's custom tags",
        "TagPolicyViolation",
    ];
    assert!(
        has_warning(&result, "LabelsRefused", &expected),
        "{result:#}"
    );
    let snapshots = account.snapshots().await;
    assert_eq!(snapshots.len(), 3);
    assert!(
        !snapshots
            .iter()
            .any(|snapshot| snapshot.tags.contains_key("CostCenter")),
        "{snapshots:?}"
    );
}

#[tokio::test]
async fn no_tag_warning_when_fallback_also_fails() {
    let account = LocalAws::account();
    create_cluster_with_forbidden_tag(&account, "k8s.example.com").await;
    let fallback = account
        .fail_next("CreateSnapshot")
        .body_lacks("Key=CostCenter")
        .always();
    fallback.with_error("SnapshotLimitExceeded", 400).await;

    let error = start_backup(&account)
        .await
        .invoke(scheduled_event(0))
        .await
        .unwrap_err();

    assert!(error.summary().contains("SnapshotLimitExceeded"), "{error}");
    assert!(
        !has_warning(&error.result(), "LabelsRefused", &[]),
        "{error}"
    );
}

/// Rejected calls count toward EC2's rate limit, so resending the tags would double a fleet's
/// backup time.
#[tokio::test]
async fn rejected_tags_are_omitted_for_later_clusters() {
    let account = LocalAws::account();
    for cluster in ["one.example.com", "two.example.com"] {
        create_cluster_with_forbidden_tag(&account, cluster).await;
    }

    // The rate limit's burst allows only one etcd cluster's calls, so the second etcd cluster has
    // to wait.
    let backup = start_backup_with(&account, "SNAPSHOT_RATE", "4/5").await;
    let result = backup.invoke(scheduled_event(0)).await.unwrap();

    let calls = account.calls("CreateSnapshot").await;
    assert_eq!(
        (
            calls.len(),
            calls.iter().filter(|call| call.error.is_some()).count()
        ),
        (9, 3),
        "{calls:?}"
    );
    let elapsed = calls[8].started - calls[0].started;
    assert!(
        elapsed > 0.9,
        "nine calls should be limited to a burst of four, then five a second, but took {elapsed} s"
    );
    for cluster in ["one.example.com", "two.example.com"] {
        assert!(
            has_warning(
                &result,
                "LabelsRefused",
                &[cluster, "a policy rejected the volume's custom tags"]
            ),
            "{result:#}"
        );
    }
}

#[tokio::test]
async fn snapshot_tags_setting_satisfies_required_tag_policy() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder("k8s.example.com")
        .etcd(["main"])
        .cloud_labels([("team", "etcd"), ("stage", "live")]);
    cluster.create(&account).await;
    let denied = account
        .fail_next("CreateSnapshot")
        .body_lacks("Key=CostCenter")
        .always();
    denied.with_error("UnauthorizedOperation", 403).await;

    let error = start_backup(&account)
        .await
        .invoke(scheduled_event(1))
        .await
        .unwrap_err();
    let expected = ["fix this before retrying", "`SnapshotTags`"];
    assert!(
        expected.iter().all(|text| error.summary().contains(text)),
        "{error}"
    );
    assert!(account.snapshots().await.is_empty());

    let function = TestFunction::named("backup")
        .account(&account)
        .env("SNAPSHOT_TAGS", "CostCenter=42,team=platform");
    let backup = function.env("COPY_LABELS", "off").start().await;
    backup.invoke(scheduled_event(1)).await.unwrap();
    for snapshot in account.snapshots().await {
        assert_eq!(
            (
                snapshot.tags["CostCenter"].as_str(),
                snapshot.tags["team"].as_str()
            ),
            ("42", "platform")
        );
        assert!(
            !snapshot.tags.contains_key("stage"),
            "custom tags should not be copied to the snapshot: {:?}",
            snapshot.tags
        );
        let encoded = &snapshot.tags["etcd-backup/tags/1"];
        assert!(
            encoded.contains("team=etcd") && encoded.contains("stage=live"),
            "the custom tags should be encoded for a later restore: {encoded}"
        );
    }
    let again = backup.invoke(scheduled_event(1)).await.unwrap();
    assert_eq!(
        member_fields(&again, "main", "action"),
        ["existing"; 3],
        "snapshots without custom tags should count as existing"
    );
}
