//! Tests for backup metrics.

use etcd_backup_contract::metric::Metric;
use jiff::SignedDuration;

use super::super::{
    BackupPlan, BackupRunRequest, DeletionOutcome, EtcdClusterMetrics, MemberBackupOutcome,
};
use super::outcomes::{build_report, successful_outcomes, successful_report};
use super::plans::{SLOT, plan_request, plan_scheduled, plan_with_settings, three_volumes};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::fixtures::{MEMBERS, main_etcd_cluster, ok_verdict_tag, point};
use crate::model::settings::BackupSettings;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::SnapshotState::{Completed, Error, Pending};

fn plan_metrics(plan: &BackupPlan) -> EtcdClusterMetrics {
    successful_report(plan).metrics.swap_remove(0)
}

fn complete_snapshots(slots: &[&str]) -> Vec<Snapshot> {
    slots
        .iter()
        .flat_map(|slot| point(slot, &[Completed; 3]).to_ec2_snapshots())
        .collect()
}

#[test]
fn metrics_count_created_and_pruned_snapshots() {
    let metrics = plan_metrics(&plan_scheduled(
        three_volumes(),
        complete_snapshots(&["2026-11-23T01:00:00Z", "2026-11-23T00:00:00Z"]),
    ));
    assert_eq!(
        (metrics.created, metrics.failed, metrics.missing),
        (3, 0, 0)
    );
    assert_eq!(
        (metrics.pruned, metrics.backlog, metrics.skew_ms),
        (3, 0, Some(20))
    );
}

#[test]
fn prune_only_run_reports_metrics() {
    let request = BackupRunRequest {
        only_prune: true,
        ..BackupRunRequest::scheduled(SLOT)
    };
    let snapshots = complete_snapshots(&["2026-11-23T01:00:00Z", "2026-11-23T00:00:00Z"]);
    let report = successful_report(&plan_request(&request, three_volumes(), snapshots));
    assert_eq!(
        report.result.recovery_points,
        [],
        "no point should be reported"
    );
    let metrics = &report.metrics[0];
    assert_eq!(
        (
            metrics.pruned,
            metrics.backlog,
            metrics.missing,
            metrics.created
        ),
        (3, 0, 0, 0)
    );
    assert!(metrics.age.is_some());
}

#[test]
fn only_two_metrics_are_published_per_cluster() {
    let metrics = EtcdClusterMetrics {
        etcd_cluster: main_etcd_cluster(),
        missing: 1,
        stalled: 9,
        not_working: 10,
        created: 2,
        failed: 3,
        pruned: 4,
        backlog: 5,
        age: Some(SignedDuration::from_secs(6)),
        verified_age: Some(SignedDuration::from_secs(7)),
        has_complete_point: true,
        skew_ms: Some(8),
    };
    let per_cluster = [
        (Metric::MembersMissing, 1.0),
        (Metric::RecoveryPointAge, 6.0),
    ];
    assert_eq!(
        metrics.per_cluster_values(),
        per_cluster,
        "only these metrics should be per cluster, since each costs $0.30 a month"
    );
    let others = [
        (Metric::MembersStalled, 9.0),
        (Metric::MembersNotWorking, 10.0),
        (Metric::SnapshotsCreated, 2.0),
        (Metric::SnapshotsFailed, 3.0),
        (Metric::SnapshotsPruned, 4.0),
        (Metric::PruneBacklog, 5.0),
        (Metric::VerifiedPointAge, 7.0),
        (Metric::RecoveryPointSkew, 8.0),
    ];
    assert_eq!(
        metrics.aggregate_values(),
        [&per_cluster[..], &others].concat()
    );
}

/// A single detached volume is normal during a rolling update, because kops replaces the
/// control-plane nodes one at a time (kops' `rolling-update.md`).
#[test]
fn detached_members_count_only_when_quorum_is_lost() {
    for (detached, not_working) in [(0, 0), (1, 0), (2, 2), (3, 3)] {
        let mut volumes = MEMBERS.map(Volume::for_member).to_vec();
        for volume in &mut volumes[..detached] {
            volume.state = VolumeState::Available;
        }
        let metrics = plan_metrics(&plan_scheduled(
            volumes,
            complete_snapshots(&["2026-11-23T01:00:00Z"]),
        ));
        assert_eq!(metrics.not_working, not_working, "{detached} detached");
    }
}

#[test]
fn latest_degraded_verdict_counts_as_not_working() {
    let verified_point = |slot| point(slot, &[Completed; 3]).verified();
    for (verdict, not_working) in [
        ("ok", 0),
        ("degraded nospace=yes", 1),
        ("degraded full=yes", 1),
        ("degraded starts=no", 1),
    ] {
        let tag_value = ok_verdict_tag("b", 100, 100).replacen("ok", verdict, 1);
        let snapshots = [
            verified_point("2026-11-23T01:00:00Z")
                .with_verdict("b", &tag_value)
                .to_ec2_snapshots(),
            verified_point("2026-11-23T00:00:00Z").to_ec2_snapshots(),
        ];
        let metrics = plan_metrics(&plan_scheduled(three_volumes(), snapshots.concat()));
        assert_eq!(metrics.not_working, not_working, "{verdict}");
    }
}

#[test]
fn backlog_counts_capped_failed_and_skipped_deletions() {
    let snapshots = complete_snapshots(&[
        "2026-11-23T01:00:00Z",
        "2026-11-23T00:00:00Z",
        "2026-11-22T23:00:00Z",
    ]);
    let settings = BackupSettings::from_retention("keep-last=1").with_max_prune(4);
    let plan = plan_with_settings(
        &settings,
        &BackupRunRequest::scheduled(SLOT),
        three_volumes(),
        snapshots,
    );
    let mut outcomes = successful_outcomes(&plan);
    outcomes[0].deletions[0] = DeletionOutcome::Refused("no".to_owned());
    outcomes[0].deletions[1] = DeletionOutcome::Skipped;
    let metrics = &build_report(&plan, &outcomes).metrics[0];
    assert_eq!(
        (metrics.pruned, metrics.backlog),
        (1, 5),
        "the backlog should be three over MAX_PRUNE, one refused and one not tried"
    );
}

#[test]
fn failed_snapshot_is_not_counted_as_missing() {
    let plan = plan_scheduled(
        vec![Volume::for_member("a"), Volume::for_member("b")],
        Vec::new(),
    );
    let mut outcomes = successful_outcomes(&plan);
    outcomes[0].members[0] = MemberBackupOutcome::Failed("no".into());
    let metrics = &build_report(&plan, &outcomes).metrics[0];
    assert_eq!(
        (metrics.created, metrics.failed, metrics.missing),
        (1, 2, 1)
    );
}

#[test]
fn healthy_requires_all_members_and_recent_point() {
    for (members, newest, is_healthy) in [
        // In a normal run, the latest complete point is the previous slot's.
        (3, "2026-11-23T01:00:00Z", true),
        (3, "2026-11-23T00:00:00Z", false),
        (2, "2026-11-23T01:00:00Z", false),
    ] {
        let metrics = plan_metrics(&plan_scheduled(
            three_volumes()[..members].to_vec(),
            complete_snapshots(&[newest]),
        ));
        assert_eq!(
            metrics.is_healthy(BackupSettings::from_retention("keep-last=1").interval),
            is_healthy,
            "{members}, {newest}"
        );
    }
}

/// The oldest volume is a day old.
#[test]
fn age_uses_latest_valid_point_or_oldest_volume() {
    let mut volumes = three_volumes();
    for (volume, created) in volumes.iter_mut().zip([SLOT, "2026-11-22T02:00:40Z", SLOT]) {
        volume.created = created.parse().expect("a time");
    }
    let older = || complete_snapshots(&["2026-11-22T23:00:40Z", "2026-11-20T00:00:00Z"]);
    let newest = || point("2026-11-23T01:00:40Z", &[Completed; 3]);
    let pending =
        point("2026-11-23T01:00:40Z", &[Completed, Pending, Completed]).to_ec2_snapshots();
    let future = complete_snapshots(&["2096-11-23T02:00:00Z"])
        .into_iter()
        .map(|snapshot| snapshot.started_at(SLOT))
        .collect();
    for (snapshots, hours, hours_without_older) in [
        (newest().to_ec2_snapshots(), 1, 1),
        (newest().verified().to_ec2_snapshots(), 1, 1),
        (
            newest().with_verdict("a", "degraded").to_ec2_snapshots(),
            1,
            1,
        ),
        (
            newest().with_verdict("a", "unsupported").to_ec2_snapshots(),
            1,
            1,
        ),
        (newest().corrupt().to_ec2_snapshots(), 3, 24),
        (pending, 3, 1),
        (future, 3, 0),
    ] {
        let age = |snapshots| {
            plan_metrics(&plan_scheduled(volumes.clone(), snapshots))
                .age
                .map(|age| age.as_hours())
        };
        assert_eq!(
            (age([snapshots.clone(), older()].concat()), age(snapshots)),
            (Some(hours), Some(hours_without_older))
        );
    }
}

#[test]
fn age_is_reported_until_missing_cluster_expires() {
    let metrics = plan_metrics(&plan_scheduled(
        Vec::new(),
        complete_snapshots(&["2026-11-23T00:00:40Z"]),
    ));
    assert_eq!(
        (metrics.age, metrics.skew_ms),
        (Some(SignedDuration::from_hours(2)), None)
    );
    assert_eq!(
        (metrics.created, metrics.failed, metrics.missing),
        (0, 3, 3)
    );
    let report = successful_report(&plan_scheduled(
        Vec::new(),
        complete_snapshots(&["2026-10-01T00:00:00Z"]),
    ));
    assert_eq!(
        (report.result.recovery_points.len(), report.metrics.len()),
        (0, 0)
    );
}

/// The test's volumes are older than its recovery points, so the reported age shows which of the
/// two it was measured from.
#[test]
fn first_pending_point_sets_age_unless_failed() {
    let age = |volumes, snapshots| {
        plan_metrics(&plan_scheduled(volumes, snapshots))
            .age
            .map(|age| age.as_hours())
    };
    let earlier =
        |state| point("2026-11-23T01:00:00Z", &[Pending, state, Pending]).to_ec2_snapshots();
    assert_eq!(age(three_volumes(), Vec::new()), Some(0));
    assert_eq!(
        age(three_volumes(), earlier(Pending)),
        Some(1),
        "a point that stays pending should age"
    );
    let volume_age = age(vec![Volume::for_member("a")], Vec::new());
    assert!(volume_age > Some(1), "a partial point should not count");
    assert_eq!(age(three_volumes(), earlier(Error)), volume_age);
}

#[test]
fn stalled_member_is_counted() {
    let verified_point = |slot, others| {
        point(slot, &[Completed; 3])
            .verified()
            .with_position("a", others, 100)
            .with_position("c", others, 100)
    };
    for (others, stalled) in [(100, 0), (139, 1)] {
        let snapshots = [
            verified_point("2026-11-23T00:00:00Z", 100).to_ec2_snapshots(),
            verified_point("2026-11-23T01:00:00Z", others).to_ec2_snapshots(),
        ];
        assert_eq!(
            plan_metrics(&plan_scheduled(three_volumes(), snapshots.concat())).stalled,
            stalled
        );
    }
}
