//! Tests the managed policy for operators who run `recover`.

use std::collections::BTreeSet;

use scenarios::resources::RecordedCall;
use scenarios::stack::{IamRequest, IamRole};
use scenarios::tags::{self, TagMap};
use scenarios::{LocalAws, TemplateStack};
use serde_json::{Value, json};

use super::iam_requests::{
    INSTANCE_ARN, SNAPSHOT_ARN, VOLUME_ARN, backup_snapshot_tags, iam_request, merge_tags,
    requests_for_call, resize_group_request,
};
use super::{CLUSTER, guardrails, stack_with_recover, unencrypted_cluster};

fn policy(parameters: &Value) -> Value {
    TemplateStack::with_parameters(parameters).properties("RecoverPolicy")["PolicyDocument"].clone()
}

/// Returns the IAM requests of a rollback, its undo, and a survivor rebuild during which a launch
/// fails.
async fn recovery_requests() -> Vec<IamRequest> {
    let account = LocalAws::account();
    let plane = unencrypted_cluster(&account, &["main"]).await.start().await;
    let shell = plane.cli();
    shell.run_json("backup").await;
    plane
        .add_group(
            "api.apiservers",
            &["k8s.io/role/apiserver"],
            json!({"zones": ["eu-central-1a"], "has_launch_configuration": true}),
        )
        .await;
    let mut calls = Vec::new();
    for flags in ["--replace", "--undo", ""] {
        if flags.is_empty() {
            plane.destroy_volumes("main", &["a", "b"]).await;
            plane
                .change_groups("api", json!({"launch_fails": "No capacity"}))
                .await;
        }
        account.clear_calls().await;
        assert_eq!(
            shell.run(&format!("recover {flags} --yes")).await.code,
            0,
            "{flags}"
        );
        calls.extend(account.all_calls().await);
    }
    distinct_requests(&calls)
}

/// Returns the deduplicated IAM requests for these calls.
pub(super) fn distinct_requests(calls: &[RecordedCall]) -> Vec<IamRequest> {
    let mut requests: Vec<IamRequest> = calls
        .iter()
        .flat_map(|call| requests_for_call(call, |id| call.prior_tags[id].clone()))
        .collect();
    let mut seen = BTreeSet::new();
    requests.retain(|request| seen.insert(json!(request).to_string()));
    requests
}

#[tokio::test]
async fn slow_policy_is_sufficient_and_minimal() {
    let calls = recovery_requests().await;
    let stack_policy =
        policy(&json!({"Store": "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}"}));
    let allows_all = |role: IamRole| role.allows(&calls).into_iter().all(|is_allowed| is_allowed);
    let trusted = IamRole::named("platform-oncall", stack_policy.clone());
    trusted
        .clone()
        .with_scp(guardrails::policy())
        .assert_decisions(
            &calls
                .iter()
                .map(|call| (true, "a recorded call", call.clone()))
                .collect::<Vec<_>>(),
        );
    assert!(!allows_all(
        IamRole::named("untrusted", stack_policy.clone()).with_scp(guardrails::policy())
    ));

    // Simulated AWS has no Lambda functions, so requests for their configuration are not logged.
    let used: BTreeSet<String> = calls
        .iter()
        .map(|call| call.action.clone())
        .chain(["lambda:GetFunctionConfiguration".into()])
        .collect();
    assert_eq!(trusted.actions(), used);
    let statements = stack_policy["Statement"].as_array().unwrap();
    let tested_elsewhere = ["ReadSettings", "ManageMainVolumes", "ManageEventsVolumes"];
    for omitted in statements
        .iter()
        .filter(|statement| !tested_elsewhere.contains(&statement["Sid"].as_str().unwrap()))
    {
        let others: Vec<&Value> = statements
            .iter()
            .filter(|statement| *statement != omitted)
            .collect();
        let is_covered = |call: &&IamRequest| {
            omitted["Action"]
                .to_string()
                .contains(&format!("\"{}\"", call.action))
        };
        let covered: Vec<IamRequest> = calls.iter().filter(is_covered).cloned().collect();
        let without = IamRole::named(
            "oncall",
            json!({"Version": "2012-10-17", "Statement": others}),
        );
        assert!(
            without.allows(&covered).contains(&false),
            "{}",
            omitted["Sid"]
        );
    }

    // Without the `Store` parameter, the policy lacks some permissions. The policy statements shown
    // in the docs must provide them.
    let docs = include_str!("../../../docs/reference/recover.md")
        .split("```json\n")
        .nth(1)
        .unwrap()
        .split("```")
        .next()
        .unwrap();
    assert!(allows_all(
        IamRole::named("oncall", policy(&json!({})))
            .with_policy(serde_json::from_str(docs).unwrap())
    ));
}

#[test]
fn slow_policy_protects_workers_and_recovery_points() {
    let no_tags = TagMap::new();
    let cluster_tags =
        tags::from_pairs([("KubernetesCluster", CLUSTER), ("k8s.io/role/master", "1")]);
    let worker = merge_tags(
        &cluster_tags,
        &tags::from_pairs([("aws:autoscaling:groupName", "nodes.k8s.example.com")]),
    );
    let point = merge_tags(
        &backup_snapshot_tags(CLUSTER),
        &tags::from_pairs([("etcd-backup/probe", "forged")]),
    );
    let unrelated = tags::from_pairs([("Name", "a database")]);
    let refused = [
        (
            false,
            "terminate a worker tagged as a control-plane node",
            iam_request(INSTANCE_ARN, "ec2:TerminateInstances", &worker, &no_tags),
        ),
        (
            false,
            "terminate an instance without a group",
            iam_request(
                INSTANCE_ARN,
                "ec2:TerminateInstances",
                &cluster_tags,
                &no_tags,
            ),
        ),
        (
            false,
            "resize the workers' group",
            resize_group_request("nodes.k8s.example.com", &cluster_tags),
        ),
        (
            false,
            "delete a recovery point's snapshot",
            iam_request(SNAPSHOT_ARN, "ec2:DeleteSnapshot", &point, &no_tags),
        ),
        (
            false,
            "change a recovery point's tags",
            iam_request(
                SNAPSHOT_ARN,
                "ec2:CreateTags",
                &point,
                &tags::from_pairs([("etcd-backup/verified", "ok")]),
            ),
        ),
        (
            false,
            "read an unrelated snapshot",
            iam_request(SNAPSHOT_ARN, "ebs:GetSnapshotBlock", &unrelated, &no_tags),
        ),
        (
            false,
            "tag an unrelated volume",
            iam_request(VOLUME_ARN, "ec2:CreateTags", &unrelated, &cluster_tags),
        ),
        (
            false,
            "delete a volume",
            iam_request(VOLUME_ARN, "ec2:DeleteVolume", &cluster_tags, &no_tags),
        ),
    ];
    IamRole::named("oncall", policy(&json!({}))).assert_decisions(&refused);
    stack_with_recover(json!({}))
        .role("RecoverRole")
        .assert_decisions(&refused);
}

#[test]
fn slow_policy_covers_only_etcd_volumes() {
    let mut table = Vec::new();
    for (is_allowed, name, other_tag) in [
        (true, "a.etcd-cilium.k8s.example.com", "k8s.io/etcd/cilium"),
        (true, "renamed", "k8s.io/etcd/main"),
        (true, "renamed", "k8s.io/etcd/events"),
        (
            false,
            "k8s.example.com-dynamic-pvc-1",
            "kubernetes.io/created-for/pv/name",
        ),
        (
            false,
            "master-a.masters.k8s.example.com",
            "k8s.io/role/master",
        ),
    ] {
        let volume = tags::from_pairs([
            ("KubernetesCluster", CLUSTER),
            ("Name", name),
            (other_tag, "1"),
        ]);
        for action in ["ec2:CreateSnapshot", "ec2:CreateTags", "ec2:DeleteTags"] {
            table.push((
                is_allowed,
                name,
                iam_request(VOLUME_ARN, action, &volume, &TagMap::new()),
            ));
        }
    }
    stack_with_recover(json!({}))
        .role("RecoverRole")
        .assert_decisions(&table);
}

/// IAM limits a managed policy to 6,144 characters. In version 0.7, the policy had room for 23 KMS
/// keys, so that many keys must still fit.
#[test]
fn slow_policy_is_narrowed_only_within_size_limit() {
    let key = "arn:aws:kms:eu-central-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab";
    let store = format!(
        "s3://{}/{{cluster}}/backups/etcd/{{etcd_cluster}}",
        "b".repeat(63)
    );
    for (keys, is_narrowed) in [(8, true), (9, false), (23, false)] {
        let keys = vec![key; keys].join(",");
        let policy =
            policy(&json!({"KmsKeyArns": keys, "Store": store, "StoreKmsKeyArn": key})).to_string();
        assert!(policy.len() <= 6144, "{}", policy.len());
        assert_eq!(policy.contains("*.etcd-*"), is_narrowed);
    }
}
