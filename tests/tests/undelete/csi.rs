//! Creates volume snapshot objects as a CSI driver and the snapshot controller would. Neither runs
//! in these tests.
//!
//! The CRDs reject the same changes as the real ones (`client/config/crd` in
//! `kubernetes-csi/external-snapshotter`).

use super::*;

const GROUP: &str = "snapshot.storage.k8s.io";

pub(super) fn volume_snapshot_path(ns: &TestNamespace<'_>, name: &str) -> String {
    format!(
        "/apis/{GROUP}/v1/namespaces/{}/volumesnapshots/{name}",
        ns.name
    )
}

pub(super) fn snapshot_content_path(name: &str) -> String {
    format!("/apis/{GROUP}/v1/volumesnapshotcontents/{name}")
}

/// Returns the handle by which the CSI driver identifies a snapshot's data.
fn snapshot_handle(ns: &TestNamespace<'_>, name: &str) -> String {
    format!("{}-{name}", ns.name)
}

/// Takes a snapshot of a claim. Returns the path of its content, which has this deletion policy.
pub(super) async fn take_snapshot(ns: &TestNamespace<'_>, name: &str, policy: &str) -> String {
    let snapshot = create_snapshot(ns, name, json!({"persistentVolumeClaimName": "files"})).await;
    let content = format!(
        "snapcontent-{}",
        snapshot["metadata"]["uid"].as_str().unwrap()
    );
    let spec = json!({"deletionPolicy": policy, "source": {"volumeHandle": "a-disk"}});
    bind(ns, &snapshot, &content, spec).await
}

/// Creates a pre-provisioned snapshot for existing data. Returns the path of its content, which has
/// the `Retain` policy.
pub(super) async fn import_snapshot(ns: &TestNamespace<'_>, name: &str) -> String {
    let handle = snapshot_handle(ns, name);
    let snapshot = create_snapshot(ns, name, json!({"volumeSnapshotContentName": handle})).await;
    let spec = json!({"deletionPolicy": "Retain", "source": {"snapshotHandle": handle}});
    bind(ns, &snapshot, &handle, spec).await
}

/// Asserts that the snapshot refers to pre-provisioned content for its old data, and that the
/// content is not reserved for another UID. Otherwise the snapshot controller would not bind them
/// (`getPreprovisionedContentFromStore`).
pub(super) async fn assert_snapshot_rebound(ns: &TestNamespace<'_>, name: &str) {
    let snapshot = ns.get(&volume_snapshot_path(ns, name)).await;
    let source = &snapshot["spec"]["source"];
    let Some(content_name) = source["volumeSnapshotContentName"].as_str() else {
        panic!("{name} in {} should name its content: {snapshot}", ns.name);
    };
    let content = ns.get(&snapshot_content_path(content_name)).await;
    let reference = &content["spec"]["volumeSnapshotRef"];
    assert!(
        reference["name"] == name && reference["namespace"] == *ns.name,
        "the content should refer to this VolumeSnapshot: {content}"
    );
    assert!(
        reference["uid"].is_null() || reference["uid"] == snapshot["metadata"]["uid"],
        "the content should not refer to another UID: {content}"
    );
    assert_eq!(
        content["spec"]["source"],
        json!({"snapshotHandle": snapshot_handle(ns, name)})
    );
    assert_eq!(content["spec"]["deletionPolicy"], "Retain");
    for object in [snapshot, content] {
        assert!(
            !object.to_string().contains("etcd-backup"),
            "no etcd-backup marker should remain: {object}"
        );
    }
}

async fn create_snapshot(ns: &TestNamespace<'_>, name: &str, source: Value) -> Value {
    static DEFINED: OnceCell<()> = OnceCell::const_new();
    DEFINED.get_or_init(|| create_crds(ns)).await;
    let kind = format!("{GROUP}/v1 VolumeSnapshot");
    ns.create(object(&kind, name, json!({"spec": {"source": source}})))
        .await
}

/// Creates a `VolumeSnapshotContent` for the snapshot, and marks both as ready. Returns the
/// content's path.
async fn bind(ns: &TestNamespace<'_>, snapshot: &Value, content: &str, spec: Value) -> String {
    let name = metadata_name(snapshot);
    let reference = json!({"name": name, "namespace": ns.name, "uid": snapshot["metadata"]["uid"]});
    let common = json!({"driver": "disks.example.com", "sourceVolumeMode": "Filesystem", "volumeSnapshotRef": reference});
    let kind = format!("{GROUP}/v1 VolumeSnapshotContent");
    ns.create(object(
        &kind,
        content,
        json!({"spec": merge_patch(common, spec)}),
    ))
    .await;

    let path = snapshot_content_path(content);
    let status = json!({"readyToUse": true, "snapshotHandle": snapshot_handle(ns, name)});
    ns.patch(&format!("{path}/status"), json!({"status": status}))
        .await;
    let status = json!({"readyToUse": true, "boundVolumeSnapshotContentName": content});
    ns.patch(
        &format!("{}/status", volume_snapshot_path(ns, name)),
        json!({"status": status}),
    )
    .await;
    path
}

async fn create_crds(ns: &TestNamespace<'_>) {
    let snapshot_schema = json!({
        "type": "object",
        "required": ["source"],
        "properties": {"source": source_schema("persistentVolumeClaimName", "volumeSnapshotContentName")},
    });
    ns.create(crd_with_schema(
        "VolumeSnapshot",
        "Namespaced",
        &snapshot_schema,
    ))
    .await;

    let text = json!({"type": "string"});
    let content_schema = json!({
        "type": "object",
        "required": ["deletionPolicy", "driver", "source", "volumeSnapshotRef"],
        "properties": {
            "deletionPolicy": text,
            "driver": text,
            "source": source_schema("volumeHandle", "snapshotHandle"),
            "sourceVolumeMode": {"type": "string", "x-kubernetes-validations": [{"rule": "self == oldSelf"}]},
            "volumeSnapshotRef": {
                "type": "object",
                "required": ["name", "namespace"],
                "x-kubernetes-map-type": "atomic",
                "properties": {"apiVersion": text, "kind": text, "name": text, "namespace": text, "resourceVersion": text, "uid": text},
            },
        },
        "x-kubernetes-validations": [{"rule": "has(self.sourceVolumeMode) || !has(oldSelf.sourceVolumeMode)"}],
    });
    ns.create(crd_with_schema(
        "VolumeSnapshotContent",
        "Cluster",
        &content_schema,
    ))
    .await;
}

/// Builds the schema of an immutable `source` that has exactly one of the two fields.
fn source_schema(first: &str, second: &str) -> Value {
    json!({
        "type": "object",
        "properties": {first: {"type": "string"}, second: {"type": "string"}},
        "x-kubernetes-validations": [
            {"rule": "self == oldSelf"},
            {"rule": format!("has(self.{first}) != has(self.{second})")},
        ],
    })
}

fn crd_with_schema(kind: &str, scope: &str, spec_schema: &Value) -> Value {
    let mut definition = crd_in_group(GROUP, kind);
    // The API server requires this annotation for CRDs in Kubernetes-owned API groups.
    definition["metadata"]["annotations"] = json!({"api-approved.kubernetes.io": "unapproved"});
    definition["spec"]["scope"] = json!(scope);
    definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"] =
        json!({"spec": spec_schema});
    definition
}
