//! Tests selecting several namespaces, excluding objects and previewing the selection.

use super::*;

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn excluded_kinds_and_objects_are_skipped() {
    let ns = TestNamespace::new("picky").await;
    for object in [
        service("front", 80),
        service("back", 81),
        suspended_cron_job("billing"),
        suspended_cron_job("sweeping"),
        config_map("billing"),
    ] {
        ns.create(object).await;
    }
    ns.snapshot_and_delete(&[
        "services/front",
        "services/back",
        "cronjobs/billing",
        "cronjobs/sweeping",
        "configmaps/billing",
    ])
    .await;

    let result = ns
        .undelete_ok("--exclude svc --exclude cronjobs.batch/billing")
        .await;
    assert_eq!(
        object_names(&result["created"]),
        ["ConfigMap billing", "CronJob sweeping"]
    );
    for object in ["Service front", "Service back", "CronJob billing"] {
        assert_lists(&result, "left_out", object);
    }
    assert!(ns.list("services").await.is_empty());
    assert!(!ns.exists("cronjobs/billing").await);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn exclusion_also_applies_to_dependents() {
    let ns = TestNamespace::new("unpacked").await;
    ns.create(crd("Site")).await;
    let site = ns.create(custom_resource("Site", "docs")).await;
    ns.create(with_owner(config_map("theme"), &site)).await;
    ns.create(with_owner(service("docs", 80), &site)).await;
    ns.snapshot_and_delete(&["configmaps/theme", "services/docs", "sites/docs"])
        .await;

    let result = ns.undelete_ok("--kind site --exclude Service").await;
    assert_eq!(
        object_names(&result["created"]),
        ["ConfigMap theme", "Site docs"]
    );
    assert_lists(&result, "left_out", "Service docs");
}

/// A restored ReplicaSet would start Pods even without its Deployment.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn excluded_deployment_starts_no_pods() {
    let ns = TestNamespace::new("unstarted").await;
    ns.create(workload("Deployment", "mailer", 1)).await;
    ns.create(config_map("templates")).await;
    ns.wait_for_count(1, "pods").await;
    ns.snapshot_and_delete(&["deployments/mailer", "configmaps/templates"])
        .await;
    ns.wait_for_count(0, "pods").await;

    let result = ns.undelete_ok("--exclude deploy/mailer").await;
    assert_eq!(object_names(&result["created"]), ["ConfigMap templates"]);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn owner_is_held_back_while_excluded_dependent_is_missing() {
    let ns = TestNamespace::new("withheld").await;
    ns.create(crd("Safe")).await;
    let with_secret = ns.create(custom_resource("Safe", "locked")).await;
    let with_claim = ns.create(custom_resource("Safe", "stored")).await;
    ns.create(with_owner(secret("unseal", "first"), &with_secret))
        .await;
    ns.create(with_owner(claim("raft", "none"), &with_claim))
        .await;
    ns.snapshot_and_delete(&[
        "secrets/unseal",
        "persistentvolumeclaims/raft",
        "safes/locked",
        "safes/stored",
    ])
    .await;

    let exclusions = "--exclude secret/unseal --exclude pvc";
    let result = ns.undelete(exclusions).await;
    assert_eq!(
        object_names(&result["failed"]),
        ["Safe locked", "Safe stored"]
    );
    for owner in ["locked", "stored"] {
        assert!(
            failure_reason(&result, owner).contains("held back"),
            "{result}"
        );
    }
    assert_lists(&result, "left_out", "Secret unseal");
    assert_lists(&result, "left_out", "PersistentVolumeClaim raft");
    assert!(ns.list("safes").await.is_empty());

    ns.create(secret("unseal", "from its source")).await;
    let result = ns.undelete(exclusions).await;
    assert_eq!(object_names(&result["created"]), ["Safe locked"]);
    assert_eq!(object_names(&result["failed"]), ["Safe stored"]);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn warns_about_excluded_dependency() {
    let ns = TestNamespace::new("lacking").await;
    let mounted = json!({"name": "keys", "secret": {"secretName": "mounted"}});
    for object in [
        secret("mounted", "first"),
        secret("unused", "first"),
        deployment_with_volumes("api", &[mounted]),
        volume("lacking-disk", "Retain"),
        claim("files", "lacking-disk"),
    ] {
        ns.create(object).await;
    }
    ns.wait_for("persistentvolumeclaims/files", is_bound).await;
    let volume_path = pv_path("lacking-disk");
    ns.snapshot_and_delete(&[
        "secrets/mounted",
        "secrets/unused",
        "deployments/api",
        "persistentvolumeclaims/files",
        &volume_path,
    ])
    .await;
    ns.wait_for_count(0, "replicasets").await;

    let result = ns.undelete_ok("--exclude secrets --exclude pv").await;
    assert!(ns.exists("deployments/api").await);
    assert!(!ns.exists(&volume_path).await);
    assert_warns(&result, "exclude", "lacking-disk");
    assert_warns(&result, "exclude", "lacking/mounted");
    assert_does_not_warn(&result, "exclude", "lacking/unused");
}

/// Creates three namespaces that have each lost the `ConfigMap` `of-NAMESPACE`. The first one's
/// shell has the snapshot file.
async fn three_namespaces_with_deletions(prefix: &str) -> Vec<TestNamespace<'static>> {
    let mut fixtures = Vec::new();
    for region in ["east", "north", "west"] {
        let ns = TestNamespace::new(&format!("{prefix}-{region}")).await;
        ns.create(config_map(&format!("of-{}", ns.name))).await;
        fixtures.push(ns);
    }
    fixtures[0].save_snapshot().await;
    for ns in &fixtures {
        ns.delete(&format!("configmaps/of-{}", ns.name)).await;
    }
    fixtures
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn undelete_accepts_multiple_namespaces() {
    let fixtures = three_namespaces_with_deletions("shop").await;
    let [east, north, west] = &fixtures[..] else {
        unreachable!("the fixture has three namespaces");
    };
    for namespaces in ["-n shop-west,shop-east", "-n shop-east -n shop-west"] {
        let arguments = format!("undelete --db db {namespaces} --kind cm --yes --json");
        let result = parse_result(&east.shell.run(&arguments).await);
        assert_eq!(
            object_names(&result["created"]),
            ["ConfigMap of-shop-east", "ConfigMap of-shop-west"]
        );
        assert!(!north.exists("configmaps/of-shop-north").await);
        east.delete("configmaps/of-shop-east").await;
        west.delete("configmaps/of-shop-west").await;
    }
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn objects_accepts_multiple_namespaces() {
    let fixtures = three_namespaces_with_deletions("depot").await;
    let ns = &fixtures[0];
    ns.cluster.save(&ns.shell.file("now")).await;
    for command in ["get", "list", "diff --to-db now"] {
        for namespaces in ["-n depot-west,depot-east", "-n depot-east -n depot-west"] {
            let line = format!("etcd-backup objects {command} --db db {namespaces} --json");
            let response = ns.sh(&line).await;
            assert!(
                response.contains("depot-east") && response.contains("depot-west"),
                "{line}: {response}"
            );
            assert!(!response.contains("depot-north"), "{line}: {response}");
        }
    }
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn objects_accepts_exclusions() {
    let ns = TestNamespace::new("sieved").await;
    for object in [
        config_map("wanted"),
        config_map("noisy"),
        service("exposed", 80),
    ] {
        ns.create(object).await;
    }
    ns.snapshot_and_delete(&["configmaps/wanted", "configmaps/noisy", "services/exposed"])
        .await;
    ns.cluster.save(&ns.shell.file("now")).await;
    let selection = "--db db -n sieved --exclude service --exclude configmap/noisy";

    let manifests = ns.sh(&format!("etcd-backup objects get {selection}")).await;
    assert!(manifests.contains("wanted"), "{manifests}");
    assert!(
        !manifests.contains("noisy") && !manifests.contains("exposed"),
        "{manifests}"
    );
    let diff = ns
        .shell
        .run_json(&format!("objects diff {selection} --to-db now"))
        .await;
    assert_eq!(object_names(&diff["removed"]), ["ConfigMap wanted"]);
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn verbose_dry_run_lists_every_object() {
    let ns = TestNamespace::new("previewed").await;
    // Use more objects than the output lists without `--verbose`.
    let lost: Vec<String> = ('a'..='l').map(|letter| format!("lost-{letter}")).collect();
    let mut all = lost.clone();
    all.extend(["edited".to_owned(), "untouched".to_owned()]);
    for name in &all {
        ns.create(config_map(name)).await;
    }
    ns.save_snapshot().await;
    for name in &lost {
        ns.delete(&format!("configmaps/{name}")).await;
    }
    ns.patch("configmaps/edited", json!({"data": {"mode": "second"}}))
        .await;
    let before = ns.list("configmaps").await;

    let screen = ns
        .sh("etcd-backup undelete --db db -n previewed --overwrite --dry-run --verbose")
        .await;
    for name in &all {
        assert!(
            screen.contains(name),
            "the output should list {name}: {screen}"
        );
    }
    assert_eq!(ns.list("configmaps").await, before);
}
