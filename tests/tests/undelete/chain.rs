//! From etcd's volume to the cluster: `backup`, somebody deletes a namespace, and `undelete` with
//! no other flag.

use scenarios::Kops;

use super::*;

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn it_finds_the_last_point_before_the_deletion_began() {
    let team = Team::new("payments").await;
    let (account, shell) = (&team.account, &team.shell);
    Kops::cluster("k8s.example.com")
        .etcd(["main"])
        .single_master()
        .create(account)
        .await;
    let back_up = async |now: &str| {
        account.clock(now).await;
        let earlier = account.snapshots().await;
        shell.answer("backup").await;
        let new = account
            .snapshots()
            .await
            .into_iter()
            .find(|one| earlier.iter().all(|old| old.id != one.id));
        account
            .put_disk(&new.unwrap().id, &team.cluster.volume().await)
            .await;
    };
    let service = object(
        "Service",
        "api",
        json!({"spec": {"selector": {"app": "api"}, "type": "LoadBalancer", "ports": [{"port": 80}]}}),
    );
    let held = merged(
        config_map("settings"),
        json!({"metadata": {"finalizers": ["example.com/slow"]}}),
    );
    for one in [
        workload("Deployment", "api", 2),
        service,
        secret("database", "first"),
        volume("payments", "Retain"),
        claim("data", "payments"),
        held,
    ] {
        team.create(one).await;
    }
    team.until("persistentvolumeclaims/data", is_bound).await;
    team.until("deployments/api", |it| it["status"]["replicas"] == 2)
        .await;
    let before = team.state("").await;
    back_up("2026-11-23T12:00:00Z").await;
    team.sh("kubectl delete namespace payments --wait=false")
        .await;
    team.until("secrets/database", Value::is_null).await;
    back_up("2026-11-23T13:00:00Z").await;
    team.patch(
        "configmaps/settings",
        json!({"metadata": {"finalizers": null}}),
    )
    .await;
    team.until(&team.namespace(), Value::is_null).await;
    back_up("2026-11-23T14:00:00Z").await;
    account.forget_calls().await;

    account.clock("2026-11-24T12:30:00Z").await;
    let late = shell.run("undelete -n payments --yes").await;
    assert!(
        late.code == 1 && late.next_command().contains("--at 2026-11-23T12:00:00Z"),
        "{late:?}"
    );
    assert!(team.get(&team.namespace()).await.is_null());
    let dry = shell
        .line(&format!("{} --dry-run", late.next_command()))
        .await;
    assert!(
        dry.code == 0 && dry.words().contains("creates 7 objects"),
        "{dry:?}"
    );

    account.clock("2026-11-23T14:20:00Z").await;
    let screen = team.sh("etcd-backup undelete -n payments --yes 2>&1").await;
    team.is_again(&before, "").await;
    // Events come and go.
    let screen: Vec<&str> = screen
        .lines()
        .filter(|line| !line.starts_with("Event "))
        .collect();
    let screen = format!(
        "$ etcd-backup undelete -n payments --yes\n{}\n",
        screen.join("\n")
    );
    assert_eq!(
        crate::readme::screens_are_in(&screen, |screen| screen.starts_with("etcd-backup undelete")),
        2
    );

    let again = shell.run("undelete -n payments --yes").await;
    assert!(
        again.code == 0 && again.out.starts_with("Nothing to do"),
        "{again:?}"
    );
    assert!(account.writes().await.is_empty());
}
