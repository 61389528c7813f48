//! Tests that the saved events, parameters, variables, outputs and metrics of earlier releases
//! still work.

use std::collections::BTreeSet;

use etcd_backup_contract::metric::{Metric, NAMESPACE};
use scenarios::{STANDBY_REGION, TemplateStack, TestFunction};

use super::*;

/// Returns cases for the field names and spellings that no file in `events/` uses.
pub(super) fn events_without_files() -> Vec<Value> {
    let snapshot = "snap-0123456789abcdef0";
    let arn = format!("arn:aws:ec2:eu-central-1::snapshot/{snapshot}");
    let events = [
        ("snapshot_id", json!({"snapshot_id": snapshot})),
        ("SnapshotId", json!({"SnapshotId": snapshot})),
        ("spaces", json!({"snapshot": format!(" {snapshot} ")})),
        (
            "at",
            json!({"cluster": CLUSTER, "at": "2026-11-22T11:30:00Z"}),
        ),
        (
            "source_region",
            json!({"cluster": CLUSTER, "source_region": STANDBY_REGION}),
        ),
        ("case", json!({"Cluster": CLUSTER, "EtcdCluster": "main"})),
        ("arn", json!({"snapshot": arn})),
        (
            "console_time",
            json!({"cluster": CLUSTER, "at": "2026/11/22 12:30 GMT+1"}),
        ),
    ];
    let dry_run = json!({"cluster": CLUSTER, "dry_run": true});
    let quoted = json!({"cluster": CLUSTER, "replace": "true", "size": "30"});
    let zones = main_event(json!({"recovery_point": "latest", "zones": {"a": "eu-central-1b"}}));
    let mut all = vec![
        json!({"function": "plan", "name": "dry_run", "event": dry_run}),
        json!({"function": "plan", "name": "quoted", "event": quoted}),
        json!({"function": "plan", "name": "zones", "event": zones}),
    ];
    for function in ["plan", "restore", "verify"] {
        for (name, event) in &events {
            all.push(json!({"function": function, "name": name, "event": event}));
        }
    }
    all
}

pub(super) fn record_metrics() {
    let to_case = |metric: &Metric| json!({"namespace": NAMESPACE, "name": metric.name()});
    cases::add("metrics", Metric::ALL.iter().map(to_case));
}

#[test]
fn metrics_keep_released_names() {
    for recorded in cases("metrics") {
        let name = recorded.text("name");
        assert!(
            Metric::ALL.iter().any(|metric| metric.name() == name),
            "{name}"
        );
        assert_eq!(recorded.text("namespace"), NAMESPACE);
    }
}

#[test]
fn template_keeps_released_parameters_variables_outputs_and_resources() {
    let template = include_str!("../../../template.yaml");
    let store = "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}";
    let stack =
        TemplateStack::in_standby(json!({"Store": store, "Objects": "on", "Recover": "on"}));
    for parameter in cases("parameters") {
        let name = parameter.text("name");
        let current = &stack.template("Parameters")[name];
        assert!(current.is_object(), "{name}");
        for value in parameter["AllowedValues"].as_array().into_iter().flatten() {
            let allowed = current["AllowedValues"].as_array().unwrap();
            assert!(allowed.contains(value), "{name}={value}");
        }
    }
    for variable in cases("variables") {
        let (function, name) = (variable.text("function"), variable.text("name"));
        let current = &stack.properties(function)["Environment"]["Variables"];
        assert!(
            current.get(name).is_some(),
            "{function} should still have {name}"
        );
    }
    for output in cases("outputs") {
        let name = output.text("name");
        assert!(stack.template("Outputs").get(name).is_some(), "{name}");
    }
    // Changing a resource's name or type would recreate it, and delete the old one with its
    // contents.
    for resource in cases("resources") {
        let (name, kind) = (resource.text("name"), resource.text("type"));
        // The merged template inlines the nested stacks, so look for them in the source template.
        let is_nested = template.contains(&format!("\n  {name}:\n    Type: {kind}\n"));
        assert!(
            is_nested || stack.template("Resources")[name]["Type"] == kind,
            "{name}"
        );
    }
}

#[tokio::test]
async fn every_saved_event_is_accepted() {
    let account = load_account(&latest_release_points()).await;
    let events = cases("events");
    let functions: BTreeSet<&str> = events.iter().map(|saved| saved.text("function")).collect();
    for function in functions {
        let builder = match function {
            "plan" => TestFunction::plan(),
            "copy" => TestFunction::named(function).in_standby(),
            _ => TestFunction::named(function),
        };
        let builder = builder.env("STORE", "s3://backups/{cluster}/{etcd_cluster}");
        let running = builder
            .with_deployed_name(function)
            .account(&account)
            .start()
            .await;
        for saved in events.iter().filter(|saved| saved["function"] == function) {
            let name = saved.text("name");
            // These three events are templates that an operator fills in from an earlier response.
            if ["apply", "then", "undo"].contains(&name) {
                continue;
            }
            if let Err(error) = running.invoke(saved["event"].clone()).await {
                // Other errors are expected, because the events refer to snapshots and clusters
                // that do not exist here.
                assert_ne!(
                    error.error_type, "InvalidRequest",
                    "{}: {function} should accept the event {name}: {error}",
                    saved.version
                );
            }
        }
    }
}
