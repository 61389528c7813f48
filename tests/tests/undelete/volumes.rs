//! Tests that a restored claim is rebound to its original volume, or that a warning explains why
//! not.

use super::*;

/// Creates a namespace with the given claims, each bound to a volume of the same name with the
/// given reclaim policy.
async fn namespace_with_bound_claims(
    name: &str,
    claims: &[(&str, &str)],
) -> TestNamespace<'static> {
    let ns = TestNamespace::new(name).await;
    for (name, policy) in claims {
        ns.create(volume(name, policy)).await;
        let source =
            json!({"spec": {"dataSource": {"kind": "PersistentVolumeClaim", "name": "long-ago"}}});
        ns.create(merge_patch(claim(name, name), source)).await;
        ns.wait_for(&format!("persistentvolumeclaims/{name}"), is_bound)
            .await;
    }
    ns
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn retained_volume_is_rebound_whether_released_or_deleted() {
    let claims = [
        ("released", "Retain"),
        ("removed", "Retain"),
        ("saved-late", "Delete"),
    ];
    let ns = namespace_with_bound_claims("retained", &claims).await;
    ns.save_snapshot().await;
    ns.patch(
        &pv_path("saved-late"),
        json!({"spec": {"persistentVolumeReclaimPolicy": "Retain"}}),
    )
    .await;
    ns.delete(&ns.namespace_path()).await;
    ns.delete(&pv_path("removed")).await;
    // Add a decoy volume that any claim of this storage class could bind to.
    ns.create(merge_patch(
        volume("released", "Retain"),
        json!({"metadata": {"name": "of-a-stranger"}}),
    ))
    .await;
    assert_eq!(ns.undelete_ok("--kind pvc").await["warnings"], json!([]));
    for (name, _) in claims {
        assert_eq!(
            ns.wait_for(&format!("persistentvolumeclaims/{name}"), is_bound)
                .await["spec"]["volumeName"],
            name
        );
        assert!(
            !ns.get(&pv_path(name))
                .await
                .to_string()
                .contains("etcd-backup")
        );
    }
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn deleted_or_reassigned_volume_only_causes_warning() {
    let ns =
        namespace_with_bound_claims("unlucky", &[("wiped", "Delete"), ("taken", "Retain")]).await;
    ns.snapshot_and_delete_namespace().await;
    ns.delete(&pv_path("wiped")).await;
    let other = TestNamespace::new("lucky").await;
    other
        .patch(&pv_path("taken"), json!({"spec": {"claimRef": null}}))
        .await;
    other.create(claim("mine", "taken")).await;
    other
        .wait_for("persistentvolumeclaims/mine", is_bound)
        .await;
    let taken = other.wait_for(&pv_path("taken"), is_bound).await;

    let result = ns.undelete_ok("").await;
    assert!(
        has_warning(&result, "empty", "unlucky/wiped")
            && has_warning(&result, "taken belongs to", "lucky/mine"),
        "{result}"
    );
    let spec = ns.get("persistentvolumeclaims/wiped").await["spec"].take();
    assert!(
        ["volumeName", "dataSource", "dataSourceRef"]
            .iter()
            .all(|field| spec[field].is_null()),
        "{spec}"
    );
    assert_eq!(
        (
            ns.get(&pv_path("wiped")).await,
            ns.get(&pv_path("taken")).await
        ),
        (Value::Null, taken)
    );
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn claim_waits_until_its_volume_is_retained() {
    let ns = namespace_with_bound_claims("doomed", &[("doomed", "Delete")]).await;
    ns.snapshot_and_delete_namespace().await;

    let failed = ns.shell.run("undelete -n doomed --db db --yes").await;
    assert_eq!(failed.code, 1, "{failed:?}");
    assert_eq!(ns.get("persistentvolumeclaims/doomed").await, Value::Null);

    let mut lines = failed.stdout.lines().map(str::trim);
    ns.sh(lines.find(|line| line.starts_with("kubectl")).unwrap())
        .await;
    ns.undelete_ok("").await;
    let claim = ns.wait_for("persistentvolumeclaims/doomed", is_bound).await;
    assert_eq!(claim["spec"]["volumeName"], "doomed");
}

/// The claim has neither an owner reference nor the selected label.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn stateful_set_is_restored_with_its_claims() {
    let ns = TestNamespace::new("stateful").await;
    ns.create(volume("stateful", "Retain")).await;
    let set = json!({"metadata": {"labels": {"tier": "data"}}, "spec": {"volumeClaimTemplates": [claim("data", "stateful")]}});
    ns.create(merge_patch(workload("StatefulSet", "db", 1), set))
        .await;
    ns.create(claim("data-db-other-0", "none")).await;
    ns.wait_for("persistentvolumeclaims/data-db-0", is_bound)
        .await;
    ns.snapshot_and_delete_namespace().await;
    ns.undelete_ok("-l tier=data").await;
    assert_eq!(
        ns.wait_for("persistentvolumeclaims/data-db-0", is_bound)
            .await["spec"]["volumeName"],
        "stateful"
    );
    assert_eq!(ns.list("persistentvolumeclaims").await.len(), 1);
}
