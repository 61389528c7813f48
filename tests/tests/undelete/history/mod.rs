//! Tests `undelete` and `objects` at arbitrary points in time between two snapshots.
//!
//! These tests share a dedicated control plane. It renews a Lease that provides timestamps,
//! encrypts Secrets, and compacts etcd so often that the later database alone is never sufficient.

mod cli;
mod clock;
mod config_maps;
mod end_to_end;
mod fields;
mod fixture;
mod incidents;
mod last_state;
mod limits;
mod point_in_time;
mod reverts;
mod stale_leases;
mod time_ranges;
mod typed_minute;
mod versions;

use std::time::Duration;

use super::*;

/// An encryption configuration for Secrets, with a dummy key that repeats one letter.
const ENCRYPTION_CONFIG: &str = "
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
  - resources: [secrets]
    providers: [{aescbc: {keys: [{name: key, secret: aGhoaGhoaGhoaGhoaGhoaA==}]}}]
";

async fn control_plane() -> &'static LocalKubernetes {
    static CONTROL_PLANE: OnceCell<LocalKubernetes> = OnceCell::const_new();
    let setup = KubernetesOptions {
        leader_election: true,
        compaction_interval: Some(Duration::from_secs(5)),
        encryption: Some(ENCRYPTION_CONFIG.to_owned()),
        ..KubernetesOptions::default()
    };
    CONTROL_PLANE
        .get_or_init(|| LocalKubernetes::start(setup))
        .await
}

/// Connects to a namespace without creating it. The shell's `keys` file decrypts the Secrets.
async fn open_namespace(namespace: &str) -> TestNamespace<'static> {
    let ns = TestNamespace::connect(control_plane().await, namespace);
    ns.write("keys", ENCRYPTION_CONFIG);
    ns
}

/// Creates a namespace and connects to it. The shell's `keys` file decrypts the Secrets.
async fn create_namespace(namespace: &str) -> TestNamespace<'static> {
    let ns = open_namespace(namespace).await;
    ns.create(object("Namespace", namespace, json!({}))).await;
    ns.wait_for("serviceaccounts/default", Value::is_object)
        .await;
    ns
}

/// Returns the etcd revision that wrote an object, which the API server exposes as its resource
/// version (`APIObjectVersioner` in `k8s.io/apiserver/pkg/storage`).
fn object_revision(object: &Value) -> i64 {
    let version = object["metadata"]["resourceVersion"].as_str().unwrap();
    version.parse().unwrap()
}

/// Waits until etcd has compacted all revisions written so far.
async fn wait_for_compaction(cluster: &LocalKubernetes) {
    let marker = json!({"metadata": {"generateName": "marker-"}});
    let path = "/api/v1/namespaces/default/configmaps";
    let latest = cluster.call(Method::POST, path, &marker).await;
    cluster.wait_for_compaction(object_revision(&latest)).await;
}
