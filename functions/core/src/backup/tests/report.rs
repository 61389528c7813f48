//! Tests for the backup response: outcome, points, members and failure message.

use etcd_backup_contract::warning::WarningType;
use jiff::SignedDuration;

use super::super::{
    BackupReport, BackupRunRequest, MemberBackupOutcome, MemberReport, Outcome, PointReport,
    report_listing_failure,
};
use super::outcomes::{build_report, dry_run_outcomes, successful_outcomes, successful_report};
use super::plans::{SLOT, plan_request, plan_scheduled, three_volumes};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::ec2::warning::{has_warning, render_warnings};
use crate::model::fixtures::{etcd_cluster, managed_snapshot, point};
use crate::model::point::recovery_point::PointState;
use crate::model::snapshot::SnapshotState::{Completed, Pending};

/// Formats one line per member, such as `a created snap-new-vol-a` or `c failed -: <error>`.
fn describe_members(point: &PointReport) -> Vec<String> {
    let describe = |member: &MemberReport| {
        let name = member.member.as_deref().unwrap_or("-");
        let snapshot = member.snapshot.as_deref().unwrap_or("-");
        let error = member
            .error
            .as_ref()
            .map(|error| format!(": {}", error.as_str()))
            .unwrap_or_default();
        format!("{name} {} {snapshot}{error}", member.action)
    };
    point.members.iter().map(describe).collect()
}

/// Builds the report of a run in which the members at these indexes failed with these errors.
fn report_with_failures(failures: &[(usize, &str)]) -> BackupReport {
    let plan = plan_scheduled(three_volumes(), Vec::new());
    let mut outcomes = successful_outcomes(&plan);
    for (n, reason) in failures {
        outcomes[0].members[*n] = MemberBackupOutcome::Failed((*reason).into());
    }
    build_report(&plan, &outcomes)
}

#[test]
fn run_succeeds_when_all_snapshots_are_created() {
    let report = report_with_failures(&[]);
    assert_eq!(
        (report.result.outcome, report.failure),
        (Outcome::Succeeded, None)
    );
    assert_eq!(
        report.result.slot,
        Slot::parse(SLOT).expect("a slot").time()
    );
    let point = &report.result.recovery_points[0];
    assert_eq!(
        (point.state, point.skew_ms),
        (PointState::Pending, Some(20))
    );
    assert_eq!(
        describe_members(point),
        [
            "a created snap-new-vol-a",
            "b created snap-new-vol-b",
            "c created snap-new-vol-c"
        ]
    );
    assert_eq!(report.result.kept_points, None);
}

#[test]
fn duplicate_delivery_reports_existing_point() {
    for (states, expected) in [
        ([Completed; 3], PointState::Complete),
        ([Completed, Pending, Completed], PointState::Pending),
    ] {
        let existing = point(SLOT, &states).with_skew_ms(7).to_ec2_snapshots();
        let result = successful_report(&plan_scheduled(three_volumes(), existing)).result;
        assert_eq!(result.outcome, Outcome::Succeeded);
        let point = &result.recovery_points[0];
        assert_eq!((point.state, point.skew_ms), (expected, Some(7)));
        assert_eq!(
            describe_members(point)[0],
            format!("a existing snap-a-{SLOT}")
        );
    }
}

#[test]
fn dry_run_reports_problems_without_failing() {
    let request = BackupRunRequest {
        dry_run: true,
        ..BackupRunRequest::scheduled(SLOT).with_clusters(&["k8s.example.com", "gone"])
    };
    let mut volumes = three_volumes();
    volumes[2].state = VolumeState::Error;
    let plan = plan_request(
        &request,
        volumes,
        vec![managed_snapshot(SLOT, "b", Pending).to_ec2_snapshot()],
    );
    let report = build_report(&plan, &dry_run_outcomes(&plan));
    assert_eq!(
        (report.result.outcome, report.failure),
        (Outcome::Planned, None)
    );
    let members = describe_members(&report.result.recovery_points[0]);
    assert_eq!(
        members[..2],
        [
            "a planned -".to_owned(),
            format!("b existing snap-b-{SLOT}")
        ]
    );
    assert!(
        members[2].starts_with("c failed -: volume vol-c is `error`"),
        "{members:?}"
    );
    assert!(has_warning(
        &report.result.warnings,
        WarningType::NotFound,
        "cluster gone"
    ));
}

#[test]
fn failed_member_makes_run_incomplete() {
    let report = report_with_failures(&[(2, "EC2 said no")]);
    assert_eq!(report.result.outcome, Outcome::Incomplete);
    let point = &report.result.recovery_points[0];
    assert_eq!(
        (point.state, point.skew_ms),
        (PointState::Partial, Some(10))
    );
    assert_eq!(describe_members(point)[2], "c failed -: EC2 said no");
    let expected = "slot 2026-11-23T02:00:00Z: 1 of 3 members have no usable snapshot: member c \
                    of main of k8s.example.com: EC2 said no";
    assert_eq!(report.failure.as_deref(), Some(expected));

    let all_failed = &report_with_failures(&[(0, "no"), (1, "no"), (2, "no")])
        .result
        .recovery_points[0];
    assert_eq!(
        (all_failed.state, all_failed.skew_ms),
        (PointState::Partial, None)
    );
}

#[test]
fn failure_lists_at_most_three_causes() {
    let other = Volume::for_member("a")
        .with_id("vol-o")
        .with_tag(tags::CLUSTER, "other")
        .with_tag("k8s.io/etcd/main", "?");
    let request =
        BackupRunRequest::scheduled(SLOT).with_clusters(&["k8s.example.com", "other", "third"]);
    let plan = plan_request(
        &request,
        [three_volumes(), vec![other]].concat(),
        Vec::new(),
    );
    let mut outcomes = successful_outcomes(&plan);
    outcomes[0].members[..2].fill(MemberBackupOutcome::Failed("no".into()));
    let failure = build_report(&plan, &outcomes)
        .failure
        .expect("the backup should fail");
    let prefix = "slot 2026-11-23T02:00:00Z: 2 of 3 members have no usable snapshot: member a of \
                  main of k8s.example.com: no; member b of main of k8s.example.com: no; member \
                  (unreadable) of main of other: volume vol-o: tag ";
    assert!(
        failure.starts_with(prefix) && failure.ends_with("; and 1 more"),
        "{failure:?}"
    );
    assert!(!failure.contains('\n'), "the failure should be one line");
}

/// `main` and `events` have each lost one member, and a third etcd cluster has lost two.
#[test]
fn failure_reports_most_urgent_loss_without_commands() {
    let surviving = [
        ("main", "a"),
        ("main", "b"),
        ("events", "a"),
        ("events", "b"),
        ("cilium", "a"),
    ];
    let surviving = surviving.map(|(name, member)| {
        Volume::for_member(member).with_etcd_cluster(&etcd_cluster("k8s.example.com", name))
    });
    let plan = plan_scheduled(surviving.to_vec(), Vec::new());
    let failure = successful_report(&plan)
        .failure
        .expect("lost members should fail the backup");
    let most_urgent = "cilium of k8s.example.com has lost quorum. Before you run kops";
    assert!(failure.contains(most_urgent), "{failure:?}");
    assert_eq!(failure.parts().next(), None);
}

#[test]
fn member_with_two_volumes_fails_despite_snapshot() {
    let volumes = [
        three_volumes(),
        vec![Volume::for_member("c").with_id("vol-c2")],
    ]
    .concat();
    let result = successful_report(&plan_scheduled(volumes, Vec::new())).result;
    assert_eq!(result.outcome, Outcome::Incomplete);
    let members = describe_members(&result.recovery_points[0]);
    assert!(
        members[2].starts_with("c failed snap-new-vol-c: volumes vol-c, vol-c2"),
        "{members:?}"
    );
}

#[test]
fn missing_cluster_fails_run_without_blocking_others() {
    let request = BackupRunRequest::scheduled(SLOT).with_clusters(&["k8s.example.com", "gone"]);
    let report = successful_report(&plan_request(&request, three_volumes(), Vec::new()));
    let not_found =
        "there are no etcd volumes for cluster gone. Use the name from the `KubernetesCluster` tag";
    assert_eq!(report.result.outcome, Outcome::Incomplete);
    assert_eq!(report.result.recovery_points.len(), 1);
    assert_eq!(
        render_warnings(&report.result.warnings),
        [format!("NotFound: {not_found}")]
    );
    assert_eq!(
        report.failure,
        Some(format!("slot 2026-11-23T02:00:00Z: {not_found}").into())
    );
}

/// If ignored snapshots were reported first, anyone who can create snapshots could crowd all other
/// causes out of the failure message.
#[test]
fn ignored_snapshots_are_reported_last() {
    let request = BackupRunRequest::scheduled(SLOT).with_clusters(&[
        "a.example.com",
        "gone",
        "k8s.example.com",
    ]);
    let snapshots = point("2026-11-23T01:00:00Z", &[Completed; 3])
        .to_ec2_snapshots()
        .into_iter();
    let untrusted = snapshots.map(|snapshot| {
        snapshot
            .with_backup_tags(&[(tags::SNAPSHOT_CLUSTER, "a.example.com")])
            .with_tag(tags::CLUSTER, "a")
    });
    let report = successful_report(&plan_request(
        &request,
        three_volumes()[1..].to_vec(),
        untrusted.collect(),
    ));
    let failure = report.failure.expect("the backup should fail");
    let causes = [
        "member a of main of k8s.example.com",
        "for cluster gone",
        "main of a.example.com has no volumes",
    ];
    let positions = causes.map(|cause| failure.find(cause));
    assert!(
        positions.is_sorted() && positions[0].is_some(),
        "{failure:?}"
    );
}

#[test]
fn skewed_point_causes_warning() {
    let plan = plan_scheduled(three_volumes(), Vec::new());
    let mut outcomes = successful_outcomes(&plan);
    let mut warnings_at = |delay_ms: i64| {
        let MemberBackupOutcome::Created(snapshot) = &mut outcomes[0].members[2] else {
            panic!("expected a created snapshot")
        };
        snapshot.started = plan.slot.time() + SignedDuration::from_millis(delay_ms);
        render_warnings(&build_report(&plan, &outcomes).result.warnings)
    };
    assert!(warnings_at(5000).is_empty());
    let expected = "PointSkewed: main of k8s.example.com: the recovery point is skewed: its \
                    members' snapshots were taken 5001 ms apart, more than 5000 ms";
    assert_eq!(warnings_at(5001), [expected]);
}

#[test]
fn listing_failure_makes_run_incomplete() {
    let report = report_listing_failure(Slot::parse(SLOT).expect("a slot"), "EC2 is down".into());
    assert_eq!(report.result.outcome, Outcome::Incomplete);
    assert_eq!(
        report.failure.as_deref(),
        Some("slot 2026-11-23T02:00:00Z: nothing was backed up: EC2 is down")
    );
}
