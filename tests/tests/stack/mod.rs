//! Compares the template with the code.

mod alarms;
mod backup_role;
mod console;
mod console_role;
mod copy_policy;
mod dashboard;
mod environment;
mod events;
mod export_role;
mod guardrails;
pub(crate) mod iam_requests;
pub(crate) mod node_role;
mod notifications;
mod objects_role;
mod plan_role;
mod recover_policy;
mod recover_role;
mod replace_member_policy;
mod restore_role;
mod roles;
mod schedule;
mod state_machine;
mod verify_role;

use std::collections::BTreeSet;

use scenarios::resources::RecordedCall;
use scenarios::stack::{IamRequest, IamRole};
use scenarios::tags::TagMap;
use scenarios::{KopsCluster, LocalAccount, LocalAws, STANDBY_REGION, TemplateStack, TestFunction};
use serde_json::{Value, json};

use crate::copy::regions;

const CLUSTER: &str = "k8s.example.com";
const OTHER_CLUSTER: &str = "other.example.com";
/// The region from which a stack in the default region copies.
const SOURCE_REGION: &str = "us-east-2";
const STORE: &str = "s3://state-store/pre/{cluster}/backups/etcd/{etcd_cluster}";
const KMS_KEY: &str =
    "arn:aws:kms:eu-central-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab";
/// A KMS key in another account, which also owns the bucket.
const STORE_KMS_KEY: &str = "arn:aws:kms:eu-west-1:210987654321:key/mrk-1234";

/// Builds a stack that includes the `export` function.
fn stack_with_store(mut parameters: Value) -> TemplateStack {
    parameters["Store"] = json!(STORE);
    TemplateStack::with_parameters(&parameters)
}

/// Builds a stack that includes the `export` and `recover` functions.
fn stack_with_recover(mut parameters: Value) -> TemplateStack {
    parameters["Recover"] = json!("on");
    stack_with_store(parameters)
}

/// Builds a stack that includes the `copy`, `export` and `recover` functions.
fn stack_with_copy(mut parameters: Value) -> TemplateStack {
    parameters["CopyFromRegion"] = json!(SOURCE_REGION);
    stack_with_recover(parameters)
}

/// Actions that every role allows although no recorded call needs them. These actions write
/// [logs](https://docs.aws.amazon.com/lambda/latest/dg/monitoring-cloudwatchlogs.html), [failed
/// events](https://docs.aws.amazon.com/lambda/latest/dg/invocation-async-retain-records.html) and
/// [traces](https://docs.aws.amazon.com/lambda/latest/dg/services-xray.html).
const COMMON_ACTIONS: [&str; 5] = [
    "logs:CreateLogStream",
    "logs:PutLogEvents",
    "sqs:SendMessage",
    "xray:PutTelemetryRecords",
    "xray:PutTraceSegments",
];

fn assert_allows_all(role: &IamRole, requests: &[IamRequest]) {
    for (request, allowed) in requests.iter().zip(role.allows(requests)) {
        assert!(allowed, "{request:#?}");
    }
}

/// Asserts that the role allows every recorded call, with and without the organization's
/// guardrails. The only other actions that it may allow are the common ones, and the implicit ones
/// that AWS performs with the function's permissions.
fn assert_least_privilege(role: &IamRole, calls: &[IamRequest], implicit_actions: &[&str]) {
    assert_allows_all(role, calls);
    assert_allows_all(&role.clone().with_scp(guardrails::policy()), calls);
    let called_actions = calls.iter().map(|request| request.action.as_str());
    let expected: BTreeSet<&str> = called_actions
        .chain(COMMON_ACTIONS)
        .chain(implicit_actions.iter().copied())
        .collect();
    assert_eq!(
        role.actions()
            .iter()
            .map(String::as_str)
            .collect::<BTreeSet<_>>(),
        expected
    );
}

/// Asserts that the recorded calls are read-only, and returns their IAM requests, assuming that
/// each resource has `tags`.
async fn read_only_requests(account: &LocalAccount, tags: &TagMap) -> Vec<IamRequest> {
    let calls = account.all_calls().await;
    assert!(
        !calls.is_empty() && calls.iter().all(RecordedCall::is_read_only),
        "{calls:#?}"
    );
    calls
        .iter()
        .flat_map(|call| iam_requests::requests_for_call(call, |_| tags.clone()))
        .collect()
}

/// Returns the IAM requests that `function` makes to plan a restore from scheduled copies, in a
/// region where the cluster has never run.
async fn standby_plan_requests(function: TestFunction) -> Vec<IamRequest> {
    let account = LocalAws::account();
    let source = account.in_region(STANDBY_REGION);
    let cluster = KopsCluster::builder(CLUSTER).zones(["eu-west-1a"]);
    regions::seed_standby(&source, &account, cluster).await;
    let copy = regions::snapshots(&account).await.remove(0);
    let function = function.account(&account).start().await;
    account.clear_calls().await;
    let listed = function.invoke(json!({})).await.unwrap();
    let planned = function.invoke(listed["plan"].clone()).await.unwrap();
    assert!(planned["apply"].is_object(), "{planned:#}");
    read_only_requests(&account, &copy.tags).await
}

/// Creates a cluster that predates default encryption, so that restores look up its settings.
async fn unencrypted_cluster<'a>(account: &'a LocalAccount, etcd: &[&str]) -> KopsCluster<'a> {
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(etcd.iter().copied())
        .create(account)
        .await;
    for volume in account.volumes().await {
        account
            .change_volumes(&volume.id)
            .encrypted_with(None)
            .await;
    }
    account
        .ec2()
        .enable_ebs_encryption_by_default()
        .send()
        .await
        .unwrap();
    cluster
}
