//! Clusters and etcd clusters that were deleted.

use serde_json::json;

use super::super::functions::settings;
use super::super::invariants::LifecycleResult;
use super::*;
use crate::model::ec2::scope::ClusterSet;
use crate::model::fixtures::etcd_cluster;
use crate::recover::tests::simulation::CLUSTER;
use crate::restore::report_plan;
use crate::status::assess;

impl ClusterLifecycle {
    pub(super) fn accept_deletion(&mut self, etcd_cluster: Option<&str>) -> LifecycleResult {
        let event =
            json!({"cluster": CLUSTER, "etcd_cluster": etcd_cluster, "accept_deletion": true});
        self.invoke_backup(&serde_json::from_value(event).unwrap())
    }

    pub(super) fn delete_volumes(&mut self, etcd: &str) {
        for member in self.sim.members.clone() {
            self.inject_fault(MemberFault::VolumeLost, etcd, member);
        }
    }

    /// Returns the action that the etcd cluster needs, and asserts that filtering by cluster name
    /// does not change it.
    pub(super) fn required_action(&self, etcd: &str) -> Need {
        let [unnamed, named] = [None, Some(CLUSTER)].map(|cluster| {
            let scope = ClusterSet::ALL.narrow(cluster, Some(etcd)).unwrap();
            assess(&self.listing(), &scope, &settings(), self.sim.now).etcd_clusters[0]
                .health
                .need
        });
        assert_eq!(unnamed, named);
        named
    }
}

#[test]
fn slow_cluster_recreated_long_after_deletion_is_new() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.delete_cluster();
    lifecycle.wait_days(40).unwrap();
    lifecycle.create_cluster_with_size(3);
    assert_eq!(lifecycle.most_urgent().need, Need::Backup);
    assert_eq!(
        lifecycle.expect_refusal(&RecoveryRequest::default()),
        RefusalKind::NothingLost
    );

    let intact = lifecycle.sim.clone();
    lifecycle.fail_members(MemberFault::VolumeLost, &["a", "b"]);
    assert_eq!(
        lifecycle.expect_refusal(&RecoveryRequest::default()),
        RefusalKind::NoSuchRecoveryPoint
    );

    lifecycle.sim = intact;
    lifecycle.advance_hours(4);
    assert_eq!(lifecycle.most_urgent().need, Need::Nothing);
}

/// See kops#17324.
#[test]
fn slow_removed_etcd_cluster_counts_as_deleted_unless_main() {
    for (etcd, need) in [("events", Need::Deleted), ("main", Need::Restore)] {
        let mut lifecycle = ClusterLifecycle::with_members(1, MAIN_AND_EVENTS);
        lifecycle.delete_volumes(etcd);
        lifecycle.wait_days(60).unwrap();
        assert_eq!(lifecycle.required_action(etcd), need);
    }
}

#[test]
fn slow_accept_deletion_refused_with_volumes_or_open_recovery() {
    let mut lifecycle = ClusterLifecycle::with_members(1, MAIN_AND_EVENTS);
    lifecycle.delete_volumes("main");
    for etcd_cluster in [None, Some("main"), Some("events")] {
        assert!(
            lifecycle.accept_deletion(etcd_cluster).is_err(),
            "{etcd_cluster:?}"
        );
    }
    lifecycle.delete_volumes("events");
    lifecycle.sim.start_run(&RecoveryRequest::default());
    assert!(lifecycle.accept_deletion(None).is_err());
}

#[test]
fn slow_recovery_skips_etcd_cluster_with_accepted_deletion() {
    let mut lifecycle = ClusterLifecycle::with_members(1, MAIN_AND_EVENTS);
    lifecycle.delete_volumes("events");
    lifecycle.accept_deletion(Some("events")).unwrap();
    assert_eq!(lifecycle.required_action("events"), Need::Deleted);
    assert_eq!(
        lifecycle.expect_refusal(&RecoveryRequest::default()),
        RefusalKind::NothingLost
    );
}

#[test]
fn slow_later_recovery_or_backup_invalidates_accepted_deletion() {
    let mut lifecycle = ClusterLifecycle::with_members(1, ONLY_MAIN);
    lifecycle.delete_volumes("main");
    lifecycle.accept_deletion(None).unwrap();
    lifecycle.settle();
    let deleted = lifecycle.sim.clone();
    assert!(
        lifecycle
            .sim
            .recover(&RecoveryRequest::default())
            .is_success()
    );
    lifecycle.delete_volumes("main");
    assert_eq!(lifecycle.required_action("main"), Need::Restore);

    lifecycle.sim = deleted;
    lifecycle.create_cluster_with_size(1);
    lifecycle.advance_hours(1);
    lifecycle.delete_volumes("main");
    assert_eq!(lifecycle.required_action("main"), Need::Restore);
}

/// Accepting a deletion must not cause earlier pruning, because with an old kops version a node
/// could forge the acceptance tag.
#[test]
fn slow_accepted_deletion_does_not_shorten_retention() {
    for size in [1, 3] {
        let [without, with] = [false, true].map(|is_accepted| {
            let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
            // `verify` skips these points.
            lifecycle.advance_hours(2);
            lifecycle.delete_cluster();
            if is_accepted {
                lifecycle.accept_deletion(None).unwrap();
            }
            lifecycle.create_cluster_with_size(size);
            lifecycle.wait_days(3).unwrap();
            lifecycle.sim.aws
        });
        for snapshot in &without.snapshots {
            assert!(with.snapshot(&snapshot.id).is_some(), "{snapshot:?}");
        }
    }
}

#[test]
fn slow_blank_main_with_old_events_needs_restore() {
    let mut lifecycle = ClusterLifecycle::with_members(1, MAIN_AND_EVENTS);
    lifecycle.delete_volumes("main");
    lifecycle.wait_days(8).unwrap();
    lifecycle.update_cluster();
    assert_eq!(lifecycle.required_action("main"), Need::Restore);
    lifecycle.start_empty_etcd("main");
    lifecycle.settle();
    lifecycle.advance_hours(4);
    assert_eq!(lifecycle.required_action("main"), Need::Compare);
}

#[test]
fn slow_status_plan_and_recover_agree_on_what_was_deleted() {
    // `main` is never removed, and `events` only if `main` was backed up for a week without it.
    for (lost, is_backed_up, is_deleted) in [
        ("main", true, false),
        ("events", false, false),
        ("events", true, true),
    ] {
        let mut lifecycle = ClusterLifecycle::with_members(1, MAIN_AND_EVENTS);
        lifecycle.delete_volumes(lost);
        lifecycle.sim.advance_seconds(8 * 24 * 3600);
        if is_backed_up {
            lifecycle.advance_hours(1);
        }
        assert_eq!(
            lifecycle.required_action(lost) == Need::Deleted,
            is_deleted,
            "{lost}"
        );

        let other = if lost == "main" { "events" } else { "main" };
        let plan = lifecycle
            .plan(etcd_cluster(CLUSTER, other).event(Mode::Plan))
            .unwrap();
        let leads_to_lost = report_plan(&plan, &[]).suggests_other_data();
        let recovers = matches!(
            lifecycle.sim.dry_run(&RecoveryRequest::default()),
            ProposalOutcome::Ready(_)
        );
        assert_eq!(
            (leads_to_lost, recovers),
            (!is_deleted, !is_deleted),
            "{lost}"
        );
    }
}
