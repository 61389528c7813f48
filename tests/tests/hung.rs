//! Tests with AWS endpoints that never respond. Each function must report this before Lambda's
//! timeout, early enough to send an event about it.

use std::collections::BTreeSet;
use std::time::Duration;

use scenarios::contract::has_warning;
use scenarios::disk::read_sparse_blocks;
use scenarios::hung::{HangMode, HungEndpoint};
use scenarios::{LocalAccount, LocalAws, TestFunction, events};
use serde_json::{Value, json};

use crate::etcds::{CLUSTER, POINT, seed_single_member, seed_three_members};

const STORE: &str = "s3://backups/{cluster}/{etcd_cluster}";
/// The shorter of two function timeouts taken from `template.yaml`.
const SHORT_TIMEOUT: Duration = Duration::from_mins(5);
/// The longer of the two function timeouts taken from `template.yaml`.
const LONG_TIMEOUT: Duration = Duration::from_mins(15);

/// Returns each function with an event that makes it call AWS, and its timeout.
fn functions() -> [(TestFunction, Value, Duration); 8] {
    let etcd = json!({"cluster": CLUSTER, "etcd_cluster": "main"});
    let undo = json!({"mode": "undo", "cluster": CLUSTER, "etcd_cluster": "main", "volumes": {"a": "vol-01234567"}});
    [
        (
            TestFunction::named("backup"),
            events::scheduled(POINT),
            SHORT_TIMEOUT,
        ),
        (
            TestFunction::named("copy").in_standby(),
            events::scheduled(POINT),
            LONG_TIMEOUT,
        ),
        (TestFunction::plan(), etcd.clone(), SHORT_TIMEOUT),
        (TestFunction::named("restore"), undo, LONG_TIMEOUT),
        (
            TestFunction::named("verify").env("VERIFY", "all"),
            events::scheduled(POINT),
            LONG_TIMEOUT,
        ),
        (
            TestFunction::named("export").env("STORE", STORE),
            etcd.clone(),
            LONG_TIMEOUT,
        ),
        (TestFunction::named("recover"), etcd.clone(), LONG_TIMEOUT),
        (TestFunction::named("objects"), etcd, LONG_TIMEOUT),
    ]
}

async fn assert_all_functions_time_out(mode: HangMode) {
    let account = LocalAws::account();
    let endpoint = HungEndpoint::start(mode).await;
    let tested = functions()
        .into_iter()
        .map(|(function, ..)| function.name().to_owned())
        .chain(["console".to_owned()]);
    assert_eq!(
        tested.collect::<BTreeSet<_>>(),
        TestFunction::names().into_iter().collect(),
        "every function should be tested"
    );
    let runs = functions().map(async |(function, event, timeout)| {
        let function = function
            .endpoint(endpoint.url(), account.id())
            .start()
            .await;
        let error = function
            .invoke_with_timeout(timeout, event)
            .await
            .unwrap_err();
        assert!(
            function.run_time() < timeout / 2,
            "{mode:?}: {:?}: {error}",
            function.run_time()
        );
        assert!(error.summary().contains("time"), "{error}");
        assert!(error.error_type != "Runtime.ExitError", "{error}");
    });
    futures::future::join_all(runs).await;
    let console = TestFunction::named("console")
        .with_deployed_name("console")
        .endpoint(endpoint.url(), account.id());
    let console = console.start().await;
    // The invocation must succeed, because a dashboard can show an error only as part of the
    // returned view.
    let view = console
        .invoke_with_timeout(SHORT_TIMEOUT, json!({}))
        .await
        .unwrap();
    assert!(
        console.run_time() < SHORT_TIMEOUT / 2 && view.as_str().unwrap().contains("time"),
        "{mode:?}: {view}"
    );
}

#[tokio::test]
async fn slow_unreachable_aws_is_reported_before_deadline() {
    assert_all_functions_time_out(HangMode::Unreachable).await;
}

#[tokio::test]
async fn slow_silent_aws_is_reported_before_deadline() {
    assert_all_functions_time_out(HangMode::Silent).await;
}

#[tokio::test]
async fn slow_trickling_aws_is_reported_before_deadline() {
    assert_all_functions_time_out(HangMode::Trickling).await;
}

/// Configures `function` to use a hanging endpoint for one service.
async fn with_hung_service(
    service: &str,
    mode: HangMode,
    function: TestFunction,
    account: &LocalAccount,
) -> (HungEndpoint, TestFunction) {
    let endpoint = HungEndpoint::start(mode).await;
    let function = function
        .account(account)
        .env(&format!("AWS_ENDPOINT_URL_{service}"), endpoint.url());
    (endpoint, function)
}

#[tokio::test]
async fn slow_hung_eventbridge_delays_backup_only_briefly() {
    let account = LocalAws::account();
    let _etcd = scenarios::KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    let (_hung, backup) = with_hung_service(
        "EVENTBRIDGE",
        HangMode::Silent,
        TestFunction::named("backup"),
        &account,
    )
    .await;
    let backup = backup.start().await;

    let result = backup
        .invoke_with_timeout(SHORT_TIMEOUT, json!({}))
        .await
        .unwrap();

    assert_eq!(account.snapshots().await.len(), 3);
    assert!(
        has_warning(
            &result,
            "EventNotSent",
            &["`Etcd Backup Taken` was not published to default"]
        ),
        "{result:#}"
    );
    assert!(
        backup.run_time() < Duration::from_secs(40),
        "{:?}",
        backup.run_time()
    );
}

#[tokio::test]
async fn slow_hung_ebs_is_reported_before_deadline() {
    for mode in [HangMode::Silent, HangMode::Trickling] {
        let account = LocalAws::account();
        let snapshot = seed_single_member(&account, &read_sparse_blocks([1].as_slice())).await;
        account.bucket("backups").await;
        let verify = TestFunction::named("verify").env("VERIFY", "all");
        for function in [
            verify,
            TestFunction::named("export").env("STORE", STORE),
            TestFunction::named("objects"),
        ] {
            let (_hung, function) = with_hung_service("EBS", mode, function, &account).await;
            let function = function.start().await;
            let error = function
                .invoke_with_timeout(LONG_TIMEOUT, json!({"snapshot": snapshot}))
                .await
                .unwrap_err();
            assert!(error.summary().contains("ListSnapshotBlocks"), "{error}");
            assert!(
                function.run_time() < LONG_TIMEOUT / 2,
                "{:?}",
                function.run_time()
            );
        }
    }
}

#[tokio::test]
async fn slow_hung_s3_is_reported_before_any_deadline() {
    for (mode, timeout) in [
        (HangMode::Silent, LONG_TIMEOUT),
        (HangMode::Trickling, LONG_TIMEOUT),
        (HangMode::Silent, LONG_TIMEOUT / 10),
    ] {
        let account = LocalAws::account();
        seed_three_members(&account).await;
        let export = TestFunction::named("export").env("STORE", STORE);
        let (_hung, export) = with_hung_service("S3", mode, export, &account).await;
        let export = export.start().await;
        let event = json!({"cluster": CLUSTER, "etcd_cluster": "main"});
        let error = export
            .invoke_with_timeout(timeout, event)
            .await
            .unwrap_err();
        assert_eq!(error.error_type, "ExportIncomplete");
        assert!(export.run_time() < timeout, "{:?}", export.run_time());
    }
}

#[tokio::test]
async fn slow_hung_credential_provider_is_reported_before_deadline() {
    let endpoint = HungEndpoint::start(HangMode::Silent).await;
    for (function, event, timeout) in functions() {
        let function = function
            .env("AWS_ENDPOINT_URL", LocalAws::account().url())
            .env("AWS_CONTAINER_CREDENTIALS_FULL_URI", endpoint.url());
        let function = function.start().await;
        let error = function
            .invoke_with_timeout(timeout, event)
            .await
            .unwrap_err();
        assert!(error.summary().contains("identity"), "{error}");
        assert!(
            function.run_time() < timeout / 2,
            "{:?}",
            function.run_time()
        );
    }
}
