//! Tests for how the backup response reports deleted and kept recovery points.

use super::super::{BackupRunRequest, DeletionOutcome, MemberBackupOutcome};
use super::outcomes::{build_report, dry_run_outcomes, successful_outcomes, successful_report};
use super::plans::{SLOT, plan_request, plan_scheduled, plan_with_settings, three_volumes};
use crate::model::ec2::warning::render_warnings;
use crate::model::fixtures::point;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::retention::KeepReason::{KeepLast, NewestComplete, Pending as IsPending};
use crate::model::settings::BackupSettings;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::SnapshotState::{Completed, Error, Pending};

/// Returns the snapshots of two complete points with a failed one between them, followed by any
/// extra points. `keep-last=1` keeps only the newest of the three.
fn history_with(extra: &[RecoveryPoint]) -> Vec<Snapshot> {
    let points = [
        point("2026-11-23T01:00:00Z", &[Completed; 3]),
        point("2026-11-22T23:00:00Z", &[Error; 3]),
        point("2026-11-22T22:00:00Z", &[Completed; 3]),
    ];
    points
        .iter()
        .chain(extra)
        .flat_map(RecoveryPoint::to_ec2_snapshots)
        .collect()
}

#[test]
fn deletions_are_reported_oldest_first_with_reason() {
    let pruned = successful_report(&plan_scheduled(three_volumes(), history_with(&[])))
        .result
        .pruned;
    let describe = |n: usize| {
        let entry = &pruned[n];
        format!(
            "{} {}/{} {}: {}",
            entry.snapshot, entry.cluster, entry.etcd_cluster, entry.member, entry.reason
        )
    };
    assert_eq!(
        (pruned.len(), pruned[5].recovery_point.to_string().as_str()),
        (6, "2026-11-22T23:00:00Z")
    );
    assert_eq!(
        describe(0),
        "snap-a-2026-11-22T22:00:00Z k8s.example.com/main a: no rule keeps it"
    );
    let failed = "the snapshot failed, and a newer one exists";
    assert_eq!(
        describe(3),
        format!("snap-a-2026-11-22T23:00:00Z k8s.example.com/main a: {failed}")
    );
}

#[test]
fn kept_count_includes_current_point() {
    let failed = point("2026-11-23T00:00:00Z", &[Completed, Error, Error]);
    for (volumes, snapshots, kept, pruned) in [
        (three_volumes(), history_with(&[]), 2, 6),
        // In the next two cases, the run's slot already has snapshots. If they all failed, the
        // point counts as kept only because this run retakes them.
        (
            three_volumes(),
            history_with(&[point(SLOT, &[Pending; 2])]),
            2,
            6,
        ),
        (
            three_volumes(),
            point(SLOT, &[Error; 3]).to_ec2_snapshots(),
            1,
            0,
        ),
        // A partial point is kept, minus its failed snapshots.
        (three_volumes(), history_with(&[failed]), 3, 8),
        // The volumes are gone.
        (
            Vec::new(),
            point("2026-10-01T00:00:00Z", &[Completed; 3]).to_ec2_snapshots(),
            1,
            0,
        ),
    ] {
        let result = successful_report(&plan_scheduled(volumes, snapshots)).result;
        assert_eq!((result.kept, result.pruned.len()), (kept, pruned));
    }
}

#[test]
fn kept_count_reflects_failed_deletions_and_snapshots() {
    let plan = plan_scheduled(three_volumes(), history_with(&[]));
    let mut outcomes = successful_outcomes(&plan);
    outcomes[0].deletions[0] = DeletionOutcome::Refused("it is in use by ami-1".to_owned());
    let result = build_report(&plan, &outcomes).result;
    assert_eq!((result.kept, result.pruned.len()), (3, 5));
    let expected = "DeletionRefused: snapshot snap-a-2026-11-22T22:00:00Z (a of main of \
                    k8s.example.com, 2026-11-22T22:00:00Z) was not deleted: it is in use by ami-1";
    assert_eq!(
        render_warnings(&result.warnings).last().map(String::as_str),
        Some(expected)
    );

    outcomes[0]
        .members
        .fill(MemberBackupOutcome::Failed("no".into()));
    outcomes[0].deletions.fill(DeletionOutcome::Skipped);
    let result = build_report(&plan, &outcomes).result;
    assert_eq!((result.kept, result.pruned.len()), (2, 0));
}

#[test]
fn dry_run_lists_kept_points_with_reasons() {
    let request = BackupRunRequest {
        dry_run: true,
        ..BackupRunRequest::scheduled(SLOT)
    };
    let pending = point("2026-11-22T21:00:00Z", &[Completed, Pending, Completed]);
    let plan = plan_request(&request, three_volumes(), history_with(&[pending]));
    let result = build_report(&plan, &dry_run_outcomes(&plan)).result;
    assert_eq!((result.kept, result.pruned.len()), (2, 6));
    let kept = result
        .kept_points
        .expect("a dry run should list the points")
        .into_iter();
    assert_eq!(
        kept.map(|kept| (kept.recovery_point.to_string(), kept.reasons))
            .collect::<Vec<_>>(),
        [
            (
                "2026-11-23T01:00:00Z".to_owned(),
                vec![KeepLast, NewestComplete]
            ),
            ("2026-11-22T21:00:00Z".to_owned(), vec![IsPending]),
        ]
    );
}

#[test]
fn points_deferred_by_max_prune_are_counted() {
    let hourly = (10..15).flat_map(|hour| {
        point(&format!("2026-11-22T{hour}:00:00Z"), &[Completed; 3]).to_ec2_snapshots()
    });
    let settings = BackupSettings::from_retention("keep-last=1").with_max_prune(3);
    let plan = plan_with_settings(
        &settings,
        &BackupRunRequest::scheduled(SLOT),
        three_volumes(),
        hourly.collect(),
    );
    let result = serde_json::json!(successful_report(&plan).result);
    assert_eq!(result["pruned_later"], 3);
}
