//! The dashboard. Every widget must show something that exists.

use std::collections::BTreeSet;

use etcd_backup_contract::metric::Metric;
use scenarios::{
    DiskFixture, KopsCluster, LocalAws, RunningFunction, TemplateStack, TestFunction, events,
};
use serde_json::{Value, json};

use super::{CLUSTER, STORE, stack_with_copy};
use crate::copy::{FIRST_RUN, run_at, start_copy_with};

/// Runs a failed backup, a restore and its undo, verifications, the console, a refused export and
/// a failed copy. The functions log JSON, as they do in the stack.
async fn exercise_functions() -> [RunningFunction; 6] {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    cluster.verified_point("main", "2026-11-20T01:00:00Z").await;
    let start = |name| {
        TestFunction::named(name)
            .account(&account)
            .env("AWS_LAMBDA_LOG_FORMAT", "JSON")
            .start()
    };
    let (backup, restore) = (start("backup").await, start("restore").await);
    cluster.destroy_volume("events", "b").await;
    account.freeze_clock("2026-11-20T02:00:02Z").await;
    backup
        .invoke(events::scheduled("2026-11-20T02:00:00Z"))
        .await
        .unwrap_err();
    let event = json!({"cluster": CLUSTER, "etcd_cluster": "main", "replace": true, "recovery_point": "2026-11-20T01:00:00Z"});
    account.reset_clock().await;
    let plan = restore.invoke(event).await.unwrap();
    account
        .fail_next("CreateVolume")
        .with_error("UnauthorizedOperation", 403)
        .await;
    restore.invoke(plan["apply"].clone()).await.unwrap_err();
    let applied = restore.invoke(plan["apply"].clone()).await.unwrap();
    restore.invoke(applied["undo"].clone()).await.unwrap();
    restore.invoke(json!({"check": true})).await.unwrap();
    let verify = start("verify").await;
    verify
        .invoke(json!({"cluster": CLUSTER, "etcd_cluster": "main"}))
        .await
        .unwrap();
    verify
        .invoke(events::sqs_batch(&[json!("no notification")]))
        .await
        .unwrap();
    account
        .fail_next("ListSnapshotBlocks")
        .with_error("AccessDeniedException", 403)
        .await;
    verify
        .invoke(json!({"cluster": CLUSTER, "etcd_cluster": "main"}))
        .await
        .unwrap_err();
    let console = start("console").await;
    for event in [
        events::scheduled("2026-11-20T02:01:00Z"),
        json!({"cluster": 1}),
    ] {
        console.invoke(event).await.unwrap();
    }
    let (export, copy) = (exercise_export().await, exercise_copy().await);
    [backup, restore, verify, console, export, copy]
}

async fn exercise_copy() -> RunningFunction {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .single_node()
        .create(&account)
        .await;
    cluster.past_point("main", "2026-11-23T02:00:00Z").await;
    let copy = start_copy_with(&account, &[("AWS_LAMBDA_LOG_FORMAT", "JSON")]).await;
    account
        .fail_next("CopySnapshot")
        .with_error("UnauthorizedOperation", 403)
        .always()
        .await;
    run_at(&account, &copy, FIRST_RUN).await.unwrap_err();
    copy
}

async fn exercise_export() -> RunningFunction {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .create(&account)
        .await;
    let snapshot = cluster
        .past_point("main", "2026-11-20T01:00:00Z")
        .await
        .remove("a")
        .unwrap();
    account
        .put_disk(&snapshot, &DiskFixture::load("clean-3.5").blocks)
        .await;
    account.bucket("state-store").await;
    let export = TestFunction::named("export")
        .account(&account)
        .env("STORE", STORE);
    let export = export.env("AWS_LAMBDA_LOG_FORMAT", "JSON").start().await;
    export.invoke(json!({"snapshot": snapshot})).await.unwrap();
    export
        .invoke(json!({"snapshot": snapshot}))
        .await
        .unwrap_err();
    export
        .invoke(events::scheduled("2026-11-20T02:50:00Z"))
        .await
        .unwrap();
    export
}

fn widgets(stack: &TemplateStack) -> Vec<Value> {
    let body = stack.properties("Board")["DashboardBody"].as_str().unwrap();
    let body: Value = serde_json::from_str(body).unwrap_or_else(|error| panic!("{error}: {body}"));
    body["widgets"].as_array().unwrap().clone()
}

/// Returns the value of the name `property` for every resource of type `kind`.
fn resource_names(stack: &TemplateStack, kind: &str, property: &str) -> BTreeSet<String> {
    stack
        .resources_of_type(kind)
        .map(|(_, properties)| properties[property].as_str().unwrap().to_owned())
        .collect()
}

fn widget_properties(widgets: &[Value], kind: &str) -> Vec<Value> {
    widgets
        .iter()
        .filter(|widget| widget["type"] == kind)
        .map(|widget| widget["properties"].clone())
        .collect()
}

/// The metrics that the graphs show, and the functions whose duration they show.
pub(super) fn graphed_metrics(stack: &TemplateStack) -> (BTreeSet<String>, BTreeSet<String>) {
    let search = "SEARCH('{EtcdVolumeBackup,Cluster,EtcdCluster} \
                  MetricName=\"RecoveryPointAge\"', 'Maximum', 3600)";
    let (mut metrics, mut functions) = (BTreeSet::new(), BTreeSet::new());
    for metric in widget_properties(&widgets(stack), "metric")
        .iter()
        .flat_map(|widget| widget["metrics"].as_array().unwrap())
    {
        let parts: Vec<&str> = metric
            .as_array()
            .unwrap()
            .iter()
            .filter_map(Value::as_str)
            .collect();
        let is_known = match parts[..] {
            ["EtcdVolumeBackup", name] => metrics.insert(name.to_owned()),
            ["AWS/Lambda", "Duration", "FunctionName", function] => {
                functions.insert(function.to_owned())
            }
            _ => metric[0]["expression"] == search,
        };
        assert!(is_known, "{metric}");
    }
    (metrics, functions)
}

#[tokio::test]
async fn widgets_match_existing_metrics_and_resources() {
    let stack = &stack_with_copy(json!({}));
    let (metrics, functions) = graphed_metrics(stack);
    let runs = exercise_functions().await;
    let is_emitted = |name: &str, dimensions: &[(&str, &str)]| {
        runs.iter()
            .any(|run| !run.metric(name, dimensions).is_empty())
    };
    for name in &metrics {
        assert!(is_emitted(name, &[]), "a function should emit {name}");
    }
    assert!(is_emitted(
        "RecoveryPointAge",
        &[("Cluster", CLUSTER), ("EtcdCluster", "events")]
    ));
    assert_eq!(
        metrics,
        Metric::ALL.iter().map(ToString::to_string).collect(),
        "the dashboard should show every metric"
    );
    assert_eq!(
        functions,
        resource_names(stack, "AWS::Lambda::Function", "FunctionName"),
        "the dashboard should show every function's duration"
    );
    assert_shows_all_alarms(stack);
    assert_shows_all_alarms(TemplateStack::with_defaults());
    assert_shows_all_alarms(&TemplateStack::with_parameters(
        &json!({"Verify": "off", "Schedule": "off"}),
    ));
    assert_shows_all_alarms(&stack_with_copy(
        json!({"Verify": "off", "StoreBackupMaxAgeMinutes": "0"}),
    ));

    for run in runs {
        let lines = run.logs();
        let lines = lines
            .iter()
            .map(|line| serde_json::from_str::<Value>(line).unwrap_or_else(|_| panic!("{line}")));
        let errors: Vec<Value> = lines.filter(|line| line["level"] == "ERROR").collect();
        let has_message = |line: &Value| {
            line["fields"]["message"]
                .as_str()
                .is_some_and(|message| !message.is_empty())
        };
        assert!(
            !errors.is_empty() && errors.iter().all(has_message),
            "error logs should have the message field that the dashboard queries"
        );
    }
}

#[test]
fn custom_widget_calls_console_without_auto_refresh() {
    let stack = TemplateStack::with_defaults();
    let [custom] = <[Value; 1]>::try_from(widget_properties(&widgets(stack), "custom")).unwrap();
    let name = stack.properties("ConsoleFunction")["FunctionName"]
        .as_str()
        .unwrap();
    assert_eq!(
        custom["endpoint"],
        format!("arn:aws:lambda:eu-central-1:123456789012:function:{name}")
    );
    assert_eq!(
        custom["updateOn"],
        json!({"refresh": false, "resize": false, "timeRange": false})
    );
}

fn assert_shows_all_alarms(stack: &TemplateStack) {
    let alarms = resource_names(stack, "AWS::CloudWatch::Alarm", "AlarmName").into_iter();
    let alarms = alarms
        .map(|name| format!("arn:aws:cloudwatch:eu-central-1:123456789012:alarm:{name}"))
        .collect();
    let [shown] = <[Value; 1]>::try_from(widget_properties(&widgets(stack), "alarm")).unwrap();
    assert_eq!(
        serde_json::from_value::<BTreeSet<String>>(shown["alarms"].clone()).unwrap(),
        alarms
    );
}

#[test]
fn log_widgets_show_all_groups_with_console_separate() {
    let stack = &stack_with_copy(json!({}));
    let mut tables: Vec<BTreeSet<String>> = Vec::new();
    for log in widget_properties(&widgets(stack), "log") {
        let query = log["query"].as_str().unwrap();
        assert!(
            query.contains("filter level in ['ERROR', 'WARN']")
                && query.contains("`fields.message` as message")
        );
        let sources = query.split("SOURCE '").skip(1);
        tables.push(
            sources
                .map(|rest| rest.split('\'').next().unwrap().to_owned())
                .collect(),
        );
    }
    let all = resource_names(stack, "AWS::Logs::LogGroup", "LogGroupName");
    let console = BTreeSet::from(["/aws/lambda/etcd-volume-backup-console".to_owned()]);
    assert_eq!(tables, [&all - &console, console]);
}

#[test]
fn dashboard_omits_store_when_not_configured() {
    let body = TemplateStack::with_defaults().properties("Board")["DashboardBody"]
        .as_str()
        .unwrap();
    assert!(
        !body.contains("store-backup") && !body.contains("StoreBackup") && !body.contains("export"),
        "{body}"
    );
    assert!(
        !widgets(TemplateStack::with_defaults()).is_empty(),
        "the dashboard should be valid JSON with the default parameters"
    );
}

#[test]
fn widgets_do_not_overlap() {
    let mut occupied = BTreeSet::new();
    for widget in widgets(&stack_with_copy(json!({}))) {
        let [x, y, width, height] =
            ["x", "y", "width", "height"].map(|name| widget[name].as_u64().unwrap());
        assert!(x + width <= 24, "{widget}");
        for cell in (x..x + width).flat_map(|x| (y..y + height).map(move |y| (x, y))) {
            assert!(occupied.insert(cell), "{widget}");
        }
    }
}
