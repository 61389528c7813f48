//! Tests that the current binary can finish or undo a recovery that an earlier release left
//! unfinished in any phase.

use std::collections::BTreeSet;

use futures::{StreamExt, stream};
use scenarios::cli::TestShell;
use scenarios::control_plane::ControlPlane;
use scenarios::{DiskFixture, KopsCluster};

use super::*;
use crate::recover::{
    assert_recover_succeeds, check_final_state_per_group, complete_lifecycle_hooks, is_restored,
    live_volumes,
};

/// Starts a control plane on the disks that the recordings refer to. Their ext4 journals are dirty,
/// like those of real survivors.
pub(super) async fn start_control_plane(account: &LocalAccount) -> ControlPlane<'_> {
    KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(account)
        .await
        .start_with_disks(|member| DiskFixture::load(&format!("member-{member}")))
        .await
}

/// Records the state that the CLI leaves when killed in each phase of a rollback, of its undo,
/// and of a recovery from volume loss.
pub(super) async fn record() {
    let account = LocalAws::account();
    let plane = start_control_plane(&account).await;
    let shell = plane.cli();
    shell.run_json("backup").await;
    let old_volumes = live_volumes(&plane).await;
    let rollback = kill_in_each_phase(&account, &plane, &shell, "recover --replace --yes").await;
    let undo = kill_in_each_phase(&account, &plane, &shell, "recover --undo --yes").await;

    let account = LocalAws::account();
    let plane = start_control_plane(&account).await;
    let shell = plane.cli();
    account.set_clock_lag(60).await;
    shell.run_json("backup").await;
    account.set_clock_lag(0).await;
    plane.destroy_volumes("main", &["b", "c"]).await;
    let loss = kill_in_each_phase(&account, &plane, &shell, "recover --yes").await;
    cases::add(
        "roll-backs",
        [json!({"states": rollback, "old_volumes": old_volumes})],
    );
    cases::add(
        "undos",
        [json!({"states": undo, "old_volumes": old_volumes})],
    );
    cases::add("losses", [json!({"states": loss})]);
}

/// Kills the command after each of its changes. Returns the state in the middle of each phase.
async fn kill_in_each_phase(
    account: &LocalAccount,
    plane: &ControlPlane<'_>,
    shell: &TestShell,
    command: &str,
) -> Vec<Value> {
    let mut states = Vec::new();
    while account.run_until_crash(shell, command, 1).await {
        assert!(
            states.len() < 200,
            "`{command}` should finish within 200 runs"
        );
        let recording = plane.dump_state().await;
        states
            .push(json!({"record": recovery_record_parts(&recording), "control_plane": recording}));
    }
    let phases = states.chunk_by(|state, next| state["record"] == next["record"]);
    phases.map(|phase| phase[phase.len() / 2].clone()).collect()
}

/// Returns the names of the recovery record's parts, such as `intent` and `recover-down`. Each
/// phase starts by adding one.
fn recovery_record_parts(recording: &Value) -> BTreeSet<String> {
    let snapshots = recording["account"]["snapshots"].as_array().unwrap();
    let keys = snapshots
        .iter()
        .flat_map(|snapshot| snapshot["tags"].as_object().unwrap().keys());
    let parts = keys.filter_map(|key| key.strip_prefix("etcd-backup/recovery/")?.split('/').nth(1));
    parts.map(str::to_owned).collect()
}

/// Loads each recorded state of `series` and runs `check` on it. `check` also receives the volumes
/// from before the rollback.
async fn for_each_recorded_state(
    series: &str,
    check: impl AsyncFn(&LocalAccount, &ControlPlane<'_>, &Value),
) {
    for recorded in cases(series) {
        let states = recorded.list("states");
        assert!(
            states.len() >= 7,
            "{}: {series} should have at least 7 recorded states",
            recorded.version
        );
        let check_state = async |state: &Value| {
            let account = LocalAws::account();
            let plane = start_control_plane(&account).await;
            plane.load_state(&state["control_plane"]).await;
            check(&account, &plane, &recorded["old_volumes"]).await;
            check_final_state_per_group(&account, &plane).await;
            account.close().await;
        };
        stream::iter(states)
            .for_each_concurrent(3, check_state)
            .await;
    }
}

#[tokio::test]
async fn slow_rollback_resumes_after_crash_at_any_phase() {
    for_each_recorded_state("roll-backs", async |account, plane, _| {
        assert_recover_succeeds(&plane.cli(), "--replace", "recovered").await;
        assert!(is_restored(account, plane, "main").await);
    })
    .await;
}

#[tokio::test]
async fn slow_loss_recovery_resumes_after_crash_at_any_phase() {
    for_each_recorded_state("losses", async |account, plane, _| {
        assert_recover_succeeds(&plane.cli(), "", "recovered").await;
        assert!(is_restored(account, plane, "main").await);
    })
    .await;
}

#[tokio::test]
async fn slow_undo_succeeds_after_crash_at_any_phase() {
    for series in ["roll-backs", "undos"] {
        for_each_recorded_state(series, async |_, plane, old_volumes| {
            let output = plane.cli().run("recover --undo --yes").await;
            assert_eq!(
                (output.code, &json!(live_volumes(plane).await)),
                (0, old_volumes),
                "{output:?}"
            );
            complete_lifecycle_hooks(plane).await;
        })
        .await;
    }
}
