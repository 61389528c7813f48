//! Tests the IAM role of the `copy` function, and what other roles may do with its copies.

use std::collections::BTreeMap;

use scenarios::resources::RecordedCall;
use scenarios::stack::IamRequest;
use scenarios::tags::{self, TagMap};
use scenarios::{KopsCluster, LocalAws, REGION, STANDBY_REGION, TemplateStack};
use serde_json::{Value, json};

use super::iam_requests::{
    ACCOUNT_ID, backup_snapshot_tags, iam_request, merge_tags, requests_for_call, untagged_request,
    with_condition,
};
use super::node_role::{control_plane_role, legacy_control_plane_role};
use super::{CLUSTER, KMS_KEY, OTHER_CLUSTER, assert_least_privilege, guardrails};
use crate::copy::{run_at, start_copy_with};

const COPIED_FROM: &str = "etcd-backup/copied-from";
const COPY_KEY: &str =
    "arn:aws:kms:eu-west-1:123456789012:key/5678abcd-12ab-34cd-56ef-1234567890ab";

/// EC2 [uses the KMS keys](https://docs.aws.amazon.com/ebs/latest/userguide/ebs-copy-snapshot.html)
/// with the caller's permissions.
const IMPLICIT_ACTIONS: [&str; 7] = [
    "kms:CreateGrant",
    "kms:Decrypt",
    "kms:DescribeKey",
    "kms:GenerateDataKey",
    "kms:GenerateDataKeyWithoutPlaintext",
    "kms:ReEncryptFrom",
    "kms:ReEncryptTo",
];

/// Builds a standby stack for one cluster, with a customer managed key in each region.
fn stack_with_keys() -> TemplateStack {
    TemplateStack::in_standby(
        json!({"Clusters": CLUSTER, "KmsKeyArns": KMS_KEY, "CopyKmsKeyArn": COPY_KEY}),
    )
}

fn with_tag(tags: &TagMap, key: &str, value: &str) -> TagMap {
    merge_tags(tags, &tags::from_pairs([(key, value)]))
}

fn copy_tags(cluster: &str) -> TagMap {
    with_tag(&backup_snapshot_tags(cluster), COPIED_FROM, REGION)
}

/// Builds a request for an existing snapshot in `region` that has these tags.
fn snapshot_request(
    region: &str,
    action: &str,
    snapshot_tags: &TagMap,
    request_tags: &TagMap,
) -> IamRequest {
    let arn = format!("arn:aws:ec2:{region}::snapshot/snap-0123456789abcdef0");
    iam_request(&arn, action, snapshot_tags, request_tags)
}

/// Builds a request for the snapshot that `CopySnapshot` creates in `region`.
fn new_snapshot_request(region: &str, action: &str, request_tags: &TagMap) -> IamRequest {
    let arn = format!("arn:aws:ec2:{region}::snapshot/*");
    iam_request(&arn, action, &TagMap::new(), request_tags)
}

fn copy_from(region: &str, owner: &str, original: &TagMap) -> IamRequest {
    let request = snapshot_request(region, "ec2:CopySnapshot", original, &copy_tags(CLUSTER));
    with_condition(request, "ec2:Owner", owner)
}

/// Builds the requests for an original with its owner, its tags, both and neither. The Service
/// Authorization Reference lists no resource-tag key for `CopySnapshot`, and both were recorded
/// only within one region.
fn copy_with_any_keys(region: &str, original: &TagMap) -> Vec<IamRequest> {
    let mut requests = Vec::new();
    for tags in [original, &TagMap::new()] {
        requests.push(copy_from(region, ACCOUNT_ID, tags));
        requests.push(snapshot_request(
            region,
            "ec2:CopySnapshot",
            tags,
            &TagMap::new(),
        ));
    }
    requests
}

fn copy_to(region: &str, request_tags: &TagMap) -> IamRequest {
    new_snapshot_request(region, "ec2:CopySnapshot", request_tags)
}

fn tag_on_creation(region: &str, request_tags: &TagMap) -> IamRequest {
    let request = new_snapshot_request(region, "ec2:CreateTags", request_tags);
    with_condition(request, "ec2:CreateAction", "CopySnapshot")
}

fn delete(region: &str, snapshot_tags: &TagMap) -> IamRequest {
    snapshot_request(region, "ec2:DeleteSnapshot", snapshot_tags, &TagMap::new())
}

fn use_key(key: &str, action: &str, region: &str) -> IamRequest {
    let service = format!("ec2.{region}.amazonaws.com");
    with_condition(untagged_request(key, action), "kms:ViaService", &service)
}

fn create_grant(key: &str, region: &str, is_for_aws: &str) -> IamRequest {
    let request = use_key(key, "kms:CreateGrant", region);
    with_condition(request, "kms:GrantIsForAWSResource", is_for_aws)
}

/// Returns the IAM requests for a call of `copy`, given each snapshot's tags by ID.
fn requests_in_regions(call: &RecordedCall, tags: &BTreeMap<String, TagMap>) -> Vec<IamRequest> {
    let snapshot_tags = |param: &str| tags[call.param(param).unwrap()].clone();
    match call.action.as_str() {
        "CopySnapshot" => {
            let original = snapshot_tags("SourceSnapshotId");
            // AWS does not document which of the two regions is in the original's ARN.
            let mut requests = copy_with_any_keys(call.param("SourceRegion").unwrap(), &original);
            requests.extend(copy_with_any_keys(&call.region, &original));
            requests.push(copy_to(&call.region, &call.tags()));
            requests.push(tag_on_creation(&call.region, &call.tags()));
            requests
        }
        "DeleteSnapshot" => vec![delete(&call.region, &snapshot_tags("SnapshotId"))],
        _ => requests_for_call(call, |id| tags[id].clone()),
    }
}

/// Returns the IAM requests of runs that copy two recovery points and delete the older copy.
async fn recorded_requests() -> Vec<IamRequest> {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .single_node()
        .create(&account)
        .await;
    let variables = [
        ("COPY_RETENTION", "keep-last=1"),
        ("SNAPSHOT_TAGS", "CostCenter=42"),
        ("VERIFY", "off"),
    ];
    let copy = start_copy_with(&account, &variables).await;
    let mut requests = Vec::new();
    for hour in ["02", "08"] {
        let slot = format!("2026-11-23T{hour}:00:00Z");
        cluster.past_point("main", &slot).await;
        for minute in ["10", "25"] {
            let snapshots = account.snapshots().await.into_iter();
            let tags: BTreeMap<String, TagMap> = snapshots
                .map(|snapshot| (snapshot.id, snapshot.tags))
                .collect();
            account.clear_calls().await;
            let time = format!("2026-11-23T{hour}:{minute}:00Z");
            run_at(&account, &copy, &time).await.unwrap();
            for call in account.all_calls().await {
                requests.extend(requests_in_regions(&call, &tags));
            }
        }
    }
    requests
}

#[tokio::test]
async fn copy_role_has_least_privilege() {
    let mut requests = recorded_requests().await;
    let role = TemplateStack::in_standby(json!({})).role("CopyRole");
    assert_least_privilege(&role, &requests, &[]);

    requests.extend([
        create_grant(KMS_KEY, REGION, "true"),
        create_grant(KMS_KEY, STANDBY_REGION, "true"),
        create_grant(COPY_KEY, STANDBY_REGION, "true"),
        untagged_request(COPY_KEY, "kms:DescribeKey"),
        use_key(
            COPY_KEY,
            "kms:GenerateDataKeyWithoutPlaintext",
            STANDBY_REGION,
        ),
    ]);
    let role = stack_with_keys().role("CopyRole");
    assert_least_privilege(&role, &requests, &IMPLICIT_ACTIONS);
}

#[test]
fn copy_role_cannot_write_in_source_region() {
    let copy = copy_tags(CLUSTER);
    let mut requests = vec![copy_to(REGION, &copy), tag_on_creation(REGION, &copy)];
    for snapshot_tags in [&backup_snapshot_tags(CLUSTER), &copy] {
        requests.push(delete(REGION, snapshot_tags));
        for action in ["ec2:CreateTags", "ec2:DeleteTags"] {
            requests.push(snapshot_request(REGION, action, snapshot_tags, &copy));
        }
    }
    let role = stack_with_keys().role("CopyRole");
    assert_eq!(role.allows(&requests), [false; 8]);
}

#[test]
fn copy_role_is_limited_by_the_owner_and_tags_that_iam_supplies() {
    let role = stack_with_keys().role("CopyRole");
    let original = backup_snapshot_tags(CLUSTER);
    for (label, is_allowed, owner, snapshot_tags) in [
        ("an original", true, ACCOUNT_ID, original.clone()),
        ("a shared snapshot", false, "210987654321", original),
        (
            "a shared snapshot without tags",
            false,
            "210987654321",
            TagMap::new(),
        ),
        ("a copy", false, ACCOUNT_ID, copy_tags(CLUSTER)),
        (
            "another cluster's snapshot",
            false,
            ACCOUNT_ID,
            backup_snapshot_tags(OTHER_CLUSTER),
        ),
    ] {
        let requests =
            [REGION, STANDBY_REGION].map(|region| copy_from(region, owner, &snapshot_tags));
        assert_eq!(role.allows(&requests), [is_allowed; 2], "{label}");
    }
}

#[test]
fn copy_role_creates_only_tagged_copies() {
    let copy = copy_tags(CLUSTER);
    let requests = [
        backup_snapshot_tags(CLUSTER),
        copy_tags(OTHER_CLUSTER),
        with_tag(&copy, "KubernetesCluster", CLUSTER),
        with_tag(&copy, "k8s.io/role/master", "1"),
        with_tag(&copy, "etcd-backup/verified", "ok"),
    ]
    .map(|request_tags| copy_to(STANDBY_REGION, &request_tags));
    let role = stack_with_keys().role("CopyRole");
    assert_eq!(role.allows(&[copy_to(STANDBY_REGION, &copy)]), [true]);
    assert_eq!(role.allows(&requests), [false; 5]);
}

#[test]
fn copy_role_deletes_only_unpinned_copies() {
    let (original, copy) = (backup_snapshot_tags(CLUSTER), copy_tags(CLUSTER));
    let pinned = with_tag(&copy, "etcd-backup/keep", "true");
    stack_with_keys().role("CopyRole").assert_decisions(&[
        (true, "a copy", delete(STANDBY_REGION, &copy)),
        (false, "a pinned copy", delete(STANDBY_REGION, &pinned)),
        (false, "a local snapshot", delete(STANDBY_REGION, &original)),
        (
            false,
            "another cluster's copy",
            delete(STANDBY_REGION, &copy_tags(OTHER_CLUSTER)),
        ),
        (
            false,
            "tag a local snapshot as a copy",
            snapshot_request(STANDBY_REGION, "ec2:CreateTags", &original, &copy),
        ),
    ]);
}

#[test]
fn copy_role_uses_keys_only_through_ec2() {
    let other_key = COPY_KEY.replace("5678abcd", "ffffffff");
    let requests = [
        untagged_request(COPY_KEY, "kms:Decrypt"),
        use_key(COPY_KEY, "kms:Decrypt", "us-east-1"),
        use_key(&other_key, "kms:Decrypt", STANDBY_REGION),
        create_grant(COPY_KEY, STANDBY_REGION, "false"),
    ];
    let role = stack_with_keys().role("CopyRole");
    assert_eq!(role.allows(&requests), [false; 4]);
}

#[test]
fn backup_and_recover_roles_cannot_delete_copies() {
    let stack = TemplateStack::in_standby(json!({"Recover": "on"}));
    let copy = copy_tags(CLUSTER);
    let with_kops_tag = with_tag(&copy, "KubernetesCluster", CLUSTER);
    let copied_from = tags::from_pairs([(COPIED_FROM, REGION)]);
    let untag = |snapshot_tags: &TagMap| {
        snapshot_request(
            STANDBY_REGION,
            "ec2:DeleteTags",
            snapshot_tags,
            &copied_from,
        )
    };
    let requests = [
        delete(STANDBY_REGION, &copy),
        untag(&copy),
        untag(&with_kops_tag),
    ];
    for role in ["BackupRole", "RecoverRole"] {
        assert_eq!(stack.role(role).allows(&requests), [false; 3], "{role}");
    }
    let local = delete(STANDBY_REGION, &backup_snapshot_tags(CLUSTER));
    assert_eq!(stack.role("BackupRole").allows(&[local]), [true]);
}

#[tokio::test]
async fn node_roles_can_do_no_more_to_copy_than_to_original() {
    let recorded = recorded_requests().await;
    let deletion = recorded
        .iter()
        .find(|request| request.action == "ec2:DeleteSnapshot")
        .unwrap();
    let context = deletion.context.as_object().unwrap();
    let copy: TagMap = context
        .iter()
        .filter_map(|(key, value)| {
            let key = key.strip_prefix("aws:ResourceTag/")?;
            Some((key.to_owned(), value.as_str()?.to_owned()))
        })
        .collect();
    assert_eq!(copy[COPIED_FROM], REGION);

    let no_tags = TagMap::new();
    let kops = tags::from_pairs([("KubernetesCluster", CLUSTER)]);
    let pin = tags::from_pairs([("etcd-backup/keep", "false")]);
    let attacks = |region: &str, snapshot_tags: &TagMap| {
        [
            ("ebs:GetSnapshotBlock", &no_tags),
            ("ec2:CopySnapshot", &no_tags),
            ("ec2:CreateTags", &kops),
            ("ec2:CreateTags", &pin),
            ("ec2:CreateVolume", &no_tags),
            ("ec2:DeleteSnapshot", &no_tags),
            ("ec2:DeleteTags", &pin),
            ("ec2:ModifySnapshotAttribute", &no_tags),
        ]
        .map(|(action, request_tags)| snapshot_request(region, action, snapshot_tags, request_tags))
    };
    let on_copy = attacks(STANDBY_REGION, &copy);
    let on_original = attacks(REGION, &backup_snapshot_tags(CLUSTER));
    assert_eq!(control_plane_role(CLUSTER).allows(&on_copy), [false; 8]);
    let legacy = legacy_control_plane_role(CLUSTER);
    assert_eq!(legacy.allows(&on_copy), legacy.allows(&on_original));
    let guarded = legacy.with_scp(guardrails::policy());
    assert_eq!(guarded.allows(&on_copy), [false; 8]);
}

#[test]
fn reading_and_restoring_roles_can_use_copies() {
    let stack = TemplateStack::in_standby(
        json!({"Clusters": CLUSTER, "Objects": "on", "Store": super::STORE}),
    );
    let on_copy = |action: &str| {
        snapshot_request(STANDBY_REGION, action, &copy_tags(CLUSTER), &TagMap::new())
    };
    let reads = ["ebs:GetSnapshotBlock", "ebs:ListSnapshotBlocks"].map(on_copy);
    for role in ["ExportRole", "ObjectsRole", "VerifyRole"] {
        assert_eq!(stack.role(role).allows(&reads), [true; 2], "{role}");
    }
    let restore = stack.role("RestoreRole");
    let create = with_condition(on_copy("ec2:CreateVolume"), "ec2:Owner", ACCOUNT_ID);
    assert_eq!(restore.allows(&[create]), [true]);
}

#[test]
fn reading_and_restoring_roles_can_use_copy_key() {
    for volume_keys in ["", KMS_KEY] {
        let stack = TemplateStack::in_standby(json!({
            "CopyKmsKeyArn": COPY_KEY, "KmsKeyArns": volume_keys, "Objects": "on", "Recover": "on",
            "Store": super::STORE,
        }));
        let decrypt = [use_key(COPY_KEY, "kms:Decrypt", STANDBY_REGION)];
        for role in ["ExportRole", "ObjectsRole", "VerifyRole"] {
            assert_eq!(stack.role(role).allows(&decrypt), [true], "{role}");
        }
        let grant = [create_grant(COPY_KEY, STANDBY_REGION, "true")];
        for role in ["RecoverRole", "RestoreRole"] {
            assert_eq!(stack.role(role).allows(&grant), [true], "{role}");
        }
    }
}

#[test]
fn copy_key_counts_toward_recover_policy_size() {
    for (count, is_narrowed) in [(7, true), (8, false)] {
        let keys = vec![KMS_KEY; count].join(",");
        let stack =
            TemplateStack::in_standby(json!({"KmsKeyArns": keys, "CopyKmsKeyArn": COPY_KEY}));
        let policy = stack.properties("RecoverPolicy")["PolicyDocument"].to_string();
        assert_eq!(policy.contains("*.etcd-*"), is_narrowed, "{count} keys");
    }
}

#[test]
fn copy_resources_exist_only_with_source_region() {
    let standby = TemplateStack::in_standby(json!({}));
    let by_default = TemplateStack::with_defaults();
    let added = &standby.logical_ids() - &by_default.logical_ids();
    let expected = [
        "CopyFailed",
        "CopyFunction",
        "CopyFunctionEventInvokeConfig",
        "CopyFunctionSchedule",
        "CopyFunctionSchedulePermission",
        "CopyLog",
        "CopyMissing",
        "CopyRole",
        "CopyTooOld",
    ];
    assert_eq!(added.into_iter().collect::<Vec<_>>(), expected);
    let logical_ids = by_default.logical_ids();
    assert!(logical_ids.iter().all(|id| !id.contains("Copy")));
    assert_eq!(by_default.outputs()["CopyRoleArn"], Value::Null);
    let dashboard = by_default.properties("Board")["DashboardBody"].to_string();
    assert!(!dashboard.to_lowercase().contains("copy"), "{dashboard}");
}
