//! Volumes that are attached to nodes which are not running.

use super::*;
use crate::model::groups::GroupLifecycle;
use crate::recover::tests::operator::rollback_request;

const NODE_FAULTS: [(MemberFault, &str); 2] = [
    (MemberFault::NodeStopped, "stopped"),
    (MemberFault::NodeHangsOnShutdown, "shutting-down"),
];

impl ClusterLifecycle {
    fn assert_first_step_mentions(&self, node: &str, state: &str) {
        let step = &self.most_urgent().next_steps[0].what;
        assert!(step.contains(node) && step.contains(state), "{step:?}");
    }
}

/// A rolling update moves on to member b while a's node still holds its volume (kops#4128).
#[test]
fn slow_inactive_node_is_reported_once_quorum_depends_on_it() {
    for (fault, state) in NODE_FAULTS {
        let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
        lifecycle.fail_members(fault, &["a"]);
        assert_eq!(lifecycle.most_urgent().need, Need::Nothing);

        lifecycle.replace_node("b");
        assert_eq!(lifecycle.most_urgent().need, Need::Start);
        lifecycle.assert_first_step_mentions("i-a1", state);
        lifecycle.assert_recovers();
    }
}

#[test]
fn slow_inactive_nodes_keep_volumes_and_allow_restore() {
    for (fault, _) in NODE_FAULTS {
        let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
        lifecycle.fail_members(fault, &["a", "b"]);
        assert_eq!(lifecycle.most_urgent().volumes, 3);
        assert_eq!(lifecycle.assessment().lost_quorums().count(), 0);
        assert_eq!(
            lifecycle.expect_refusal(&RecoveryRequest::default()),
            RefusalKind::NothingLost
        );
        assert_eq!(lifecycle.expect_plan(&rollback_request()).refusals, []);
    }
}

#[test]
fn slow_node_terminated_by_group_is_reported_inactive() {
    let mut lifecycle = ClusterLifecycle::with_members(1, ONLY_MAIN);
    lifecycle.sim.group("a").members[0].lifecycle = GroupLifecycle::Terminating;
    lifecycle.assert_first_step_mentions("i-a1", "Terminating");
}

#[test]
fn slow_member_stalled_by_its_node_keeps_its_volume() {
    for (fault, state) in NODE_FAULTS {
        let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
        let volume = lifecycle.member_volume("main", "a");
        lifecycle.fail_members(fault, &["a"]);
        lifecycle.advance_hours(7);
        lifecycle.assert_first_step_mentions("i-a1", state);
        lifecycle.assert_recovers();
        assert_eq!(lifecycle.member_volume("main", "a"), volume);
    }
}

#[test]
fn slow_inactive_node_is_reported_before_member_replacement() {
    for fault in [MemberFault::DatabaseDamaged, MemberFault::VolumeLost] {
        let mut lifecycle = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
        lifecycle.fail_members(fault, &["a"]);
        lifecycle.create_verified_point().unwrap();
        lifecycle.inject_fault(MemberFault::NodeStopped, "events", "a");
        lifecycle.settle();
        lifecycle.assert_first_step_mentions("i-a1", "stopped");
    }
}

#[test]
fn slow_blank_member_joining_at_startup_is_not_replaced() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::VolumeLost, &["c"]);
    lifecycle.fail_members(MemberFault::NodeStopped, &["a", "b"]);
    lifecycle.update_cluster();
    lifecycle.advance_hours(3);
    let blank = lifecycle.member_volume("main", "c");
    lifecycle.assert_recovers();
    assert_eq!(lifecycle.member_volume("main", "c"), blank);
}
