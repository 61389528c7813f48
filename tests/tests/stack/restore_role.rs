//! Tests the IAM role of the `restore` function.

use std::collections::BTreeMap;

use scenarios::stack::IamRequest;
use scenarios::tag_history::VolumeTagState;
use scenarios::tags::{self, TagMap};
use scenarios::{LocalAws, TemplateStack, TestFunction, events};
use serde_json::json;

use super::iam_requests::{
    ACCOUNT_ID, SNAPSHOT_ARN, VOLUME_ARN, backup_snapshot_tags, etcd_volume_tags, iam_request,
    merge_tags, requests_for_call, use_snapshot_request, with_condition,
};
use super::node_role::allow_all_policy;
use super::{
    CLUSTER, KMS_KEY, OTHER_CLUSTER, assert_least_privilege, standby_plan_requests,
    unencrypted_cluster,
};

/// EC2 [uses the KMS
/// key](https://docs.aws.amazon.com/ebs/latest/userguide/ebs-encryption-requirements.html) with the
/// caller's permissions.
const IMPLICIT_ACTIONS: [&str; 6] = [
    "kms:CreateGrant",
    "kms:Decrypt",
    "kms:DescribeKey",
    "kms:GenerateDataKeyWithoutPlaintext",
    "kms:ReEncryptFrom",
    "kms:ReEncryptTo",
];

#[tokio::test]
async fn restore_role_has_least_privilege() {
    let account = LocalAws::account();
    let mut cluster = unencrypted_cluster(&account, &["main", "events"]).await;
    for etcd in ["main", "events"] {
        cluster.verified_point(etcd, "2026-11-23T02:00:00Z").await;
    }
    cluster.destroy_volume("events", "b").await;
    // A plan reads the status of this node.
    cluster.launch_node("eu-central-1a").await;
    let initial_volumes = account.volumes().await;
    let builder = TestFunction::named("restore")
        .account(&account)
        .env("VOLUME_TAGS", "CostCenter=42,team=platform");
    let restore = builder.start().await;
    account.clear_calls().await;
    let rollback_event =
        |etcd: &str| events::for_etcd_cluster(CLUSTER, etcd, json!({"replace": true}));
    restore.invoke(json!({})).await.unwrap();
    let apply = restore.invoke(rollback_event("main")).await.unwrap()["apply"].clone();
    account
        .fail_next("DeleteTags")
        .after(2)
        .with_error("InternalError", 500)
        .times(9)
        .await;
    restore.invoke(apply.clone()).await.unwrap_err();
    account.clear_faults().await;
    let result = restore.invoke(apply).await.unwrap();
    restore.invoke(result["undo"].clone()).await.unwrap();
    // If EC2 fails to create one of the volumes, the apply backs out.
    let plan = restore.invoke(rollback_event("main")).await.unwrap();
    account.keep_volumes_creating().await;
    let created = account.calls("CreateVolume").await.len();
    let (withdrawn, ()) = tokio::join!(restore.invoke(plan["apply"].clone()), async {
        let failed = account
            .wait_for_new_volumes(created + 3)
            .await
            .remove(created);
        account.change_volumes(&failed).state("error").await;
        account.settle_volumes().await;
    });
    assert!(withdrawn.unwrap_err().summary().contains("is `error`"));
    account.create_volumes_instantly().await;
    for event in [
        rollback_event("events"),
        events::for_etcd_cluster(CLUSTER, "main", json!({"cut_over": false})),
    ] {
        let plan = restore.invoke(event).await.unwrap();
        let result = restore.invoke(plan["apply"].clone()).await.unwrap();
        if result["undo"].is_object() {
            restore.invoke(result["undo"].clone()).await.unwrap();
        }
    }

    let calls = account.all_calls().await;
    let snapshots = account
        .snapshots()
        .await
        .into_iter()
        .map(|snapshot| (snapshot.id, snapshot.tags));
    let snapshots: BTreeMap<String, TagMap> = snapshots.collect();
    let mut ledger = VolumeTagState::from_volumes(&initial_volumes);
    let mut states = ledger.clone().replay(&calls).into_iter();
    let mut requests = standby_plan_requests(TestFunction::named("restore")).await;
    for call in &calls {
        requests.extend(requests_for_call(call, |id| {
            ledger.tags(id).unwrap_or_else(|| &snapshots[id]).clone()
        }));
        let changed = ["CreateVolume", "CreateTags", "DeleteTags"].contains(&call.action.as_str());
        if changed && call.executed_at.is_some() {
            ledger = states.next().unwrap().1;
        }
    }
    for clusters in ["*", CLUSTER] {
        let stack =
            TemplateStack::with_parameters(&json!({"Clusters": clusters, "KmsKeyArns": KMS_KEY}));
        assert_least_privilege(&stack.role("RestoreRole"), &requests, &IMPLICIT_ACTIONS);
    }
}

#[test]
fn role_creates_and_tags_only_permitted_volumes() {
    let role = TemplateStack::with_parameters(&json!({"Clusters": CLUSTER})).role("RestoreRole");
    role.assert_decisions(&create_volume_cases());
    role.assert_decisions(&tagging_cases());
}

/// Returns `CreateVolume` test cases as tuples of expected decision, description and request.
fn create_volume_cases() -> Vec<(bool, &'static str, IamRequest)> {
    let no_tags = TagMap::new();
    let volume = etcd_volume_tags(CLUSTER);
    let restore_tag = tags::from_pairs([("etcd-backup/restore", "20261123T021500.041Z-1a2b3c4d")]);
    let cluster_tags = |cluster: &str| {
        merge_tags(
            &restore_tag,
            &tags::from_pairs([("KubernetesCluster", cluster)]),
        )
    };
    let with_tag = |key: &str| merge_tags(&cluster_tags(CLUSTER), &tags::from_pairs([(key, "1")]));
    let blank =
        |request_tags: &TagMap| iam_request(VOLUME_ARN, "ec2:CreateVolume", &no_tags, request_tags);
    let from_snapshot = |request_tags: &TagMap| {
        with_condition(blank(request_tags), "ec2:ParentSnapshot", SNAPSHOT_ARN)
    };
    vec![
        (
            true,
            "a volume from a snapshot, with the restore tag",
            from_snapshot(&cluster_tags(CLUSTER)),
        ),
        (false, "a blank volume", blank(&cluster_tags(CLUSTER))),
        (false, "no restore tag", from_snapshot(&volume)),
        (
            false,
            "a volume for another cluster",
            from_snapshot(&cluster_tags(OTHER_CLUSTER)),
        ),
        (
            false,
            "a volume created with member tags",
            from_snapshot(&merge_tags(&volume, &cluster_tags(CLUSTER))),
        ),
        (
            true,
            "a volume with a custom tag",
            from_snapshot(&with_tag("CostCenter")),
        ),
        (
            false,
            "a volume with a tag that kops uses for discovery",
            from_snapshot(&with_tag("k8s.io/role/master")),
        ),
        (
            false,
            "a volume tagged as retired",
            from_snapshot(&with_tag("etcd-backup/retired-at")),
        ),
        (
            true,
            "an inspection volume without a cluster tag",
            from_snapshot(&restore_tag),
        ),
    ]
}

/// Returns tagging test cases as tuples of expected decision, description and request.
fn tagging_cases() -> Vec<(bool, &'static str, IamRequest)> {
    let no_tags = TagMap::new();
    let unrelated = tags::from_pairs([("Name", "a database")]);
    let volume = etcd_volume_tags(CLUSTER);
    let retired = tags::from_pairs([("etcd-backup/retired-at", "2026-11-23T02:15:00Z")]);
    let create_tags = |volume: &TagMap, request_tags: &TagMap| {
        iam_request(VOLUME_ARN, "ec2:CreateTags", volume, request_tags)
    };
    let delete_tags = |volume: &TagMap, request_tags: &TagMap| {
        iam_request(VOLUME_ARN, "ec2:DeleteTags", volume, request_tags)
    };
    vec![
        (true, "retire a kops volume", create_tags(&volume, &retired)),
        (true, "untag a kops volume", delete_tags(&volume, &volume)),
        (
            true,
            "reinstate a retired volume",
            create_tags(&retired, &volume),
        ),
        (
            false,
            "retire another cluster's volume",
            create_tags(&etcd_volume_tags(OTHER_CLUSTER), &retired),
        ),
        (
            false,
            "untag another cluster's volume",
            delete_tags(
                &etcd_volume_tags(OTHER_CLUSTER),
                &etcd_volume_tags(OTHER_CLUSTER),
            ),
        ),
        (
            false,
            "untag another cluster's retired volume",
            delete_tags(
                &merge_tags(&retired, &etcd_volume_tags(OTHER_CLUSTER)),
                &etcd_volume_tags(OTHER_CLUSTER),
            ),
        ),
        (
            true,
            "remove the retired tag from a reinstated volume",
            delete_tags(&merge_tags(&retired, &volume), &retired),
        ),
        (
            false,
            "tag another cluster's volume for this cluster",
            create_tags(&etcd_volume_tags(OTHER_CLUSTER), &volume),
        ),
        (
            false,
            "tag this cluster's volume for another cluster",
            create_tags(&volume, &etcd_volume_tags(OTHER_CLUSTER)),
        ),
        (
            false,
            "tag a retired volume for another cluster",
            create_tags(&retired, &etcd_volume_tags(OTHER_CLUSTER)),
        ),
        (
            false,
            "add kops tags to an unrelated volume",
            create_tags(&unrelated, &volume),
        ),
        (
            false,
            "untag an unrelated volume",
            delete_tags(&unrelated, &unrelated),
        ),
        (
            false,
            "tag an unrelated volume as retired",
            create_tags(&unrelated, &retired),
        ),
        (
            false,
            "tag during a call other than CreateVolume",
            with_condition(
                create_tags(&no_tags, &volume),
                "ec2:CreateAction",
                "RunInstances",
            ),
        ),
        (
            false,
            "tag a snapshot",
            iam_request(SNAPSHOT_ARN, "ec2:CreateTags", &volume, &volume),
        ),
    ]
}

#[test]
fn foreign_snapshots_parameter_controls_allowed_sources() {
    let claimed = tags::from_pairs([("etcd-backup/cluster", CLUSTER)]);
    for (foreign, [other_cluster, unmanaged, other_account]) in [
        ("off", [false; 3]),
        ("account", [true, true, false]),
        ("any", [true; 3]),
    ] {
        let stack = TemplateStack::with_parameters(
            &json!({"Clusters": CLUSTER, "ForeignSnapshots": foreign}),
        );
        stack.role("RestoreRole").assert_decisions(&[
            (
                true,
                "a managed snapshot",
                use_snapshot_request(ACCOUNT_ID, &backup_snapshot_tags(CLUSTER)),
            ),
            (
                other_cluster,
                "another cluster's snapshot",
                use_snapshot_request(ACCOUNT_ID, &backup_snapshot_tags(OTHER_CLUSTER)),
            ),
            (
                unmanaged,
                "another tool's snapshot",
                use_snapshot_request(ACCOUNT_ID, &etcd_volume_tags(CLUSTER)),
            ),
            (
                unmanaged,
                "a snapshot with incomplete backup tags",
                use_snapshot_request(ACCOUNT_ID, &claimed),
            ),
            (
                other_account,
                "a snapshot shared by another account",
                use_snapshot_request("999900001111", &TagMap::new()),
            ),
            (
                other_account,
                "another account's snapshot with backup tags",
                use_snapshot_request("999900001111", &backup_snapshot_tags(CLUSTER)),
            ),
            (
                other_account,
                "a snapshot shared by AWS",
                use_snapshot_request("amazon", &TagMap::new()),
            ),
        ]);
    }
    let default_role = TemplateStack::with_defaults().role("RestoreRole");
    assert_eq!(
        default_role.allows(&[use_snapshot_request(
            ACCOUNT_ID,
            &backup_snapshot_tags(OTHER_CLUSTER)
        )]),
        [true],
        "any cluster's snapshots should be allowed if no clusters are configured"
    );
}

#[test]
fn extra_policy_cannot_allow_claiming_unrelated_volume() {
    let unrelated = tags::from_pairs([("Name", "a database")]);
    let tagged = |key: &str| {
        iam_request(
            VOLUME_ARN,
            "ec2:CreateTags",
            &unrelated,
            &tags::from_pairs([(key, CLUSTER)]),
        )
    };
    TemplateStack::with_defaults()
        .role("RestoreRole")
        .with_policy(allow_all_policy())
        .assert_decisions(&[
            (true, "tag an unrelated volume", tagged("team")),
            (false, "add the cluster tag", tagged("KubernetesCluster")),
            (
                false,
                "add the retired tag",
                tagged("etcd-backup/retired-at"),
            ),
            (
                false,
                "add the retired tag in a different letter case",
                tagged("Etcd-Backup/Retired-At"),
            ),
        ]);
}
