//! Recoveries in which an AWS operation or etcd hangs indefinitely.

use etcd_backup_contract::advice::{Part, Remedy};
use proptest::prelude::*;

use super::super::{Outcome, RecoveryRequest, Response};
use super::operator::{rollback_request, undo_request};
use super::simulation::{RecoverySimulation, SimulatedLatencies, ZoneFault};
use crate::model::ec2::ids::{EtcdCluster, InstanceId};
use crate::model::recovery::record::GroupSize;

const OLD_VOLUMES_B_AND_C: [&str; 2] = ["vol-old-main-b", "vol-old-main-c"];

/// Joins all messages and next steps of a response into one string.
pub(super) fn response_text(response: &Response) -> String {
    let stopped = response
        .stopped
        .iter()
        .chain(response.refusals.iter().map(|refusal| &refusal.message));
    let messages = stopped.chain(response.warnings.iter().map(|warning| &warning.message));
    messages
        .map(|text| text.as_str().to_owned())
        .chain(response.next_steps.to_strings())
        .collect::<Vec<_>>()
        .join(" | ")
}

fn unconfirmed_members(response: &Response) -> Vec<String> {
    response.etcd_clusters[0].unproven.clone().unwrap()
}

#[test]
fn abort_before_cutover_restores_group_sizes() {
    for fault in [ZoneFault::TerminationHangs, ZoneFault::DetachHangs] {
        let mut sim = RecoverySimulation::with_three_members();
        sim.inject_fault(fault, "a");
        let response = sim.recover(&rollback_request());
        assert_eq!(
            (response.outcome, sim.sizes()),
            (Outcome::Stopped, vec![1, 1, 1]),
            "{fault:?}"
        );
        assert!(
            response_text(&response).contains("The recovery was withdrawn"),
            "{}",
            response_text(&response)
        );
        sim.advance_minutes(5);
        assert_eq!(sim.active_volumes("main"), OLD_VOLUMES_B_AND_C);
        assert!(sim.volume("vol-new-main-b").is_retired());

        sim.faults.clear();
        assert_eq!(
            sim.recover(&rollback_request()).outcome,
            Outcome::Recovered,
            "{fault:?}: the next recovery should succeed"
        );
    }
}

#[test]
fn only_requested_undo_scales_up_empty_group() {
    let mut initial = RecoverySimulation::with_three_members();
    initial.group("c").size = GroupSize::default();
    initial.advance_minutes(10);
    initial.inject_fault(ZoneFault::TerminationHangs, "a");

    let mut sim = initial.clone();
    let response = sim.recover(&rollback_request());
    assert_eq!(sim.sizes(), [1, 1, 0]);
    assert!(
        response_text(&response).contains("had size 0 before, and stay at 0: c.masters"),
        "{}",
        response_text(&response)
    );

    let mut sim = initial;
    sim.run_until(&rollback_request(), "terminate");
    sim.recover(&undo_request());
    assert_eq!(sim.sizes(), [1, 1, 1]);
}

#[test]
fn abort_leaves_nodes_down_if_restart_unsafe() {
    let queue_command: fn(&mut RecoverySimulation) = |sim| {
        sim.store("events")
            .control
            .commands
            .push("x/_command.json".to_owned());
    };
    let tag_new_volume: fn(&mut RecoverySimulation) = |sim| {
        let tags = sim.volume("vol-old-main-b").tags.clone();
        sim.volume("vol-new-main-b").tags.extend(tags);
    };
    for (change, reason) in [
        (queue_command, "an etcd-manager command is pending"),
        (
            tag_new_volume,
            "someone has switched a member to its new volume",
        ),
        (
            |sim| sim.lose_volumes("main", &["b", "c"]),
            "too few members of main have their old volumes",
        ),
        (
            |sim| sim.lose_volumes("events", &["b", "c"]),
            "too few members of events have their old volumes",
        ),
    ] {
        let mut sim = RecoverySimulation::new(&["a", "b", "c"], &["events", "main"]);
        sim.inject_fault(ZoneFault::TerminationHangs, "a");
        let mut run = sim.run_until(&rollback_request(), "terminate");
        change(&mut sim);
        let response = run.finish(&mut sim);
        assert_eq!(sim.sizes(), [0, 0, 0], "{reason}");
        assert!(
            response_text(&response).contains(&format!("nodes stay down, because {reason}")),
            "{}",
            response_text(&response)
        );
        assert!(
            response_text(&response).contains("--undo"),
            "{}",
            response_text(&response)
        );
    }
}

#[test]
fn undo_before_cutover_does_not_wait() {
    for lost in [&[][..], &["b", "c"]] {
        let mut sim = RecoverySimulation::with_three_members();
        sim.lose_volumes("main", lost);
        sim.inject_fault(ZoneFault::TerminationHangs, "a");
        sim.latencies.snapshot = 3600;
        sim.run_until(&rollback_request(), "terminate");
        let started = sim.now;
        let response = sim.recover(&undo_request());
        assert_eq!(
            (response.outcome, sim.sizes()),
            (Outcome::Withdrawn, vec![1, 1, 1]),
            "{}",
            response_text(&response)
        );
        assert!(sim.now.duration_since(started).as_secs() < 15);
    }
}

#[test]
fn undo_termination_timeout_restarts_other_nodes() {
    let mut sim = RecoverySimulation::with_three_members();
    sim.recover(&rollback_request());
    sim.inject_fault(ZoneFault::TerminationHangs, "a");
    assert_eq!(sim.recover(&undo_request()).outcome, Outcome::Stopped);
    sim.advance_minutes(5);
    assert_eq!(
        sim.active_volumes("main"),
        ["vol-new-main-b", "vol-new-main-c"]
    );

    let mut second_try = sim.start_run(&undo_request());
    assert_eq!(second_try.finish(&mut sim).outcome, Outcome::Stopped);
    assert!(
        !second_try
            .log
            .iter()
            .any(|action| action.starts_with("set ")),
        "{:?}",
        second_try.log
    );

    sim.faults.clear();
    assert_eq!(sim.recover(&undo_request()).outcome, Outcome::Undone);
    assert_eq!(
        sim.active_volumes("main"),
        ["vol-old-main-a", "vol-old-main-b", "vol-old-main-c"]
    );
}

#[test]
fn undo_finishes_without_failed_member() {
    for fault in [
        ZoneFault::LaunchFails,
        ZoneFault::SnapshotHangs,
        ZoneFault::EtcdFailsToStart,
    ] {
        let mut sim = RecoverySimulation::with_three_members();
        sim.inject_fault(fault, "c");
        assert_eq!(
            sim.recover(&rollback_request()).outcome,
            Outcome::Stopped,
            "{fault:?}"
        );
        let response = sim.recover(&undo_request());
        assert_eq!(
            response.outcome,
            Outcome::Undone,
            "{fault:?}: {}",
            response_text(&response)
        );
        assert_eq!(unconfirmed_members(&response), ["c"], "{fault:?}");
    }
}

#[test]
fn delayed_termination_leaves_other_nodes_running() {
    let mut sim = RecoverySimulation::with_three_members();
    sim.inject_fault(ZoneFault::TerminationHangs, "a");
    sim.shut_down(&InstanceId::parse("i-a1").unwrap());
    let mut run = sim.start_run(&rollback_request());
    let response = run.finish(&mut sim);
    assert!(
        !run.log
            .iter()
            .any(|action| action.contains(" to 0") || action.starts_with("terminate")),
        "{:?}",
        run.log
    );
    assert_eq!(sim.active_volumes("main"), OLD_VOLUMES_B_AND_C);
    let force = "may damage vol-old-main-a, which an undo would need: `aws ec2 \
                 terminate-instances --instance-ids i-a1 --force`";
    assert!(
        response_text(&response).contains(force),
        "{}",
        response_text(&response)
    );
}

/// AWS does not guarantee how long a snapshot takes. A slow one must neither hide a failed etcd nor
/// be reported as one.
#[test]
fn delayed_snapshots_do_not_misreport_etcd_health() {
    let with_earlier_point = |snapshot| {
        let mut sim = RecoverySimulation::with_three_members();
        sim.back_up();
        sim.latencies.snapshot = snapshot;
        sim
    };
    for seconds in [20, 300] {
        let mut sim = with_earlier_point(seconds);
        assert_eq!(
            sim.recover(&rollback_request()).outcome,
            Outcome::Recovered,
            "{seconds} s"
        );

        let mut sim = with_earlier_point(seconds);
        sim.inject_fault(ZoneFault::EtcdFailsToStart, "c");
        let output = response_text(&sim.recover(&rollback_request()));
        assert!(
            output.contains("member b of main has not seen a leader") && output.contains("--again"),
            "{seconds} s: {output}"
        );
        assert!(
            sim.temp_snapshots_created <= 50,
            "{seconds} s: {} temporary snapshots are too many for two members",
            sim.temp_snapshots_created
        );
    }
    // The first snapshots predate the election, and the second ones do not complete in time.
    let mut sim = with_earlier_point(720);
    let output = response_text(&sim.recover(&rollback_request()));
    assert!(
        output.contains("EBS is copying temporary snapshot") && !output.contains("--again"),
        "{output}"
    );
    // The recovery needs two more runs to finish, one for each stage.
    sim.recover(&rollback_request());
    assert_eq!(sim.recover(&rollback_request()).outcome, Outcome::Recovered);
}

#[test]
fn suspended_load_balancer_registration_is_refused() {
    let mut sim = RecoverySimulation::with_three_members();
    sim.group("b")
        .suspended
        .insert("AddToLoadBalancer".to_owned());
    let output = response_text(&sim.recover(&rollback_request()));
    assert!(
        output.contains("not register nodes with the API load balancer")
            && output.contains("--scaling-processes AddToLoadBalancer`"),
        "{output}"
    );
}

#[test]
fn stuck_undo_between_stages_warns_about_quorum() {
    let stuck_after = |action: &str, fault: ZoneFault| {
        let mut sim = RecoverySimulation::with_three_members();
        sim.run_until(&rollback_request(), action);
        sim.advance_minutes(3);
        sim.inject_fault(fault, "c");
        let output = response_text(&sim.recover(&undo_request()));
        sim.advance_minutes(15);
        (output, sim.active_volumes("main").join(" "))
    };
    let (output, served) = stuck_after("set a to 1", ZoneFault::TerminationHangs);
    assert!(
        output.contains("may not have quorum until you continue") && output.contains("--force"),
        "{output}"
    );
    assert_eq!(served, "vol-new-main-b");
    assert_eq!(
        stuck_after("record recover-quorum", ZoneFault::TerminationHangs).1,
        "vol-new-main-a vol-new-main-b"
    );
    assert_eq!(
        stuck_after("set a to 1", ZoneFault::DetachHangs).1,
        "vol-old-main-a vol-old-main-b vol-old-main-c"
    );
}

#[test]
fn undo_starts_nodes_despite_stuck_snapshots() {
    for last in [
        "record recover-cut",
        "untag vol-old-main-a",
        "record recover-started",
    ] {
        let mut sim = RecoverySimulation::with_three_members();
        sim.run_until(&rollback_request(), last);
        sim.latencies.snapshot = 7200;
        sim.recover(&undo_request());
        assert_eq!(
            sim.active_volumes("main"),
            ["vol-old-main-a", "vol-old-main-b", "vol-old-main-c"],
            "{last}"
        );
    }
}

#[test]
fn aborted_undo_restarts_groups_started_by_recovery() {
    let mut sim = RecoverySimulation::new(&["a", "b", "c", "d", "e"], &["main"]);
    sim.stop_all_nodes();
    sim.run_until(&rollback_request(), "set a to 1");
    sim.advance_minutes(3);
    sim.inject_fault(ZoneFault::TerminationHangs, "a");
    assert_eq!(sim.recover(&undo_request()).outcome, Outcome::Stopped);
    sim.advance_minutes(10);
    assert!(sim.has_quorum("main"), "{:?}", sim.sizes());
}

#[test]
fn aborted_undo_keeps_nodes_down_on_spec_mismatch() {
    let mut sim = RecoverySimulation::with_three_members();
    sim.recover(&rollback_request());
    sim.inject_fault(ZoneFault::TerminationHangs, "a");
    let mut run = sim.run_until(&undo_request(), "terminate");
    sim.write_spec("main", "3.4.13");
    let output = response_text(&run.finish(&mut sim));
    assert!(
        output.contains("nodes stay down, because the spec in"),
        "{output}"
    );
    assert_eq!(sim.sizes(), [0, 0, 0]);
}

#[test]
fn run_racing_with_undo_restores_group_sizes() {
    let mut sim = RecoverySimulation::with_three_members();
    let mut slow = sim.run_until(&rollback_request(), "terminate");
    assert_eq!(sim.recover(&undo_request()).outcome, Outcome::Withdrawn);
    // Simulate the slow run stopping the nodes again, because its listing showed the restored group
    // sizes but not yet the undo in the record.
    sim.stop_all_nodes();
    assert_eq!(slow.finish(&mut sim).outcome, Outcome::Stopped);
    assert_eq!(sim.sizes(), [1, 1, 1]);
}

/// A randomly generated recovery with one injected hang.
#[derive(Debug, Clone)]
struct HangScenario {
    members: &'static [&'static str],
    etcd_clusters: &'static [&'static str],
    roll_back_all: bool,
    latencies: SimulatedLatencies,
    fault: ZoneFault,
    /// The member whose zone has the fault, or `None` for all zones.
    zone: Option<prop::sample::Index>,
    /// The number of recovery actions before the fault starts. If the recovery has fewer, the fault
    /// starts before the undo.
    starts_after: usize,
    /// Whether the run is killed when the fault starts.
    is_killed: bool,
}

const MEMBER_SETS: &[&[&str]] = &[
    &["a"],
    &["a", "b", "c"],
    &["a", "b", "c"],
    &["a", "b", "c", "d", "e"],
];
const ETCD_CLUSTERS: &[&[&str]] = &[&["main"], &["events", "main"]];

fn hang_scenarios() -> impl Strategy<Value = HangScenario> {
    let members = prop::sample::select(MEMBER_SETS);
    let etcd_clusters = prop::sample::select(ETCD_CLUSTERS);
    let latencies = (0..60_i64, 0..200_i64, 20..200_i64, 0..40_i64, 0..300_i64);
    let latencies =
        latencies.prop_map(
            |(volume, shutdown, boot, etcd, snapshot)| SimulatedLatencies {
                volume,
                shutdown,
                boot,
                etcd,
                snapshot,
            },
        );
    let faults = [
        ZoneFault::TerminationHangs,
        ZoneFault::LaunchFails,
        ZoneFault::VolumeCreationHangs,
        ZoneFault::DetachHangs,
        ZoneFault::SnapshotHangs,
    ];
    let zone = prop::option::weighted(0.8, any::<prop::sample::Index>());
    let starts_after = prop_oneof![Just(0), 0..40_usize, Just(usize::MAX)];
    (
        members,
        etcd_clusters,
        any::<bool>(),
        latencies,
        prop::sample::select(faults.to_vec()),
        zone,
        starts_after,
        any::<bool>(),
    )
        .prop_map(
            |(
                members,
                etcd_clusters,
                roll_back_all,
                latencies,
                fault,
                zone,
                starts_after,
                is_killed,
            )| HangScenario {
                members,
                etcd_clusters,
                roll_back_all,
                latencies,
                fault,
                zone,
                starts_after,
                is_killed,
            },
        )
}

impl HangScenario {
    fn request(&self) -> RecoveryRequest {
        let all = self
            .etcd_clusters
            .iter()
            .map(|name| EtcdCluster::parse(name).unwrap());
        if self.roll_back_all {
            RecoveryRequest {
                etcd_clusters: all.collect(),
                ..rollback_request()
            }
        } else {
            rollback_request()
        }
    }

    fn affected_zones(&self) -> Vec<&'static str> {
        self.zone.map_or_else(
            || self.members.to_vec(),
            |zone| vec![*zone.get(self.members)],
        )
    }

    /// Returns whether a quorum is still possible. A member cannot run if its zone launches no
    /// node, or its old node keeps the volume. `log` lists the recovery's actions.
    fn allows_quorum(&self, log: &[String]) -> bool {
        let has_reached = |milestone: &str| log.contains(&format!("record recover-{milestone}"));
        // The first stage has just enough members for a quorum. While one of its nodes may still be
        // running with an unknown log, neither the old members nor the second-stage members may
        // start.
        if self.fault == ZoneFault::TerminationHangs
            && has_reached("started")
            && !has_reached("quorum")
        {
            return false;
        }
        let disables_members = matches!(
            self.fault,
            ZoneFault::TerminationHangs | ZoneFault::LaunchFails | ZoneFault::DetachHangs
        );
        !disables_members || self.affected_zones().len() * 2 < self.members.len()
    }
}

fn suggests_command(response: &Response) -> bool {
    let mut parts = response
        .next_steps
        .iter()
        .flat_map(|step| step.what.parts());
    parts.any(|part| matches!(part, Part::Do(Remedy::Recover(_) | Remedy::Again(_))))
}

proptest! {
    /// The simulation also panics if old and restored members ever run together, or if a run never
    /// finishes.
    #[test]
    fn undo_restores_quorum_despite_any_hang(scenario in hang_scenarios()) {
        let mut sim = RecoverySimulation::new(scenario.members, scenario.etcd_clusters);
        sim.latencies = scenario.latencies;
        let mut run = sim.start_run(&scenario.request());
        run.run_steps(&mut sim, scenario.starts_after);
        for zone in scenario.affected_zones() {
            sim.inject_fault(scenario.fault, zone);
        }

        if !scenario.is_killed {
            let response = run.finish(&mut sim);
            let has_advice = response.outcome == Outcome::Stopped && suggests_command(&response);
            prop_assert!(response.outcome == Outcome::Recovered || has_advice, "{}", response_text(&response));
        }
        let undone = sim.recover(&undo_request());
        prop_assert!(undone.outcome != Outcome::Stopped || suggests_command(&undone), "{}", response_text(&undone));

        sim.advance_minutes(15);
        for etcd in scenario.etcd_clusters {
            prop_assert!(sim.has_quorum(etcd) || !scenario.allows_quorum(&run.log), "{etcd}: {} after {:#?}", response_text(&undone), run.log);
        }
    }
}
