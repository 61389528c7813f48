//! Tests input that operators paste by mistake instead of an event.

use scenarios::{LocalAws, events};
use serde_json::json;

use super::*;
use crate::recover::ALL_MEMBERS;

/// Extracts the first JSON event from a message.
fn extract_event(message: &str) -> Option<Value> {
    let json = &message[message.find('{')?..];
    serde_json::Deserializer::from_str(json)
        .into_iter()
        .next()?
        .ok()
}

/// The sample is the `hello-world` template, which the Lambda console uses for a new test event.
#[tokio::test]
async fn sample_event_error_suggests_working_event() {
    let account = LocalAws::account();
    account.bucket("state").await;
    crate::etcds::seed_single_member(&account, &scenarios::disk::objects_volume("before")).await;
    let sample = json!({"key1": "value1", "key2": "value2", "key3": "value3"});
    let named = ["verify", "objects", "export", "restore", "backup"].map(TestFunction::named);
    for function in named.into_iter().chain([TestFunction::plan()]) {
        let function = function
            .account(&account)
            .env("STORE", "s3://state/{cluster}/{etcd_cluster}")
            .start()
            .await;
        account.clear_calls().await;
        let error = function.invoke(sample.clone()).await.unwrap_err();
        assert_eq!(error.error_type, "InvalidRequest");
        assert!(account.all_calls().await.is_empty());
        let message = &error.error_message;
        assert!(message.starts_with('{') && message.len() < 300, "{message}");

        let response = function
            .invoke(extract_event(message).unwrap())
            .await
            .unwrap();
        let output = function.console_output();
        assert!(output.starts_with("{\n  \"summary\": "), "{output}");

        // No function accepts its own response as an event.
        account.clear_calls().await;
        let error = function.invoke(response).await.unwrap_err();
        assert_eq!(error.error_type, "InvalidRequest", "{error}");
        assert!(account.all_calls().await.is_empty());
    }
}

#[tokio::test]
async fn pasted_response_suggests_next_event_but_never_undo() {
    let account = LocalAws::account();
    cluster_with_lost_members(&account, &ALL_MEMBERS).await;
    let LambdaConsole { plan, restore, .. } = LambdaConsole::start(&account).await;
    let refused = async |pasted: &Value| {
        account.clear_calls().await;
        let error = restore.invoke(pasted.clone()).await.unwrap_err();
        assert_eq!(error.error_type, "InvalidRequest", "{error}");
        assert!(account.all_calls().await.is_empty());
        extract_event(&error.error_message)
    };

    let planned = plan
        .invoke(events::for_etcd_cluster(CLUSTER, "main", json!({})))
        .await
        .unwrap();
    let apply = &planned["apply"];
    assert_eq!(refused(&planned).await.as_ref(), Some(apply));
    refused(&json!({"apply": apply, "cut_over": false})).await;
    refused(&json!({"apply": true})).await;

    let first = restore.invoke(apply.clone()).await.unwrap();
    assert_eq!(refused(&first).await.as_ref(), Some(&first["then"]));
    start_nodes(&account).await;
    let last = restore.invoke(first["then"].clone()).await.unwrap();
    assert!(last["undo"].is_object());
    assert_eq!(refused(&last).await, None);
}

#[tokio::test]
async fn malformed_events_get_short_errors_without_calls() {
    let account = LocalAws::account();
    let long = "x".repeat(100_000);
    let nested = |depth| (0..depth).fold(json!(1), |inner, _| json!({"cluster": inner}));
    let malformed = [
        json!({"clutser": CLUSTER}),
        json!({&long: true}),
        json!({"cluster": long}),
        json!({"dry_run": long}),
        nested(100),
        nested(200),
    ];
    for name in ["backup", "export", "objects", "restore", "verify"] {
        let function = TestFunction::named(name)
            .account(&account)
            .env("STORE", "s3://state/{cluster}/{etcd_cluster}")
            .start()
            .await;
        for event in &malformed {
            let error = function.invoke(event.clone()).await.unwrap_err();
            assert_eq!(error.error_type, "InvalidRequest", "{name}: {error}");
            assert!(error.error_message.len() < 800, "{name}: {error}");
        }
    }
    assert!(account.all_calls().await.is_empty());
}

#[tokio::test]
async fn loosely_typed_events_select_the_same_snapshots() {
    let account = LocalAws::account();
    cluster_with_lost_members(&account, &ALL_MEMBERS).await;
    let LambdaConsole { plan, verify, .. } = LambdaConsole::start(&account).await;
    let event = json!({"cluster": format!(" {CLUSTER} "), "dry_run": true});
    let planned = plan.invoke(event).await.unwrap();
    let snapshots = &planned["apply"]["snapshots"];

    let by_tags = plan.invoke(json!({"snapshots": snapshots})).await.unwrap();
    assert_eq!(by_tags["etcd_cluster"], "main");

    let future = json!({"cluster": CLUSTER, "at": hours_ago(-3)});
    let future = verify.invoke(future).await.unwrap();
    assert_eq!(future["recovery_point"], hours_ago(1));
    assert!(future["warnings"].to_string().contains("TimeInFuture"));

    for function in [plan, verify] {
        let at = |hours| json!({"cluster": CLUSTER, "at": hours_ago(hours)});
        let too_early = function.invoke(at(2)).await.unwrap_err();
        assert_eq!(too_early.error_type, "NoSuchRecoveryPoint");

        let by_id = function
            .invoke(json!({"SnapshotId": snapshots["a"]}))
            .await
            .unwrap();
        assert_eq!(by_id["recovery_point"], hours_ago(1));
    }
}
