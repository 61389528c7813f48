//! Tests of notifications about failed snapshots.

use serde_json::json;

use super::super::{BatchPlan, FailedSnapshotReport, SnapshotNotice};
use super::fixtures::{SLOT, batch, id, now, observed, plan_batch, settings_for_cluster};
use crate::model::ec2::tags;
use crate::model::fixtures::{managed_snapshot, point};
use crate::model::point::failed_backup::BackupFailedDetail;
use crate::model::point::recovery_point::PointState;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::SnapshotState::{Completed, Error, Pending};

fn failure_notice(cause: Option<&str>) -> SnapshotNotice {
    SnapshotNotice::Failed {
        id: id(&format!("snap-b-{SLOT}")),
        cause: cause.map(str::to_owned),
    }
}

#[track_caller]
fn expect_failure_report(notice: &SnapshotNotice, snapshots: Vec<Snapshot>) -> BackupFailedDetail {
    let BatchPlan {
        failed,
        points,
        skipped,
    } = plan_batch(std::slice::from_ref(notice), snapshots);
    assert_eq!((points, skipped), (Vec::new(), Vec::new()));
    let [FailedSnapshotReport { report, messages }] =
        <[FailedSnapshotReport; 1]>::try_from(failed).expect("one failure report");
    assert_eq!(messages, ["1"]);
    report
}

#[test]
fn failed_snapshot_is_reported_as_backup_failure() {
    // EC2's listing still says `pending`.
    let report = expect_failure_report(
        &failure_notice(Some("the key is disabled")),
        vec![managed_snapshot(SLOT, "b", Pending).to_ec2_snapshot()],
    );
    let error = format!("snapshot snap-b-{SLOT} failed: the key is disabled");
    assert_eq!(
        report.failure,
        format!("slot {SLOT}: member b of main of k8s.example.com: {error}")
    );
    let member = json!({
        "member": "b", "zone": "eu-central-1b", "volume": "vol-b", "snapshot": format!("snap-b-{SLOT}"),
        "action": "failed", "error": error,
    });
    let result = serde_json::to_value(&report.result).expect("JSON");
    assert_eq!(
        (&result["outcome"], &result["slot"]),
        (&json!("incomplete"), &json!(SLOT))
    );
    assert_eq!(result["recovery_points"][0]["members"], json!([member]));
}

#[test]
fn failure_cause_comes_from_notification_or_snapshot() {
    let mut managed = managed_snapshot(SLOT, "b", Error);
    let error_for = |notice: &SnapshotNotice, snapshot: Snapshot| {
        expect_failure_report(notice, vec![snapshot]).failure
    };
    assert!(
        error_for(&failure_notice(None), managed.to_ec2_snapshot())
            .ends_with("failed: EC2 gave no reason")
    );
    managed.state_message = Some("no access to the key".to_owned());
    assert!(
        error_for(&failure_notice(None), managed.to_ec2_snapshot())
            .ends_with("failed: no access to the key")
    );
    assert!(
        error_for(&failure_notice(Some("first")), managed.to_ec2_snapshot())
            .ends_with("failed: first")
    );
}

#[test]
fn failure_report_includes_observed_point_state() {
    let report = expect_failure_report(
        &failure_notice(None),
        point(SLOT, &[Completed, Pending, Completed])
            .with_skew_ms(41)
            .to_ec2_snapshots(),
    );
    let reported_point = &report.result.recovery_points[0];
    assert_eq!(
        (
            reported_point.state,
            reported_point.skew_ms,
            reported_point.members.len()
        ),
        (PointState::Partial, Some(41), 1)
    );
}

#[test]
fn unmanaged_or_replaced_failed_snapshot_is_ignored() {
    let failed_snapshot = || managed_snapshot(SLOT, "b", Error).to_ec2_snapshot();
    let mut other = managed_snapshot(SLOT, "b", Completed);
    other.id = id("snap-other");
    for all in [
        Vec::new(),
        vec![failed_snapshot().without_tag(tags::RECOVERY_POINT)],
        vec![failed_snapshot().without_tag(tags::SNAPSHOT_CLUSTER)],
        vec![failed_snapshot(), other.to_ec2_snapshot()],
    ] {
        assert!(plan_batch(&[failure_notice(None)], all).failed.is_empty());
    }
    let elsewhere = batch(&[failure_notice(None)]).plan(
        &observed(vec![failed_snapshot()]),
        &settings_for_cluster("other"),
        now(),
    );
    assert_eq!(elsewhere, BatchPlan::default());
}
