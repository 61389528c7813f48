//! End-to-end test that backs up etcd's volume, deletes a namespace and restores it with
//! `undelete`, without specifying a source or time.

use jiff::{SignedDuration, Timestamp};
use scenarios::KopsCluster;

use super::*;

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn finds_deletion_automatically_unless_over_one_day_old() {
    let ns = TestNamespace::new("payments").await;
    let (account, shell) = (&ns.account, &ns.shell);
    KopsCluster::builder("k8s.example.com")
        .etcd(["main"])
        .single_node()
        .create(account)
        .await;
    // The history has real timestamps, so the account's clock must also start at the real time.
    let start = Timestamp::from_second(Timestamp::now().as_second()).unwrap();
    let after = |minutes| (start + SignedDuration::from_mins(minutes)).to_string();
    let back_up = async |now: &str| {
        account.freeze_clock(now).await;
        let earlier = account.snapshots().await;
        shell.run_json("backup").await;
        let new = account
            .snapshots()
            .await
            .into_iter()
            .find(|snapshot| earlier.iter().all(|old| old.id != snapshot.id));
        account
            .put_disk(&new.unwrap().id, &ns.cluster.volume().await)
            .await;
    };
    let service = object(
        "Service",
        "api",
        json!({"spec": {"selector": {"app": "api"}, "type": "LoadBalancer", "ports": [{"port": 80}]}}),
    );
    let held = merge_patch(
        config_map("settings"),
        json!({"metadata": {"finalizers": ["example.com/slow"]}}),
    );
    for manifest in [
        workload("Deployment", "api", 2),
        service,
        secret("database", "first"),
        volume("payments", "Retain"),
        claim("data", "payments"),
        held,
    ] {
        ns.create(manifest).await;
    }
    ns.wait_for("persistentvolumeclaims/data", is_bound).await;
    ns.wait_for("deployments/api", |deployment| {
        deployment["status"]["replicas"] == 2
    })
    .await;
    let before = ns.normalized_state("").await;
    back_up(&after(0)).await;
    ns.sh("kubectl delete namespace payments --wait=false")
        .await;
    ns.wait_for("secrets/database", Value::is_null).await;
    back_up(&after(60)).await;
    ns.patch(
        "configmaps/settings",
        json!({"metadata": {"finalizers": null}}),
    )
    .await;
    ns.wait_for(&ns.namespace_path(), Value::is_null).await;
    back_up(&after(120)).await;
    account.clear_calls().await;

    // In the first case the history still covers the deletion. In the second, only recovery points
    // are read.
    for (minutes, suggested_flag) in [(25 * 60 - 10, "--since-revision "), (27 * 60, "--at ")] {
        account.freeze_clock(&after(minutes)).await;
        let late = shell.run("undelete -n payments --dry-run").await;
        assert!(
            late.code == 1 && late.next_command().contains(suggested_flag),
            "{late:?}"
        );
        assert!(ns.get(&ns.namespace_path()).await.is_null());
        let dry = shell
            .run_shell(&format!("{} --dry-run", late.next_command()))
            .await;
        assert!(
            dry.code == 0 && dry.text().contains("creates 7 objects"),
            "{dry:?}"
        );
    }

    // The deletion started in one backup interval and finished in the next.
    account.freeze_clock(&after(140)).await;
    assert!(account.writes().await.is_empty());
    ns.with_current_disks(ns.sh("etcd-backup undelete -n payments --yes"))
        .await;
    ns.assert_restored(&before, "").await;

    account.clear_calls().await;
    let again = shell.run("undelete -n payments --dry-run").await;
    assert!(
        again.code == 0 && again.stdout.starts_with("Nothing to do"),
        "{again:?}"
    );
    assert!(account.writes().await.is_empty());
}
