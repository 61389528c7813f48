//! Repairs of etcd clusters that share nodes. The simulation fails if any step makes `main` lose
//! quorum.

use etcd_backup_contract::advice::{Precondition, Span, Step, Steps, Text};
use etcd_backup_contract::point::Verdict;

use super::*;
use crate::model::ec2::status_checks::VolumeFault;
use crate::model::ec2::volume::VolumeState;
use crate::model::fixtures::etcd_cluster;
use crate::recover::tests::simulation::CLUSTER;
use crate::restore;

/// Creates a cluster with faults in `main` and `events`, both visible in a verified recovery point.
fn with_faults(
    size: usize,
    main: (MemberFault, &[&str]),
    events: (MemberFault, &[&str]),
) -> ClusterLifecycle {
    let mut lifecycle = ClusterLifecycle::with_members(size, MAIN_AND_EVENTS);
    for (etcd, (fault, members)) in [("main", main), ("events", events)] {
        for member in members {
            lifecycle.inject_fault(fault, etcd, member);
        }
    }
    lifecycle.settle();
    lifecycle.create_verified_point().unwrap();
    lifecycle
}

fn join_steps(steps: &Steps) -> Text {
    Text::from_steps(steps.iter().map(Step::full_text))
}

/// Lists, in order, each node that the advice stops and the word `save` for each database backup.
pub(super) fn stops_and_saves(advice: &Text) -> Vec<String> {
    let relevant = |part: &Part| {
        let Part::Run(command) = part else {
            return None;
        };
        match command.arguments.get(1)?.as_str() {
            "terminate-instances" | "reboot-instances" => Some(command.arguments[3].clone()),
            "save" => Some("save".to_owned()),
            _ => None,
        }
    };
    advice.parts().filter_map(relevant).collect()
}

fn waits_between_nodes(advice: &Text) -> bool {
    advice
        .spans()
        .contains(&Span::Precondition(Precondition::PreviousNodeIsBack))
}

impl ClusterLifecycle {
    fn disable_io(&mut self, etcd: &str, member: &str) {
        let volume = self.member_volume(etcd, member).unwrap();
        self.sim
            .aws
            .status_checks
            .volumes
            .insert(volume, VolumeFault::IoDisabled);
    }

    pub(super) fn status_advice(&self) -> Text {
        Text::from_steps(
            self.status()
                .etcd_clusters
                .iter()
                .map(|cluster| join_steps(&cluster.next_steps)),
        )
    }

    pub(super) fn recover_advice(&mut self) -> Text {
        self.sim
            .recover(&RecoveryRequest::default())
            .refusals
            .remove(0)
            .message
    }
}

#[test]
fn slow_main_is_repaired_first_if_outage_unavoidable() {
    for fault in [MemberFault::VolumeLost, MemberFault::DatabaseDamaged] {
        let mut lifecycle = with_faults(3, (fault, &["b"]), (MemberFault::VolumeLost, &["a"]));
        assert_eq!(lifecycle.most_urgent().etcd_cluster, "main");
        let plan = lifecycle
            .plan(etcd_cluster(CLUSTER, "events").event(Mode::Plan))
            .unwrap();
        for advice in [
            lifecycle.status_advice(),
            lifecycle.recover_advice(),
            join_steps(&plan.next_steps()),
        ] {
            assert_eq!(stops_and_saves(&advice), ["i-b1"]);
            assert!(advice.contains("events to be unavailable"), "{advice:?}");
        }
        lifecycle.assert_recovers();
    }
}

#[test]
fn slow_events_is_repaired_first_to_keep_both_quorums() {
    let mut lifecycle = with_faults(
        5,
        (MemberFault::VolumeLost, &["c"]),
        (MemberFault::VolumeLost, &["a", "b"]),
    );
    assert_eq!(
        stops_and_saves(&lifecycle.status_advice()),
        ["i-a1", "i-b1"]
    );
    assert!(waits_between_nodes(&lifecycle.status_advice()));
    lifecycle.assert_recovers();
}

#[test]
fn slow_health_check_protects_main_from_undetected_fault() {
    let mut lifecycle = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    lifecycle.inject_fault(MemberFault::VolumeLost, "events", "a");
    lifecycle.fail_members(MemberFault::DatabaseDamaged, &["b"]);
    assert_eq!(lifecycle.most_urgent().etcd_cluster, "events");
    lifecycle.assert_recovers();
}

#[test]
fn slow_reboot_for_events_waits_for_main() {
    let mut lifecycle = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    lifecycle.fail_members(MemberFault::VolumeLost, &["b"]);
    lifecycle.disable_io("events", "a");
    assert_eq!(stops_and_saves(&lifecycle.status_advice()), ["i-b1"]);
}

#[test]
fn slow_no_node_stops_while_main_volume_detached() {
    let mut lifecycle = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    lifecycle.inject_fault(MemberFault::VolumeLost, "events", "a");
    let id = lifecycle.member_volume("main", "b").unwrap();
    let volume = lifecycle.sim.volume(id.as_str());
    volume.state = VolumeState::Available;
    volume.attached_to.clear();
    assert_eq!(stops_and_saves(&lifecycle.status_advice()), [""; 0]);
    lifecycle.assert_recovers();
}

#[test]
fn slow_damaged_member_keeps_running_while_needed_for_quorum() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::LatentDatabaseDamage, &["a", "b"]);
    lifecycle.create_verified_point().unwrap();
    lifecycle.fail_members(MemberFault::NodeStopped, &["c"]);
    assert_eq!(stops_and_saves(&lifecycle.recover_advice()), [""; 0]);
    lifecycle.assert_recovers();
}

#[test]
fn slow_damaged_events_is_saved_before_main_repair() {
    let mut lifecycle = with_faults(
        3,
        (MemberFault::VolumeLost, &["b"]),
        (MemberFault::LatentDatabaseDamage, &["a", "b"]),
    );
    let plan = lifecycle
        .plan(main_etcd_cluster().event(Mode::Plan))
        .unwrap();
    assert_eq!(
        stops_and_saves(&join_steps(&plan.next_steps())),
        ["save", "i-b1"]
    );
    // The temporary snapshots show that member a is still writing, so `events` does not need b.
    assert_eq!(stops_and_saves(&lifecycle.recover_advice()), ["i-b1"]);
    lifecycle.assert_recovers();
}

#[test]
fn slow_damaged_main_is_protected_before_events_repair() {
    let damage = (MemberFault::LatentDatabaseDamage, &["a", "b"][..]);
    let mut lifecycle = with_faults(3, damage, damage);
    assert_eq!(stops_and_saves(&lifecycle.recover_advice()), [""; 0]);
    let rollback = restore::Event {
        replace: Some(true),
        ..etcd_cluster(CLUSTER, "events").event(Mode::Plan)
    };
    let steps = lifecycle.plan(rollback).unwrap().next_steps();
    assert_eq!(stops_and_saves(&join_steps(&steps)), ["save"]);
    lifecycle.assert_recovers();
}

#[test]
fn slow_main_without_quorum_is_repaired_immediately() {
    let mut lifecycle = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    lifecycle.inject_fault(MemberFault::VolumeLost, "events", "c");
    lifecycle.disable_io("main", "a");
    lifecycle.disable_io("main", "b");
    assert_eq!(
        stops_and_saves(&lifecycle.status_advice()),
        ["i-a1", "i-b1"]
    );
}

#[test]
fn slow_steps_do_not_wait_for_failed_zone() {
    let mut lifecycle = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    lifecycle.sim.fail_zone("a");
    lifecycle.disable_io("main", "b");
    let steps = lifecycle.status_advice();
    assert_eq!(stops_and_saves(&steps), ["i-a1", "i-b1"]);
    assert!(!waits_between_nodes(&steps));
}

#[test]
fn slow_unstartable_main_is_saved_before_events_is_recovered() {
    let mut lifecycle = ClusterLifecycle::with_members(1, MAIN_AND_EVENTS);
    let volume = lifecycle.member_volume("main", "a").unwrap();
    let disk = lifecycle.sim.disks.get_mut(&volume).unwrap();
    (disk.verdict, disk.unstartable) = (Verdict::Degraded, true);
    lifecycle.create_verified_point().unwrap();
    lifecycle.inject_fault(MemberFault::VolumeLost, "events", "a");
    assert_eq!(stops_and_saves(&lifecycle.recover_advice()), ["save"]);
}

#[test]
fn slow_repairs_of_main_and_events_do_not_deadlock() {
    let damage = MemberFault::LatentDatabaseDamage;
    with_faults(3, (damage, &["a", "b"]), (damage, &["b"])).assert_recovers();
}
