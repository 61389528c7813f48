//! Retention and selection of recovery points after an incident.

use etcd_backup_contract::backup::Event;

use super::*;
use crate::model::ec2::tags;
use crate::recover::tests::operator::rollback_request;

impl ClusterLifecycle {
    pub(super) fn has_point(&self, clock: &str) -> bool {
        let time = format!("2026-11-23T{clock}Z");
        let mut snapshots = self.sim.aws.snapshots.iter();
        snapshots.any(|snapshot| tags::has_value(&snapshot.tags, tags::RECOVERY_POINT, &time))
    }

    fn empty_main(&mut self) {
        self.emptied
            .insert("main", self.etcds().last_writes["main"]);
        self.start_empty_etcd("main");
        self.settle();
    }
}

/// `verify` reads only the 05:00 and 08:00 points on schedule.
#[test]
fn slow_last_good_and_last_verified_points_are_retained() {
    let damage = |lifecycle: &mut ClusterLifecycle| {
        lifecycle.fail_members(MemberFault::DatabaseDamaged, &["a", "b", "c"]);
    };
    for incident in [ClusterLifecycle::empty_main, damage] {
        let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
        lifecycle.advance_hours(2);
        incident(&mut lifecycle);
        lifecycle.wait_days(3).unwrap();
        assert!(lifecycle.has_point("05:00:00") && lifecycle.has_point("07:00:00"));
        assert!(
            lifecycle.has_point("08:00:00"),
            "the incident's point should be kept"
        );
        lifecycle.assert_recovers();
    }
}

#[test]
fn slow_recover_reads_intermediate_points_before_verify_does() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.advance_hours(2);
    lifecycle.empty_main();
    lifecycle.advance_hours(1);
    let refusal = lifecycle
        .sim
        .recover(&rollback_request())
        .refusals
        .remove(0);
    let times = refusal.message.parts().filter_map(|part| match part {
        Part::Do(Remedy::Recover(offered)) => offered.time(),
        _ => None,
    });
    assert_eq!(times.min(), "2026-11-23T07:00:00Z".parse().ok());
}

#[test]
fn slow_survivor_is_kept_after_restoring_emptied_etcd() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.empty_main();
    lifecycle.advance_hours(4);
    lifecycle.assert_recovers();
    lifecycle.fail_members(MemberFault::VolumeLost, &["a", "b"]);
    lifecycle.assert_recovers();
}

#[test]
fn slow_rollback_of_main_warns_that_events_was_emptied() {
    let mut lifecycle = ClusterLifecycle::with_members(1, MAIN_AND_EVENTS);
    lifecycle.start_empty_etcd("events");
    lifecycle.settle();
    lifecycle.advance_hours(4);
    let warnings = lifecycle.expect_plan(&rollback_request()).warnings;
    let replaced = warnings
        .iter()
        .filter(|it| it.kind == WarningType::DataReplaced);
    let names: Vec<_> = replaced.map(|it| it.etcd_cluster.as_deref()).collect();
    assert_eq!(names, [Some("events")]);
}

/// A backup taken after the damage must not evict the ones before it (rancher#18807).
#[test]
fn slow_manual_backups_do_not_evict_earlier_points() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    for keep in [None, Some(true)] {
        lifecycle
            .invoke_backup(&Event {
                keep,
                ..Event::default()
            })
            .unwrap();
    }
    lifecycle.advance_hours(4);
    assert!(lifecycle.has_point("05:00:00") && lifecycle.has_point("05:01:30"));
    lifecycle.advance_hours(20);
    assert!(!lifecycle.has_point("05:00:00") && lifecycle.has_point("05:01:30"));
    lifecycle.advance_hours(2);
    assert!(!lifecycle.has_point("05:01:30"));
}

#[test]
fn slow_suggested_rollback_skips_points_of_blank_volumes() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::VolumeLost, &["a", "b"]);
    lifecycle.update_cluster();
    lifecycle.advance_hours(1);
    let ProposalOutcome::Ready(proposal) = lifecycle.sim.dry_run(&RecoveryRequest::default())
    else {
        panic!("expected a refusal");
    };
    let notice = proposal.unverified.unwrap().notice(&lifecycle.sim.aws);
    let Some(Part::Do(Remedy::Recover(offered))) = notice.parts().last() else {
        panic!("{notice:?}");
    };
    assert_eq!(offered.time(), "2026-11-23T05:00:00Z".parse().ok());
}

/// Covers a single-member cluster. See kubernetes#88574.
#[test]
fn slow_unread_point_is_skipped_only_after_corrupt_point() {
    let mut lifecycle = ClusterLifecycle::with_members(1, ONLY_MAIN);
    lifecycle.advance_hours(2);
    assert_eq!(lifecycle.planned_point(), "23T07:00");
    lifecycle.fail_members(MemberFault::DatabaseDamaged, &["a"]);
    lifecycle.advance_hours(2);
    assert_eq!(lifecycle.planned_point(), "23T07:00");
}
