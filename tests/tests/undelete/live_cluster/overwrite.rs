//! Tests that `--overwrite` applies the same safeguards as a create.

use super::*;

/// The controller creates an empty claim as soon as a Pod lacks one (`createPersistentVolumeClaims`
/// in `pkg/controller/statefulset`).
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn scaled_down_stateful_set_regains_its_volumes() {
    let ns = TestNamespace::new("shrunk").await;
    for name in ["shrunk-a", "shrunk-b"] {
        let class = json!({"spec": {"storageClassName": "shrunk"}});
        ns.create(merge_patch(volume(name, "Retain"), class)).await;
    }
    ns.create(stateful_set_with_pvc_cleanup("ledger", 2, "shrunk"))
        .await;
    let mut volumes = BTreeMap::new();
    for ordinal in 0..2 {
        let path = format!("persistentvolumeclaims/files-ledger-{ordinal}");
        let volume = ns.wait_for(&path, is_bound).await["spec"]["volumeName"].take();
        volumes.insert(path, volume);
    }
    ns.wait_for_count(2, "pods").await;
    ns.save_snapshot().await;
    ns.patch("statefulsets/ledger", json!({"spec": {"replicas": 0}}))
        .await;
    ns.wait_for_count(0, "persistentvolumeclaims").await;

    let result = ns.undelete_ok("--kind statefulset --overwrite").await;
    ns.wait_for_count(2, "pods").await;
    for (path, volume) in volumes {
        assert_eq!(
            ns.get(&path).await["spec"]["volumeName"],
            volume,
            "{path}: {result}"
        );
        ns.wait_for(&path, is_bound).await;
    }
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn dependents_are_restored_before_owner_is_overwritten() {
    let ns = TestNamespace::new("downsized").await;
    ns.create(crd("Broker")).await;
    let broker = ns.create(custom_resource("Broker", "events")).await;
    ns.create(with_owner(secret("replication", "first"), &broker))
        .await;
    ns.snapshot_and_delete(&["secrets/replication"]).await;
    ns.patch("brokers/events", json!({"spec": {"size": 0}}))
        .await;

    let operator = async |call: interceptor::InterceptedCall| {
        if call.is_write() && call.path().ends_with("/brokers/events") {
            assert!(
                ns.exists("secrets/replication").await,
                "the Secret should be restored first, or the operator would generate a new password"
            );
        }
        call.forward(&ns).await
    };
    let arguments = format!("{} --kind broker --overwrite", ns.undelete_args());
    let result = parse_result(&ApiInterceptor::run(&ns, &arguments, operator).await);
    assert_lists(&result, "replaced", "Broker events");
    let owners = ns.get("secrets/replication").await["metadata"]["ownerReferences"].take();
    assert_eq!(owners[0]["uid"], broker["metadata"]["uid"]);
}

/// An update may change a Pod's image, but not its node (`ValidatePodUpdate` in
/// `pkg/apis/core/validation`).
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn overwrite_reverts_pod_image_and_keeps_node() {
    let ns = TestNamespace::new("scheduled").await;
    // Kubernetes deletes a Pod whose node does not exist.
    ns.create(object("Node", "scheduled", json!({}))).await;
    let pod = ns
        .create(object("Pod", "shell", json!({"spec": containers(1)})))
        .await;
    let binding = object("Binding", "shell", json!({"target": {"name": "scheduled"}}));
    ns.cluster
        .call(Method::POST, &ns.path("pods/shell/binding"), &binding)
        .await;
    ns.save_snapshot().await;
    ns.sh("kubectl set image pod/shell app=images.invalid/app:2")
        .await;

    ns.undelete_ok("--kind pod --overwrite").await;
    let now = ns.get("pods/shell").await;
    assert_eq!(
        now["spec"]["containers"][0]["image"],
        "images.invalid/app:1"
    );
    assert_eq!(now["spec"]["nodeName"], "scheduled");
    assert_eq!(now["metadata"]["uid"], pod["metadata"]["uid"]);
}

/// Reproduces istio/istio#24245.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn overwrite_restores_service_node_ports_if_free() {
    let ns = TestNamespace::new("reset").await;
    let ports = json!([{"name": "free", "port": 80}, {"name": "taken", "port": 81}]);
    let spec = json!({"spec": {"type": "NodePort", "ports": ports}});
    let old = ns.create(object("Service", "gate", spec)).await["spec"]["ports"].take();
    ns.save_snapshot().await;
    ns.patch(
        "services/gate",
        json!({"spec": {"type": "ClusterIP", "ports": ports}}),
    )
    .await;
    let conflicting =
        json!({"type": "NodePort", "ports": [{"port": 25, "nodePort": old[1]["nodePort"]}]});
    ns.create(object("Service", "rival", json!({"spec": conflicting})))
        .await;

    let result = ns.undelete_ok("--kind svc --overwrite").await;
    assert_warns(&result, "different node ports", "Service reset/gate");
    assert_eq!(ns.get("services/gate").await["spec"]["ports"][0], old[0]);
    assert_eq!(
        ns.undelete_ok("--kind svc --overwrite").await["replaced"],
        json!([])
    );
}
