//! Table-driven tests of the proposal for a given observed state, set of records and request.

use super::super::{LaunchCapability, ProposalOutcome, RecoveryRequest};
use super::operator::{rollback_request, undo_request};
use super::simulation::RecoverySimulation;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::raft::verdict::Verdict;

/// Describes a proposal by its change to each etcd cluster, or by its first refusal.
fn describe_proposal(proposed: &ProposalOutcome) -> String {
    match proposed {
        ProposalOutcome::Ready(proposal) => {
            let response = &proposal.response;
            let mut description = format!(
                "{} {}",
                if response.began.is_some() {
                    "go on with"
                } else {
                    "begin"
                },
                response.way
            );
            for report in &response.etcd_clusters {
                let point = report
                    .recovery_point
                    .map(|point| point.strftime(" to %H:%M").to_string());
                description = format!(
                    "{description}, {} {}{}",
                    report.change,
                    report.etcd_cluster,
                    point.unwrap_or_default()
                );
            }
            description
        }
        ProposalOutcome::Refused(refusals) => {
            format!("{}: {}", refusals[0].kind, refusals[0].message.as_str())
        }
        ProposalOutcome::AlreadyFinished(_) => "report".to_owned(),
        ProposalOutcome::NeedsReads(_) => "read".to_owned(),
    }
}

/// A test case: apply `change` to a running cluster, and expect the proposal for `request` to start
/// with `then`.
struct ProposalCase {
    description: &'static str,
    change: fn(&mut RecoverySimulation),
    request: RecoveryRequest,
    expected: &'static str,
}

fn assert_proposals(cases: &[ProposalCase]) {
    let start = RecoverySimulation::new(&["a", "b", "c"], &["events", "main"]);
    for ProposalCase {
        description,
        change,
        request,
        expected,
    } in cases
    {
        let mut sim = start.clone();
        change(&mut sim);
        let proposed = describe_proposal(&sim.propose(request));
        assert!(proposed.starts_with(expected), "{description}: {proposed}");
    }
}

fn rollback_to(time: &str) -> RecoveryRequest {
    RecoveryRequest {
        at: Some(format!("2026-11-23T{time}:00Z").parse().unwrap()),
        ..rollback_request()
    }
}

#[test]
fn default_request_restores_only_lost_quorums() {
    assert_proposals(&[
        ProposalCase {
            description: "nothing is lost",
            change: |_| {},
            request: RecoveryRequest::default(),
            expected: "NothingLost: k8s.example.com has all volumes of events, main",
        },
        ProposalCase {
            description: "one member is lost",
            change: |sim| sim.lose_volumes("main", &["a"]),
            request: RecoveryRequest::default(),
            expected: "NothingLost: main of k8s.example.com has lost only a",
        },
        ProposalCase {
            description: "two members are lost",
            change: |sim| sim.lose_volumes("events", &["a", "b"]),
            request: RecoveryRequest::default(),
            expected: "begin recover, restore events to 02:00, restart main",
        },
        ProposalCase {
            description: "two volumes have only lost their tags",
            change: |sim| {
                sim.volume("vol-old-main-a").tags.clear();
                sim.volume("vol-old-main-b").tags.clear();
            },
            request: RecoveryRequest::default(),
            expected: "NothingLost: only the tags are missing from vol-old-main-a",
        },
        ProposalCase {
            description: "a rollback",
            change: |_| {},
            request: rollback_request(),
            expected: "begin recover, roll-back main to 02:00, restart events",
        },
        ProposalCase {
            description: "an unknown etcd cluster",
            change: |_| {},
            request: RecoveryRequest {
                etcd_clusters: [EtcdCluster::parse("cilium").unwrap()].into(),
                ..rollback_request()
            },
            expected: "NoSuchRecoveryPoint: k8s.example.com has only the etcd clusters events, main",
        },
    ]);
}

#[test]
fn selects_newest_intact_point_before_requested_time() {
    assert_proposals(&[
        ProposalCase {
            description: "no time is specified",
            change: RecoverySimulation::back_up,
            request: rollback_request(),
            expected: "begin recover, roll-back main to 02:30",
        },
        ProposalCase {
            description: "a time between two points",
            change: RecoverySimulation::back_up,
            request: rollback_to("02:29"),
            expected: "begin recover, roll-back main to 02:00",
        },
        ProposalCase {
            description: "a time before all points",
            change: |_| {},
            request: rollback_to("01:59"),
            expected: "NoSuchRecoveryPoint: main of k8s.example.com has no complete recovery point up to",
        },
        ProposalCase {
            description: "a member of the newest point is corrupt",
            change: |sim| {
                sim.back_up();
                sim.content("snap-main-b-02:30").verdict = Verdict::Corrupt;
            },
            request: rollback_request(),
            expected: "begin recover, roll-back main to 02:00",
        },
    ]);
}

#[test]
fn unusable_groups_or_stores_cause_refusal() {
    assert_proposals(&[
        ProposalCase {
            description: "a group launches nothing",
            change: |sim| sim.group("b").suspended = ["Launch".to_owned()].into(),
            request: rollback_request(),
            expected: "NodesNotReplaceable: b.masters.k8s.example.com would not replace instances",
        },
        ProposalCase {
            description: "a launch template is gone",
            change: |sim| {
                sim.aws.launches.insert(
                    "b.masters.k8s.example.com".to_owned(),
                    LaunchCapability::TemplateMissing,
                );
            },
            request: rollback_request(),
            expected: "NodesNotReplaceable: b.masters.k8s.example.com cannot launch an instance",
        },
        ProposalCase {
            description: "the store of an etcd cluster that only restarts lacks its marker",
            change: |sim| sim.store("events").control.has_created_marker = false,
            request: rollback_request(),
            expected: "StoreNotEtcdManagers: s3://state/k8s.example.com/backups/etcd/events lacks",
        },
        ProposalCase {
            description: "the spec has an older etcd than the point",
            change: |sim| sim.write_spec("main", "3.4.13"),
            request: rollback_request(),
            expected: "StoreNotEtcdManagers: the spec in s3://state/k8s.example.com/backups/etcd/main \
                   specifies etcd 3.4.13",
        },
        ProposalCase {
            description: "the store's location is unknown",
            change: |sim| sim.aws.stores.clear(),
            request: RecoveryRequest {
                lacks_store: true,
                ..rollback_request()
            },
            expected: "StoreNotEtcdManagers: cannot check etcd-manager's store",
        },
    ]);
}

#[test]
fn record_takes_precedence_over_volume_state() {
    let killed: fn(&mut RecoverySimulation) =
        |sim| drop(sim.run_until(&rollback_request(), "untag vol-old"));
    let finished: fn(&mut RecoverySimulation) = |sim| drop(sim.recover(&rollback_request()));
    assert_proposals(&[
        ProposalCase {
            description: "no record",
            change: |_| {},
            request: undo_request(),
            expected: "NothingToUndo",
        },
        ProposalCase {
            description: "a killed rollback, whose retired volumes look lost",
            change: killed,
            request: RecoveryRequest::default(),
            expected: "go on with recover, roll-back main to 02:00",
        },
        ProposalCase {
            description: "an undo of a killed rollback",
            change: killed,
            request: undo_request(),
            expected: "begin undo, roll-back main",
        },
        ProposalCase {
            description: "a different time during a rollback",
            change: killed,
            request: rollback_to("01:00"),
            expected: "RestoreInProgress",
        },
        ProposalCase {
            description: "the same command after the recovery finished",
            change: finished,
            request: rollback_request(),
            expected: "report",
        },
        ProposalCase {
            description: "a different command after the recovery finished",
            change: finished,
            request: rollback_to("02:00"),
            expected: "AlreadyApplied",
        },
        ProposalCase {
            description: "a rollback with --again",
            change: finished,
            request: RecoveryRequest {
                again: true,
                ..rollback_to("02:00")
            },
            expected: "begin recover, roll-back main to 02:00",
        },
        ProposalCase {
            description: "a recovery during an undo",
            change: |sim| {
                sim.recover(&rollback_request());
                sim.run_until(&undo_request(), "record undo-down");
            },
            request: rollback_request(),
            expected: "RestoreInProgress",
        },
        ProposalCase {
            description: "an undo without the old volumes",
            change: |sim| {
                sim.recover(&rollback_request());
                sim.lose_volumes("main", &["a", "b"]);
            },
            request: undo_request(),
            expected: "NothingToUndo: too few of the old volumes of main",
        },
    ]);
}
