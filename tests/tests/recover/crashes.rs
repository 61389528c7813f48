//! Crashes the process after each mutating call. A crash after a read leaves the same state as one
//! after the preceding write. No local file is carried between runs.

use futures::{StreamExt, stream};

use super::*;

/// Reruns `command`, crashing it after its first change each time, so that it resumes from every
/// intermediate state. Returns the number of crashes.
pub(super) async fn rerun_with_crashes(
    account: &LocalAccount,
    shell: &TestShell,
    command: &str,
) -> usize {
    let mut runs = 0;
    while account.run_until_crash(shell, command, 1).await {
        runs += 1;
        assert!(runs < 100, "the command should finish within 100 runs");
    }
    runs
}

#[tokio::test]
async fn slow_rollback_and_undo_survive_crash_at_every_change() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["events", "main"]).await;
    let before = live_volumes(&plane).await;
    assert!(rerun_with_crashes(&account, &shell, "recover --replace --yes").await > 40);
    assert_recover_succeeds(&shell, "--replace", "recovered").await;
    assert!(is_restored(&account, &plane, "main").await);
    assert_eq!(
        (
            check_final_state(&account, &plane).await,
            account.volumes().await.len()
        ),
        (1, 9)
    );
    assert!(rerun_with_crashes(&account, &shell, "recover --undo --yes").await > 40);
    assert_recover_succeeds(&shell, "--undo", "undone").await;
    assert_eq!(
        (
            live_volumes(&plane).await,
            check_final_state(&account, &plane).await
        ),
        (before, 2)
    );
}

#[tokio::test]
async fn slow_loss_recovery_survives_crash_at_every_change() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    plane.destroy_volumes("main", &["b", "c"]).await;
    advance_clock(&account, 5).await;
    assert!(rerun_with_crashes(&account, &shell, "recover --yes").await > 25);
    assert_recover_succeeds(&shell, "", "recovered").await;
    assert!(is_restored(&account, &plane, "main").await);
    assert_eq!(
        (
            check_final_state(&account, &plane).await,
            account.snapshots().await.len()
        ),
        (1, 4)
    );
}

/// Calls `run` with crash points 1, 2 and so on, until a run finishes without crashing. Returns the
/// number of changes in a full run.
pub(super) async fn for_each_crash_point(run: impl AsyncFn(usize) -> bool) -> usize {
    stream::iter(1..)
        .map(|crash_point| run(crash_point))
        .buffered(3)
        .take_while(|has_crashed| std::future::ready(*has_crashed))
        .count()
        .await
}

#[tokio::test]
async fn slow_rollback_is_undoable_after_crash_at_any_change() {
    let changes = for_each_crash_point(async |crash_point| {
        let account = LocalAws::account();
        let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
        let before = live_volumes(&plane).await;
        let has_crashed = account
            .run_until_crash(&shell, "recover --replace --yes", crash_point)
            .await;
        let output = shell.run("recover --undo --yes").await;
        assert_eq!(
            (output.code, live_volumes(&plane).await),
            (0, before),
            "{crash_point}: {output:?}"
        );
        complete_lifecycle_hooks(&plane).await;
        assert!(
            check_final_state_per_group(&account, &plane)
                .await
                .iter()
                .all(|times| *times <= 2),
            "{crash_point}"
        );
        account.close().await;
        has_crashed
    });
    assert!(changes.await > 30);
}

#[tokio::test]
async fn slow_crash_at_any_change_is_undoable_until_quorum() {
    let changes = for_each_crash_point(async |crash_point| {
        let account = LocalAws::account();
        let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
        plane.destroy_volumes("main", &["b", "c"]).await;
        advance_clock(&account, 5).await;
        let before = live_volumes(&plane).await;
        // With `--at`, the first change writes the record instead of snapshotting the survivor.
        let at = format!("--at {}", clock::now());
        let command = format!("recover {at} --yes");
        let has_crashed = account.run_until_crash(&shell, &command, crash_point).await;
        let output = shell.run("recover --undo --yes").await;
        let has_quorum = account
            .snapshots()
            .await
            .iter()
            .flat_map(|snapshot| snapshot.tags.keys())
            .any(|key| key.ends_with("/recover-quorum"));
        if has_quorum {
            assert!(
                output.code == 1 && output.stdout.starts_with("Refused"),
                "{crash_point}: {output:?}"
            );
            assert_recover_succeeds(&shell, &at, "recovered").await;
            assert!(is_restored(&account, &plane, "main").await, "{crash_point}");
        } else {
            assert_eq!(
                (output.code, live_volumes(&plane).await),
                (0, before),
                "{crash_point}: {output:?}"
            );
            complete_lifecycle_hooks(&plane).await;
            assert!(
                check_final_state_per_group(&account, &plane)
                    .await
                    .iter()
                    .all(|times| *times <= 2),
                "{crash_point}"
            );
        }
        account.close().await;
        has_crashed
    });
    assert!(changes.await > 25);
}
