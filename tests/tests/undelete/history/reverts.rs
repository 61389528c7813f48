//! Tests that `undelete` restores the state just before each kind of incident.

use jiff::{SignedDuration, Timestamp};

use super::cli::{
    assert_rerun_is_noop, assert_suggestions_work, run_json, suggestions, undelete_ok,
};
use super::config_maps::{assert_pre_incident_state, live_modes};
use super::fixture::IncidentHistoryFixture;
use super::incidents::{OTHER_SHOP, SimulatedIncident};
use super::*;

/// The password `second` in base64.
const SECOND_PASSWORD: &str = "c2Vjb25k";

/// Reverts an incident, checks that a second run changes nothing, and returns the affected
/// namespace.
async fn revert_incident(incident: SimulatedIncident) -> TestNamespace<'static> {
    let fixture = IncidentHistoryFixture::shared().await;
    let ns = open_namespace(incident.namespace()).await;
    let flags = format!("{} {}", incident.selection(), fixture.both_db_flags());
    assert_suggestions_work(&ns, &format!("undelete {flags} --dry-run")).await;

    let first = undelete_ok(&ns, &flags).await;
    let as_of: Timestamp = first["as_of"].as_str().unwrap().parse().unwrap();
    let earliest = fixture.before_incidents - SignedDuration::from_secs(1);
    assert!(as_of >= earliest, "{as_of} is before {earliest}");

    assert_rerun_is_noop(&ns, &flags, &first).await;
    assert!(
        ns.account.all_calls().await.is_empty(),
        "reading files should make no AWS calls"
    );
    ns
}

async fn password(ns: &TestNamespace<'_>) -> Value {
    ns.get("secrets/login").await["data"]["password"].clone()
}

async fn replicas(ns: &TestNamespace<'_>, deployment: &str) -> Value {
    ns.get(&format!("deployments/{deployment}")).await["spec"]["replicas"].clone()
}

/// Asserts that Helm sees the release as it was before `helm uninstall` updated its record.
async fn assert_release_is_deployed(ns: &TestNamespace<'_>) {
    let history = ns.sh(&format!("helm history {} -o json", ns.name)).await;
    let history: Vec<Value> = serde_json::from_str(&history).unwrap();
    let states: Vec<&Value> = history.iter().map(|record| &record["status"]).collect();
    assert_eq!(states, ["superseded", "deployed"]);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn restores_namespace_with_latest_encrypted_secret() {
    let ns = revert_incident(SimulatedIncident::Namespace).await;
    assert_pre_incident_state(&ns).await;
    assert_eq!(password(&ns).await, SECOND_PASSWORD);
    assert_eq!(replicas(&ns, "web").await, 2);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn restores_state_before_foreground_deletion_started() {
    let ns = revert_incident(SimulatedIncident::Foreground).await;
    assert_pre_incident_state(&ns).await;
    assert_eq!(replicas(&ns, "web").await, 3);
    assert_eq!(replicas(&ns, "worker").await, 1);
    let web = ns.get("deployments/web").await;
    assert_eq!(web["metadata"]["finalizers"], Value::Null);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn restores_release_without_objects_removed_by_upgrade() {
    let ns = revert_incident(SimulatedIncident::Helm).await;
    assert_pre_incident_state(&ns).await;
    assert_eq!(replicas(&ns, "web").await, 2);
    assert_release_is_deployed(&ns).await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn restores_release_state_before_pre_delete_hook() {
    let ns = revert_incident(SimulatedIncident::HelmHook).await;
    assert_pre_incident_state(&ns).await;
    assert_release_is_deployed(&ns).await;
    assert!(!ns.exists("jobs/farewell").await);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn restores_deleted_manifests_but_not_older_deletion() {
    let ns = revert_incident(SimulatedIncident::DeleteFiles).await;
    assert_pre_incident_state(&ns).await;
    assert_eq!(replicas(&ns, "web").await, 2);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn restores_objects_pruned_by_kubectl() {
    let ns = revert_incident(SimulatedIncident::Prune).await;
    assert_pre_incident_state(&ns).await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn restores_previous_value_of_overwritten_secret() {
    let ns = revert_incident(SimulatedIncident::Overwrite).await;
    assert_eq!(password(&ns).await, SECOND_PASSWORD);
    assert_pre_incident_state(&ns).await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn restores_crd_objects_in_all_namespaces() {
    let ns = revert_incident(SimulatedIncident::CrdDeletion).await;
    assert_eq!(ns.get("orders/changed").await["spec"]["size"], 2);
    assert!(!ns.exists("orders/on-purpose").await);
    assert!(open_namespace(OTHER_SHOP).await.exists("orders/new").await);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn restores_garbage_collected_secret_without_owner() {
    let ns = revert_incident(SimulatedIncident::OwnerDeletion).await;
    assert_eq!(password(&ns).await, SECOND_PASSWORD);
    // The owner was not selected, so it is not restored.
    assert!(!ns.exists("databases/main").await);
    let secret = ns.get("secrets/login").await;
    assert_eq!(secret["metadata"]["ownerReferences"], Value::Null);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn earlier_incident_needs_revision_range_from_log() {
    let ns = revert_incident(SimulatedIncident::TwoWaves).await;
    assert_eq!(live_modes(&ns).await, ["new second", "on-purpose first"]);

    let fixture = IncidentHistoryFixture::shared().await;
    let flags = format!(
        "{} {}",
        SimulatedIncident::TwoWaves.selection(),
        fixture.both_db_flags()
    );
    let log = run_json(&ns, &format!("objects log {flags}")).await;
    let [second_wave, first_wave] = log["deletions"].as_array().unwrap().as_slice() else {
        panic!("the log should have two deletions: {log}");
    };
    assert_eq!(object_names(&second_wave["objects"]), ["ConfigMap new"]);
    let mut first_lost = object_names(&first_wave["objects"]);
    first_lost.sort();
    assert_eq!(first_lost, ["ConfigMap changed", "ConfigMap old"]);

    let at_first_wave = format!(
        "--since-revision {} --until-revision {}",
        first_wave["revision"].as_i64().unwrap() + 1,
        first_wave["last_revision"]
    );
    for command in [
        format!("objects log {flags}"),
        format!("undelete {flags} --dry-run"),
    ] {
        let screen = ns.shell.run(&command).await;
        let is_suggested = suggestions(&screen)
            .iter()
            .any(|suggestion| suggestion.contains(&at_first_wave));
        assert!(is_suggested, "{command}: {screen:?}");
    }
    assert_suggestions_work(&ns, &format!("objects log {flags}")).await;

    let flags = format!("{flags} {at_first_wave}");
    let result = undelete_ok(&ns, &flags).await;
    assert_eq!(result["revision"], first_wave["revision"]);
    assert_eq!(
        live_modes(&ns).await,
        [
            "changed second",
            "new second",
            "old first",
            "on-purpose first"
        ]
    );
    assert_rerun_is_noop(&ns, &flags, &result).await;
}
