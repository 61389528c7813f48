//! Recoveries without outside interference.

use scenarios::DiskFixture;

use super::*;

#[tokio::test]
async fn lost_clusters_recover_together_without_touching_other_groups() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["events", "main"]).await;
    plane
        .add_group(
            "api.apiservers",
            &["k8s.io/role/apiserver"],
            json!({"zones": ["eu-central-1a"], "min": 2, "desired": 3, "max": 4}),
        )
        .await;
    plane
        .add_group(
            "nodes",
            &["k8s.io/role/node"],
            json!({"zones": ["eu-central-1a"]}),
        )
        .await;
    plane
        .add_group(
            "bastions",
            &["k8s.io/role/bastion"],
            json!({"zones": ["eu-central-1a"]}),
        )
        .await;
    // Instance tags must neither get a worker terminated nor spare a control-plane node.
    plane
        .change_groups(
            "nodes",
            json!({"node_tags": {"k8s.io/role/master": "1", "k8s.io/role/control-plane": "1"}}),
        )
        .await;
    plane
        .change_groups(
            "master-a",
            json!({"node_tags": {"Name": "other"}, "protected": true, "shutdown_seconds": 1.5}),
        )
        .await;
    // Another cluster, whose group names have the same suffix as this cluster's.
    let other =
        json!({"KubernetesCluster": format!("x.masters.{CLUSTER}"), "k8s.io/role/master": "1"});
    account
        .add_group(
            &json!({"name": format!("a.masters.x.masters.{CLUSTER}"), "tags": other, "zones": ["eu-central-1a"]}),
        )
        .await;
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    plane.destroy_volumes("events", &ALL_MEMBERS).await;
    let before = plane.groups().await.groups;

    let response = assert_recover_succeeds(&shell, "", "recovered").await;

    assert_eq!(check_final_state(&account, &plane).await, 1);
    assert!(
        is_restored(&account, &plane, "main").await
            && is_restored(&account, &plane, "events").await
    );
    let after = plane.groups().await.groups;
    for name in [
        format!("nodes.{CLUSTER}"),
        format!("a.masters.x.masters.{CLUSTER}"),
    ] {
        assert_eq!(after[&name], before[&name]);
    }
    let api = &after[&format!("api.apiservers.{CLUSTER}")];
    let states: Vec<&str> = api.nodes.iter().map(|node| node.state.as_str()).collect();
    assert_eq!(
        ((api.min, api.desired, api.max), states),
        ((2, 3, 4), [["terminated"; 3], ["running"; 3]].concat())
    );
    // The worker started after the recovery point, so it is missing from the restored data.
    let new_worker = &before[&format!("nodes.{CLUSTER}")].nodes[0].id;
    assert!(
        response["next_steps"]
            .to_string()
            .contains(&format!("terminate-instances --instance-ids {new_worker}`")),
        "{response}"
    );

    let calls = account.writes().await;
    let first = |action: &str| {
        calls
            .iter()
            .position(|call| call.action == action && call.params.len() > 3)
            .unwrap()
    };
    let last_created = calls
        .iter()
        .rposition(|call| call.action == "CreateVolume")
        .unwrap();
    assert!(
        last_created < first("UpdateAutoScalingGroup"),
        "the nodes should run until all new volumes exist"
    );
    assert_eq!(
        shell.run("status").await.text().matches("3 of 3").count(),
        2
    );
}

/// Member `a` lags behind, so it starts in the second stage.
#[tokio::test]
async fn second_stage_never_starts_without_leader() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    plane.set_stalled_members(&["main/c"]).await;
    let (output, ()) = tokio::join!(shell.run("recover --yes --json"), async {
        account.wait_for_calls("ListSnapshotBlocks", 5).await;
        advance_clock(&account, 10).await;
        account.wait_for_calls("ListSnapshotBlocks", 7).await;
        advance_clock(&account, 21).await;
    });
    let stopped = expect_outcome(&output, "stopped");
    assert!(
        stopped["stopped"]["message"]
            .as_str()
            .unwrap()
            .contains("after 20 minutes, member b of main has not seen a leader"),
        "{stopped}"
    );
    assert_eq!(
        (output.code, plane.live_volume("main", "a").await),
        (1, None),
        "the recovery should stop before restoring a, because b has not seen a leader"
    );

    plane.set_stalled_members(&[]).await;
    advance_clock(&account, 22).await;
    assert_recover_succeeds(&shell, "", "recovered").await;
    assert_eq!(check_final_state(&account, &plane).await, 1);
}

#[tokio::test]
async fn rollback_is_idempotent_and_can_be_undone() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["events", "main"]).await;
    let before = live_volumes(&plane).await;
    let response = assert_recover_succeeds(&shell, "--replace", "recovered").await;
    assert!(is_restored(&account, &plane, "main").await);
    assert_eq!(
        live_volumes(&plane).await[..3],
        before[..3],
        "the `events` etcd cluster should keep its volumes"
    );
    assert_eq!(
        response["etcd_clusters"][1]["unproven"],
        json!([]),
        "the second etcd cluster should have no `unproven` members"
    );

    account.clear_calls().await;
    assert_eq!(
        assert_recover_succeeds(&shell, "--replace", "recovered").await["id"],
        response["id"]
    );
    let other = run_recover(&shell, "--replace --etcd-cluster events", "refused").await;
    assert_eq!(other["refusals"][0]["type"], "AlreadyApplied");
    assert!(account.writes().await.is_empty());

    let undone = assert_recover_succeeds(&shell, "--undo", "undone").await;
    assert!(undone["loses_since"].is_string());
    assert_eq!(
        (
            live_volumes(&plane).await,
            check_final_state(&account, &plane).await
        ),
        (before, 2)
    );
    account.clear_calls().await;
    assert_recover_succeeds(&shell, "--undo", "undone").await;
    advance_clock(&account, 61).await;
    assert_eq!(
        run_recover(&shell, "--undo", "refused").await["refusals"][0]["type"],
        "NothingToUndo"
    );
    assert!(account.writes().await.is_empty());
}

#[tokio::test]
async fn survivor_is_snapshotted_and_empty_groups_scale_up() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let survivor = plane.live_volume("main", "b").await.unwrap();
    let newer = DiskFixture::for_member("b").with_more_revisions(1000);
    plane.overwrite(&survivor, &newer.blocks).await;
    plane.destroy_volumes("main", &["a", "c"]).await;
    plane
        .change_groups(
            "master-",
            json!({"min": 0, "desired": 0, "max": 0, "hook_seconds": 0}),
        )
        .await;
    advance_clock(&account, 5).await;
    let now = clock::now() + SignedDuration::from_mins(4);
    let output = shell.run(&format!("recover --at {now} --yes")).await;
    assert!(
        output.code == 0
            && output
                .text()
                .contains("were found at size 0, and will start at size 1"),
        "{output:?}"
    );
    let warning = format!("may still have newer data than the recovery point, on {survivor}");
    assert!(output.text().contains(&warning), "{output:?}");
    let compared = "with newer data: it is at revision 2350, and the point at 1944";
    assert!(output.text().contains(compared), "{output:?}");
    assert_eq!(check_final_state(&account, &plane).await, 1);
    let kept: Vec<_> = account
        .snapshots()
        .await
        .into_iter()
        .filter(|snapshot| snapshot.volume == survivor)
        .collect();
    assert_eq!(kept.len(), 2);
    let inspect_command = output
        .stdout
        .lines()
        .map(str::trim)
        .find(|line| line.starts_with("etcd-backup objects"))
        .unwrap();
    assert_eq!(
        shell.run_shell(inspect_command).await.code,
        0,
        "{inspect_command}"
    );
    assert!(
        account
            .volume(&survivor)
            .await
            .unwrap()
            .tags
            .contains_key("etcd-backup/retired-at")
    );
    assert_eq!(
        run_recover(&shell, "--undo", "refused").await["refusals"][0]["type"],
        "NothingToUndo"
    );
}

/// In the fixtures, member a is furthest behind.
#[tokio::test]
async fn lagging_survivor_is_not_reported_as_newer() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    plane.destroy_volumes("main", &["b", "c"]).await;
    advance_clock(&account, 5).await;
    let output = shell.run("recover --yes").await;
    let text = output.text();
    assert!(
        output.code == 0
            && text.contains("member a has less data than member b")
            && text.contains("its database has nothing that the recovery point lacks"),
        "{output:?}"
    );
}

/// The first recovery rolled etcd back, so the same revision now refers to different data.
#[tokio::test]
async fn survivor_from_later_timeline_is_not_compared() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    assert_recover_succeeds(&shell, "--replace", "recovered").await;
    plane.destroy_volumes("main", &["b", "c"]).await;
    advance_clock(&account, 30).await;
    let output = shell.run("recover --yes").await;
    let is_uncertain = output.text().contains("survived, and may have newer data");
    assert!(output.code == 0 && is_uncertain, "{output:?}");
}

/// The recovery point of the blank volumes is unverified, so the recovery itself must detect that
/// it has no etcd data.
#[tokio::test]
async fn point_of_blank_volumes_is_skipped() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let good = shell.run_json("list").await["recovery_points"][0]["recovery_point"].clone();
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    advance_clock(&account, 10).await;
    plane.kops_update().await;
    advance_clock(&account, 20).await;
    shell.run_json("backup").await;
    let response = assert_recover_succeeds(&shell, "", "recovered").await;
    assert_eq!(response["etcd_clusters"][0]["recovery_point"], good);
    assert_eq!(
        response["etcd_clusters"][0]["old_volumes"]
            .as_array()
            .unwrap()
            .len(),
        3
    );
    assert!(is_restored(&account, &plane, "main").await);
    assert_eq!(check_final_state(&account, &plane).await, 1);
}

/// A lifecycle hook keeps the old node's termination in progress, and Auto Scaling lists that
/// activity before the failed launch. The failed launch must still be reported.
#[tokio::test]
async fn failed_launch_is_reported_with_cause() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    plane
        .change_groups(
            "master-b",
            json!({"launch_fails": "We currently do not have sufficient capacity"}),
        )
        .await;
    let (output, ()) = tokio::join!(shell.run("recover --replace --yes"), async {
        account.wait_for_calls("DescribeScalingActivities", 2).await;
        advance_clock(&account, 21).await;
    });
    assert!(
        output
            .text()
            .contains("master-b.masters.k8s.example.com cannot launch a node: We currently do not"),
        "{output:?}"
    );
    plane
        .change_groups("master-b", json!({"launch_fails": null}))
        .await;
    advance_clock(&account, 22).await;
    assert_eq!(
        shell
            .run_shell(&format!("{} --yes", output.next_command()))
            .await
            .code,
        0
    );
    assert_eq!(check_final_state(&account, &plane).await, 1);
}

#[tokio::test]
async fn unhealthy_member_of_unrestored_cluster_is_reported() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["events", "main"]).await;
    plane.set_stalled_members(&["events/c"]).await;
    let output = run_past_timeout(
        &account,
        &plane,
        &shell,
        "--replace --json",
        ("recover-quorum", 21),
    )
    .await;
    let response = expect_outcome(&output, "recovered");
    assert_eq!(
        (output.code, &response["etcd_clusters"][1]["unproven"]),
        (1, &json!(["c"]))
    );
    assert_eq!(check_final_state(&account, &plane).await, 1);
}

/// Runs `recover` in a pseudo-terminal, using Python's `pty`, and enters `typed` at the
/// confirmation prompt.
pub(super) async fn recover_with_input(shell: &TestShell, typed: &str) -> CommandOutput {
    let python = scenarios::local_aws::python();
    let line = format!(
        "echo '{typed}' | '{}' -c 'import pty; pty.spawn([\"etcd-backup\", \"recover\"])'",
        python.display()
    );
    shell.run_shell(&line).await
}

#[tokio::test]
async fn confirmation_requires_cluster_name() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    account.clear_calls().await;
    assert!(
        recover_with_input(&shell, "yes")
            .await
            .stdout
            .contains("that is not the cluster's name")
    );
    assert!(account.writes().await.is_empty());
    let output = recover_with_input(&shell, " K8s.example.com ").await;
    assert!(
        output.stdout.contains(&format!("Account {}", account.id()))
            && output.stdout.contains("Recovered"),
        "{output:?}"
    );
    assert_eq!(check_final_state(&account, &plane).await, 1);
}

#[tokio::test]
async fn backup_after_recovery_or_undo_has_no_warnings() {
    let account = LocalAws::account();
    let (_plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    for (flags, outcome) in [("--replace", "recovered"), ("--undo", "undone")] {
        assert_recover_succeeds(&shell, flags, outcome).await;
        assert_eq!(
            shell.run_json("backup").await["warnings"],
            json!([]),
            "{flags}"
        );
    }
}
