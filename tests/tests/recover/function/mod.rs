//! Tests of the `recover` Lambda function. The sibling modules test the recovery itself, through
//! the CLI.

mod apply;
mod invoke;
mod plans;
mod steps;

use std::time::Duration;

use scenarios::RunningFunction;
use scenarios::executions::{STEP_TIMEOUT, SimulatedExecution};

use super::survivors::setup_single_survivor;
use super::*;

/// A step timeout so short that every wait spans several steps.
pub(crate) const SHORT_STEP_TIMEOUT: Duration = Duration::from_secs(4);

/// Invokes the function with `event`, asserts that it reports `outcome`, and returns the response.
pub(crate) async fn invoke_expecting(
    function: &RunningFunction,
    event: &Value,
    outcome: &str,
) -> Value {
    let response = function
        .invoke_with_timeout(STEP_TIMEOUT, event.clone())
        .await
        .unwrap();
    assert_eq!(response["outcome"], outcome, "{response:#}");
    response
}

/// Plans a recovery and returns its `apply` event.
pub(crate) async fn plan_recovery(function: &RunningFunction, event: Value) -> Value {
    invoke_expecting(function, &event, "planned").await["apply"].take()
}

/// Plans and applies a recovery, and returns the execution that this starts.
pub(crate) async fn start_execution<'a>(
    account: &'a LocalAccount,
    function: &RunningFunction,
    event: Value,
) -> SimulatedExecution<'a> {
    let response =
        invoke_expecting(function, &plan_recovery(function, event).await, "started").await;
    let execution = account.wait_for_execution().await;
    assert_eq!(response["execution"]["arn"], execution.arn);
    execution
}

pub(crate) async fn step_until_terminated(
    account: &LocalAccount,
    execution: &mut SimulatedExecution<'_>,
    function: &RunningFunction,
) {
    let steps = async {
        while account.calls("TerminateInstances").await.is_empty() {
            assert_eq!(execution.step(function, SHORT_STEP_TIMEOUT).await, None);
        }
    };
    wait::with_timeout("a node is terminated", steps).await;
}

#[track_caller]
pub(crate) fn assert_finished(response: &Value, outcome: &str, has_failed: bool) {
    assert!(
        response["outcome"] == outcome && response["failed"] == has_failed,
        "{response:#}"
    );
}

/// Invokes the function, expects a refusal, and returns the type of the first one.
async fn refusal_type(function: &RunningFunction, event: &Value) -> Value {
    invoke_expecting(function, event, "refused").await["refusals"][0]["type"].take()
}

/// Returns the event suggested by the last advice step in `response`.
pub(super) fn last_suggested_event(response: &Value) -> Value {
    let step = response["advice"].as_array().unwrap().last().unwrap();
    step["what"].as_array().unwrap().last().unwrap()["do"]["recover"].clone()
}

pub(crate) async fn write_actions(account: &LocalAccount) -> Vec<String> {
    account
        .writes()
        .await
        .into_iter()
        .map(|call| call.action)
        .collect()
}
