//! Tests the saved test events and stack outputs that operators use in the AWS console.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use scenarios::disk::objects_volume;
use scenarios::{DiskFixture, KopsCluster, LocalAws, TemplateStack, TestFunction};
use serde_json::{Value, json};

use super::{CLUSTER, stack_with_store};

/// The saved events of a function, by name.
fn saved_events(function: &str) -> BTreeMap<String, Value> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../events")
        .join(function);
    let files = std::fs::read_dir(dir)
        .unwrap()
        .map(|file| file.unwrap().path());
    let load = |file: PathBuf| {
        let event = serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
        (
            file.file_stem().unwrap().to_str().unwrap().to_owned(),
            event,
        )
    };
    files.map(load).collect()
}

#[tokio::test]
async fn backup_accepts_all_saved_events() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    cluster
        .seed_hourly_points("main", "2026-11-20T02:00:00Z", 4)
        .await;
    let backup = TestFunction::named("backup")
        .account(&account)
        .start()
        .await;
    for (name, event) in saved_events("backup") {
        // This event works only after etcd's data has been replaced, so `backup::new_data` tests it
        // instead.
        if event == crate::backup::new_data::sample_event() {
            continue;
        }
        let done = if event["migrate"] == true {
            "migrated"
        } else {
            "succeeded"
        };
        let outcome = if event["dry_run"] == true {
            "planned"
        } else {
            done
        };
        let result = backup
            .invoke(event)
            .await
            .unwrap_or_else(|error| panic!("{name}: {error}"));
        assert_eq!(result["outcome"], outcome);
    }
}

#[tokio::test]
async fn console_renders_all_saved_events() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    cluster.past_point("main", "2026-11-23T02:00:00Z").await;
    let console = TestFunction::named("console")
        .account(&account)
        .start()
        .await;
    for (name, event) in saved_events("console") {
        let view = console
            .invoke(event)
            .await
            .unwrap_or_else(|error| panic!("{name}: {error}"));
        let view = view.as_str().unwrap();
        assert!(
            view.starts_with("<div class=\"evb") && !view.contains("was not completed"),
            "{name}: {view}"
        );
    }
}

#[tokio::test]
async fn verify_accepts_all_saved_events() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    let snapshots = cluster.past_point("main", "2026-11-23T02:00:00Z").await;
    let verify = TestFunction::named("verify")
        .account(&account)
        .start()
        .await;
    for (name, mut event) in saved_events("verify") {
        if event["snapshot"].is_string() {
            event["snapshot"] = snapshots["a"].clone().into();
        }
        let result = verify
            .invoke(event)
            .await
            .unwrap_or_else(|error| panic!("{name}: {error}"));
        assert_eq!(result["outcome"], "verified", "{name}");
    }
}

#[tokio::test]
async fn objects_accepts_all_saved_events() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .create(&account)
        .await;
    let snapshot = cluster
        .past_point("main", "2026-11-23T02:00:00Z")
        .await
        .remove("a")
        .unwrap();
    account.put_disk(&snapshot, &objects_volume("before")).await;
    let objects = TestFunction::named("objects")
        .account(&account)
        .start()
        .await;
    for (name, event) in saved_events("objects") {
        let response = objects
            .invoke(event)
            .await
            .unwrap_or_else(|error| panic!("{name}: {error}"));
        // The log spans all recovery points, so its response has no snapshot ID.
        if name == "log" {
            assert!(response["deletions"].is_array(), "{response}");
            continue;
        }
        assert_eq!(response["snapshot"], snapshot, "{name}");
        assert!(
            response["list"]["items"].is_array() || response["objects"].is_array(),
            "{name}: {response}"
        );
    }
}

#[tokio::test]
async fn export_accepts_all_saved_events() {
    let account = LocalAws::account();
    account.bucket("state-store").await;
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .create(&account)
        .await;
    let snapshot = cluster
        .past_point("main", "2026-11-23T02:00:00Z")
        .await
        .remove("a")
        .unwrap();
    account
        .put_disk(&snapshot, &DiskFixture::load("clean-3.5").blocks)
        .await;
    let store = "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}";
    let export = TestFunction::named("export")
        .account(&account)
        .env("STORE", store)
        .start()
        .await;
    let mut outcomes = Vec::new();
    for mut event in saved_events("export").into_values() {
        if event["snapshot"].is_string() {
            event["snapshot"] = snapshot.clone().into();
        }
        outcomes.push(match export.invoke(event).await {
            Ok(response) => response["outcome"].as_str().unwrap().to_owned(),
            Err(refused) => refused.error_type,
        });
    }
    // The saved events run in the order `latest`, `list`, `restore`, `snapshot`. The `snapshot`
    // event is refused, because `latest` has already exported the same snapshot.
    assert_eq!(
        outcomes,
        ["exported", "listed", "planned", "AlreadyExported"]
    );
}

#[test]
fn saved_restore_events_are_tested_and_documented() {
    let runbook = include_str!("../restore/runbook.rs");
    let pages = crate::readme::all_docs();
    for (function, modes) in [("plan", ["list", "plan"]), ("restore", ["apply", "undo"])] {
        let mut events = saved_events(function);
        events.retain(|_, event| *event != json!({"check": true}));
        for (name, event) in events {
            assert!(
                runbook.contains(&format!("event!(\"{function}/{name}\")")),
                "a runbook test should send {name}"
            );
            assert!(
                pages.contains(&format!("{name}.json")),
                "a page in docs/ should mention {name}"
            );
            assert!(
                modes.contains(&event["mode"].as_str().unwrap_or("plan")),
                "{name} should use a mode that {function} supports"
            );
        }
    }
}

#[test]
fn outputs_reference_created_resources() {
    let stack = &stack_with_store(json!({}));
    let outputs = stack.outputs();
    for (function, properties) in stack.resources_of_type("AWS::Lambda::Function") {
        assert_eq!(
            outputs[format!("{function}Name")],
            properties["FunctionName"]
        );
    }
    for (output, function) in [
        ("FirstBackup", "BackupFunctionName"),
        ("ListRecoveryPoints", "PlanFunctionName"),
    ] {
        let command = outputs[output].as_str().unwrap();
        let name = outputs[function].as_str().unwrap();
        assert!(
            command.starts_with("AWS_MAX_ATTEMPTS=1 "),
            "the command should disable client retries, which would take a second backup"
        );
        assert!(
            command.contains(&format!("--function-name {name} --cli-read-timeout 930 "))
                && command.contains("'{}'")
        );
    }
    for role in ["ExportRole", "RestoreRole", "VerifyRole"] {
        assert!(
            outputs[format!("{role}Arn")]
                .as_str()
                .unwrap()
                .contains(role)
        );
    }
    let without = TemplateStack::with_defaults()
        .outputs()
        .as_object()
        .unwrap();
    assert!(
        without.keys().all(|output| !output.contains("Export")),
        "{without:?}"
    );
    let board = stack.properties("Board")["DashboardName"].as_str().unwrap();
    assert!(
        outputs["DashboardUrl"]
            .as_str()
            .unwrap()
            .ends_with(&format!("#dashboards/dashboard/{board}"))
    );
}
