//! Tests the output of `recover`, running only the commands that the CLI suggests.

use scenarios::control_plane::{ControlPlane, Joining};
use serde_json::json;

use super::*;
use crate::recover::interference::kill_at_milestone;
use crate::recover::replacement::setup_lost_member;
use crate::recover::{ALL_MEMBERS, complete_lifecycle_hooks};

/// Starts a cluster with a recovery point at [`POINT`]. Also returns the snapshots of the last etcd
/// cluster in `etcd`.
pub(super) async fn start_cluster<'a>(
    account: &'a LocalAccount,
    etcd: &[&str],
) -> (ControlPlane<'a>, Vec<String>) {
    let (plane, mut snapshots) = (
        create_cluster(account, etcd).await.start().await,
        Vec::new(),
    );
    for name in etcd {
        snapshots.clear();
        for (member, snapshot) in plane.kops.past_point(name, POINT).await {
            plane
                .capture(plane.kops.volume(name, &member), &snapshot)
                .await;
            snapshots.push(snapshot);
        }
    }
    (plane, snapshots)
}

#[tokio::test]
async fn slow_recovery_after_total_loss() {
    let account = LocalAws::account();
    let (plane, _) = start_cluster(&account, &["events", "main"]).await;
    let mut user = Transcript::for_running_cluster(&account).await;
    account.freeze_clock("2026-11-23T02:10:00Z").await;
    plane
        .add_group(
            "nodes",
            &["k8s.io/role/node"],
            json!({"zones": ["eu-central-1a"]}),
        )
        .await;
    plane
        .change_groups(
            "nodes",
            json!({"node_tags": {"karpenter.sh/nodepool": "default"}}),
        )
        .await;
    account.freeze_clock(NOW).await;
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    plane.destroy_volumes("events", &ALL_MEMBERS).await;
    user.run("status").await;
    assert!(height(&user.run_last_suggestion().await.stdout) <= 24);
    assert!(height(&user.run_last_suggestion().await.stdout) <= 24);
    user.run_suggestions("aws ").await;
    user.run_suggestions("kops ").await;
    assert_eq!(
        plane.groups().await.groups[&format!("nodes.{CLUSTER}")]
            .nodes
            .len(),
        2
    );
    user.run("recover --undo").await;
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn slow_lost_member_is_replaced() {
    let account = LocalAws::account();
    let (_plane, shell) = setup_lost_member(&account, Joining::Automatic).await;
    shell.run_json("verify").await;
    for command in ["status", "plan"] {
        let output = shell.run(command).await;
        let next = output.next_command();
        assert!(next.ends_with("--replace-member b"), "{output:?}");
    }
    let mut user = Transcript::for_running_cluster(&account).await;
    user.run("recover --replace-member a").await;
    assert!(height(&user.run("recover --replace-member b").await.stdout) <= 24);
    assert_eq!(user.run_last_suggestion().await.code, 0);
    user.skip_suggestions("etcd-backup backup");
    user.skip_suggestions("etcd-backup verify");
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn slow_interrupted_rollback_is_resumed_and_undone() {
    let account = LocalAws::account();
    let (_plane, _snapshots) = start_cluster(&account, &["events", "main"]).await;
    let mut user = Transcript::for_running_cluster(&account).await;
    user.run("recover").await;
    user.skip_suggestions("etcd-backup backup");
    user.run("recover --replace --at 02:15 --dry-run").await;
    user.note("The operator starts it, and the process is killed.");
    kill_at_milestone(&account, &user.shell, "--replace", "recover-down").await;
    user.run("status").await;
    user.run("recover --replace --at 01:00").await;
    user.run_last_suggestion().await;
    account
        .fail_next("TerminateInstances")
        .with_error_message("RequestExpired", "Request has expired.", 400)
        .times(6)
        .await;
    user.run_last_suggestion().await;
    user.run("recover --yes --verbose").await;
    user.run_suggestions("terraform ").await;
    user.run("recover --replace --etcd-cluster events").await;
    user.run("recover --undo").await;
    user.run_last_suggestion().await;
    user.run("recover --undo --dry-run").await;
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn slow_dry_run_shows_survivor_rebuild_and_rollback() {
    let account = LocalAws::account();
    let (plane, _) = start_cluster(&account, &["events", "main"]).await;
    let mut user = Transcript::for_running_cluster(&account).await;
    plane.destroy_volumes("events", &["a", "b"]).await;
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    user.run("recover --dry-run").await;
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn slow_zone_outage_shows_next_steps() {
    let account = LocalAws::account();
    let (plane, _) = start_cluster(&account, &["events", "main"]).await;
    let mut user = Transcript::for_running_cluster(&account).await;
    plane.set_zone_down("a", true).await;
    user.run("status").await;
    user.run_last_suggestion().await;
    user.skip_suggestions("terminate-instances");
    user.run("recover --replace --at 02:15").await;
    user.skip_suggestions("terminate-instances");
    user.skip_suggestions("etcd-backup plan");
    user.note("The volume of b is lost too.");
    plane.destroy_volumes("main", &["b"]).await;
    user.run("status --verbose").await;
    user.skip_suggestions("terminate-instances");
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn slow_denied_termination_withdraws_recovery_and_allows_retry() {
    let account = LocalAws::account();
    let (plane, _) = start_cluster(&account, &["main"]).await;
    let mut user = Transcript::for_running_cluster(&account).await;
    account
        .fail_next("TerminateInstances")
        .with_error("UnauthorizedOperation", 403)
        .body_lacks("DryRun")
        .always()
        .await;
    user.run("recover --replace --yes").await;
    user.note("The operator gets the permission, and new nodes have started.");
    account.clear_faults().await;
    complete_lifecycle_hooks(&plane).await;
    user.run_last_suggestion().await;
    user.run_last_suggestion().await;
    user.skip_suggestions("kops rolling-update");
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn slow_each_refusal_suggests_working_fix() {
    let account = LocalAws::account();
    let (plane, snapshots) = start_cluster(&account, &["main"]).await;
    let mut user = Transcript::for_running_cluster(&account).await;
    let mut assert_fix_works = async |problem: &str| {
        user.note(problem);
        assert_eq!(
            user.run("recover --replace --dry-run").await.code,
            1,
            "{problem}"
        );
        user.run_suggestions("aws ").await;
        assert_eq!(
            user.shell.run("recover --replace --dry-run").await.code,
            0,
            "{problem}"
        );
    };
    plane
        .state
        .put(
            &plane.control_key("main", "2026-11-23T02:20:00Z-000000/_command.json"),
            "{}",
        )
        .await;
    plane
        .change_groups("master-a", json!({"suspended": ["Launch", "AZRebalance"]}))
        .await;
    assert_fix_works("A command waits, and a group is suspended.").await;
    plane
        .add_group(
            "api.apiservers",
            &["k8s.io/role/apiserver"],
            json!({"zones": ["eu-central-1a"], "has_warm_pool": true}),
        )
        .await;
    assert_fix_works("A group has a warm pool.").await;
    plane
        .change_groups("master-b", json!({"deletes_volumes": true}))
        .await;
    assert_fix_works("A volume would go with its node.").await;
    let b = plane.kops.get("main", "b");
    account
        .untag(&b.id, &["KubernetesCluster", "k8s.io/etcd/main"])
        .await;
    assert_fix_works("A volume has lost tags.").await;
    for (snapshot, labels) in snapshots.iter().zip(32..) {
        account
            .tag(
                snapshot,
                &(0..labels)
                    .map(|index| (format!("label-{index:02}"), String::new()))
                    .collect(),
            )
            .await;
    }
    assert_fix_works("The snapshots have many labels.").await;
    user.note("The groups are gone.");
    plane
        .change_groups(
            "master-",
            json!({"min": 0, "desired": 0, "hook_seconds": 0}),
        )
        .await;
    plane
        .change_groups("master-", json!({"is_gone": true}))
        .await;
    user.run("recover --replace").await;
    user.run("recover --invoke").await;
    user.run("recover --undo --replace").await;
    insta::assert_snapshot!(user.finish());
}
