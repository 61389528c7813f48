//! Procedures in which the `etcdctl` steps and their order matter.

use super::*;
use crate::model::ec2::status_checks::StatusChecks;
use crate::model::ec2::tags;
use crate::model::recovery::record::GroupSize;
use crate::restore;

#[test]
fn slow_replaced_members_join_after_old_id_removal() {
    for (size, lost) in [(3, &["b"][..]), (5, &["b", "d"])] {
        let mut lifecycle = ClusterLifecycle::with_members(size, ONLY_MAIN);
        lifecycle.etcds_mut().keeps_old_ids = true;
        lifecycle.fail_members(MemberFault::VolumeLost, lost);
        lifecycle.assert_recovers();
    }
}

#[test]
fn slow_excluded_zone_stays_down_until_old_node_terminates() {
    let mut lifecycle = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    lifecycle.etcds_mut().keeps_old_ids = true;
    lifecycle.sim.fail_zone("c");
    lifecycle.sim.stop_all_nodes();
    let event = restore::Event {
        members: Some(vec!["a".to_owned(), "b".to_owned()]),
        others: Some("empty".to_owned()),
        replace: Some(true),
        allow_attached: Some(true),
        ..main_etcd_cluster().event(Mode::Plan)
    };
    let plan = lifecycle.plan(event).unwrap();
    assert_eq!(plan.refusals, []);
    lifecycle.apply(&plan);
    lifecycle.settle();

    // The first round starts the restored members. The operator also follows the steps for
    // `events`.
    for _ in 0..2 {
        lifecycle.recover(&RecoveryRequest::default()).unwrap();
        lifecycle.check_front_ends_agree().unwrap();
        for status in lifecycle.status().etcd_clusters {
            lifecycle.follow_steps(&status).unwrap();
        }
        lifecycle.settle();
    }
    assert!(
        lifecycle.has_quorum("main"),
        "{}",
        lifecycle.event_log.join("\n")
    );
    assert_eq!(lifecycle.old_id("main", "c"), None);
    assert_eq!(lifecycle.sim.group("c").size, GroupSize::default());

    lifecycle.sim.faults.clear();
    lifecycle.sim.aws.status_checks = StatusChecks::default();
    lifecycle.settle();
    lifecycle.assert_recovers();
}

#[test]
fn slow_lost_member_does_not_mask_damaged_peers() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::DatabaseDamaged, &["a", "b"]);
    lifecycle.fail_members(MemberFault::VolumeLost, &["c"]);
    lifecycle.assert_recovers();
}

#[test]
fn slow_detached_volume_with_damaged_peer_needs_attach() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::DatabaseDamaged, &["c"]);
    lifecycle.create_verified_point().unwrap();
    lifecycle.fail_members(MemberFault::NodeFailsToAttach, &["a"]);
    assert_eq!(lifecycle.most_urgent().need, Need::Attach);
    lifecycle.assert_recovers();
}

#[test]
fn slow_enlarging_events_waits_while_main_is_lost() {
    let mut lifecycle = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    lifecycle.create_verified_point().unwrap();
    let volume = lifecycle.member_volume("events", "a").unwrap();
    let snapshots = &mut lifecycle.sim.aws.snapshots;
    let newest = snapshots
        .iter_mut()
        .rfind(|snapshot| snapshot.volume == volume)
        .unwrap();
    let verdict = newest.tags.get_mut(tags::VERIFIED).unwrap();
    *verdict = verdict.replacen("ok", "degraded full=yes", 1);
    lifecycle.fail_members(MemberFault::VolumeLost, &["a", "b"]);

    let events = lifecycle.status().etcd_clusters.remove(1);
    assert_eq!(events.need, Need::Enlarge);
    assert!(
        events
            .next_steps
            .iter()
            .all(|step| step.full_text().parts().next().is_none())
    );
}
