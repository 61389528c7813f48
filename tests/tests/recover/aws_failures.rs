//! Checks that AWS failures reach the recovery logic, and that its advice reaches the output. The
//! rules themselves are tested in `core`.

use super::*;

/// A node on a bad host can stay `shutting-down` for hours (EC2's user guide, on troubleshooting
/// terminations).
#[tokio::test]
async fn termination_timeout_restores_group_sizes() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let before = live_volumes(&plane).await;
    plane
        .change_groups("master-c", json!({"shutdown_seconds": 3600}))
        .await;
    let wait_for_next_poll = async || {
        account
            .wait_for_calls(
                "DescribeVolumes",
                account.calls("DescribeVolumes").await.len() + 3,
            )
            .await;
    };
    let (output, ()) = tokio::join!(shell.run("recover --replace --yes"), async {
        account.wait_for_calls("TerminateInstances", 3).await;
        wait_for_next_poll().await;
        advance_clock(&account, 6).await;
        wait_for_next_poll().await;
        advance_clock(&account, 21).await;
    });
    let groups = plane.groups().await.groups;
    let stuck = &groups[&format!("master-c.masters.{CLUSTER}")].nodes[0].id;
    let force = format!("terminate-instances --instance-ids {stuck} --force");
    assert!(
        output.stderr.contains("Still waiting after 6 minutes") && output.stderr.contains(&force),
        "{output:?}"
    );
    assert!(
        output.stdout.contains("The recovery was withdrawn"),
        "{output:?}"
    );
    assert_eq!((output.code, live_volumes(&plane).await), (1, before));
    let serving = groups.values().filter(|group| {
        group
            .nodes
            .last()
            .is_some_and(|node| node.state == "running" && !node.volumes.is_empty())
    });
    assert_eq!(serving.count(), 2, "{groups:?}");
    assert!(
        account
            .calls("TerminateInstances")
            .await
            .iter()
            .all(|call| call.param("Force").is_none())
    );
}

#[tokio::test]
async fn nonexistent_standby_instance_does_not_block_recovery() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    plane
        .change_groups(
            "master-a",
            json!({"forgotten_in_standby": ["i-0123456789abcdef0"]}),
        )
        .await;
    let started_at = clock::now();
    assert_recover_succeeds(&shell, "--replace", "recovered").await;
    let elapsed = clock::now().duration_since(started_at);
    assert!(
        elapsed.as_mins() < 3,
        "the recovery should not wait for the instance"
    );
    assert_eq!(check_final_state(&account, &plane).await, 1);
}

/// EC2 returns `RequestExpired` for an expired session token (see the error codes in its API
/// reference).
#[tokio::test]
async fn expired_credentials_fail_fast_and_rerun_resumes() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    account
        .fail_next("TerminateInstances")
        .body_lacks("DryRun")
        .with_error_message("RequestExpired", "Request has expired.", 400)
        .always()
        .await;
    let started_at = clock::now();
    let output = shell.run("recover --replace --yes").await;
    let elapsed = clock::now().duration_since(started_at);
    assert!(elapsed.as_mins() < 3, "the recovery should stop retrying");
    assert!(
        output.code == 1
            && output
                .text()
                .contains("Renew them, and run the same command"),
        "{output:?}"
    );
    account.clear_faults().await;
    assert_recover_succeeds(&shell, "--replace", "recovered").await;
    assert_eq!(check_final_state(&account, &plane).await, 1);
}

#[tokio::test]
async fn resumed_run_keeps_initialization_rate() {
    let account = LocalAws::account();
    let (_plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let output = shell
        .run("recover --replace --initialization-rate 50 --yes")
        .await;
    assert!(
        output.code == 2 && output.stderr.contains("from 100 to 300"),
        "{output:?}"
    );

    // Run with `--initialization-rate`, crashing after each change, until the first volume has been
    // requested.
    let mut changes = 0;
    account.clear_calls().await;
    while account.calls("CreateVolume").await.is_empty() {
        assert!(
            account
                .run_until_crash(
                    &shell,
                    "recover --replace --initialization-rate 300 --yes",
                    1
                )
                .await
                && changes < 20
        );
        changes += 1;
    }
    assert_recover_succeeds(&shell, "--replace", "recovered").await;
    let creations: Vec<_> = account
        .calls("CreateVolume")
        .await
        .into_iter()
        .filter(|call| call.param("SnapshotId").is_some())
        .collect();
    assert!(
        creations.len() >= 3
            && creations
                .iter()
                .all(|call| call.param("VolumeInitializationRate") == Some("300")),
        "{creations:?}"
    );
}
