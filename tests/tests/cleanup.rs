//! Runs the cleanup commands of `docs/deploy.md` as printed, with the real AWS CLI.

use std::collections::BTreeSet;

use scenarios::cli::TestShell;
use scenarios::{KopsCluster, LocalAccount, LocalAws, TestFunction, stack};
use serde_json::{Value, json};

const CLUSTER: &str = "k8s.example.com";
/// Clusters whose names end or begin with [`CLUSTER`].
const NEIGHBORS: [&str; 2] = ["eu.k8s.example.com", "k8s.example.com.au"];
const POINT: &str = "2026-11-23T18:00:00Z";

/// Returns the commands that list, and those that delete.
fn documented_commands() -> (&'static str, &'static str) {
    let (_, section) = include_str!("../../docs/deploy.md")
        .split_once("### Delete a cluster's snapshots")
        .unwrap();
    let mut blocks = section
        .split("```sh\n")
        .skip(1)
        .map(|rest| rest.split("```").next().unwrap());
    (blocks.next().unwrap(), blocks.next().unwrap())
}

async fn run(account: &LocalAccount, commands: &str) {
    let aws = stack::python().with_file_name("aws");
    let script = format!("aws() {{ '{}' \"$@\"; }}\n{commands}", aws.display());
    let output = TestShell::new(account).run_shell(&script).await;
    assert_eq!(output.code, 0, "{output:?}");
}

async fn resource_ids(account: &LocalAccount) -> BTreeSet<String> {
    let volumes = account.volumes().await.into_iter().map(|it| it.id);
    let snapshots = account.snapshots().await.into_iter().map(|it| it.id);
    volumes.chain(snapshots).collect()
}

/// Plans a restore of `main` with these fields, and applies its first stage. Returns the new
/// volumes.
async fn restore(account: &LocalAccount, cluster: &str, mut event: Value) -> Vec<String> {
    let before = resource_ids(account).await;
    event["cluster"] = json!(cluster);
    event["etcd_cluster"] = json!("main");
    event["recovery_point"] = json!(POINT);
    let plan = TestFunction::plan().account(account).start().await;
    let restore = TestFunction::named("restore")
        .account(account)
        .start()
        .await;
    let planned = plan.invoke(event).await.unwrap();
    assert!(planned["apply"].is_object(), "{planned:#}");
    restore.invoke(planned["apply"].clone()).await.unwrap();
    let after = resource_ids(account).await;
    after.difference(&before).cloned().collect()
}

async fn inspect(account: &LocalAccount, cluster: &str, member: &str) -> String {
    let event = json!({"members": [member], "cut_over": false});
    restore(account, cluster, event).await.remove(0)
}

async fn tag(account: &LocalAccount, resource: &str, key: &str, value: &str) {
    let tags = [(key.to_owned(), value.to_owned())].into();
    account.tag(resource, &tags).await;
}

#[tokio::test]
async fn cleanup_between_two_stages_deletes_only_the_leftovers_of_its_cluster() {
    let account = LocalAws::account();
    for name in NEIGHBORS {
        let neighbor = KopsCluster::builder(name).create(&account).await;
        neighbor.verified_point("main", POINT).await;
        inspect(&account, name, "a").await;
        restore(&account, name, json!({"replace": true})).await;
    }

    let cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    let point = cluster.past_point("main", POINT).with_staged_start().await;
    tag(&account, &point["a"], "etcd-backup/keep", "false").await;
    let mut leftovers: BTreeSet<String> = point.into_values().collect();
    let inspected = inspect(&account, CLUSTER, "a").await;
    tag(&account, &inspected, "KubernetesClusterOwner", "ops").await;
    leftovers.insert(inspected);

    // One snapshot's pin or lock protects its whole recovery point.
    let pinned = cluster.past_point("main", "2026-11-23T17:00:00Z").await;
    tag(&account, &pinned["b"], "Etcd-Backup/Keep", "true").await;
    let locked = cluster.past_point("main", "2026-11-23T16:00:00Z").await;
    account.lock_snapshot(&locked["c"]).await;
    let foreign = account.ec2().create_snapshot();
    let foreign = foreign.volume_id(cluster.volume("main", "a"));
    let foreign = foreign.send().await.unwrap().snapshot_id.unwrap();
    // Another tool's copy of a backup has our tags, but not our description.
    tag(&account, &foreign, "etcd-backup/cluster", CLUSTER).await;
    let attached = inspect(&account, CLUSTER, "b").await;
    account.attach_backdated(&[&attached], 90).await;
    let adopted = inspect(&account, CLUSTER, "c").await;

    restore(&account, CLUSTER, json!({"replace": true})).await;
    tag(&account, &adopted, "KubernetesCluster", CLUSTER).await;
    for member in ["a", "b", "c"] {
        leftovers.insert(cluster.volume("main", member).to_owned());
    }
    let before = resource_ids(&account).await;

    let (list, delete) = documented_commands();
    run(&account, list).await;
    assert_eq!(resource_ids(&account).await, before);
    run(&account, &format!("{list}{delete}")).await;
    let after = resource_ids(&account).await;
    assert_eq!(&before - &after, leftovers);
}
