//! Tests that the current binary finishes a member replacement that an earlier release began,
//! without a second blank volume or a second new node.

use scenarios::control_plane::{ControlPlane, Joining};
use scenarios::executions::SimulatedExecution;

use super::executions::run_to_completion;
use super::*;
use crate::recover::function::{SHORT_STEP_TIMEOUT, assert_finished, invoke_expecting};
use crate::recover::replacement::{fail_volume, plan_replacement};
use crate::recover::{assert_recover_succeeds, check_final_state_per_group};

async fn start_members(account: &LocalAccount) -> ControlPlane<'_> {
    let kops = scenarios::KopsCluster::builder(CLUSTER).etcd(["main"]);
    let plane = kops.create(account).await.start().await;
    // A recording cannot hold the disk of a member that has joined, so the member has to wait.
    plane.enable_member_replacement(Joining::AfterRemoval).await;
    plane
}

/// Runs the execution until it has called `action`, and no further.
async fn step_until_call(
    account: &LocalAccount,
    execution: &mut SimulatedExecution<'_>,
    function: &RunningFunction,
    action: &str,
) {
    account.clear_calls().await;
    // The delayed response makes a step end right after this change.
    account
        .on_next(action)
        .delay_response(SHORT_STEP_TIMEOUT)
        .await;
    while account.calls(action).await.is_empty() {
        assert_eq!(execution.step(function, SHORT_STEP_TIMEOUT).await, None);
    }
}

/// Records the replacement of member `b`, whose volume has failed: the `apply` event and the `then`
/// event after each change, each with the control-plane state at that time.
pub(super) async fn record() {
    let account = LocalAws::account();
    let plane = start_members(&account).await;
    let shell = plane.cli();
    shell.run_json("backup").await;
    fail_volume(&account, &plane).await;
    let function = plane.recover_function().start().await;
    let state =
        async |event: &Value| json!({"event": event, "control_plane": plane.dump_state().await});

    let apply = plan_replacement(&function).await;
    let mut recorded = json!({"failed_volume": plane.kops.volume("main", "b")});
    recorded["planned"] = state(&apply).await;
    invoke_expecting(&function, &apply, "started").await;
    let mut execution = account.wait_for_execution().await;
    for (phase, action) in [
        ("retired", "DeleteTags"),
        ("created", "CreateVolume"),
        ("terminated", "TerminateInstances"),
    ] {
        step_until_call(&account, &mut execution, &function, action).await;
        recorded[phase] = state(&execution.event).await;
    }
    cases::add("replacements", [recorded]);
}

async fn load_phase<'a>(
    account: &'a LocalAccount,
    recorded: &ReleasedCase,
    phase: &str,
) -> ControlPlane<'a> {
    let plane = start_members(account).await;
    let state = &recorded[phase]["control_plane"];
    plane.load_state(state).await;
    // A recording omits volume states, blank disks and the members' behavior.
    let failed_volume = recorded.text("failed_volume");
    account.change_volumes(failed_volume).state("error").await;
    for request in state["client_tokens"].as_array().unwrap() {
        if is_blank_request(request) {
            plane.wipe(request["volume"].as_str().unwrap()).await;
        }
    }
    plane.enable_member_replacement(Joining::Automatic).await;
    plane
}

fn is_blank_request(request: &Value) -> bool {
    request["token"].as_str().unwrap().starts_with("blank-")
}

/// Returns the client token and parameters of the call that created the blank volume.
fn blank_request(state: &Value) -> (&Value, &Value) {
    let requests = state["client_tokens"].as_array().unwrap();
    let request = requests.iter().find(|request| is_blank_request(request));
    let request = request.expect("the state should have a request for a blank volume");
    (&request["token"], &request["params"])
}

/// Returns a retired volume's tags, without the time of its retirement.
fn retired_tags(state: &Value, id: &str) -> Value {
    let volumes = state["account"]["volumes"].as_array().unwrap();
    let volume = volumes.iter().find(|volume| volume["id"] == id).unwrap();
    let mut tags = volume["tags"].clone();
    tags["etcd-backup/retired-at"] = Value::Null;
    tags
}

async fn assert_replaced_once(
    account: &LocalAccount,
    plane: &ControlPlane<'_>,
    recorded: &ReleasedCase,
) {
    assert_eq!(check_final_state_per_group(account, plane).await, [0, 1, 0]);
    assert_eq!(account.volumes().await.len(), MEMBERS.len() + 1);

    let current = plane.dump_state().await;
    let released = &recorded["created"]["control_plane"];
    // The release's volume may exist without being listed yet. EC2 returns it only for the same
    // token and parameters (EC2 User Guide, "Ensuring Idempotency").
    assert_eq!(blank_request(&current), blank_request(released));
    // Only these tags show that a replacement has retired the volume, rather than a restore.
    let id = recorded.text("failed_volume");
    assert_eq!(retired_tags(&current, id), retired_tags(released, id));
}

#[tokio::test]
async fn recorded_events_finish_replacement() {
    for recorded in cases("replacements") {
        for phase in ["planned", "created", "terminated"] {
            let account = LocalAws::account();
            let plane = load_phase(&account, &recorded, phase).await;
            let function = plane.recover_function().start().await;
            let mut event = recorded[phase]["event"].clone();
            if phase == "planned" {
                invoke_expecting(&function, &event, "started").await;
                event = account.wait_for_execution().await.event;
            }

            let end = run_to_completion(&function, event).await;

            assert_finished(&end, "recovered", false);
            assert_replaced_once(&account, &plane, &recorded).await;
            account.close().await;
        }
    }
}

#[tokio::test]
async fn new_plan_finishes_abandoned_replacement() {
    for recorded in cases("replacements") {
        let account = LocalAws::account();
        let plane = load_phase(&account, &recorded, "retired").await;

        assert_recover_succeeds(&plane.cli(), "--replace-member b", "recovered").await;

        assert_replaced_once(&account, &plane, &recorded).await;
    }
}
