//! Combined failures, each of which occurs only once in thousands of randomized simulations.

use super::*;
use crate::recover::tests::operator::{rollback_request, undo_request};

const ALL_MEMBERS: &[&str] = &["a", "b", "c"];

#[test]
fn slow_recovers_after_new_members_lose_groups_and_data() {
    let mut lifecycle = ClusterLifecycle::with_members(1, MAIN_AND_EVENTS);
    lifecycle.advance_hours(1);
    lifecycle.resize_to(3);
    lifecycle.advance_hours(1);
    lifecycle.fail_members(MemberFault::GroupDeleted, &["b", "c"]);
    for member in ALL_MEMBERS {
        lifecycle.inject_fault(MemberFault::DatabaseDamaged, "events", member);
    }
    lifecycle.settle();
    lifecycle.advance_hours(1);
    lifecycle.assert_recovers();
}

#[test]
fn slow_recovers_after_member_joins_emptied_etcd() {
    let mut lifecycle = ClusterLifecycle::with_members(5, ONLY_MAIN);
    lifecycle.advance_hours(5);
    lifecycle.wipe_data("main");
    lifecycle.fail_members(MemberFault::WalDamaged, &["a", "b"]);
    lifecycle.update_cluster();
    lifecycle.settle();
    lifecycle.create_manual_backup();
    lifecycle.fail_members(MemberFault::VolumeLost, &["a"]);
    lifecycle.create_manual_backup();
    lifecycle.assert_recovers();
}

#[test]
fn slow_recovers_from_total_loss_after_discarding_members() {
    let mut lifecycle = ClusterLifecycle::with_members(5, ONLY_MAIN);
    lifecycle.resize_to(3);
    lifecycle.advance_hours(1);
    lifecycle.wait_days(19).unwrap();
    for member in ["c", "a"] {
        lifecycle.fail_members(MemberFault::WalDamaged, &[member]);
        lifecycle.advance_hours(4);
    }
    lifecycle.assert_recovers();

    lifecycle.fail_members(MemberFault::VolumeLost, ALL_MEMBERS);
    lifecycle.assert_recovers();
}

#[test]
fn slow_recovers_when_newest_point_corrupt_after_restore() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.advance_hours(7);
    lifecycle.wipe_data("main");
    lifecycle.advance_hours(2);
    lifecycle.fail_members(MemberFault::GroupDeleted, ALL_MEMBERS);
    lifecycle.advance_hours(4);
    lifecycle.assert_recovers();

    lifecycle.advance_hours(2);
    lifecycle.fail_members(MemberFault::LatentDatabaseDamage, &["c"]);
    lifecycle.wait_days(2).unwrap();
    lifecycle.fail_members(MemberFault::DatabaseDamaged, ALL_MEMBERS);
    lifecycle.advance_hours(2);
    let started = lifecycle.sim.now;
    lifecycle.assert_recovers();
    // The repair must be quick. If `status` advised verifying the corrupt point again, it would
    // repeat that advice for hours, until a backup is overdue.
    assert!(lifecycle.sim.now.duration_since(started).as_hours() < 2);
}

#[test]
fn slow_recovers_from_damage_and_deleted_group() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.wait_days(2).unwrap();
    lifecycle.fail_members(MemberFault::GroupDeleted, &["b"]);
    lifecycle.wait_days(2).unwrap();
    lifecycle.fail_members(MemberFault::DatabaseDamaged, &["c"]);
    lifecycle.create_manual_backup();
    lifecycle.assert_recovers();
}

#[test]
fn slow_recovers_when_only_partial_point_shows_join() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::VolumeLost, &["c"]);
    lifecycle.update_cluster();
    lifecycle.settle();
    lifecycle.fail_members(MemberFault::VolumeLost, &["b"]);
    lifecycle.assert_recovers();
}

#[test]
fn slow_undo_after_cutover_handles_missing_voter() {
    let mut lifecycle = ClusterLifecycle::with_members(1, ONLY_MAIN);
    lifecycle.add_unstarted_voter("main");
    lifecycle.advance_hours(3);
    lifecycle
        .sim
        .run_until(&rollback_request(), "record recover-cut");
    lifecycle.recover(&undo_request()).unwrap();
    lifecycle.follow_status().unwrap();
    lifecycle.assert_recovers();
}

#[test]
fn slow_survivor_kept_despite_hung_node_and_deleted_group() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::NodeHangsOnShutdown, ALL_MEMBERS);
    lifecycle.fail_members(MemberFault::VolumeLost, &["a", "b"]);
    lifecycle.fail_members(MemberFault::GroupDeleted, &["c"]);
    lifecycle.assert_recovers();
}

#[test]
fn slow_recovers_when_only_damaged_members_keep_quorum() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::LatentDatabaseDamage, &["a", "c"]);
    lifecycle.advance_hours(3);
    lifecycle.fail_members(MemberFault::DatabaseDamaged, &["b"]);
    lifecycle.assert_recovers();
}
