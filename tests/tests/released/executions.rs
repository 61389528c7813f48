//! A stack can be updated between a `recover` plan and its `apply`, or between two steps of an
//! execution. The current function must then accept the state that an older release encoded in the
//! event.

use futures::{StreamExt, stream};
use scenarios::executions::STEP_TIMEOUT;

use super::recoveries::start_control_plane;
use super::*;
use crate::recover::function::{
    SHORT_STEP_TIMEOUT, assert_finished, invoke_expecting, plan_recovery, step_until_terminated,
};
use crate::recover::{check_final_state_per_group, is_restored};

/// Records the events of a rollback and of a survivor rebuild.
pub(super) async fn record() {
    let rollback = record_events(&[], json!({"replace": true})).await;
    let loss = record_events(&["a", "b"], json!({})).await;
    cases::add("executions", [rollback, loss]);
}

/// Records the `apply` event, the execution input and a `then` event, each with the control-plane
/// state at that time.
async fn record_events(lost: &[&str], request: Value) -> Value {
    let account = LocalAws::account();
    let plane = start_control_plane(&account).await;
    let shell = plane.cli();
    shell.run_json("backup").await;
    plane.destroy_volumes("main", lost).await;
    let survivor = if lost.is_empty() {
        None
    } else {
        plane.live_volume("main", "c").await
    };
    // This node blocks the execution, so every recording captures the same phase. The node stops
    // immediately when the recording is loaded.
    let never_stops = json!({"shutdown_seconds": 36_000});
    plane.change_groups("master-c", never_stops).await;
    let function = plane.recover_function().start().await;
    let state =
        async |event: &Value| json!({"event": event, "control_plane": plane.dump_state().await});

    let event = plan_recovery(&function, request).await;
    let apply = state(&event).await;
    invoke_expecting(&function, &event, "started").await;
    let mut execution = account.wait_for_execution().await;
    let input = state(&execution.event).await;
    step_until_terminated(&account, &mut execution, &function).await;
    // Run one more step, which only waits, before recording the state. The previous step may have
    // been canceled in the middle of a call.
    assert_eq!(
        execution.step(&function, SHORT_STEP_TIMEOUT * 2).await,
        None
    );
    let then = state(&execution.event).await;
    json!({"apply": apply, "input": input, "then": then, "survivor": survivor})
}

/// Sends each `then` event as the state machine does, and returns the final response.
pub(super) async fn run_to_completion(function: &RunningFunction, mut event: Value) -> Value {
    for _ in 0..5 {
        let mut response = function
            .invoke_with_timeout(STEP_TIMEOUT, event)
            .await
            .unwrap();
        if response["outcome"] != "running" {
            return response;
        }
        event = response["then"].take();
    }
    panic!("the execution should end: {event}");
}

#[tokio::test]
async fn slow_recorded_apply_and_execution_events_run_to_completion() {
    for recorded in cases("executions") {
        let resume = async |phase: &str| {
            let account = LocalAws::account();
            let plane = start_control_plane(&account).await;
            plane.load_state(&recorded[phase]["control_plane"]).await;
            let function = plane.recover_function().start().await;
            let mut event = recorded[phase]["event"].clone();
            if phase == "apply" {
                invoke_expecting(&function, &event, "started").await;
                event = account.wait_for_execution().await.event;
            }

            assert_finished(
                &run_to_completion(&function, event).await,
                "recovered",
                false,
            );
            match recorded["survivor"].as_str() {
                Some(volume) => assert_eq!(plane.live_volume("main", "c").await.unwrap(), volume),
                None => assert!(is_restored(&account, &plane, "main").await),
            }
            assert_eq!(check_final_state_per_group(&account, &plane).await, [1; 3]);
            account.close().await;
        };
        let phases = stream::iter(["apply", "input", "then"]);
        phases.for_each_concurrent(None, resume).await;
    }
}
