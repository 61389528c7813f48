//! Conditions that trigger the `quorum-lost` alarm. Every randomized simulation also checks the
//! alarm against the disks.

use etcd_backup_contract::backup;

use super::*;
use crate::recover::AwsCall;
use crate::recover::tests::simulation::CLUSTER;

impl ClusterLifecycle {
    fn lost_quorums(&self) -> usize {
        self.assessment().lost_quorums().count()
    }
}

#[test]
fn slow_majority_loss_is_detected_without_backup() {
    let mut lifecycle = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    lifecycle.fail_members(MemberFault::VolumeLost, &["a"]);
    assert_eq!(lifecycle.lost_quorums(), 0);
    lifecycle.fail_members(MemberFault::VolumeLost, &["b"]);
    assert_eq!(lifecycle.lost_quorums(), 1);
}

#[test]
fn slow_impaired_volume_counts_as_failed() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.sim.fail_zone("c");
    assert_eq!(lifecycle.lost_quorums(), 0);
    lifecycle.fail_members(MemberFault::VolumeLost, &["a"]);
    assert_eq!(lifecycle.lost_quorums(), 1);
}

#[test]
fn slow_damage_triggers_alarm_once_verified() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::DatabaseDamaged, &["a", "b"]);
    assert_eq!(lifecycle.lost_quorums(), 0);
    lifecycle.create_verified_point().unwrap();
    assert_eq!(lifecycle.lost_quorums(), 1);
}

#[test]
fn slow_new_volumes_trigger_alarm_once_verified_blank() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.replace_all_volumes("main");
    for member in ["a", "b", "c"] {
        lifecycle.replace_node(member);
    }
    lifecycle.settle();
    assert_eq!(lifecycle.lost_quorums(), 0);
    lifecycle.create_verified_point().unwrap();
    assert_eq!(lifecycle.lost_quorums(), 1);
}

#[test]
fn slow_accepted_deletion_clears_alarm() {
    let mut lifecycle = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    lifecycle.delete_cluster();
    assert_eq!(lifecycle.lost_quorums(), 2);
    let event = backup::Event {
        cluster: Some(CLUSTER.to_owned()),
        accept_deletion: Some(true),
        ..backup::Event::default()
    };
    lifecycle.invoke_backup(&event).unwrap();
    assert_eq!(lifecycle.lost_quorums(), 0);
}

#[test]
fn slow_abandoned_recovery_silences_alarm_for_six_hours() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::VolumeLost, &["a", "b", "c"]);
    lifecycle.sim.start_run(&RecoveryRequest::default());
    assert_eq!(lifecycle.lost_quorums(), 0);
    lifecycle.sim.advance_seconds(6 * 3600 - 60);
    assert_eq!(lifecycle.lost_quorums(), 0);
    lifecycle.sim.advance_seconds(120);
    assert_eq!(lifecycle.lost_quorums(), 1);
}

#[test]
fn slow_manual_restore_silences_alarm_for_six_hours() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::VolumeLost, &["a", "b", "c"]);
    let plan = lifecycle
        .plan(main_etcd_cluster().event(Mode::Plan))
        .unwrap();
    lifecycle.sim.execute(&AwsCall::CreateVolume(Box::new(
        plan.members[0].new.clone(),
    )));
    assert_eq!(lifecycle.lost_quorums(), 0);
    lifecycle.sim.advance_seconds(6 * 3600);
    assert_eq!(lifecycle.lost_quorums(), 1);
}

#[test]
fn slow_retagged_survivor_does_not_hide_quorum_loss() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::VolumeLost, &["b", "c"]);
    let survivor = lifecycle.member_volume("main", "a").unwrap();
    let tags = &mut lifecycle.sim.volume(survivor.as_str()).tags;
    tags.insert(main_etcd_cluster().etcd_key(), "a/a".to_owned());
    lifecycle.advance_hours(4);
    assert_eq!(lifecycle.lost_quorums(), 1);
}

#[test]
fn slow_restore_excuses_only_the_detached_volumes_of_other_etcd_clusters() {
    let not_working_in_events = |lifecycle: &ClusterLifecycle| lifecycle.metrics()[0].not_working;
    let mut lifecycle = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    lifecycle.inject_fault(MemberFault::DatabaseDamaged, "events", "b");
    lifecycle.create_verified_point().unwrap();
    lifecycle.sim.stop_all_nodes();
    lifecycle.abandon_restore("main");
    assert_eq!(not_working_in_events(&lifecycle), 1);

    lifecycle.sim.advance_seconds(6 * 3600);
    assert_eq!(not_working_in_events(&lifecycle), 3);
}
