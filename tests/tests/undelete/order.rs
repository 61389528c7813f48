//! Tests the order in which objects are created.

use super::interceptor::error_response;
use super::*;

/// The simulated operator is faster than any real one: it reacts before the CLI receives the create
/// response.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn operator_never_sees_resource_without_its_secret() {
    let ns = TestNamespace::new("operated").await;
    ns.create(crd("Database")).await;
    let database = ns.create(custom_resource("Database", "orders")).await;
    ns.create(with_owner(secret("orders", "the-first-one"), &database))
        .await;
    ns.create(with_owner(workload("Deployment", "orders", 1), &database))
        .await;
    ns.patch("databases/orders", json!({"spec": {"size": 2}}))
        .await;
    let status = |now, old| json!({"id": "db-7", "observedGeneration": now, "conditions": [{"observedGeneration": old}]});
    ns.patch("databases/orders/status", json!({"status": status(2, 1)}))
        .await;
    ns.wait_for_count(1, "pods").await;
    let mut before = ns.normalized_state("databases").await;
    ns.snapshot_and_delete_namespace().await;

    let run = async |refuses_secrets: bool| {
        let operator = async |call: interceptor::InterceptedCall| {
            if refuses_secrets && call.creates("secrets") {
                return error_response(
                    403,
                    "a policy forbids the-first-one, or dGhlLWZpcnN0LW9uZQ==",
                );
            }
            let (creates_database, response) = (call.creates("databases"), call.forward(&ns).await);
            if creates_database && ns.get("secrets/orders").await.is_null() {
                ns.create(secret("orders", "a new one")).await;
            }
            response
        };
        parse_result(
            &ApiInterceptor::run(
                &ns,
                "undelete --db db --kind database --name orders --yes --json",
                operator,
            )
            .await,
        )
    };
    let refused = run(true).await;
    assert_eq!(
        object_names(&refused["failed"]),
        ["Secret orders", "Database orders"]
    );
    assert!(
        failure_reason(&refused, "orders").ends_with("forbids (hidden), or (hidden)"),
        "{refused}"
    );
    assert!(
        ns.get("databases/orders").await.is_null()
            && has_warning(&refused, "next run", "Deployment operated/orders")
    );

    assert_eq!(run(false).await["failed"], json!([]));
    before.get_mut("databases orders").unwrap()["status"] = status(1, 0);
    ns.assert_restored(&before, "databases").await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn limits_apply_to_new_pods_but_not_restored_objects() {
    let ns = TestNamespace::new("limited").await;
    let limits = json!([{"type": "PersistentVolumeClaim", "max": {"storage": "1Mi"}}, {"type": "Container", "max": {"cpu": "1"}}]);
    let mut large = object("Pod", "single", json!({"spec": containers(1)}));
    large["spec"]["containers"][0]["resources"] = json!({"limits": {"cpu": "2"}});
    for manifest in [
        claim("older", "none"),
        large,
        secret("older", "first"),
        workload("Deployment", "web", 1),
        object("LimitRange", "small", json!({"spec": {"limits": limits}})),
        object(
            "ResourceQuota",
            "few",
            json!({"spec": {"hard": {"secrets": "0", "count/deployments.apps": "1"}}}),
        ),
    ] {
        ns.create(manifest).await;
    }
    ns.wait_for_count(2, "pods").await;
    ns.snapshot_and_delete_namespace().await;
    // The limits must reach the API server's cache before the first Pod is created. A dry-run
    // create shows when they have.
    let limits_apply = async || {
        let (pods, probe) = (
            ns.path("pods?dryRun=All"),
            object("Pod", "probe", json!({"spec": containers(1)})),
        );
        let admitted = ns.cluster.call(Method::POST, &pods, &probe).await;
        admitted["spec"]["containers"][0]["resources"]["limits"]["cpu"] == "1"
    };
    let wait_for_limits = async |call: interceptor::InterceptedCall| {
        if call.creates("replicasets") {
            poll_until("the limits apply", &limits_apply).await;
        }
        call.forward(&ns).await
    };
    assert_eq!(
        parse_result(&ApiInterceptor::run(&ns, &ns.undelete_args(), wait_for_limits).await)["failed"],
        json!([])
    );
    let pods = ns.wait_for_count(1, "pods?labelSelector=app=web").await;
    assert_eq!(
        pods[0]["spec"]["containers"][0]["resources"]["limits"]["cpu"],
        "1"
    );
}

/// Nothing listens on the webhook's port.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn unreachable_webhook_is_restored_last_or_reported() {
    let ns = TestNamespace::new("judged").await;
    ns.create(merge_patch(
        workload("Deployment", "judge", 1),
        json!({"metadata": {"labels": {"of": "judged"}}}),
    ))
    .await;
    ns.wait_for_count(1, "pods").await;
    let closed = std::net::TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap();
    let webhook = json!({
        "name": "judge.example.com", "clientConfig": {"url": format!("https://{closed}/")}, "sideEffects": "None",
        "admissionReviewVersions": ["v1"], "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "judged"}},
        "rules": [{"apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["deployments"]}],
    });
    let rest = json!({"metadata": {"labels": {"of": "judged"}}, "webhooks": [webhook]});
    ns.create(object(
        "admissionregistration.k8s.io/v1 ValidatingWebhookConfiguration",
        "judge",
        rest,
    ))
    .await;
    let before = ns.normalized_state("").await;
    ns.snapshot_and_delete_namespace().await;

    let by_label = async || {
        parse_result(
            &ns.shell
                .run("undelete --db db -l of=judged --yes --json")
                .await,
        )
    };
    assert!(failure_reason(&by_label().await, "judge").contains("judge.example.com"));
    ns.delete("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/judge")
        .await;
    poll_until("the API server no longer calls the webhook", async || {
        ns.shell
            .run_shell(
                "kubectl create deployment trial --image=images.invalid/app --dry-run=server",
            )
            .await
            .code
            == 0
    })
    .await;
    let second = by_label().await;
    assert!(
        second["failed"] == json!([])
            && object_names(&second["created"])
                .contains(&"ValidatingWebhookConfiguration judge".into())
    );
    ns.assert_restored(&before, "").await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn terminating_namespace_blocks_restore_and_late_snapshot_warns() {
    let ns = TestNamespace::new("stuck").await;
    ns.create(config_map("gone")).await;
    ns.create(merge_patch(
        config_map("held"),
        json!({"metadata": {"finalizers": ["example.com/slow"]}}),
    ))
    .await;
    ns.save_snapshot().await;
    ns.sh("kubectl delete namespace stuck --wait=false").await;
    ns.wait_for(&ns.namespace_path(), |namespace| {
        namespace["status"].to_string().contains("example.com/slow")
    })
    .await;
    let result = ns.undelete("").await;
    assert_eq!(
        (
            object_names(&result["failed"]).len(),
            &result["existing"],
            &result["created"]
        ),
        (3, &json!([]), &json!([]))
    );
    assert!(
        failure_reason(&result, "gone").contains("example.com/slow")
            && failure_reason(&result, "held").contains("still being deleted")
    );

    ns.save_snapshot().await;
    ns.patch("configmaps/held", json!({"metadata": {"finalizers": null}}))
        .await;
    ns.wait_for(&ns.namespace_path(), Value::is_null).await;
    assert!(has_warning(
        &ns.undelete_ok("").await,
        "already being deleted",
        "Namespace stuck"
    ));
}
