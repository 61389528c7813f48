//! Tests the IAM role of the `recover` function, and which other roles can start a recovery.
//! `recover_policy` tests the policy that the role shares with operators.

use scenarios::executions::STEP_TIMEOUT;
use scenarios::stack::IamRequest;
use scenarios::tags::{self, TagMap};
use scenarios::{LocalAws, TemplateStack};
use serde_json::json;

use super::iam_requests::{
    ACCOUNT_ID, INSTANCE_ARN, SNAPSHOT_ARN, VOLUME_ARN, backup_snapshot_tags, etcd_volume_tags,
    iam_request, resize_group_request, untagged_request, use_snapshot_request,
};
use super::recover_policy::distinct_requests;
use super::state_machine::{EXECUTION_ARN, FUNCTION_ARN, STATE_MACHINE_ARN};
use super::{
    CLUSTER, OTHER_CLUSTER, assert_least_privilege, stack_with_recover, stack_with_store,
    unencrypted_cluster,
};

#[tokio::test]
async fn recover_role_has_least_privilege() {
    let account = LocalAws::account();
    let plane = unencrypted_cluster(&account, &["main"]).await.start().await;
    plane.cli().run_json("backup").await;
    let function = plane.recover_function().start().await;
    let send = async |event| {
        function
            .invoke_with_timeout(STEP_TIMEOUT, event)
            .await
            .unwrap()
    };
    let mut calls = Vec::new();
    for (lost, event) in [
        (&[][..], json!({"replace": true})),
        (&[], json!({"undo": true})),
        (&["a", "b"], json!({})),
    ] {
        plane.destroy_volumes("main", lost).await;
        account.clear_calls().await;
        assert_eq!(send(json!({"check": true})).await["outcome"], "ready");
        let plan = send(event).await;
        assert_eq!(send(plan["apply"].clone()).await["outcome"], "started");
        let mut execution = account.wait_for_execution().await;
        let end = execution.finish(&function, STEP_TIMEOUT).await;
        assert_eq!(end["failed"], false, "{end:#}");
        send(json!({"cluster": CLUSTER, "follow": execution.arn})).await;
        calls.extend(account.all_calls().await);
    }

    let store = "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}";
    let stack = TemplateStack::with_parameters(
        &json!({"Recover": "on", "Clusters": CLUSTER, "Store": store}),
    );
    // The role allows these actions although this test does not call them. The `recover_policy`
    // tests cover the cases that need the two Auto Scaling actions. Only the CLI needs the Lambda
    // action.
    let extra_actions = [
        "autoscaling:DescribeLaunchConfigurations",
        "autoscaling:DescribeScalingActivities",
        "lambda:GetFunctionConfiguration",
    ];
    assert_least_privilege(
        &stack.role("RecoverRole"),
        &distinct_requests(&calls),
        &extra_actions,
    );
}

/// The two calls that stop the control plane of this cluster.
fn stop_node_requests(cluster: &str) -> [IamRequest; 2] {
    let group = format!("master-a.masters.{cluster}");
    let node_tags = tags::from_pairs([
        ("KubernetesCluster", cluster),
        ("aws:autoscaling:groupName", &group),
    ]);
    [
        resize_group_request(&group, &tags::from_pairs([("KubernetesCluster", cluster)])),
        iam_request(
            INSTANCE_ARN,
            "ec2:TerminateInstances",
            &node_tags,
            &TagMap::new(),
        ),
    ]
}

#[test]
fn role_is_limited_to_configured_clusters() {
    let no_tags = TagMap::new();
    let (volume, snapshot) = (
        etcd_volume_tags(OTHER_CLUSTER),
        backup_snapshot_tags(OTHER_CLUSTER),
    );
    let temp_snapshot = tags::from_pairs([
        ("etcd-backup/cluster", OTHER_CLUSTER),
        ("etcd-backup/probe", "1"),
    ]);
    let record = tags::from_pairs([("etcd-backup/recovery/1/intent/1", "x")]);
    let retired = tags::from_pairs([("etcd-backup/retired-at", "2026-11-23T02:00:00Z")]);
    let mut requests = vec![
        iam_request(VOLUME_ARN, "ec2:CreateSnapshot", &volume, &no_tags),
        iam_request(
            VOLUME_ARN,
            "ec2:CreateTags",
            &volume,
            &etcd_volume_tags(CLUSTER),
        ),
        iam_request(VOLUME_ARN, "ec2:DeleteTags", &volume, &no_tags),
        iam_request(VOLUME_ARN, "ec2:CreateTags", &retired, &volume),
        iam_request(SNAPSHOT_ARN, "ebs:GetSnapshotBlock", &snapshot, &no_tags),
        iam_request(SNAPSHOT_ARN, "ec2:CreateTags", &snapshot, &record),
        iam_request(SNAPSHOT_ARN, "ec2:CreateSnapshot", &no_tags, &snapshot),
        iam_request(SNAPSHOT_ARN, "ec2:DeleteSnapshot", &temp_snapshot, &no_tags),
        use_snapshot_request(ACCOUNT_ID, &snapshot),
    ];
    requests.extend(stop_node_requests(OTHER_CLUSTER));
    let both = format!("{CLUSTER},{OTHER_CLUSTER}");
    for (clusters, is_listed) in [(CLUSTER, false), (&both, true), ("*", true)] {
        let role = stack_with_recover(json!({"Clusters": clusters})).role("RecoverRole");
        assert_eq!(
            role.allows(&requests),
            vec![is_listed; requests.len()],
            "{clusters}"
        );
    }
}

#[test]
fn role_can_use_only_own_state_machine() {
    let role = stack_with_recover(json!({})).role("RecoverRole");
    for (own, action) in [
        (STATE_MACHINE_ARN, "states:StartExecution"),
        (EXECUTION_ARN, "states:DescribeExecution"),
        (STATE_MACHINE_ARN, "states:ListExecutions"),
    ] {
        let other_arn = own.replace("-recover", "-recover-of-others");
        assert_eq!(
            role.allows(&[
                untagged_request(own, action),
                untagged_request(&other_arn, action)
            ]),
            [true, false]
        );
    }
}

/// Returns the roles that can stop a control plane, directly or by starting a recovery.
fn roles_able_to_recover(stack: &TemplateStack) -> Vec<&str> {
    let mut requests = vec![
        untagged_request(FUNCTION_ARN, "lambda:InvokeFunction"),
        untagged_request(STATE_MACHINE_ARN, "states:StartExecution"),
        untagged_request(EXECUTION_ARN, "states:RedriveExecution"),
    ];
    requests.extend(stop_node_requests(CLUSTER));
    let roles = stack
        .resources_of_type("AWS::IAM::Role")
        .map(|(name, _)| name);
    roles
        .filter(|name| stack.role(name).allows(&requests).contains(&true))
        .collect()
}

#[test]
fn other_functions_and_rules_cannot_start_recovery() {
    let stack = stack_with_recover(json!({"Objects": "on"}));
    assert_eq!(
        roles_able_to_recover(&stack),
        ["RecoverRole", "RecoverStateMachineRole"]
    );
    for (name, permission) in stack.resources_of_type("AWS::Lambda::Permission") {
        let function = permission["FunctionName"].as_str().unwrap();
        if function.contains("-recover") || function.contains("-restore") {
            assert!(function.ends_with(":check"), "{name}");
        }
    }
}

#[test]
fn recovery_is_disabled_by_default() {
    let stack = stack_with_store(json!({"Objects": "on"}));
    assert_eq!(roles_able_to_recover(&stack), [""; 0]);
    assert_eq!(
        stack
            .resources_of_type("AWS::StepFunctions::StateMachine")
            .count(),
        0
    );
}
