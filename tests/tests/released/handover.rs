//! A released binary (0.7 or later) starts an operation, and the current binary finishes or undoes
//! it. It must also leave alone an operation that it does not know. `make test-released` runs these
//! tests.

use scenarios::control_plane::{ControlPlane, Joining};
use scenarios::executions::{STEP_TIMEOUT, SimulatedExecution};

use super::record::plan_rollback;
use super::recoveries::start_control_plane;
use super::replacements::step_until_call;
use super::restores::volumes_by_member;
use super::*;
use crate::recover::function::{
    SHORT_STEP_TIMEOUT, assert_finished, invoke_expecting, plan_recovery, step_until_terminated,
    write_actions,
};
use crate::recover::replacement::{
    assert_replaced, fail_volume, start_replaceable_cluster, start_replacement,
};
use crate::recover::survivors::{released_function, released_program};
use crate::recover::{check_final_state_per_group, is_restored, live_volumes};

/// An account whose latest recovery point must be restored in two stages.
async fn two_stage_account() -> LocalAccount {
    load_account(&first_case("0.4", "saved")).await
}

/// Runs the first stage with the released function, and returns its response.
async fn run_first_stage(account: &LocalAccount) -> Value {
    let released = released_function("restore").account(account).start().await;
    let response = released
        .invoke(plan_rollback(&released).await)
        .await
        .unwrap();
    assert!(response["then"].is_object(), "{response:#}");
    response
}

async fn start_released_recover(plane: &ControlPlane<'_>) -> RunningFunction {
    plane
        .recover_function()
        .with_binary(released_program())
        .start()
        .await
}

/// Undoes the last recovery with the current function, and returns the final response.
async fn undo(account: &LocalAccount, plane: &ControlPlane<'_>) -> Value {
    let function = plane.recover_function().start().await;
    let event = plan_recovery(&function, json!({"cluster": CLUSTER, "undo": true})).await;
    invoke_expecting(&function, &event, "started").await;
    account
        .wait_for_execution()
        .await
        .finish(&function, STEP_TIMEOUT)
        .await
}

/// Runs a recovery with the released function until it has terminated a node.
async fn running_execution<'a>(
    account: &'a LocalAccount,
    plane: &ControlPlane<'_>,
    lost: &[&str],
) -> SimulatedExecution<'a> {
    plane
        .cli()
        .with_binary(released_program())
        .run_json("backup")
        .await;
    plane.destroy_volumes("main", lost).await;
    // Slow down one node's shutdown, or the recovery would finish in its first step.
    plane
        .change_groups("master-c", json!({"shutdown_seconds": 60}))
        .await;
    let released = start_released_recover(plane).await;
    let event = plan_recovery(&released, json!({"replace": lost.is_empty()})).await;
    invoke_expecting(&released, &event, "started").await;
    let mut execution = account.wait_for_execution().await;
    step_until_terminated(account, &mut execution, &released).await;
    execution
}

#[tokio::test]
#[ignore = "needs a released program"]
async fn finishes_restore_started_by_older_release() {
    let account = two_stage_account().await;
    let mut then = run_first_stage(&account).await["then"].take();
    then["allow_unattached"] = json!(true);

    let result = start_restore(&account).await.invoke(then).await.unwrap();

    assert!(is_accepted(&result), "{result:#}");
    for volumes in volumes_by_member(&account.volumes().await) {
        assert!(matches!(volumes[..], [only] if only.snapshot.is_some()));
    }
}

#[tokio::test]
#[ignore = "needs a released program"]
async fn undoes_restore_started_by_older_release() {
    let account = two_stage_account().await;
    let before = account.volumes().await;
    let undo = run_first_stage(&account).await["undo"].take();
    assert_ne!(
        volumes_by_member(&account.volumes().await),
        volumes_by_member(&before)
    );

    start_restore(&account).await.invoke(undo).await.unwrap();

    assert_eq!(
        volumes_by_member(&account.volumes().await),
        volumes_by_member(&before)
    );
}

#[tokio::test]
#[ignore = "needs a released program"]
async fn finishes_running_execution_from_then_event() {
    for lost in [&[][..], &["a", "b"], &MEMBERS] {
        let account = LocalAws::account();
        let plane = start_control_plane(&account).await;
        let volume_of_c = plane.live_volume("main", "c").await;
        let mut execution = running_execution(&account, &plane, lost).await;

        let function = plane.recover_function().start().await;
        let end = execution.finish(&function, STEP_TIMEOUT).await;

        assert_finished(&end, "recovered", false);
        if lost == ["a", "b"] {
            assert_eq!(plane.live_volume("main", "c").await, volume_of_c);
        } else {
            assert!(is_restored(&account, &plane, "main").await);
        }
        assert_eq!(check_final_state_per_group(&account, &plane).await, [1; 3]);
    }
}

#[tokio::test]
#[ignore = "needs a released program"]
async fn withdraws_recovery_aborted_before_cutover() {
    for lost in [&[][..], &["a", "b"]] {
        let account = LocalAws::account();
        let plane = start_control_plane(&account).await;
        running_execution(&account, &plane, lost)
            .await
            .abort()
            .await;
        let before = live_volumes(&plane).await;

        assert_finished(&undo(&account, &plane).await, "withdrawn", false);
        assert_eq!(live_volumes(&plane).await, before);
    }
}

#[tokio::test]
#[ignore = "needs a released program"]
async fn undoes_rollback_finished_by_older_release() {
    let account = LocalAws::account();
    let plane = start_control_plane(&account).await;
    let before = live_volumes(&plane).await;
    let mut execution = running_execution(&account, &plane, &[]).await;
    execution
        .finish(&start_released_recover(&plane).await, STEP_TIMEOUT)
        .await;
    assert!(is_restored(&account, &plane, "main").await);

    assert_finished(&undo(&account, &plane).await, "undone", false);
    assert_eq!(live_volumes(&plane).await, before);
    assert_eq!(check_final_state_per_group(&account, &plane).await, [2; 3]);
}

/// Each phase's title, and a call made during that phase: its action and a text in its parameters.
const PHASES: [[&str; 3]; 6] = [
    ["Create the new volumes", "CreateVolume", ""],
    ["Stop the control-plane nodes", "TerminateInstances", ""],
    ["Switch the members' volumes", "DeleteTags", ""],
    ["Start new nodes", "CreateSnapshot", "etcd-backup/probe"],
    ["Let the other members join", "CreateTags", "recover-proven"],
    ["Delete temporary snapshots", "DeleteSnapshot", ""],
];

/// A rebuild from survivors can only be undone during these phases.
const PHASES_BEFORE_QUORUM: usize = 4;

/// Runs a recovery with the released function until a step ends in the given phase.
async fn execution_in_phase<'a>(
    account: &'a LocalAccount,
    plane: &ControlPlane<'_>,
    lost: &[&str],
    [title, action, text]: [&str; 3],
) -> SimulatedExecution<'a> {
    plane
        .cli()
        .with_binary(released_program())
        .run_json("backup")
        .await;
    plane.destroy_volumes("main", lost).await;
    let released = start_released_recover(plane).await;
    let event = plan_recovery(&released, json!({"replace": lost.is_empty()})).await;
    invoke_expecting(&released, &event, "started").await;
    let mut execution = account.wait_for_execution().await;
    // The first step only writes the recovery record.
    assert_eq!(execution.step(&released, STEP_TIMEOUT).await, None);

    // The delayed response makes a step reach its deadline during the phase.
    account
        .on_next(action)
        .body_contains(text)
        .delay_response(SHORT_STEP_TIMEOUT)
        .await;
    loop {
        let response = released
            .invoke_with_timeout(SHORT_STEP_TIMEOUT, execution.event.clone())
            .await
            .unwrap();
        assert_eq!(response["outcome"], "running", "{title}: {response:#}");
        execution.event = response["then"].clone();
        if response["phase"].as_str().unwrap().starts_with(title) {
            return execution;
        }
    }
}

#[tokio::test]
#[ignore = "needs a released program"]
async fn recovery_resumes_from_each_phase() {
    for lost in [&[][..], &["a", "b"]] {
        for phase in PHASES {
            let account = LocalAws::account();
            let plane = start_control_plane(&account).await;
            let old_volume = plane.live_volume("main", "c").await;
            let mut execution = execution_in_phase(&account, &plane, lost, phase).await;

            let function = plane.recover_function().start().await;
            let response = execution.finish(&function, STEP_TIMEOUT).await;

            assert_finished(&response, "recovered", false);
            if lost.is_empty() {
                assert!(is_restored(&account, &plane, "main").await, "{phase:?}");
            } else {
                assert_eq!(
                    plane.live_volume("main", "c").await,
                    old_volume,
                    "{phase:?}"
                );
            }
            assert_eq!(check_final_state_per_group(&account, &plane).await, [1; 3]);
        }
    }
}

#[tokio::test]
#[ignore = "needs a released program"]
async fn recovery_is_undone_from_each_phase() {
    for (lost, phases) in [
        (&[][..], &PHASES[..]),
        (&["a", "b"], &PHASES[..PHASES_BEFORE_QUORUM]),
    ] {
        for &phase in phases {
            let account = LocalAws::account();
            let plane = start_control_plane(&account).await;
            let mut old_volumes = live_volumes(&plane).await;
            old_volumes[..lost.len()].fill(None);
            let execution = execution_in_phase(&account, &plane, lost, phase).await;
            execution.abort().await;

            let response = undo(&account, &plane).await;

            assert_eq!(response["failed"], false, "{phase:?}: {response:#}");
            assert_eq!(live_volumes(&plane).await, old_volumes, "{phase:?}");
        }
    }
}

/// Asserts that the released binary changes no volume or node, and deletes none of these snapshots.
async fn assert_release_leaves_replacement_alone(
    account: &LocalAccount,
    plane: &ControlPlane<'_>,
    step: &Value,
) {
    let (volumes, groups) = (account.volumes().await, plane.groups().await.groups);
    let snapshots = account.snapshots().await;
    account.clear_calls().await;

    let shell = plane.cli().with_binary(released_program());
    for command in ["status", "recover --yes", "recover --undo --yes"] {
        let output = shell.run(command).await;
        assert!(output.code <= 1, "{command}: {output:?}");
    }
    let response = start_released_recover(plane)
        .await
        .invoke(step.clone())
        .await;
    assert_eq!(write_actions(account).await, [""; 0], "{response:?}");

    let backup = released_function("backup")
        .account(account)
        .env("RETENTION", "keep-last=1");
    if let Err(error) = backup.start().await.invoke(json!({"prune": true})).await {
        assert_eq!(error.error_type, "BackupIncomplete", "{error:?}");
    }
    for snapshot in snapshots {
        assert!(
            account.snapshot(&snapshot.id).await.is_some(),
            "{snapshot:?}"
        );
    }
    assert_eq!(account.volumes().await, volumes);
    assert_eq!(plane.groups().await.groups, groups);
}

#[tokio::test]
#[ignore = "needs a released program"]
async fn replacement_finishes_after_older_release_begins_or_meets_it() {
    let account = LocalAws::account();
    let (plane, _) = start_replaceable_cluster(&account, Joining::AfterRemoval).await;
    fail_volume(&account, &plane).await;
    let function = plane.recover_function().start().await;
    let released = plane.cli().with_binary(released_program());
    let can_replace = released
        .run("recover --help")
        .await
        .stdout
        .contains("--replace-member");
    let mut execution;
    if can_replace {
        let older = start_released_recover(&plane).await;
        // The current function has to find the volume by its client token.
        account
            .on_next("CreateVolume")
            .delay_visibility(std::time::Duration::from_secs(30))
            .await;
        execution = start_replacement(&account, &older).await;
        account.clear_calls().await;
        while account.calls("CreateVolume").await.is_empty() {
            assert_eq!(execution.step(&older, SHORT_STEP_TIMEOUT).await, None);
        }
    } else {
        execution = start_replacement(&account, &function).await;
        for action in [
            "CreateTags",
            "DeleteTags",
            "CreateVolume",
            "TerminateInstances",
        ] {
            step_until_call(&account, &mut execution, &function, action).await;
            assert_release_leaves_replacement_alone(&account, &plane, &execution.event).await;
        }
    }

    plane.remove_member("main", "b").await;
    assert_finished(
        &execution.finish(&function, STEP_TIMEOUT).await,
        "recovered",
        false,
    );
    assert_replaced(&account, &plane, &["main"]).await;
}
