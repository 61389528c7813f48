//! The readiness check of `restore` and `recover`.

mod completeness;

use std::time::Duration;

use regex_lite::Regex;
use scenarios::executions::STEP_TIMEOUT;
use scenarios::{RunningFunction, TestFunction};

use super::function::{SHORT_STEP_TIMEOUT, invoke_expecting, plan_recovery};
use super::*;

const OTHER_CLUSTER: &str = "other.example.com";

/// Starts the `restore` and `recover` functions, and returns them in that order.
async fn start_functions(account: &LocalAccount, plane: &ControlPlane<'_>) -> [RunningFunction; 2] {
    [
        TestFunction::named("restore")
            .account(account)
            .start()
            .await,
        plane.recover_function().start().await,
    ]
}

/// Sends an event that should only run the readiness check, and asserts that nothing was modified.
async fn invoke_check(account: &LocalAccount, function: &RunningFunction, event: Value) -> Value {
    account.clear_calls().await;
    let earlier = function.metric("NotReady", &[]).len();
    let response = function
        .invoke_with_timeout(STEP_TIMEOUT, event)
        .await
        .unwrap();
    for write in account.writes().await {
        assert_eq!(write.action, "UpdateAutoScalingGroup");
        let mut fields = write.params.keys().map(String::as_str);
        assert!(
            fields.all(|field| ["Action", "AutoScalingGroupName", "Version"].contains(&field)),
            "{write:?}"
        );
    }
    assert_eq!(response.get("apply"), None);
    let not_ready = f64::from(response["outcome"] == "not_ready");
    assert_eq!(function.metric("NotReady", &[])[earlier..], [not_ready]);
    response
}

pub(super) async fn assert_readiness(
    account: &LocalAccount,
    function: &RunningFunction,
    outcome: &str,
) -> Value {
    let response = invoke_check(account, function, json!({"check": true})).await;
    assert_eq!(response["outcome"], outcome, "{response:#}");
    response
}

/// The distinct values of a field in one of the response's lists.
pub(super) fn distinct_values<'r>(response: &'r Value, list: &str, field: &str) -> Vec<&'r str> {
    let entries = response[list].as_array().unwrap().iter();
    let mut values: Vec<&str> = entries
        .map(|entry| entry[field].as_str().unwrap())
        .collect();
    values.sort_unstable();
    values.dedup();
    values
}

async fn deny(account: &LocalAccount, action: &str) {
    account
        .fail_next(action)
        .with_error("AccessDenied", 403)
        .always()
        .await;
}

#[tokio::test]
async fn ready_after_losses_and_skipped_during_recovery() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main", "events"]).await;
    let functions = start_functions(&account, &plane).await;
    let assert_ready = async || {
        for function in &functions {
            let response = assert_readiness(&account, function, "ready").await;
            assert_eq!(
                distinct_values(&response, "checked", "etcd_cluster"),
                ["events", "main"]
            );
        }
    };
    assert_ready().await;
    shell.run_json("verify --etcd-cluster main").await;
    for member in ALL_MEMBERS {
        plane.destroy_volumes("main", &[member]).await;
        assert_ready().await;
    }

    let recover = &functions[1];
    invoke_expecting(recover, &plan_recovery(recover, json!({})).await, "started").await;
    let mut execution = account.wait_for_execution().await;
    plane
        .change_groups("master-", json!({"boot_seconds": 60}))
        .await;
    assert_eq!(execution.step(recover, SHORT_STEP_TIMEOUT).await, None);
    for _ in 0..3 {
        for function in &functions {
            let response = assert_readiness(&account, function, "ready").await;
            assert_eq!(
                distinct_values(&response, "skipped", "reason"),
                ["being-restored"]
            );
            assert_eq!(response["checked"], json!([]));
        }
        assert_eq!(execution.step(recover, SHORT_STEP_TIMEOUT).await, None);
    }

    function::assert_finished(
        &execution.finish(recover, STEP_TIMEOUT).await,
        "recovered",
        false,
    );
    assert_ready().await;
}

#[tokio::test]
async fn skips_new_and_deleted_clusters_but_reports_missing_backups() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    // A deleted cluster has neither volumes nor groups.
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    let gone = json!({"is_gone": true});
    plane.change_groups("master-", gone).await;
    KopsCluster::builder(OTHER_CLUSTER).create(&account).await;
    let [restore, _] = start_functions(&account, &plane).await;
    assert_eq!(
        distinct_values(
            &assert_readiness(&account, &restore, "ready").await,
            "skipped",
            "reason"
        ),
        ["too-new"]
    );

    advance_clock(&account, 8 * 24 * 60).await;
    let response = assert_readiness(&account, &restore, "not_ready").await;
    assert_eq!(distinct_values(&response, "skipped", "reason"), ["deleted"]);
    assert_eq!(
        distinct_values(&response, "problems", "cluster"),
        [OTHER_CLUSTER]
    );

    let mistyped = invoke_expecting(
        &restore,
        &json!({"check": true, "cluster": "typo"}),
        "not_ready",
    )
    .await;
    assert_eq!(restore.metric("NotReady", &[]), [0.0, 1.0]);
    assert_eq!(distinct_values(&mistyped, "problems", "type"), ["NotFound"]);
}

#[tokio::test]
async fn restore_is_ready_without_recent_verification() {
    let account = LocalAws::account();
    let kops = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    kops.past_point("main", "2026-11-23T02:00:00Z").await;
    let restore = TestFunction::named("restore")
        .account(&account)
        .start()
        .await;
    let response = assert_readiness(&account, &restore, "ready").await;
    assert_eq!(
        distinct_values(&response, "checked", "recovery_point"),
        ["2026-11-23T02:00:00Z"]
    );
}

#[tokio::test]
async fn check_reports_all_problems() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    plane
        .change_groups("master-b", json!({"image_is_gone": true}))
        .await;
    plane
        .state
        .delete(&plane.control_key("main", "etcd-cluster-created"))
        .await;
    let last_volume = plane.kops.volume("main", "c");
    account
        .fail_next("DeleteTags")
        .body_contains(last_volume)
        .with_error("UnauthorizedOperation", 403)
        .always()
        .await;
    let [restore, recover] = start_functions(&account, &plane).await;

    let response = assert_readiness(&account, &recover, "not_ready").await;
    assert_eq!(
        distinct_values(&response, "problems", "type"),
        [
            "NodesNotReplaceable",
            "NotPermitted",
            "StoreNotEtcdManagers"
        ]
    );
    let response = assert_readiness(&account, &restore, "not_ready").await;
    assert_eq!(
        distinct_values(&response, "problems", "type"),
        ["ApplyWouldFail"]
    );
}

#[tokio::test]
async fn failing_or_hanging_cluster_does_not_block_others() {
    let account = LocalAws::account();
    KopsCluster::builder(OTHER_CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await
        .start()
        .await;
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    for function in start_functions(&account, &plane).await {
        let listings = || {
            account
                .fail_next("DescribeSnapshots")
                .body_contains(CLUSTER)
                .always()
        };
        listings().with_error("UnauthorizedOperation", 403).await;
        let response = assert_readiness(&account, &function, "not_ready").await;
        assert_eq!(distinct_values(&response, "problems", "cluster"), [CLUSTER]);
        assert_eq!(
            distinct_values(&response, "checked", "cluster"),
            [OTHER_CLUSTER]
        );
        account.clear_faults().await;

        listings().delay_response(STEP_TIMEOUT).await;
        let response = function
            .invoke_with_timeout(Duration::from_secs(30), json!({"check": true}))
            .await
            .unwrap();
        assert_eq!(response["outcome"], "not_ready");
        assert_eq!(response["missed"], json!([CLUSTER]));
        assert_eq!(
            distinct_values(&response, "checked", "cluster"),
            [OTHER_CLUSTER]
        );
        account.clear_faults().await;
    }
}

/// The invoked ARN ends with the alias (Lambda developer guide, "Using the Lambda runtime API").
#[tokio::test]
async fn check_alias_ignores_event_payload() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    shell.run_json("verify").await;
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    let [restore, recover] = start_functions(&account, &plane).await;
    let aliases = [
        TestFunction::named("restore")
            .account(&account)
            .with_deployed_name("restore:check"),
        plane.recover_function().with_deployed_name("recover:check"),
    ];
    for (function, alias) in [restore, recover].iter().zip(aliases) {
        let alias = alias.start().await;
        let apply = plan_recovery(
            function,
            json!({"cluster": CLUSTER, "etcd_cluster": "main"}),
        )
        .await;
        for event in [
            apply.clone(),
            json!({"apply": apply}),
            json!({"check": false}),
            json!(7),
        ] {
            assert_eq!(
                invoke_check(&account, &alias, event).await["outcome"],
                "ready"
            );
        }
        let mut mixed = apply;
        mixed["check"] = true.into();
        account.clear_calls().await;
        function.invoke(mixed).await.unwrap_err();
        assert!(account.all_calls().await.is_empty());
    }
}

#[tokio::test]
async fn invalid_settings_report_not_ready() {
    let account = LocalAws::account();
    let restore = TestFunction::named("restore")
        .account(&account)
        .env("CONCURRENCY", "many");
    assert_readiness(&account, &restore.start().await, "not_ready").await;
}

#[tokio::test]
async fn denied_scaling_activities_report_not_ready() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    deny(&account, "DescribeScalingActivities").await;
    assert_readiness(
        &account,
        &plane.recover_function().start().await,
        "not_ready",
    )
    .await;
}

#[tokio::test]
async fn new_etcd_cluster_without_marker_does_not_affect_main() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    KopsCluster::builder(CLUSTER)
        .etcd(["cilium"])
        .create(&account)
        .await;
    for function in start_functions(&account, &plane).await {
        let response = assert_readiness(&account, &function, "ready").await;
        assert_eq!(
            distinct_values(&response, "checked", "etcd_cluster"),
            ["main"]
        );
        assert_eq!(distinct_values(&response, "skipped", "reason"), ["too-new"]);
    }
}

#[tokio::test]
async fn rejected_field_is_not_listed_as_accepted() {
    let account = LocalAws::account();
    let restore = TestFunction::named("restore")
        .account(&account)
        .start()
        .await;
    let error = restore
        .invoke(json!({"check": true, "etcd_cluster": "main"}))
        .await
        .unwrap_err();
    assert_eq!(error.error_type, "InvalidRequest");
    let (_, accepted) = error.summary().split_once("accept").unwrap();
    assert!(!accepted.contains("etcd_cluster"), "{error}");
}

/// Covers EC2, Auto Scaling and S3, because each has its own error format.
#[tokio::test]
async fn aws_request_id_appears_in_error_and_log() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    let function = plane.recover_function().start().await;
    let uuid = Regex::new("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}").unwrap();
    for action in [
        "DescribeVolumes",
        "DescribeAutoScalingGroups",
        "ListObjectsV2",
    ] {
        deny(&account, action).await;
        let problems =
            assert_readiness(&account, &function, "not_ready").await["problems"].to_string();
        let id = uuid.find(&problems).expect(&problems).as_str();
        assert!(
            function
                .logs()
                .iter()
                .any(|line| line.contains("aws_request_id") && line.contains(id))
        );
        account.clear_faults().await;
    }
}

#[tokio::test]
async fn summary_says_first_that_no_point_is_verified() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    let restore = TestFunction::named("restore")
        .account(&account)
        .start()
        .await;
    cluster
        .past_point("main", &crate::backup::hours_ago(1))
        .await;
    for is_verified in [false, true] {
        if is_verified {
            cluster
                .verified_point("main", &crate::backup::hours_ago(2))
                .await;
        }

        let checked = restore.invoke(json!({"check": true})).await.unwrap();

        assert_eq!(checked["outcome"], "ready");
        assert_eq!(
            checked["summary"].as_str().unwrap().starts_with("Ready"),
            is_verified
        );
    }
}
