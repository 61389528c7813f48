//! Tests that the current binary finishes an undelete that an earlier release left unfinished.

use std::collections::BTreeSet;
use std::path::PathBuf;

use futures::future::join_all;

use super::crashes::{assert_application_restored, create_application, kill_after_writes};
use super::*;
use crate::released::cases::{add, cases, new_version, version_dir};

/// The names of two etcd databases: one saved before the deletion, and one saved after the killed
/// undeletes left objects unfinished. The fixtures store both gzipped.
const BEFORE_DB: &str = "undelete-before.db";
const UNFINISHED_DB: &str = "undelete-unfinished.db";

/// The `ConfigMap` with the control plane's CA certificate, which differs in each test run.
const ROOT_CA_CONFIG_MAP: &str = "configmaps kube-root-ca.crt";

/// Records unfinished undeletes. Each namespace has the same application, and the CLI is killed
/// after a different number of writes in each.
#[tokio::test]
#[ignore = "writes files"]
async fn record() {
    let cluster = LocalKubernetes::start(KubernetesOptions::default()).await;
    let mut namespaces = Vec::new();
    for writes in [1, 4, 7, 10, 13, 16, 19] {
        let ns = TestNamespace::connect(&cluster, &format!("killed-{writes}"));
        ns.create(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": ns.name}}))
            .await;
        ns.wait_for("serviceaccounts/default", Value::is_object)
            .await;
        if namespaces.is_empty() {
            ns.create(crd("Shop")).await;
        }
        let state = create_application(&ns).await;
        namespaces.push((ns, writes, state));
    }
    cluster.save(BEFORE_DB.as_ref()).await;
    join_all(
        namespaces
            .iter()
            .map(|(ns, ..)| ns.snapshot_and_delete_namespace()),
    )
    .await;

    let mut states = BTreeMap::new();
    let mut markers = BTreeSet::new();
    for (ns, writes, mut state) in namespaces {
        assert!(
            kill_after_writes(&ns, &ns.undelete_args(), writes).await,
            "the CLI should make at least {writes} writes"
        );
        state.remove(ROOT_CA_CONFIG_MAP);
        markers.extend(unfinished_markers(&ns).await);
        states.insert(ns.name, state);
    }
    cluster.save(UNFINISHED_DB.as_ref()).await;
    assert!(!markers.is_empty(), "the CLI should leave a marker");
    // Record a case only if it has a marker that no recorded case has. Other differences mean
    // nothing, because both the markers left by a kill and the controllers' writes are partly
    // random.
    let recorded = cases("undeletes");
    let is_known = |marker: &String| {
        recorded
            .iter()
            .any(|case| case.list("marks").contains(&json!(marker)))
    };
    if !markers.iter().all(is_known) {
        add("undeletes", [json!({"before": states, "marks": markers})]);
        for name in [BEFORE_DB, UNFINISHED_DB] {
            let file = gzipped_fixture_path(&new_version(), name);
            cluster.run(&format!("gzip -9nc {name} > '{}'", file.display()));
        }
    }
}

fn gzipped_fixture_path(version: &str, name: &str) -> PathBuf {
    version_dir(version).join(format!("{name}.gz"))
}

/// Returns the markers that the CLI left on unfinished objects. Databases from two runs are never
/// byte-identical, so the markers are compared instead to decide whether a release needs a new
/// fixture.
async fn unfinished_markers(ns: &TestNamespace<'_>) -> Vec<String> {
    let mut objects = vec![ns.get(&ns.namespace_path()).await];
    for plural in API_GROUPS.iter().flat_map(|(_, all)| all.split(' ')) {
        objects.extend(ns.list(plural).await);
    }
    let mut markers = Vec::new();
    for object in objects {
        let metadata = &object["metadata"];
        for entry in metadata["managedFields"].as_array().into_iter().flatten() {
            let text = |field: &str| entry[field].as_str().unwrap();
            markers.push(format!("{} by {}", text("operation"), text("manager")));
        }
        for field in ["annotations", "labels"] {
            for (key, value) in metadata[field].as_object().into_iter().flatten() {
                markers.push(format!("{key}={value}"));
            }
        }
    }
    markers.retain(|marker| marker.contains("etcd-backup"));
    markers
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn finishes_undelete_started_by_older_release() {
    for recorded in cases("undeletes") {
        let cluster = LocalKubernetes::start(KubernetesOptions {
            data: Some(gzipped_fixture_path(&recorded.version, UNFINISHED_DB)),
            ..KubernetesOptions::default()
        })
        .await;
        let states: BTreeMap<String, BTreeMap<String, Value>> =
            serde_json::from_value(recorded["before"].clone()).unwrap();
        assert!(!states.is_empty());
        for (namespace, mut before) in states {
            let ns = TestNamespace::connect(&cluster, &namespace);
            ns.sh(&format!(
                "gzip -dc '{}' > db",
                gzipped_fixture_path(&recorded.version, BEFORE_DB).display()
            ))
            .await;
            let result = ns.undelete_ok("").await;
            assert_ne!(
                result["created"],
                json!([]),
                "{namespace} should have had objects left to create"
            );
            before.extend(
                ns.normalized_state("shops")
                    .await
                    .remove_entry(ROOT_CA_CONFIG_MAP),
            );
            assert_application_restored(&ns, &before).await;
        }
    }
}
