//! Cases in which etcd's data is replaced, accidentally or intentionally.

use etcd_backup_contract::backup;
use etcd_backup_contract::status::FindingKind;

use super::*;
use crate::backup::new_data;
use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::tags;
use crate::recover::tests::life::invariants::LifecycleResult;
use crate::recover::tests::operator::rollback_request;
use crate::recover::tests::simulation::CLUSTER;

fn accept_data_event() -> backup::Event {
    backup::Event {
        cluster: Some(CLUSTER.to_owned()),
        accept_data: Some(true),
        ..backup::Event::default()
    }
}

impl ClusterLifecycle {
    fn accept_data(&mut self) -> LifecycleResult {
        self.invoke_backup(&accept_data_event())
    }
}

/// Creates a cluster restored from an etcd-manager backup. `verify` has found the new data at
/// 08:00, but has not read 06:00 and 07:00 yet.
fn with_restored_backup() -> ClusterLifecycle {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.restore_store_backup("main");
    assert!(lifecycle.accept_data().is_err());
    lifecycle.advance_hours(3);
    assert_eq!(lifecycle.most_urgent().need, Need::Compare);
    lifecycle
}

#[test]
fn slow_emptied_etcd_2_is_detected_despite_same_ids() {
    for size in [1, 3, 5] {
        let mut lifecycle = ClusterLifecycle {
            has_etcd_2: true,
            ..ClusterLifecycle::new(ONLY_MAIN)
        };
        lifecycle.create_cluster_with_size(size);
        lifecycle.advance_hours(3);
        lifecycle.wipe_data("main");
        lifecycle.wait_days(3).unwrap();
        assert_eq!(lifecycle.most_urgent().need, Need::Compare);
        assert_eq!(
            lifecycle.expect_refusal(&rollback_request()),
            RefusalKind::NoSuchRecoveryPoint
        );
        lifecycle.assert_recovers();
    }
}

/// See kops#7389.
#[test]
fn slow_attached_volumes_are_presumed_blank_until_read() {
    for is_restored in [true, false] {
        let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
        lifecycle.replace_all_volumes("main");
        assert_eq!(lifecycle.most_urgent().finding, None);
        if is_restored {
            lifecycle.restore_store_backup("main");
        }
        lifecycle.settle();
        assert_eq!(
            lifecycle.most_urgent().finding,
            Some(FindingKind::UnreadVolumes)
        );
        let manual = lifecycle
            .plan(main_etcd_cluster().event(Mode::Plan))
            .unwrap();
        for warnings in [
            manual.warnings,
            lifecycle.expect_plan(&RecoveryRequest::default()).warnings,
        ] {
            assert_eq!(warnings[0].kind, WarningType::VolumesUnread);
        }

        lifecycle.create_verified_point().unwrap();
        let need = if is_restored {
            Need::Compare
        } else {
            Need::Restore
        };
        let status = lifecycle.most_urgent();
        assert_eq!((status.need, status.finding), (need, None));
        lifecycle.assert_recovers();
    }
}

#[test]
fn slow_acceptance_survives_pruning_but_not_later_replacement() {
    let mut lifecycle = with_restored_backup();
    lifecycle.accept_data().unwrap();
    lifecycle.wait_days(3).unwrap();
    assert!(!lifecycle.has_point("08:00:00"));
    assert_eq!(
        (lifecycle.most_urgent().need, lifecycle.status().warnings),
        (Need::Nothing, Vec::new())
    );

    lifecycle.wipe_data("main");
    lifecycle.advance_hours(4);
    assert_eq!(lifecycle.most_urgent().need, Need::Compare);
    lifecycle.assert_recovers();
}

#[test]
fn slow_forged_acceptance_affects_neither_retention_nor_warnings() {
    let [mut forged, mut untouched] = [with_restored_backup(), with_restored_backup()];
    for snapshot in &mut forged.sim.aws.snapshots {
        snapshot
            .tags
            .insert(tags::DATA_ACCEPTED.to_owned(), String::new());
    }
    let [with_tag, without] = [&mut forged, &mut untouched].map(|lifecycle| {
        lifecycle.wait_days(3).unwrap();
        lifecycle.next_backup().etcd_clusters.remove(0).prune
    });
    assert_eq!(with_tag, without);
    let manual = forged.plan(main_etcd_cluster().event(Mode::Plan)).unwrap();
    for warnings in [
        manual.warnings,
        forged.expect_plan(&rollback_request()).warnings,
    ] {
        assert!(warning_kinds(&warnings).contains(&WarningType::DataReplaced));
    }
}

/// In the one-hour case, `verify` has not read the new data yet, so only `recover` sees it.
#[test]
fn slow_accepting_data_without_quorum_keeps_survivor() {
    for hours in [1, 3, 5] {
        let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
        lifecycle.restore_store_backup("main");
        lifecycle.advance_hours(hours);
        lifecycle.fail_members(MemberFault::VolumeLost, &["a", "b"]);
        let survivor = lifecycle.member_volume("main", "c");
        lifecycle.assert_recovers();
        assert_eq!(lifecycle.member_volume("main", "c"), survivor);
    }
}

#[test]
fn slow_replacement_is_reported_while_newest_point_pending() {
    let mut lifecycle = with_restored_backup();
    lifecycle.sim.latencies.snapshot = 600;
    lifecycle.invoke_backup(&backup::Event::default()).unwrap();
    assert_eq!(lifecycle.most_urgent().need, Need::Compare);
}

#[test]
fn slow_new_data_can_be_accepted_after_volume_loss() {
    let mut lifecycle = with_restored_backup();
    lifecycle.replace_all_volumes("main");
    lifecycle.advance_hours(1);
    lifecycle.accept_data().unwrap();
    lifecycle.assert_recovers();
}

#[test]
fn slow_plans_warn_about_detached_unverified_volumes() {
    let mut lifecycle = ClusterLifecycle::with_members(1, ONLY_MAIN);
    lifecycle.replace_all_volumes("main");
    lifecycle.restore_store_backup("main");
    lifecycle.sim.stop_all_nodes();
    let manual = lifecycle
        .plan(main_etcd_cluster().event(Mode::Plan))
        .unwrap();
    for warnings in [
        manual.warnings,
        lifecycle.expect_plan(&RecoveryRequest::default()).warnings,
    ] {
        assert!(warning_kinds(&warnings).contains(&WarningType::VolumesUnread));
    }
}

#[test]
fn slow_acceptance_warns_about_second_replacement() {
    let warnings = |lifecycle: &ClusterLifecycle| {
        let subject = crate::backup::BackupRunRequest::parse_accept_data(
            &accept_data_event(),
            &ClusterSet::ALL,
        )
        .unwrap();
        let (_, response) =
            new_data::plan(lifecycle.listing(), &subject, lifecycle.sim.now).unwrap();
        warning_kinds(&response.warnings)
    };
    let mut accepted = with_restored_backup();
    assert_eq!(warnings(&accepted), []);
    let mut backed_up = accepted.clone();

    accepted.accept_data().unwrap();
    accepted.restore_store_backup("main");
    assert_eq!(warnings(&accepted), [WarningType::DataReplaced]);

    backed_up.restore_store_backup("main");
    backed_up.create_manual_backup();
    assert_eq!(warnings(&backed_up), [WarningType::DataReplaced]);
}
