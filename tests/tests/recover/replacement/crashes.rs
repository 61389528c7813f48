//! Replacements in which processes crash, or AWS's responses are lost.

use super::*;
use crate::recover::function::write_actions;

/// The calls that retire the failed volume, create the blank one and replace the node.
const CHANGES: [&str; 4] = [
    "CreateTags",
    "DeleteTags",
    "CreateVolume",
    "TerminateInstances",
];

/// Sends `event` to one process after another, and crashes each after its first change. A crash
/// after a read would leave the same state. Returns the actions of those changes.
///
/// The crashes end with the first deleted snapshot, because the next process may take it again.
async fn crash_until_cleanup(
    account: &LocalAccount,
    plane: &ControlPlane<'_>,
    event: &Value,
) -> Vec<String> {
    let mut actions = Vec::new();
    for _ in 0..50 {
        account.clear_calls().await;
        let function = plane.recover_function().start().await;
        let response = function.invoke_until_crash(account, event.clone()).await;
        assert_eq!(response, None, "{actions:?}");
        actions.extend(write_actions(account).await);
        if actions.iter().any(|action| action == "DeleteSnapshot") {
            return actions;
        }
    }
    panic!("the replacement should finish: {actions:?}");
}

#[tokio::test]
async fn slow_replacement_survives_crash_at_each_change() {
    let account = LocalAws::account();
    let (plane, _) = start_replaceable_cluster(&account, Joining::Automatic).await;
    fail_volume(&account, &plane).await;
    let function = plane.recover_function().start().await;

    crash_until_cleanup(&account, &plane, &replace_event()).await;
    let apply = plan_replacement(&function).await;
    let crashing = plane.recover_function().start().await;
    assert_eq!(
        crashing.invoke_until_crash(&account, apply.clone()).await,
        None
    );
    invoke_expecting(&function, &apply, "started").await;
    let mut execution = account.wait_for_execution().await;
    let mut actions = crash_until_cleanup(&account, &plane, &execution.event).await;
    // Step Functions also repeats a step whose response was lost.
    invoke_expecting(&function, &execution.event, "recovered").await;
    let end = execution.finish(&function, STEP_TIMEOUT).await;

    assert_finished(&end, "recovered", false);
    actions.retain(|action| !action.ends_with("Snapshot"));
    assert_eq!(actions, CHANGES);
    assert_eq!(account.executions().await.len(), 1);
    assert!(is_retired(&account, plane.kops.volume("main", "b")).await);
    assert_replaced(&account, &plane, &["main"]).await;
}

#[tokio::test]
async fn slow_replacement_finishes_under_faults_that_lose_each_response() {
    let account = LocalAws::account();
    let (plane, shell) = start_replaceable_cluster(&account, Joining::Automatic).await;
    fail_volume(&account, &plane).await;
    account
        .on_next("CreateVolume")
        .delay_visibility(Duration::from_secs(20))
        .await;
    for action in CHANGES
        .into_iter()
        .chain(["CreateSnapshot", "DeleteSnapshot"])
    {
        // Unlike `always`, a count spares the dry runs.
        account
            .on_next(action)
            .drop_response()
            .times(u32::MAX)
            .await;
    }

    assert_recover_succeeds(&shell, REPLACE_FLAG, "recovered").await;

    assert_replaced(&account, &plane, &["main"]).await;
}
