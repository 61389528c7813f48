//! Tests restoring a Kubernetes 1.20 snapshot into the same cluster and into a newer one.

use super::*;

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn old_snapshot_restores_into_same_and_newer_version() {
    let cluster = LocalKubernetes::start(KubernetesOptions {
        old_version: true,
        ..KubernetesOptions::default()
    })
    .await;
    let old = TestNamespace::connect(&cluster, "aged");
    old.create(object("Namespace", "aged", json!({}))).await;
    old.wait_for("serviceaccounts/default", |account| {
        account["secrets"].is_array()
    })
    .await;
    let backend = |port: Value| json!({"serviceName": "web", "servicePort": port});
    let relic = json!({"group": "example.com", "version": "v1", "scope": "Namespaced", "names": {"kind": "Relic", "plural": "relics"}});
    for manifest in [
        job("good"),
        job("bad"),
        object("Pod", "single", json!({"spec": containers(1)})),
        object(
            "batch/v1beta1 CronJob",
            "yearly",
            json!({"spec": {"schedule": "0 0 1 1 *", "jobTemplate": {"spec": job("any")["spec"]}}}),
        ),
        object(
            "policy/v1beta1 PodDisruptionBudget",
            "of-none",
            json!({"spec": {"selector": {}, "maxUnavailable": 0}}),
        ),
        object(
            "networking.k8s.io/v1beta1 Ingress",
            "web",
            json!({"spec": {"backend": backend(json!(80)), "rules": [{"http": {"paths": [{"backend": backend(json!("http"))}]}}]}}),
        ),
        object(
            "apiextensions.k8s.io/v1beta1 CustomResourceDefinition",
            "relics.example.com",
            json!({"spec": relic}),
        ),
        custom_resource("Relic", "a"),
    ] {
        old.create(manifest).await;
    }
    old.finish_job("good", "Succeeded").await;
    old.finish_job("bad", "Failed").await;
    old.snapshot_and_delete_namespace().await;
    old.undelete_ok("").await;

    let new = TestNamespace::connect(shared_cluster().await, "aged");
    std::fs::copy(old.shell.file("db"), new.shell.file("db")).unwrap();
    let refused = new.shell.run(&new.undelete_args()).await;
    assert!(
        refused.code == 1 && refused.next_command().ends_with("--other-cluster"),
        "{refused:?}"
    );
    assert!(new.get(&new.namespace_path()).await.is_null());
    assert!(has_warning(
        &new.undelete_ok("--other-cluster").await,
        "unknown fields",
        "relics.example.com"
    ));

    for ns in [&old, &new] {
        for (name, end) in [("good", "Complete"), ("bad", "Failed")] {
            let job = ns.get(&format!("jobs/{name}")).await;
            assert!(
                job_outcome(&job) == Some(end)
                    && job["spec"]["parallelism"] == 1
                    && job["spec"]["suspend"] != true,
                "{job}"
            );
        }
        let [pod] = &ns.list("pods").await[..] else {
            panic!("exactly one Pod should exist, because no Job should run again")
        };
        let [token] = &pod["spec"]["volumes"].as_array().unwrap()[..] else {
            panic!("{pod}")
        };
        if let Some(name) = token["secret"]["secretName"].as_str() {
            assert!(ns.get(&format!("secrets/{name}")).await.is_object());
        }
        assert_eq!(ns.get("relics/a").await["spec"]["size"], 1);
        ns.normalized_state("relics").await;
    }
    let ingress = new.get("ingresses/web").await["spec"].take();
    assert_eq!(
        ingress["defaultBackend"],
        json!({"service": {"name": "web", "port": {"number": 80}}})
    );
    assert_eq!(
        ingress["rules"][0]["http"]["paths"][0]["backend"]["service"]["port"],
        json!({"name": "http"})
    );
    assert_eq!(
        new.get("poddisruptionbudgets/of-none").await["spec"],
        json!({"maxUnavailable": 0})
    );
    assert!(new.get("cronjobs/yearly").await.is_object() && new.list("secrets").await.is_empty());
}
