//! Exemptions from the readiness checks, and when they expire.

use etcd_backup_contract::backup;
use etcd_backup_contract::readiness::SkipReason;

use super::*;
use crate::model::ec2::scope::ClusterSet;
use crate::model::point::advice::verify_newest;
use crate::model::readiness::NoPlanReason;
use crate::recover::tests::life::functions::ALL_CLUSTERS;
use crate::recover::tests::life::monitoring::has_problem;
use crate::recover::tests::operator::rollback_request;
use crate::recover::tests::simulation::CLUSTER;
use crate::restore;

const HOUR: i64 = 3600;

impl ClusterLifecycle {
    #[track_caller]
    fn assert_skipped(&self, reason: SkipReason) {
        let named = ClusterSet::ALL.narrow(Some(CLUSTER), None).unwrap();
        for report in [self.readiness(&ALL_CLUSTERS), self.readiness(&named)].concat() {
            assert_eq!(report.problems, []);
            assert_eq!(
                report.skipped.first().map(|skipped| skipped.reason),
                Some(reason)
            );
        }
    }

    #[track_caller]
    fn assert_not_ready(&self, kind: RefusalKind) {
        for report in self.readiness(&ALL_CLUSTERS) {
            assert!(has_problem(&report, kind), "{report:?}");
        }
    }

    #[track_caller]
    fn assert_latest_point_is_ready(&self) {
        for report in self.readiness(&ALL_CLUSTERS) {
            assert_eq!((report.problems, report.skipped), (vec![], vec![]));
            assert_eq!(
                Some(report.checked[0].recovery_point),
                self.most_urgent().newest
            );
        }
    }

    fn recreated() -> Self {
        let mut lifecycle = Self::with_members(3, ONLY_MAIN);
        lifecycle.delete_cluster();
        let accept = backup::Event {
            cluster: Some(CLUSTER.to_owned()),
            accept_deletion: Some(true),
            ..backup::Event::default()
        };
        lifecycle.invoke_backup(&accept).unwrap();
        lifecycle.create_cluster_with_size(3);
        lifecycle
    }

    fn scaled_up() -> Self {
        let mut lifecycle = Self::with_members(1, ONLY_MAIN);
        lifecycle.advance_hours(3);
        lifecycle.resize_to(3);
        lifecycle
    }

    fn never_backed_up() -> Self {
        let mut lifecycle = Self::new(ONLY_MAIN);
        lifecycle.create_cluster_with_size(3);
        lifecycle
    }
}

#[test]
fn slow_abandoned_restore_is_exempt_for_six_hours() {
    let mut lifecycle = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    lifecycle.abandon_restore("main");
    lifecycle.sim.stop_all_nodes();
    lifecycle.sim.advance_seconds(5 * HOUR + 49 * 60);
    lifecycle.assert_skipped(SkipReason::BeingRestored);
    assert_eq!(lifecycle.metrics()[1].not_working, 0);

    lifecycle.sim.advance_seconds(120);
    lifecycle.assert_not_ready(RefusalKind::RestoreInProgress);
    assert_eq!(lifecycle.metrics()[1].not_working, 3);
    assert_eq!(lifecycle.most_urgent().need, Need::FinishRestore);

    let [report, _] = lifecycle.readiness(&ALL_CLUSTERS);
    for undo in report.problems[0].message.parts() {
        lifecycle.follow(undo).unwrap();
    }
    lifecycle.assert_latest_point_is_ready();
}

#[test]
fn slow_abandoned_recovery_is_exempt_for_six_hours() {
    let mut lifecycle = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    lifecycle.sim.start_run(&rollback_request());
    lifecycle.assert_skipped(SkipReason::BeingRestored);
    lifecycle.sim.advance_seconds(6 * HOUR);
    lifecycle.assert_not_ready(RefusalKind::RestoreInProgress);
}

#[test]
fn slow_abandoned_undo_is_exempt_for_six_hours() {
    let mut lifecycle = ClusterLifecycle::with_members(1, ONLY_MAIN);
    lifecycle.sim.stop_all_nodes();
    let rollback = restore::Event {
        replace: Some(true),
        ..main_etcd_cluster().event(Mode::Plan)
    };
    lifecycle.apply(&lifecycle.plan(rollback).unwrap());
    lifecycle.advance_hours(7);
    let undo = lifecycle.assessment().etcd_clusters[0].health.finished[0]
        .undo
        .clone();
    lifecycle.withdraw_restored_volumes(&undo);
    lifecycle.assert_skipped(SkipReason::BeingRestored);
    lifecycle.sim.advance_seconds(6 * HOUR);
    lifecycle.assert_not_ready(RefusalKind::RestoreInProgress);
}

#[test]
fn slow_restore_started_after_selection_is_skipped() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.abandon_restore("main");
    for check in [
        ClusterLifecycle::check_restore,
        ClusterLifecycle::check_recover,
    ] {
        let result = check(&lifecycle, &main_etcd_cluster());
        assert!(matches!(
            result,
            Err(NoPlanReason::Skipped(SkipReason::BeingRestored))
        ));
    }
}

#[test]
fn slow_unverified_point_is_ready_with_contents_unchecked() {
    for mut lifecycle in [
        ClusterLifecycle::never_backed_up(),
        ClusterLifecycle::with_members(3, ONLY_MAIN),
    ] {
        for _ in 0..2 {
            lifecycle.sim.advance_seconds(72 * HOUR);
            lifecycle.create_manual_backup();
        }
        lifecycle.assert_latest_point_is_ready();
        let unchecked = lifecycle.readiness(&ALL_CLUSTERS)[0].unchecked.len();
        lifecycle.create_verified_point().unwrap();
        assert_eq!(
            lifecycle.readiness(&ALL_CLUSTERS)[0].unchecked.len(),
            unchecked - 1
        );
    }
}

#[test]
fn slow_unverified_point_after_corruption_is_not_ready() {
    let mut lifecycle = ClusterLifecycle::never_backed_up();
    lifecycle.create_manual_backup();
    lifecycle.fail_members(MemberFault::DatabaseDamaged, &["a"]);
    lifecycle.create_manual_backup();
    lifecycle
        .follow(&Part::Do(verify_newest(&main_etcd_cluster())))
        .unwrap();
    lifecycle.sim.advance_seconds(3 * HOUR);
    lifecycle.create_manual_backup();
    lifecycle.assert_not_ready(RefusalKind::NoSuchRecoveryPoint);
}

#[test]
fn slow_new_members_are_exempt_for_three_intervals() {
    for mut lifecycle in [
        ClusterLifecycle::never_backed_up(),
        ClusterLifecycle::recreated(),
        ClusterLifecycle::scaled_up(),
    ] {
        lifecycle.sim.advance_seconds(2 * HOUR);
        lifecycle.assert_skipped(SkipReason::TooNew);
        let mut without_backup = lifecycle.clone();
        lifecycle.create_manual_backup();
        lifecycle.assert_latest_point_is_ready();

        without_backup.sim.advance_seconds(HOUR);
        for report in without_backup.readiness(&ALL_CLUSTERS) {
            assert_ne!(report.problems, []);
        }
    }
}

#[test]
fn slow_added_etcd_cluster_is_exempt_despite_blank_point() {
    let mut lifecycle = ClusterLifecycle::new(MAIN_AND_EVENTS);
    lifecycle.etcd_clusters = ONLY_MAIN;
    lifecycle.create_cluster_with_size(3);
    lifecycle.advance_hours(6);
    lifecycle.etcd_clusters = MAIN_AND_EVENTS;
    lifecycle.update_cluster();
    lifecycle.create_manual_backup();
    let [_, recover_report] = lifecycle.readiness(&ALL_CLUSTERS);
    assert_eq!(
        (recover_report.problems, recover_report.checked.len()),
        (vec![], 1)
    );
    lifecycle.create_verified_point().unwrap();
    lifecycle.assert_skipped(SkipReason::TooNew);
}

#[test]
fn slow_pending_first_point_is_exempt_for_one_day() {
    let mut lifecycle = ClusterLifecycle::recreated();
    lifecycle.sim.latencies.snapshot = 48 * HOUR;
    lifecycle.create_manual_backup();
    lifecycle.sim.advance_seconds(23 * HOUR);
    lifecycle.assert_skipped(SkipReason::TooNew);
    lifecycle.sim.advance_seconds(HOUR);
    lifecycle.assert_not_ready(RefusalKind::NoSuchRecoveryPoint);
}

#[test]
fn slow_volume_replacement_does_not_restart_exemption() {
    let mut lifecycle = ClusterLifecycle::never_backed_up();
    lifecycle.fail_members(MemberFault::VolumeLost, &["a"]);
    lifecycle.sim.advance_seconds(3 * HOUR);
    let mut with_partial_point = lifecycle.clone();
    with_partial_point.create_manual_backup();
    for mut lifecycle in [lifecycle, with_partial_point] {
        lifecycle.update_cluster();
        lifecycle.assert_not_ready(RefusalKind::NoSuchRecoveryPoint);
    }
}

#[test]
fn slow_deleted_cluster_is_skipped_even_if_named() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.delete_cluster();
    lifecycle.sim.advance_seconds(8 * 24 * HOUR);
    lifecycle.assert_skipped(SkipReason::Deleted);
}

#[test]
fn slow_cluster_is_ready_after_recovering_unverified_point() {
    let mut lifecycle = ClusterLifecycle::scaled_up();
    lifecycle.advance_hours(1);
    lifecycle.fail_members(MemberFault::WalDamaged, &["a", "b", "c"]);
    lifecycle.advance_hours(2);
    lifecycle.assert_recovers();
}
