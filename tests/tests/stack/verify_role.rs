//! Tests the IAM role of the `verify` function.

use scenarios::tags::{self, TagMap};
use scenarios::{DiskFixture, KopsCluster, LocalAws, TemplateStack, TestFunction, events};
use serde_json::json;

use super::iam_requests::{
    SNAPSHOT_ARN, backup_snapshot_tags, etcd_volume_tags, iam_request, merge_tags,
    requests_for_call,
};
use super::{CLUSTER, KMS_KEY, OTHER_CLUSTER, assert_least_privilege};

/// EBS [uses the KMS
/// key](https://docs.aws.amazon.com/ebs/latest/userguide/ebsapi-permissions.html#ebsapi-kms-permissions),
/// and Lambda [reads the
/// queue](https://docs.aws.amazon.com/lambda/latest/dg/services-sqs-configure.html).
const IMPLICIT_ACTIONS: [&str; 5] = [
    "kms:Decrypt",
    "kms:DescribeKey",
    "sqs:DeleteMessage",
    "sqs:GetQueueAttributes",
    "sqs:ReceiveMessage",
];

#[tokio::test]
async fn verify_role_has_least_privilege() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .create(&account)
        .await;
    let snapshot = cluster
        .past_point("main", "2026-11-23T02:00:00Z")
        .await
        .remove("a")
        .unwrap();
    account
        .put_disk(&snapshot, &DiskFixture::load("clean-3.4").blocks)
        .await;
    let tags = account.snapshot(&snapshot).await.unwrap().tags;
    let verify = TestFunction::named("verify")
        .env("VERIFY", "all")
        .account(&account)
        .start()
        .await;
    account.clear_calls().await;
    verify
        .invoke(events::sqs_batch(&[events::snapshot_notification(
            &snapshot, "failed",
        )]))
        .await
        .unwrap();
    let sweep = verify
        .invoke(events::scheduled("2026-11-23T03:30:00Z"))
        .await
        .unwrap();
    assert_eq!(
        sweep["recovery_points"][0]["members"][0]["verdict"], "ok",
        "{sweep}"
    );
    verify
        .invoke(json!({"snapshot": snapshot, "deep": true}))
        .await
        .unwrap();

    let calls = account.all_calls().await;
    let requests: Vec<_> = calls
        .iter()
        .flat_map(|call| requests_for_call(call, |_| tags.clone()))
        .collect();
    for clusters in ["*", CLUSTER] {
        let stack =
            TemplateStack::with_parameters(&json!({"Clusters": clusters, "KmsKeyArns": KMS_KEY}));
        assert_least_privilege(&stack.role("VerifyRole"), &requests, &IMPLICIT_ACTIONS);
    }
}

#[test]
fn role_reads_managed_snapshots_and_writes_only_verdicts() {
    let (volume, managed, other_cluster) = (
        etcd_volume_tags(CLUSTER),
        backup_snapshot_tags(CLUSTER),
        backup_snapshot_tags(OTHER_CLUSTER),
    );
    let verdict = tags::from_pairs([("etcd-backup/verified", "ok at=2026-11-23T02:01:00Z")]);
    let with_pin = merge_tags(&verdict, &tags::from_pairs([("etcd-backup/keep", "false")]));
    let read = |snapshot: &TagMap| {
        iam_request(
            SNAPSHOT_ARN,
            "ebs:GetSnapshotBlock",
            snapshot,
            &TagMap::new(),
        )
    };
    let tagged = |snapshot: &TagMap, request_tags: &TagMap| {
        iam_request(SNAPSHOT_ARN, "ec2:CreateTags", snapshot, request_tags)
    };
    TemplateStack::with_parameters(&json!({"Clusters": CLUSTER}))
        .role("VerifyRole")
        .assert_decisions(&[
            (true, "read a managed snapshot", read(&managed)),
            (
                false,
                "read another cluster's snapshot",
                read(&other_cluster),
            ),
            (false, "read an unmanaged snapshot", read(&volume)),
            (true, "write a verdict", tagged(&managed, &verdict)),
            (false, "write an extra tag", tagged(&managed, &with_pin)),
            (
                false,
                "write a verdict on an unmanaged snapshot",
                tagged(&volume, &verdict),
            ),
            (
                false,
                "write a verdict on another cluster's snapshot",
                tagged(&other_cluster, &verdict),
            ),
        ]);
}
