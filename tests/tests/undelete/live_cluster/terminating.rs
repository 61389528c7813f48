//! Tests objects that were already terminating in the snapshot, held only by a finalizer.

use super::*;

const FINALIZER: &str = "example.com/clean-up";

fn with_finalizer(object: Value) -> Value {
    merge_patch(object, json!({"metadata": {"finalizers": [FINALIZER]}}))
}

async fn start_deletion(ns: &TestNamespace<'_>, path: &str) {
    ns.cluster
        .call(Method::DELETE, &ns.path(path), &Value::Null)
        .await;
    ns.wait_for(path, is_being_deleted).await;
}

async fn finish_deletion(ns: &TestNamespace<'_>, path: &str) {
    ns.patch(path, json!({"metadata": {"finalizers": null}}))
        .await;
    ns.wait_for(path, Value::is_null).await;
}

fn is_being_deleted(object: &Value) -> bool {
    object["metadata"]["deletionTimestamp"].is_string()
}

async fn assert_object_restored(ns: &TestNamespace<'_>, path: &str) {
    let object = ns.get(path).await;
    assert!(
        object.is_object() && !is_being_deleted(&object),
        "{path}: {object}"
    );
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn terminating_object_is_skipped_unless_named() {
    let ns = TestNamespace::new("leaving").await;
    ns.create(with_finalizer(service("legacy", 21))).await;
    ns.create(with_finalizer(secret("revoked", "first"))).await;
    ns.create(with_finalizer(service("current", 22))).await;
    let unwanted = ["services/legacy", "secrets/revoked"];
    for path in unwanted {
        start_deletion(&ns, path).await;
    }
    ns.save_snapshot().await;
    start_deletion(&ns, "services/current").await;
    for path in unwanted.into_iter().chain(["services/current"]) {
        finish_deletion(&ns, path).await;
    }

    let result = ns.undelete_ok("").await;
    assert_eq!(object_names(&result["created"]), ["Service current"]);
    for (kind, name) in [("Service", "legacy"), ("Secret", "revoked")] {
        assert_lists(&result, "left_out", &format!("{kind} {name}"));
        assert_warns(&result, "being deleted", &format!("{kind} leaving/{name}"));
    }

    ns.undelete_ok("--name legacy").await;
    assert_object_restored(&ns, "services/legacy").await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn terminating_workload_dependencies_are_restored() {
    let ns = TestNamespace::new("needed").await;
    ns.create(with_finalizer(volume("needed", "Retain"))).await;
    ns.create(with_finalizer(claim("uploads", "needed"))).await;
    ns.wait_for("persistentvolumeclaims/uploads", is_bound)
        .await;
    ns.create(with_finalizer(claim("scratch", "none"))).await;
    ns.create(with_finalizer(secret("tls", "first"))).await;
    let volumes = [
        json!({"name": "uploads", "persistentVolumeClaim": {"claimName": "uploads"}}),
        json!({"name": "tls", "secret": {"secretName": "tls"}}),
    ];
    ns.create(deployment_with_volumes("gallery", &volumes))
        .await;
    let volume_path = pv_path("needed");
    let needed = [
        "persistentvolumeclaims/uploads",
        "secrets/tls",
        &volume_path,
    ];
    let unused = "persistentvolumeclaims/scratch";
    for path in needed.into_iter().chain([unused]) {
        start_deletion(&ns, path).await;
    }
    ns.snapshot_and_delete(&["deployments/gallery"]).await;
    for path in needed.into_iter().chain([unused]) {
        finish_deletion(&ns, path).await;
    }
    ns.wait_for_count(0, "replicasets").await;

    let result = ns.undelete_ok("").await;
    for path in needed {
        assert_object_restored(&ns, path).await;
    }
    for object in [
        "PersistentVolumeClaim needed/uploads",
        "Secret needed/tls",
        "PersistentVolume needed",
    ] {
        assert_warns(&result, "being deleted", object);
    }
    assert!(
        !ns.exists(unused).await,
        "the unused claim should not exist"
    );
    ns.wait_for("persistentvolumeclaims/uploads", is_bound)
        .await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn named_object_restores_terminating_namespace_and_crd() {
    let ns = TestNamespace::new("wound-up").await;
    ns.create(crd("Licence")).await;
    ns.create(with_finalizer(custom_resource("Licence", "site")))
        .await;
    let needed = [ns.namespace_path(), crd_path("Licence")];
    for path in &needed {
        start_deletion(&ns, path).await;
    }
    ns.wait_for("licences/site", is_being_deleted).await;
    ns.save_snapshot().await;
    finish_deletion(&ns, "licences/site").await;
    for path in &needed {
        ns.wait_for(path, Value::is_null).await;
    }

    let result = ns.undelete_ok("--name site").await;
    assert_object_restored(&ns, "licences/site").await;
    assert_warns(&result, "being deleted", "Namespace wound-up");
    assert_warns(&result, "being deleted", "licences.example.com");
}
