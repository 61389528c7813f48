//! Tests properties shared by the IAM roles of several functions.

use scenarios::stack::IamRequest;
use scenarios::tags::TagMap;
use scenarios::{KopsCluster, LocalAws, TemplateStack, TestFunction};
use serde_json::json;

use super::iam_requests::{iam_request, put_events, with_condition};
use super::{CLUSTER, KMS_KEY, SOURCE_REGION, STORE_KMS_KEY, stack_with_store};
use crate::backup::hours_ago;

#[test]
fn optional_functions_exist_only_when_enabled() {
    let kinds = [
        "AWS::Lambda::Function",
        "AWS::IAM::Role",
        "AWS::Logs::LogGroup",
        "AWS::Events::Rule",
    ];
    for (function, stack, expected) in [
        ("Export", stack_with_store(json!({})), [1, 1, 1, 2]),
        (
            "Recover",
            TemplateStack::with_parameters(&json!({"Recover": "on"})),
            [1, 3, 1, 2],
        ),
        (
            "Objects",
            TemplateStack::with_parameters(&json!({"Objects": "on"})),
            [1, 1, 1, 0],
        ),
    ] {
        let count = |stack: &TemplateStack| {
            kinds.map(|kind| {
                stack
                    .resources_of_type(kind)
                    .filter(|(name, _)| name.contains(function))
                    .count()
            })
        };
        assert_eq!(
            (count(TemplateStack::with_defaults()), count(&stack)),
            ([0; 4], expected),
            "{function}"
        );
    }
}

#[test]
fn roles_publish_only_to_configured_bus() {
    let arn = "arn:aws:events:eu-central-1:999999999999:event-bus/central";
    let requests = [
        put_events("ops"),
        IamRequest {
            resource: arn.to_owned(),
            ..put_events("")
        },
        put_events("default"),
        // An event with a different source.
        IamRequest {
            context: json!({"events:source": ["payments"]}),
            ..put_events("ops")
        },
    ];
    for (bus, allowed) in [
        ("ops", [true, false, false, false]),
        (arn, [false, true, false, false]),
        ("", [false; 4]),
    ] {
        let stack = TemplateStack::with_parameters(&json!({"EventBus": bus}));
        for role in ["BackupRole", "RestoreRole", "VerifyRole"] {
            assert_eq!(stack.role(role).allows(&requests), allowed, "{role}, {bus}");
        }
    }
}

/// AWS's own policy for reading snapshot blocks, `AWSBackupServiceRolePolicyForIndexing`, also
/// allows both `kms:DescribeKey` and `kms:Decrypt`.
#[test]
fn block_reading_roles_can_describe_key_and_decrypt() {
    let stack = stack_with_store(json!({"KmsKeyArns": KMS_KEY, "Objects": "on"}));
    let requests = ["kms:DescribeKey", "kms:Decrypt"].map(|action| {
        let request = iam_request(KMS_KEY, action, &TagMap::new(), &TagMap::new());
        with_condition(request, "kms:ViaService", "ec2.eu-central-1.amazonaws.com")
    });
    for role in ["VerifyRole", "ObjectsRole", "ExportRole"] {
        assert_eq!(stack.role(role).allows(&requests), [true; 2], "{role}");
    }
}

/// An operator whose key policy does not delegate to IAM copies the actions from these two places.
#[tokio::test]
async fn manual_and_readiness_check_name_every_kms_action_of_a_restore() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    cluster.verified_point("main", &hours_ago(1)).await;
    let restore = TestFunction::named("restore")
        .account(&account)
        .start()
        .await;
    let report = restore.invoke(json!({"check": true})).await.unwrap();
    let manual = include_str!("../../../docs/deploy.md");

    let mut actions = stack_with_keys("").role("RestoreRole").actions();
    actions.retain(|action| action.starts_with("kms:"));
    assert!(!actions.is_empty());
    for action in actions {
        assert!(
            report["unchecked"].to_string().contains(&action),
            "{action}"
        );
        assert!(manual.contains(&format!("`{action}`")), "{action}");
    }
}

fn stack_with_keys(store_region: &str) -> TemplateStack {
    stack_with_store(json!({
        "KmsKeyArns": KMS_KEY,
        "StoreKmsKeyArn": STORE_KMS_KEY,
        "StoreRegion": store_region,
    }))
}

fn use_key(key: &str, action: &str, service: &str) -> IamRequest {
    let request = iam_request(key, action, &TagMap::new(), &TagMap::new());
    with_condition(
        request,
        "kms:ViaService",
        &format!("{service}.amazonaws.com"),
    )
}

#[test]
fn kms_access_is_limited_by_key_service_and_region() {
    let (ec2, ebs) = ("ec2.eu-central-1", "ebs.eu-central-1");
    let (local_s3, remote_s3) = ("s3.eu-central-1", "s3.eu-west-1");
    let create_grant = |to_aws: &str| {
        with_condition(
            use_key(KMS_KEY, "kms:CreateGrant", ec2),
            "kms:GrantIsForAWSResource",
            to_aws,
        )
    };

    let stack = stack_with_keys("");
    stack.role("RestoreRole").assert_decisions(&[
        (
            true,
            "a volume's key through EC2",
            use_key(KMS_KEY, "kms:Decrypt", ec2),
        ),
        (
            false,
            "a volume's key used directly",
            iam_request(KMS_KEY, "kms:Decrypt", &TagMap::new(), &TagMap::new()),
        ),
        (
            false,
            "a volume's key through S3",
            use_key(KMS_KEY, "kms:Decrypt", local_s3),
        ),
        (
            false,
            "another key",
            use_key(&KMS_KEY.replace("1234abcd", "ffffffff"), "kms:Decrypt", ec2),
        ),
        (true, "a grant for EC2", create_grant("true")),
        (false, "a grant for any principal", create_grant("false")),
    ]);
    stack.role("VerifyRole").assert_decisions(&[
        (
            true,
            "a snapshot's key through EBS",
            use_key(KMS_KEY, "kms:Decrypt", ebs),
        ),
        (
            false,
            "a snapshot's key through another service",
            use_key(KMS_KEY, "kms:Decrypt", local_s3),
        ),
    ]);
    // A bucket's key is in the bucket's region, so `StoreRegion` makes no difference.
    for region in ["", "eu-west-1"] {
        let role = stack_with_keys(region).role("ExportRole");
        role.assert_decisions(&[
            (
                true,
                "a snapshot's key through EBS",
                use_key(KMS_KEY, "kms:Decrypt", ebs),
            ),
            (
                false,
                "a snapshot's key through S3",
                use_key(KMS_KEY, "kms:Decrypt", local_s3),
            ),
            (
                false,
                "encrypt with a snapshot's key",
                use_key(KMS_KEY, "kms:GenerateDataKey", ebs),
            ),
            (
                false,
                "the store's key through S3 in the stack's region",
                use_key(STORE_KMS_KEY, "kms:Decrypt", local_s3),
            ),
            (
                false,
                "encrypt with the store's key in the stack's region",
                use_key(STORE_KMS_KEY, "kms:GenerateDataKey", local_s3),
            ),
            (
                true,
                "the store's key through S3 in the bucket's region",
                use_key(STORE_KMS_KEY, "kms:Decrypt", remote_s3),
            ),
            (
                true,
                "encrypt with the store's key in the bucket's region",
                use_key(STORE_KMS_KEY, "kms:GenerateDataKey", remote_s3),
            ),
            (
                false,
                "the store's key through EBS",
                use_key(STORE_KMS_KEY, "kms:Decrypt", ebs),
            ),
        ]);
    }
    for role in ["ExportRole", "RestoreRole", "VerifyRole"] {
        let actions = stack_with_store(json!({})).role(role).actions();
        assert!(
            actions.iter().all(|action| !action.starts_with("kms:")),
            "{role} should have no KMS permissions if no key is configured"
        );
    }
}

/// IAM limits a role's inline policies to 10,240 characters in total, and a managed policy to
/// 6,144. The docs state that 25 clusters fit.
#[test]
fn policies_fit_25_cluster_names() {
    let names: Vec<String> = (10..35)
        .map(|n| format!("{n}-{}.example.com", "x".repeat(21)))
        .collect();
    assert_eq!(names[0].len(), 36);
    let store = "s3://state-store/{cluster}/{etcd_cluster}";
    let keys = [KMS_KEY; 3].join(",");
    let stack = TemplateStack::with_parameters(&json!({
        "Clusters": names.join(","), "Store": store, "KmsKeyArns": keys, "Recover": "on",
        "CopyFromRegion": SOURCE_REGION, "CopyKmsKeyArn": KMS_KEY,
    }));
    for (name, role) in stack.resources_of_type("AWS::IAM::Role") {
        let policies = role["Policies"].as_array().into_iter().flatten();
        let characters: usize = policies
            .map(|policy| policy["PolicyDocument"].to_string().len())
            .sum();
        assert!(characters <= 10_240, "{name}: {characters}");
    }
    for (name, policy) in stack.resources_of_type("AWS::IAM::ManagedPolicy") {
        let characters = policy["PolicyDocument"].to_string().len();
        assert!(characters <= 6144, "{name}: {characters}");
    }
}
