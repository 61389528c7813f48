//! Tests the limits of an undo, and the remedies when neither a recovery nor its undo gets etcd
//! running.

use super::interference::kill_at_milestone;
use super::*;

fn warning_types(response: &Value) -> Vec<&str> {
    response["warnings"]
        .as_array()
        .unwrap()
        .iter()
        .map(|warning| warning["type"].as_str().unwrap())
        .collect()
}

/// Returns the first suggested command in the output that contains the given text, with `--yes`
/// appended.
fn find_command(output: &CommandOutput, needle: &str) -> String {
    let found = output
        .stdout
        .lines()
        .map(str::trim)
        .find(|line| line.starts_with("etcd-backup ") && line.contains(needle));
    format!("{} --yes", found.unwrap_or_else(|| panic!("{output:?}")))
}

#[tokio::test]
async fn slow_undo_stops_no_nodes_if_old_volumes_lack_data() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let old = live_volumes(&plane).await;
    assert_recover_succeeds(&shell, "--replace", "recovered").await;
    account.delete_volume(old[0].as_ref().unwrap()).await;
    plane.wipe(old[1].as_ref().unwrap()).await;
    let stopped = run_recover(&shell, "--undo", "stopped").await;
    assert!(
        stopped["stopped"]["message"]
            .as_str()
            .unwrap()
            .contains("too few of the old volumes"),
        "{stopped}"
    );
    assert_eq!(check_final_state(&account, &plane).await, 1);
    account.delete_volume(old[1].as_ref().unwrap()).await;
    assert_eq!(
        run_recover(&shell, "--undo", "refused").await["refusals"][0]["type"],
        "NothingToUndo"
    );
}

#[tokio::test]
async fn slow_second_rollback_requires_again_and_warns_about_undo() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let original = plane.live_volume("main", "a").await.unwrap();
    assert_recover_succeeds(&shell, "--replace", "recovered").await;
    let first = live_volumes(&plane).await;
    assert_eq!(
        warning_types(
            &assert_recover_succeeds(&shell, "--replace --again --dry-run", "planned").await
        ),
        ["UndoLimited"]
    );
    assert_recover_succeeds(&shell, "--replace --again", "recovered").await;
    assert_ne!(live_volumes(&plane).await, first);
    assert!(
        assert_recover_succeeds(&shell, "--undo", "undone").await["warnings"]
            .to_string()
            .contains(&original)
    );
    assert_eq!(
        warning_types(&assert_recover_succeeds(&shell, "--undo", "undone").await),
        ["AlreadyEnded", "UndoLimited"]
    );
    assert_eq!(
        (
            live_volumes(&plane).await,
            check_final_state(&account, &plane).await
        ),
        (first, 3)
    );
}

#[tokio::test]
async fn slow_rollback_combined_with_loss_warns_undo_is_limited() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["events", "main"]).await;
    plane.destroy_volumes("events", &ALL_MEMBERS).await;
    let planned = assert_recover_succeeds(
        &shell,
        "--replace --etcd-cluster main,events --dry-run",
        "planned",
    )
    .await;
    assert_eq!(warning_types(&planned), ["UndoLimited"]);
}

#[tokio::test]
async fn slow_undo_without_old_volumes_is_refused_after_quorum() {
    for (milestone, flags, verdict) in [
        (
            "recover-started",
            "--undo --dry-run",
            "The recovery of k8s.example.com will be withdrawn, and main will remain lost.",
        ),
        (
            "recover-quorum",
            "--undo --yes",
            "Refused: too few of the old volumes of main",
        ),
    ] {
        let account = LocalAws::account();
        let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
        let old = live_volumes(&plane).await;
        kill_at_milestone(&account, &shell, "--replace", milestone).await;
        for volume in old.iter().flatten() {
            account.delete_volume(volume).await;
        }
        account.clear_calls().await;
        let output = shell.run(&format!("recover {flags}")).await;
        assert!(
            output.text().starts_with(verdict) && !output.stdout.contains("  its old volumes"),
            "{output:?}"
        );
        assert!(account.writes().await.is_empty());
        assert_eq!(
            output
                .text()
                .contains("the restored etcd may be running by now"),
            output.code == 0,
            "{output:?}"
        );
        if output.code != 0 {
            assert_eq!(
                shell
                    .run_shell(&format!("{} --dry-run", output.next_command()))
                    .await
                    .code,
                0,
                "{output:?}"
            );
        }
    }
}

#[tokio::test]
async fn slow_new_recovery_can_follow_leaderless_recovery() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    advance_clock(&account, 5).await;
    shell.run_json("backup").await;
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    plane.set_stalled_members(&["main/c"]).await;
    let output = run_past_timeout(&account, &plane, &shell, "", ("recover-started", 26)).await;
    plane.set_stalled_members(&[]).await;
    let retry_flags = find_command(&output, "--again")
        .replace("etcd-backup recover", "")
        .replace("--yes", "");
    let points = shell.run_json("list").await["recovery_points"].clone();
    let response = assert_recover_succeeds(&shell, &retry_flags, "recovered").await;
    assert_eq!(
        response["etcd_clusters"][0]["recovery_point"],
        points[1]["recovery_point"]
    );
    assert_eq!(check_final_state(&account, &plane).await, 2);
}

#[tokio::test]
async fn slow_new_recovery_can_follow_leaderless_undo() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    assert_recover_succeeds(&shell, "--replace", "recovered").await;
    plane
        .set_stalled_members(&["main/a", "main/b", "main/c"])
        .await;
    let output = run_past_timeout(&account, &plane, &shell, "--undo", ("undo-started", 21)).await;
    plane.set_stalled_members(&[]).await;
    let retry = shell.run_shell(&find_command(&output, "--again")).await;
    assert!(
        retry.code == 0 && is_restored(&account, &plane, "main").await,
        "{retry:?}"
    );
    assert_eq!(check_final_state(&account, &plane).await, 3);
}

/// The rollback has already stopped the nodes and retired the old volumes, so those appear to be
/// lost.
#[tokio::test]
async fn slow_volume_loss_during_rollback_suggests_undo() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let before = live_volumes(&plane).await;
    kill_at_milestone(&account, &shell, "--replace", "recover-started").await;
    account
        .delete_volume(&plane.live_volume("main", "b").await.unwrap())
        .await;
    account
        .delete_volume(&plane.live_volume("main", "c").await.unwrap())
        .await;
    advance_clock(&account, 2).await;
    let undo = "etcd-backup recover --cluster k8s.example.com --undo";
    for args in ["status", "recover --yes", "recover --replace --yes"] {
        assert_eq!(shell.run(args).await.next_command(), undo, "{args}");
    }
    assert_eq!(
        warning_types(
            &assert_recover_succeeds(&shell, "--replace --again --dry-run", "planned").await
        ),
        ["UndoLimited"]
    );
    assert_recover_succeeds(&shell, "--undo", "undone").await;
    assert_eq!(
        (
            live_volumes(&plane).await,
            check_final_state(&account, &plane).await
        ),
        (before, 1)
    );
}

#[tokio::test]
async fn slow_undo_to_wiped_volumes_suggests_new_recovery() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let old = live_volumes(&plane).await;
    kill_at_milestone(&account, &shell, "--replace", "recover-started").await;
    for member in ["b", "c"] {
        account
            .delete_volume(&plane.live_volume("main", member).await.unwrap())
            .await;
    }
    for volume in old.iter().flatten() {
        plane.wipe(volume).await;
    }
    advance_clock(&account, 2).await;
    let retry = shell
        .run_shell(&find_command(
            &shell.run("recover --undo --yes").await,
            "--again",
        ))
        .await;
    assert!(
        retry.code == 0 && is_restored(&account, &plane, "main").await,
        "{retry:?}"
    );
}

#[tokio::test]
async fn slow_discarded_data_is_not_restored_by_default() {
    for (flag, lost) in [("--replace", &[][..]), ("", &ALL_MEMBERS)] {
        let account = LocalAws::account();
        let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
        let good = shell.run_json("list").await["recovery_points"][0]["recovery_point"]
            .as_str()
            .unwrap()
            .to_owned();
        advance_clock(&account, 5).await;
        shell.run_json("backup").await;
        plane.destroy_volumes("main", lost).await;
        assert_recover_succeeds(&shell, &format!("{flag} --at {good}"), "recovered").await;
        plane.destroy_volumes("main", &ALL_MEMBERS).await;
        advance_clock(&account, 7).await;
        let plan = shell.run_json("recover --dry-run").await;
        assert_eq!(plan["etcd_clusters"][0]["recovery_point"], good, "{plan}");
    }
}
