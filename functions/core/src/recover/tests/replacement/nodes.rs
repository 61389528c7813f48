//! Which node a replacement terminates, if any.

use super::*;
use crate::recover::{GroupLifecycle, LaunchCapability};

/// Moves everything into b's zone, where the nodes have attached `main` in another order than
/// `events`: member b of `main` runs on `i-c1`.
fn single_zone_cluster() -> RecoverySimulation {
    let mut sim = healthy_cluster(THREE);
    for volume in &mut sim.aws.volumes {
        volume.zone = zone("b");
    }
    for group in &mut sim.aws.groups {
        group.zones = [zone("b")].into();
    }
    for node in &mut sim.aws.nodes {
        node.zone = zone("b");
        sim.fail_to_attach.insert(node.id.clone());
    }
    sim.volume(OLD_VOLUME).attached_to = vec![node_id("i-c1")];
    sim.volume("vol-old-main-c").attached_to = vec![node_id(OLD_NODE)];
    sim
}

#[test]
fn node_in_shared_zone_is_found_by_attachments() {
    let mut deleted = single_zone_cluster();
    let mut damaged = deleted.clone();
    deleted.lose_volumes("main", &["b"]);
    disk(&mut damaged, OLD_VOLUME).verdict = Verdict::Corrupt;
    for mut sim in [deleted, damaged] {
        assert_replaced(&mut sim);
        assert_eq!(terminated_nodes(&sim), ["i-c1"]);
    }
}

#[test]
fn members_lost_on_different_nodes_are_refused() {
    let mut sim = single_zone_cluster();
    sim.lose_volumes("main", &["b"]);
    sim.lose_volumes("events", &["b"]);
    assert_refused(sim, RefusalKind::NodesNotReplaceable);
}

#[test]
fn two_nodes_without_a_member_are_refused() {
    let mut sim = lost_member(THREE);
    sim.group("b").size.desired = 2;
    assert_refused(sim, RefusalKind::NodesNotReplaceable);
}

#[test]
fn volume_on_foreign_instance_is_refused() {
    let mut sim = damaged_member();
    sim.volume(OLD_VOLUME).attached_to = vec![node_id("i-rescue")];
    assert_refused(sim, RefusalKind::NodesNotReplaceable);
}

pub(super) fn set_delete_on_termination(sim: &mut RecoverySimulation) {
    let node = sim
        .aws
        .nodes
        .iter_mut()
        .find(|node| node.id.as_str() == OLD_NODE)
        .unwrap();
    node.delete_on_termination
        .insert(volume_id("vol-old-events-b"), "/dev/xvdu".to_owned());
}

#[test]
fn termination_that_deletes_a_volume_is_refused() {
    let mut sim = lost_member(THREE);
    set_delete_on_termination(&mut sim);
    assert_refused(sim, RefusalKind::NodesNotReplaceable);
}

#[test]
fn node_that_its_group_would_not_replace_is_refused() {
    let faults: [fn(&mut RecoverySimulation); 5] = [
        |sim| sim.group("b").suspended = ["Launch".to_owned()].into(),
        |sim| sim.group("b").size.desired = 0,
        |sim| sim.group("b").zones = [zone("b"), zone("c")].into(),
        |sim| sim.group("b").members[0].lifecycle = GroupLifecycle::Standby,
        |sim| {
            let name = sim.group("b").name.clone();
            sim.aws
                .launches
                .insert(name, LaunchCapability::TemplateMissing);
        },
    ];
    for inject in faults {
        let mut sim = damaged_member();
        inject(&mut sim);
        assert_refused(sim, RefusalKind::NodesNotReplaceable);
    }
}

#[test]
fn terminating_node_without_successor_is_refused() {
    let faults: [fn(&mut RecoverySimulation); 2] = [
        |sim| sim.group("b").size.desired = 0,
        |sim| sim.inject_fault(ZoneFault::LaunchFails, "b"),
    ];
    for inject in faults {
        let mut sim = damaged_member();
        sim.inject_fault(ZoneFault::TerminationHangs, "b");
        sim.shut_down(&node_id(OLD_NODE));
        inject(&mut sim);
        assert_refused(sim, RefusalKind::NodesNotReplaceable);
    }
}

#[test]
fn node_that_attaches_all_new_volumes_is_kept() {
    let mut sim = lost_member(THREE);
    sim.fail_to_attach.clear();
    assert_replaced(&mut sim);
    assert!(terminated_nodes(&sim).is_empty());
}

#[test]
fn node_that_attaches_only_one_new_volume_is_terminated_once() {
    let mut sim = damaged_member();
    sim.lose_volumes("events", &["b"]);
    sim.fail_to_attach.clear();
    (sim.latencies.shutdown, sim.latencies.boot) = (90, 120);
    run_until(&mut sim, RecoveryPhase::Attach);
    // The old node still holds one of the new volumes when the next plan is made.
    assert_replaced(&mut sim);
    assert_eq!(terminated_nodes(&sim), [OLD_NODE]);
}

#[test]
fn node_launched_after_the_new_volume_is_kept() {
    let mut sim = lost_member(THREE);
    sim.latencies.boot = 300;
    add_kops_volume(&mut sim);
    sim.shut_down(&node_id(OLD_NODE));
    assert_replaced(&mut sim);
    assert_eq!(terminated_nodes(&sim), [OLD_NODE]);
}

#[test]
fn node_that_the_plan_does_not_name_is_kept() {
    let mut sim = lost_member(THREE);
    sim.latencies.boot = 300;
    let replacement = plan(&mut sim);
    sim.shut_down(&node_id(OLD_NODE));
    assert_recovers(&mut sim, replacement);
    assert_eq!(terminated_nodes(&sim), [OLD_NODE]);
}
