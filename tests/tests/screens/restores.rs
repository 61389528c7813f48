//! Tests the output of manual restores, running only the commands that the CLI suggests.

use super::*;

/// Simulates control-plane nodes that attached the first stage's volumes two minutes ago.
async fn start_nodes(account: &LocalAccount) -> Vec<String> {
    let is_live = |tags: &tags::TagMap| tags.contains_key("k8s.io/etcd/main");
    let live: Vec<_> = account
        .volumes()
        .await
        .into_iter()
        .filter(|volume| is_live(&volume.tags))
        .collect();
    account.freeze_clock("2026-11-23T02:28:00Z").await;
    for volume in &live {
        account
            .attach(
                &volume.id,
                &account.run_instance(&volume.zone).await,
                "/dev/xvdu",
            )
            .await;
    }
    account.freeze_clock(NOW).await;
    live.into_iter().map(|volume| volume.id).collect()
}

#[tokio::test]
async fn two_stage_restore_after_total_loss() {
    let account = LocalAws::account();
    let mut cluster = create_cluster(&account, &["main"]).await;
    let mut user = Transcript::new(&account).await;
    cluster.past_point("main", POINT).with_staged_start().await;
    for member in ["a", "b", "c"] {
        cluster.launch_node(&cluster.get("main", member).zone).await;
        cluster.destroy_volume("main", member).await;
    }
    user.run("status").await;
    user.note("These snapshots have verdicts, but no files. So `recover` names the way by hand.");
    user.run_last_suggestion().await;
    user.run_last_suggestion().await;
    user.run_suggestions("aws ").await;
    user.run_last_suggestion().await;
    user.run_suggestions("aws ").await;
    user.note("Too early:");
    assert_eq!(user.run_last_suggestion().await.code, 1);
    assert!(height(&user.run("status").await.stdout) <= 12);
    user.note("Somebody else, without the files, two minutes after the nodes have started:");
    start_nodes(&account).await;
    user.run_last_suggestion().await;
    user.run_suggestions("etcd-backup apply").await;
    user.run_suggestions("kops ").await;
    user.skip_suggestions("undo ");
    assert_eq!(user.run_last_suggestion().await.code, 0);
    user.note("The first person does not know that, and does nothing twice.");
    assert!(
        user.run("apply plan-main-k8s.example.com.applied.json")
            .await
            .stdout
            .starts_with("Nothing was changed: ")
    );
    user.skip_suggestions("undo ");
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn running_cluster_is_rolled_back_and_undone() {
    let account = LocalAws::account();
    let cluster = create_cluster(&account, &["main"]).await;
    let mut user = Transcript::new(&account).await;
    cluster.verified_point("main", EARLIER_POINT).await;
    cluster.verified_point("main", POINT).await;
    for member in ["a", "b", "c"] {
        let volume = cluster.get("main", member);
        account
            .attach(
                &volume.id,
                &cluster.launch_node(&volume.zone).await,
                "/dev/xvdu",
            )
            .await;
    }
    let refused = user.run("plan --at '45m ago' --exit-code").await;
    assert!(
        refused.code == 1 && height(&refused.stdout) <= 30,
        "{refused:?}"
    );
    let refused = user.run_last_suggestion().await;
    assert!(
        refused.code == 0 && height(&refused.stdout) <= 30,
        "{refused:?}"
    );
    user.run_suggestions("aws autoscaling").await;
    for volume in cluster.volumes() {
        account.detach(&volume.id).await;
    }
    user.run_suggestions("aws ec2").await;
    user.run_last_suggestion().await;
    user.run_suggestions("aws ").await;
    user.run_last_suggestion().await;
    user.run_suggestions("aws ").await;
    user.run_suggestions("etcd-backup undo").await;
    for volume in cluster.volumes() {
        assert_eq!(account.volume(&volume.id).await.unwrap().tags, volume.tags);
    }
    user.run_suggestions("aws ").await;
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn verbose_shows_all_steps_and_files_are_optional() {
    let account = LocalAws::account();
    let cluster = create_cluster(&account, &["main"]).await;
    let mut user = Transcript::new(&account).await;
    cluster.past_point("main", POINT).with_staged_start().await;
    user.run("plan --replace --size 30").await;
    user.run_last_suggestion().await;
    user.skip_suggestions("apply ");
    let plan = user
        .shell
        .run("plan --replace --size 30 --save plan.json --verbose")
        .await;
    user.note(&format!("The same with --verbose:\n{}", plan.stdout));
    user.run("apply plan.json").await;
    user.run_suggestions("etcd-backup undo").await;
    user.skip_suggestions("apply ");
    user.run("plan --members a --cut-over=false --save look.json")
        .await;
    user.run_last_suggestion().await;
    user.skip_suggestions("etcd-backup backup");
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn interrupted_apply_can_resume() {
    let account = LocalAws::account();
    let cluster = create_cluster(&account, &["main"]).await;
    let mut user = Transcript::new(&account).await;
    cluster.verified_point("main", POINT).await;
    assert_eq!(
        user.shell.run("plan --replace --save plan.json").await.code,
        0
    );
    account
        .fail_next("DeleteTags")
        .with_error("UnauthorizedOperation", 403)
        .always()
        .await;
    user.note("Its result replaces its plan, so the plan is in the command.");
    assert_eq!(user.run("apply plan.json --save plan.json").await.code, 1);
    account.clear_faults().await;
    let again = user.find_suggestion("apply ");
    assert!(
        user.shell
            .run_shell(&again)
            .await
            .stdout
            .starts_with("Restored: ")
    );
    user.skip_suggestions("apply ");
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn interrupted_wait_shows_progress_and_resume_command() {
    let account = LocalAws::account();
    create_cluster(&account, &["main"])
        .await
        .verified_point("main", POINT)
        .await;
    let shell = Transcript::new(&account).await.shell;
    assert_eq!(shell.run("plan --replace --save plan.json").await.code, 0);
    account.keep_volumes_creating().await;
    account.clear_calls().await;
    let has_waited = async {
        account.wait_for_new_volumes(3).await;
        let listed = account.calls("DescribeVolumes").await.len();
        account.wait_for_calls("DescribeVolumes", listed + 5).await;
    };
    let stopped = shell
        .run_and_interrupt("apply plan.json --verbose", has_waited)
        .await;
    assert!(
        stopped.code == 1
            && stopped.stderr.contains("Waiting: vol-")
            && stopped.stderr.contains("is still `creating`"),
        "{stopped:?}"
    );
    account.settle_volumes().await;
    assert!(
        shell
            .run_shell(stopped.next_command())
            .await
            .stdout
            .starts_with("Restored: ")
    );
}

#[tokio::test]
async fn list_of_etcd_clusters_is_planned_applied_and_undone_as_one() {
    let account = LocalAws::account();
    account.freeze_clock("2026-11-23T02:30:00Z").await;
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .create(&account)
        .await;
    for etcd in ["main", "events"] {
        cluster.verified_point(etcd, "2026-11-23T02:00:00Z").await;
    }
    let before = account.volumes().await;
    let shell = scenarios::cli::TestShell::new(&account);
    let differing = r#"--also '[{"etcd_cluster": "events", "size": 30}]'"#;

    for parts in [
        "--etcd-cluster main,events --at 2026-11-23T02:10Z",
        differing,
    ] {
        let refused = shell
            .run_shell(&format!("etcd-backup plan {parts} --save plan.json"))
            .await;
        for command in [
            refused.next_command(),
            "etcd-backup apply plan.json --save applied.json",
        ] {
            let output = shell.run_shell(command).await;
            assert!(
                output.code == 0 && output.stdout.contains("a of events"),
                "{output:?}"
            );
        }
        assert_eq!(shell.run("undo applied.json").await.code, 0);
        let after = account.volumes().await;
        assert!(before.iter().all(|volume| after.contains(volume)));
    }
}
