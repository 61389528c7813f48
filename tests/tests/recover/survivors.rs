//! Tests for rebuilding etcd from a survivor. Among the simulated members, `c` has the longest log.

use scenarios::{DiskFixture, TestFunction};

use super::crashes::{for_each_crash_point, rerun_with_crashes};
use super::flows::recover_with_input;
use super::*;

pub(super) async fn setup_single_survivor(
    account: &LocalAccount,
) -> (ControlPlane<'_>, TestShell, String) {
    let (plane, shell) = start_backed_up_cluster(account, &["main"]).await;
    plane.destroy_volumes("main", &["a", "b"]).await;
    let survivor = plane.live_volume("main", "c").await.unwrap();
    (plane, shell, survivor)
}

async fn was_ever_retagged(account: &LocalAccount, volume: &str) -> bool {
    let writes = account.writes().await;
    let mut tag_calls = writes.iter().filter(|call| call.action.ends_with("Tags"));
    tag_calls.any(|call| call.params.values().any(|value| value == volume))
}

/// Runs backups with minimal retention until day 29. Returns the number of snapshots pruned.
async fn simulate_days_of_pruning(account: &LocalAccount, backup: TestFunction) -> usize {
    let backup = backup
        .account(account)
        .env("RETENTION", "keep-last=1")
        .start()
        .await;
    let before = account.calls("DeleteSnapshot").await.len();
    for hours in [30, 60, 29 * 24, 29 * 24 + 1] {
        advance_clock(account, hours * 60).await;
        // In the middle of a recovery, a member may have no volume.
        if let Err(error) = backup.invoke(json!({"prune": true})).await {
            assert_eq!(error.error_type, "BackupIncomplete", "{error:?}");
        }
    }
    let pruned = account.calls("DeleteSnapshot").await.len() - before;

    // Reset the clock, and delete the snapshots that are now dated in the future.
    account.reset_clock().await;
    for snapshot in account.snapshots().await {
        if snapshot.start_time > clock::now() {
            let deletion = account.ec2().delete_snapshot().snapshot_id(snapshot.id);
            deletion.send().await.unwrap();
        }
    }
    pruned
}

/// Returns the entries of `snapshots` that no longer exist.
async fn deleted_snapshots<'s>(
    account: &LocalAccount,
    snapshots: &'s [SimulatedSnapshot],
) -> Vec<&'s SimulatedSnapshot> {
    let remaining = account.snapshots().await;
    let is_gone =
        |snapshot: &&SimulatedSnapshot| remaining.iter().all(|other| other.id != snapshot.id);
    snapshots.iter().filter(is_gone).collect()
}

#[tokio::test]
async fn slow_rebuild_survives_crash_at_each_write_and_keeps_survivor_snapshot() {
    let account = LocalAws::account();
    let (plane, shell, survivor) = setup_single_survivor(&account).await;
    assert!(rerun_with_crashes(&account, &shell, "recover --yes").await > 25);
    let response = assert_recover_succeeds(&shell, "", "recovered").await;
    assert_eq!(response["etcd_clusters"][0]["continued_from"], json!(["c"]));
    assert_eq!(check_final_state(&account, &plane).await, 1);
    assert!(!was_ever_retagged(&account, &survivor).await);

    let snapshots = account.snapshots().await;
    assert!(simulate_days_of_pruning(&account, TestFunction::named("backup")).await > 0);
    assert_eq!(
        deleted_snapshots(&account, &snapshots).await,
        Vec::<&SimulatedSnapshot>::new()
    );
    let is_survivor_tag = |key: &String| key.ends_with("/survivor");
    assert_eq!(
        snapshots
            .iter()
            .filter(|snapshot| snapshot.tags.keys().any(is_survivor_tag))
            .count(),
        1
    );
}

#[tokio::test]
async fn slow_crash_at_any_write_can_be_undone_before_quorum() {
    let changes = for_each_crash_point(async |write_index| {
        let account = LocalAws::account();
        let (plane, shell, survivor) = setup_single_survivor(&account).await;
        let before = live_volumes(&plane).await;
        account
            .run_until_crash(&shell, "recover --yes", write_index)
            .await;
        let has_started = has_milestone(&account, "intent").await;
        let has_quorum = has_milestone(&account, "recover-quorum").await;
        let output = shell.run("recover --undo --yes").await;
        assert_eq!(
            output.code == 0,
            has_started && !has_quorum,
            "{write_index}: {output:?}"
        );
        if !has_quorum {
            assert_eq!(live_volumes(&plane).await, before, "{write_index}");
        }
        assert!(
            !was_ever_retagged(&account, &survivor).await,
            "{write_index}"
        );
        account.close().await;
        !has_quorum
    });
    assert!(changes.await > 15);
}

/// etcd's startup checks do not read this page, so only a deep inspection finds the damage.
#[tokio::test]
async fn survivor_with_unreadable_database_page_is_rejected() {
    let account = LocalAws::account();
    let (plane, shell, survivor) = setup_single_survivor(&account).await;
    let damaged = DiskFixture::for_member("c").with_corrupt_leaf();
    plane.overwrite(&survivor, &damaged.blocks).await;
    advance_clock(&account, 5).await;
    let response = assert_recover_succeeds(&shell, "", "recovered").await;
    assert_eq!(response["etcd_clusters"][0]["continued_from"], json!([]));
    assert!(is_retired(&account, &survivor).await);
}

#[tokio::test]
async fn unconfirmed_run_leaves_no_snapshot() {
    let account = LocalAws::account();
    let (_plane, shell, _) = setup_single_survivor(&account).await;
    account.clear_calls().await;
    assert_eq!(shell.run("recover --dry-run").await.code, 0);
    assert_eq!(
        shell.run("recover").await.code,
        1,
        "`recover` should fail without a terminal"
    );
    assert!(account.writes().await.is_empty());

    let declined = recover_with_input(&shell, "no").await;
    let text = declined.text();
    let position = |expected: &str| {
        text.find(expected)
            .unwrap_or_else(|| panic!("{expected}: {text}"))
    };
    let order = [
        "takes a temporary snapshot",
        " --at ",
        "member c",
        "type the cluster's name",
    ];
    assert!(order.map(position).is_sorted(), "{text}");
    assert_eq!(account.snapshots().await.len(), 3);
}

#[tokio::test]
async fn suggested_rollback_works_after_interrupted_temp_snapshot() {
    let account = LocalAws::account();
    let (plane, shell, _) = setup_single_survivor(&account).await;
    account.keep_snapshots_pending().await;
    account.clear_calls().await;
    let has_temp_snapshot = wait::until("the temporary snapshot exists", async || {
        account.snapshots().await.len() > 3
    });
    let output = shell
        .run_and_interrupt("recover --yes", has_temp_snapshot)
        .await;
    assert!(
        output
            .text()
            .contains("Only temporary snapshots were created"),
        "{output:?}"
    );

    let rollback_command = output
        .stderr
        .lines()
        .find(|line| line.contains(" --at "))
        .unwrap();
    let command = format!("{rollback_command} --yes");
    let complete_snapshots = async {
        loop {
            account.settle_snapshots().await;
            clock::sleep(std::time::Duration::from_millis(200)).await;
        }
    };
    let output = tokio::select! {
        output = shell.run_shell(&command) => output,
        never = complete_snapshots => never,
    };
    assert_eq!(output.code, 0, "{output:?}");
    assert!(is_restored(&account, &plane, "main").await);
    assert_eq!(check_final_state(&account, &plane).await, 1);
}

#[tokio::test]
async fn total_loss_reports_newer_backup_or_warns_if_denied() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let prefix = format!("{CLUSTER}/backups/etcd/main/");
    let add_backup_after = async |minutes| {
        let time = clock::now() + SignedDuration::from_mins(minutes);
        let name = format!("{}-000001", time.strftime("%FT%TZ"));
        for file in ["etcd.backup.gz", "_etcd_backup.meta"] {
            plane
                .state
                .put(&format!("{prefix}{name}/{file}"), "x")
                .await;
        }
        name
    };
    let newer = add_backup_after(10).await;
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    advance_clock(&account, 20).await;

    let listing = account
        .fail_next("ListObjectsV2")
        .on_param("Prefix", &prefix);
    listing.with_error("AccessDenied", 403).await;
    let output = shell.run("recover --dry-run").await;
    assert!(
        output.code == 0 && output.text().contains("cannot be listed"),
        "{output:?}"
    );

    let response = assert_recover_succeeds(&shell, "", "recovered").await;
    assert_eq!(response["etcd_clusters"][0]["newer_backup"], newer);
    // The stack's `export` function is already configured with this store, so the advice must not
    // ask for `STORE`.
    let function = plane.recover_function().start().await;
    let steps = function.invoke(json!({})).await.unwrap()["advice"].to_string();
    assert!(
        steps.contains(&newer) && !steps.contains("STORE"),
        "{steps}"
    );
    add_backup_after(25).await;
    let store = "--store 's3://state-store/{cluster}/backups/etcd/{etcd_cluster}'";
    let list = format!("etcd-backup export --mode list {store}");
    let listed = shell.run_shell(&list).await;
    assert!(listed.next_command().contains(&newer), "{listed:?}");

    // The export plan finds that backup and reads its dummy content, `x`.
    let finished = shell.run("recover").await;
    let mut lines = finished.stdout.lines().map(str::trim);
    let plan = lines.find(|line| line.starts_with("etcd-backup export"));
    let planned = shell.run_shell(plan.unwrap()).await;
    assert!(
        planned.code != 2 && planned.text().contains(&newer),
        "{planned:?}"
    );
}
