//! Table-driven tests of the next action for a given observed state and record.

use super::super::{FailedLaunch, GroupLifecycle, InstanceState, RecoveryRequest};
use super::operator::{rollback_request, undo_request};
use super::simulation::{RecoverySimulation, ZoneFault, zone};
use crate::model::ec2::ids::InstanceId;
use crate::model::ec2::tags;
use crate::model::ec2::volume::VolumeState;
use crate::model::recovery::record::GroupSize;

/// Runs the request and returns its mutating actions in order.
fn collect_changes(sim: &mut RecoverySimulation, request: &RecoveryRequest) -> Vec<String> {
    let mut run = sim.start_run(request);
    run.finish(sim);
    let is_change = |action: &String| {
        !["wait", "read", "probe", "delete", "done"]
            .iter()
            .any(|prefix| action.starts_with(prefix))
    };
    run.log.into_iter().filter(is_change).collect()
}

#[test]
fn rollback_records_milestones_before_their_calls() {
    let expected = [
        "make main/a, make main/b, make main/c",
        "record volumes",
        "record recover-down",
        "set a to 0, set b to 0, set c to 0",
        "terminate i-a1, terminate i-b1, terminate i-c1",
        "record recover-cut",
        "save tags of vol-old-main-a, save tags of vol-old-main-b, save tags of vol-old-main-c",
        "untag vol-old-main-a, untag vol-old-main-b, untag vol-old-main-c",
        "tag vol-new-main-b, tag vol-new-main-c",
        "untag vol-new-main-b, untag vol-new-main-c",
        "record recover-started",
        "set a to 1, set b to 1, set c to 1",
        "record recover-quorum",
        "tag vol-new-main-a",
        "untag vol-new-main-a",
        "record recover-proven",
        "record recover-ended",
    ];
    assert_eq!(
        collect_changes(
            &mut RecoverySimulation::with_three_members(),
            &rollback_request()
        ),
        expected
    );
}

#[test]
fn undo_retires_new_volumes_before_retagging_old() {
    let mut sim = RecoverySimulation::with_three_members();
    sim.recover(&rollback_request());
    let expected = [
        "record undo",
        "record undo-down",
        "set a to 0, set b to 0, set c to 0",
        "terminate i-a2, terminate i-b2, terminate i-c2",
        "record undo-cut",
        "save tags of vol-new-main-a, save tags of vol-new-main-b, save tags of vol-new-main-c",
        "untag vol-new-main-a, untag vol-new-main-b, untag vol-new-main-c",
        "tag vol-old-main-a, tag vol-old-main-b, tag vol-old-main-c",
        "untag vol-old-main-a, untag vol-old-main-b, untag vol-old-main-c",
        "record undo-started",
        "set a to 1, set b to 1, set c to 1",
        "record undo-quorum",
        "record undo-proven",
        "record undo-ended",
    ];
    assert_eq!(collect_changes(&mut sim, &undo_request()), expected);
}

#[test]
fn retired_survivor_is_snapshotted_first() {
    let mut sim = RecoverySimulation::with_three_members();
    sim.lose_volumes("main", &["b", "c"]);
    assert_eq!(
        collect_changes(&mut sim, &RecoveryRequest::default())[0],
        "snapshot vol-old-main-a"
    );
}

/// A test case: run until the action `after`, apply `change`, and expect the next action to start
/// with `then`.
struct ActionCase {
    description: &'static str,
    after: &'static str,
    change: fn(&mut RecoverySimulation),
    expected: &'static str,
}

fn assert_next_actions(
    cases: &[ActionCase],
    start: impl Fn() -> RecoverySimulation,
    request: &RecoveryRequest,
) {
    let start = start();
    for ActionCase {
        description,
        after,
        change,
        expected,
    } in cases
    {
        let mut sim = start.clone();
        let mut run = sim.run_until(request, after);
        // The first decision in a phase starts its timer.
        run.next_action(&sim);
        change(&mut sim);
        let action = run.describe_next_action(&mut sim);
        assert!(action.starts_with(expected), "{description}: {action}");
    }
}

fn node(id: &str) -> InstanceId {
    InstanceId::parse(id).unwrap()
}

/// Simulates `kops update cluster` restoring the minimum size of group b.
fn scale_up_group_b(sim: &mut RecoverySimulation) {
    sim.group("b").size = GroupSize { min: 1, desired: 1 };
}

fn queue_store_command(sim: &mut RecoverySimulation) {
    sim.store("main")
        .control
        .commands
        .push("control/x/_command.json".to_owned());
}

#[test]
fn nodes_keep_running_until_preparation_succeeds() {
    let cases = [
        ActionCase {
            description: "a volume is not ready",
            after: "record volumes",
            change: |_| {},
            expected: "wait: EC2 is creating",
        },
        ActionCase {
            description: "all volumes are ready",
            after: "record volumes",
            change: |sim| sim.advance_minutes(1),
            expected: "record recover-down",
        },
        ActionCase {
            description: "a volume is never created",
            after: "record volumes",
            change: |sim| {
                sim.inject_fault(ZoneFault::VolumeCreationHangs, "b");
                sim.advance_minutes(21);
            },
            expected: "stop: after 20 minutes, EC2 is creating vol-new-main-b in eu-central-1b",
        },
        ActionCase {
            description: "a volume has failed",
            after: "record volumes",
            change: |sim| sim.volume("vol-new-main-b").state = VolumeState::Error,
            expected: "stop: member b of main",
        },
        ActionCase {
            description: "EC2's listing lags",
            after: "record volumes",
            change: |sim| drop(sim.aws.volumes.pop()),
            expected: "wait: EC2 does not list all new volumes yet",
        },
        ActionCase {
            description: "a zone has gone down",
            after: "record volumes",
            change: |sim| {
                sim.advance_minutes(1);
                sim.fail_zone("a");
            },
            expected: "stop: eu-central-1a may be down",
        },
        ActionCase {
            description: "a command has appeared in the store",
            after: "record volumes",
            change: |sim| {
                sim.advance_minutes(1);
                queue_store_command(sim);
            },
            expected: "stop: an etcd-manager command is pending",
        },
        ActionCase {
            description: "somebody has attached a new volume",
            after: "record volumes",
            change: |sim| {
                sim.volume("vol-new-main-a")
                    .attached_to
                    .push(node("i-other"));
            },
            expected: "stop: someone else has attached vol-new-main-a to i-other",
        },
        ActionCase {
            description: "an old volume is on another instance",
            after: "record volumes",
            change: |sim| {
                sim.advance_minutes(1);
                sim.volume("vol-old-main-a").attached_to = vec![node("i-other")];
            },
            expected: "stop: vol-old-main-a is attached to i-other",
        },
        ActionCase {
            description: "the snapshot with the record is deleted",
            after: "record volumes",
            change: |sim| {
                sim.aws.snapshots.clear();
                sim.advance_minutes(2);
            },
            expected: "stop: the recovery record is gone",
        },
    ];
    assert_next_actions(
        &cases,
        RecoverySimulation::with_three_members,
        &rollback_request(),
    );
}

#[test]
fn cutover_waits_until_old_nodes_terminate() {
    let cases = [
        ActionCase {
            description: "the nodes shut down",
            after: "terminate",
            change: |_| {},
            expected: "wait: i-a1 in eu-central-1a is",
        },
        ActionCase {
            description: "all nodes have terminated",
            after: "terminate",
            change: |sim| sim.advance_minutes(1),
            expected: "record recover-cut",
        },
        ActionCase {
            description: "one node never terminates",
            after: "terminate",
            change: |sim| {
                sim.inject_fault(ZoneFault::TerminationHangs, "c");
                sim.advance_minutes(21);
            },
            expected: "stop: after 20 minutes, i-c1 in eu-central-1c is shutting down",
        },
        ActionCase {
            description: "a volume is still attached",
            after: "terminate",
            change: |sim| {
                sim.inject_fault(ZoneFault::DetachHangs, "b");
                sim.advance_minutes(1);
            },
            expected: "wait: vol-old-main-b in eu-central-1b is being detached",
        },
        ActionCase {
            description: "a group has launched a node that EC2 does not list",
            after: "terminate",
            change: |sim| {
                sim.advance_minutes(1);
                let member = &mut sim.group("a").members[0];
                (member.id, member.lifecycle) = (node("i-a2"), GroupLifecycle::InService);
            },
            expected: "wait: EC2 does not list i-a2 yet",
        },
        ActionCase {
            description: "EC2 no longer lists a node that was terminated on standby",
            after: "terminate",
            change: |sim| {
                sim.advance_minutes(1);
                let member = &mut sim.group("a").members[0];
                (member.id, member.lifecycle) = (node("i-long-ago"), GroupLifecycle::Standby);
            },
            expected: "record recover-cut",
        },
        ActionCase {
            description: "a termination would delete a volume",
            after: "set a to 0",
            change: |sim| {
                let volume = sim.volume("vol-old-main-a").id.clone();
                sim.aws.nodes[0]
                    .delete_on_termination
                    .insert(volume, "/dev/xvdu".to_owned());
            },
            expected: "stop: terminating i-a1 would delete vol-old-main-a",
        },
        ActionCase {
            description: "kops runs before the cutover",
            after: "terminate",
            change: scale_up_group_b,
            expected: "set b to 0",
        },
        ActionCase {
            description: "kops runs during the cutover",
            after: "save tags",
            change: scale_up_group_b,
            expected: "set b to 0",
        },
    ];
    assert_next_actions(
        &cases,
        RecoverySimulation::with_three_members,
        &rollback_request(),
    );
}

#[test]
fn second_stage_awaits_leader_without_stopping_nodes() {
    let cases = [
        ActionCase {
            description: "a command has appeared in the store",
            after: "untag vol-new",
            change: queue_store_command,
            expected: "stop: an etcd-manager command is pending",
        },
        ActionCase {
            description: "kops runs after the cutover",
            after: "untag vol-new",
            change: scale_up_group_b,
            expected: "record recover-started",
        },
        ActionCase {
            description: "Terraform has tagged an old volume again",
            after: "set a to 1",
            change: |sim| {
                sim.volume("vol-old-main-a")
                    .tags
                    .insert(tags::CLUSTER.to_owned(), "k8s.example.com".to_owned());
            },
            expected: "untag vol-old-main-a",
        },
        ActionCase {
            description: "the nodes boot",
            after: "set a to 1",
            change: |_| {},
            expected: "wait: i-b2 has not attached vol-new-main-b",
        },
        ActionCase {
            description: "a launch fails",
            after: "record recover-started",
            change: |sim| {
                sim.inject_fault(ZoneFault::LaunchFails, "b");
                for member in ["a", "b", "c"] {
                    sim.group(member).size = GroupSize { min: 1, desired: 1 };
                }
                sim.advance_minutes(1);
            },
            expected: "wait: b.masters.k8s.example.com cannot launch a node: We currently do not have",
        },
        ActionCase {
            description: "a launch failed long before the recovery",
            after: "set a to 1",
            change: |sim| {
                let at = "2026-11-01T00:00:00Z".parse().unwrap();
                sim.group("b").failed_launch = Some(FailedLaunch {
                    at,
                    reason: "No capacity".to_owned(),
                });
            },
            expected: "wait: i-b2 has not attached",
        },
        ActionCase {
            description: "the nodes have attached the first stage",
            after: "set a to 1",
            change: |sim| sim.advance_minutes(3),
            expected: "probe vol-new-main-b, probe vol-new-main-c",
        },
        ActionCase {
            description: "the first temporary snapshots predate the election",
            after: "probe vol-new",
            change: |sim| sim.advance_seconds(5),
            expected: "wait: member b of main has not seen a leader",
        },
    ];
    assert_next_actions(
        &cases,
        RecoverySimulation::with_three_members,
        &rollback_request(),
    );
}

#[test]
fn undo_checks_old_volumes_before_stopping_nodes() {
    let recovered = || {
        let mut sim = RecoverySimulation::with_three_members();
        sim.recover(&rollback_request());
        sim
    };
    let cases = [
        ActionCase {
            description: "the temporary snapshots are pending",
            after: "probe vol-old",
            change: |_| {},
            expected: "wait: EBS is copying",
        },
        ActionCase {
            description: "the temporary snapshots have etcd data",
            after: "probe vol-old",
            change: |sim| sim.advance_minutes(1),
            expected: "record undo",
        },
        ActionCase {
            description: "two temporary snapshots are corrupt",
            after: "probe vol-old",
            change: |sim| {
                sim.advance_minutes(1);
                for snapshot in sim.aws.snapshots.iter().rev().take(2) {
                    sim.snapshot_contents.get_mut(&snapshot.id).unwrap().verdict =
                        crate::model::raft::verdict::Verdict::Corrupt;
                }
            },
            expected: "stop: too few of the old volumes of main have an etcd that could start",
        },
        ActionCase {
            description: "a node that ran restored data has not terminated",
            after: "terminate",
            change: |sim| {
                sim.advance_minutes(1);
                let node = sim
                    .aws
                    .nodes
                    .iter_mut()
                    .rfind(|node| node.zone == zone("c"))
                    .unwrap();
                node.state = InstanceState::ShuttingDown;
            },
            expected: "wait: i-c2 in eu-central-1c is shutting down",
        },
    ];
    assert_next_actions(&cases, recovered, &undo_request());
}

#[test]
fn concurrent_undo_stops_recovery() {
    let mut sim = RecoverySimulation::with_three_members();
    let mut run = sim.run_until(&rollback_request(), "record volumes");
    sim.run_until(&undo_request(), "record undo");
    assert_eq!(
        run.describe_next_action(&mut sim),
        "stop: someone has started to undo this recovery"
    );
}
