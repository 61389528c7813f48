//! Outages that are invisible in tags and EC2 status, and planned maintenance that resembles them.

use etcd_backup_contract::backup;
use etcd_backup_contract::status::FindingKind;

use super::*;
use crate::model::ec2::slot::SlotInterval;
use crate::recover::tests::life::functions::ALL_CLUSTERS;
use crate::recover::tests::operator::{rollback_request, undo_request};
use crate::recover::tests::simulation::zone;
use crate::{restore, status};

const SIZES: [usize; 3] = [1, 3, 5];

impl ClusterLifecycle {
    fn fail_all_members(&mut self, fault: MemberFault) {
        self.fail_members(fault, &self.sim.members.clone());
    }

    fn assert_outage(&self, finding: FindingKind) {
        let status = self.most_urgent();
        assert_eq!((status.need, status.finding), (Need::Outage, Some(finding)));
        assert_eq!(status.volumes, status.members);
        assert!(self.metrics().iter().any(|metrics| metrics.not_working > 0));
    }

    fn assert_no_rollback_is_offered(&mut self) {
        let refusal = self
            .sim
            .recover(&RecoveryRequest::default())
            .refusals
            .remove(0);
        let offered: Vec<Part> = refusal.message.parts().cloned().collect();
        Self::check_no_rollback_advised(&offered).unwrap();
    }
}

/// See kops#3412. The scheduled run does not verify the last good point, at 07:00.
#[test]
fn slow_point_without_voter_majority_requires_exact_time() {
    let mut lifecycle = ClusterLifecycle::with_members(1, ONLY_MAIN);
    lifecycle.advance_hours(2);
    lifecycle.add_unstarted_voter("main");
    lifecycle.wait_days(3).unwrap();
    lifecycle.wait_days(3).unwrap();
    lifecycle.assert_outage(FindingKind::MissingVoters);
    assert!(
        lifecycle.has_point("08:00:00"),
        "the point with the new voter should be kept"
    );
    let rollback = Event {
        replace: Some(true),
        ..main_etcd_cluster().event(Mode::Plan)
    };
    let unverified = lifecycle.plan(rollback).unwrap();
    assert_eq!(unverified.refusals[0].kind, RefusalKind::NotRecommended);
    let by_default = lifecycle.expect_plan(&rollback_request()).etcd_clusters[0].recovery_point;
    assert_eq!(by_default, "2026-11-23T07:00Z".parse().ok());

    lifecycle.create_verified_point().unwrap();
    let at = lifecycle.most_urgent().newest;
    let by_time = lifecycle.expect_plan(&RecoveryRequest {
        at,
        ..rollback_request()
    });
    assert_eq!(by_time.etcd_clusters[0].recovery_point, at);
    lifecycle.fail_members(MemberFault::VolumeLost, &["a"]);
    let event = restore::Event {
        recovery_point: at.map(|at| at.to_string()),
        ..main_etcd_cluster().event(Mode::Plan)
    };
    let plan = lifecycle.plan(event).unwrap();
    assert_eq!(plan.refusals, []);
    assert!(warning_kinds(&plan.warnings).contains(&WarningType::VotersMissing));
    lifecycle.assert_recovers();
}

#[test]
fn slow_rollback_past_missing_voter_cannot_be_undone() {
    let mut lifecycle = ClusterLifecycle::with_members(1, ONLY_MAIN);
    lifecycle.add_unstarted_voter("main");
    lifecycle.wait_days(2).unwrap();
    lifecycle.create_verified_point().unwrap();
    assert!(
        warning_kinds(&lifecycle.expect_plan(&rollback_request()).warnings)
            .contains(&WarningType::UndoLimited)
    );
    assert!(lifecycle.sim.recover(&rollback_request()).is_success());
    assert_eq!(
        lifecycle.sim.recover(&undo_request()).outcome,
        Outcome::Stopped
    );
    assert!(lifecycle.has_quorum("main"));
    assert_eq!(lifecycle.most_urgent().need, Need::Backup);
}

#[test]
fn slow_status_lists_voters_deleted_before_removal() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.etcds_mut().steps_left = Some(0);
    lifecycle.resize_to(1);
    lifecycle
        .sim
        .aws
        .volumes
        .retain(|volume| volume.zone == zone("a"));
    let accept = backup::Event {
        accept_members: Some(true),
        ..backup::Event::default()
    };
    lifecycle.invoke_backup(&accept).unwrap();
    lifecycle.wait_days(9).unwrap();
    lifecycle.assert_outage(FindingKind::MissingVoters);
    assert!(lifecycle.most_urgent().next_steps[0].what.contains("b, c"));
}

#[test]
fn slow_unlisted_voter_is_reported_after_member_loss() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.etcds_mut().steps_left = Some(0);
    lifecycle.add_unstarted_voter("main");
    lifecycle.advance_hours(3);
    lifecycle.check_no_alarms().unwrap();
    lifecycle.fail_members(MemberFault::VolumeLost, &["a"]);
    assert_eq!(
        lifecycle.most_urgent().finding,
        Some(FindingKind::MissingVoters)
    );
}

#[test]
fn slow_quorum_status_is_correct_throughout_membership_change() {
    for (from, to, steps) in [(1, 3, 4), (3, 5, 4), (5, 3, 2), (3, 1, 2)] {
        for done in 0..=steps {
            let outcome =
                ClusterLifecycle::with_members(from, ONLY_MAIN).resize_with_pause(to, done);
            assert_eq!(outcome, Ok(()), "from {from} to {to}, after {done} steps");
        }
    }
}

/// See kops#8959.
#[test]
fn slow_stopped_etcd_on_intact_volumes_needs_no_restore() {
    for size in SIZES {
        let mut lifecycle = ClusterLifecycle::with_members(size, ONLY_MAIN);
        lifecycle.fail_all_members(MemberFault::EtcdStops);
        lifecycle.advance_hours(6);
        lifecycle.assert_outage(FindingKind::NoProgress);
        lifecycle.assert_no_rollback_is_offered();
        assert_eq!(
            lifecycle.expect_plan(&rollback_request()).warnings[0].kind,
            WarningType::NoProgress
        );
        lifecycle.assert_recovers();
    }
}

#[test]
fn slow_idle_events_and_short_pauses_are_not_outages() {
    let mut lifecycle = ClusterLifecycle::with_members(1, MAIN_AND_EVENTS);
    lifecycle.inject_fault(MemberFault::EtcdStops, "events", "a");
    lifecycle.advance_hours(6);
    lifecycle.fail_all_members(MemberFault::EtcdStops);
    for _ in 0..2 {
        lifecycle.create_verified_point().unwrap();
    }
    lifecycle.check_no_alarms().unwrap();
}

/// See kops#5410.
#[test]
fn slow_unattached_volumes_are_reported_consistently() {
    for size in SIZES {
        let mut lifecycle = ClusterLifecycle::with_members(size, ONLY_MAIN);
        lifecycle.fail_all_members(MemberFault::NodeFailsToAttach);
        assert_eq!(lifecycle.most_urgent().need, Need::Attach);
        lifecycle.assert_no_rollback_is_offered();
        lifecycle.advance_hours(6);
        let listed = status::list_statuses(
            &lifecycle.listing(),
            &ALL_CLUSTERS,
            SlotInterval::DAY,
            lifecycle.sim.now,
        );
        assert_eq!(listed[0].need, Need::Attach);
        lifecycle.assert_recovers();
    }
}

#[test]
fn slow_rolling_update_and_overnight_shutdown_raise_no_alarm() {
    for size in SIZES {
        let mut lifecycle = ClusterLifecycle::with_members(size, ONLY_MAIN);
        lifecycle.run_rolling_update().unwrap();
        lifecycle.shut_down_overnight().unwrap();
    }
}

#[test]
fn slow_scaling_up_and_member_replacement_raise_no_alarm() {
    let mut booting = ClusterLifecycle::with_members(1, ONLY_MAIN);
    booting.sim.latencies.boot = 3600;
    booting.start_resize(3);
    assert_eq!(booting.most_urgent().need, Need::Nothing);
    for steps in 0..=4 {
        let mut lifecycle = ClusterLifecycle::with_members(1, ONLY_MAIN);
        lifecycle.etcds_mut().steps_left = Some(steps);
        lifecycle.start_resize(3);
        lifecycle.create_verified_point().unwrap();
        lifecycle.check_no_alarms().unwrap();
    }
    for steps in 0..=2 {
        let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
        lifecycle.etcds_mut().steps_left = Some(steps);
        lifecycle.fail_members(MemberFault::VolumeLost, &["a"]);
        lifecycle.update_cluster();
        lifecycle.settle();
        lifecycle.create_verified_point().unwrap();
        assert_eq!(
            (
                lifecycle.most_urgent().finding,
                lifecycle.metrics()[0].not_working
            ),
            (None, 0)
        );
    }
}

#[test]
fn slow_member_that_stays_blank_counts_as_not_working() {
    for is_attached in [true, false] {
        let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
        lifecycle.etcds_mut().keeps_old_ids = true;
        if !is_attached {
            lifecycle.fail_members(MemberFault::NodeFailsToAttach, &["a"]);
        }
        lifecycle.fail_members(MemberFault::VolumeLost, &["a"]);
        lifecycle.update_cluster();
        assert_eq!(lifecycle.metrics()[0].not_working, 0);
        for days in [0, 8] {
            lifecycle.wait_days(days).unwrap();
            assert_eq!(
                lifecycle.metrics()[0].not_working,
                1,
                "{is_attached}, {days}"
            );
        }
    }
}
