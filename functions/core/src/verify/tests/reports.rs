//! Tests of responses, errors, events and metrics.

use etcd_backup_contract::notification::DetailType;
use etcd_backup_contract::warning::{Warning, WarningType};
use serde_json::{Value, json};

use super::super::{
    Findings, InspectionOutcome, Response, VerifyReport, VerifyRequest, detail_type, report,
};
use super::fixtures::{
    FindingsFixture, OLDER_SLOT, SLOT, expect_inspections, id, latest_request, snapshots,
    to_events_snapshot,
};
use crate::model::ec2::tags;
use crate::model::ec2::warning::has_warning;
use crate::model::fixtures::{main_etcd_cluster, point};
use crate::model::raft::verdict::Verdict;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::SnapshotState::Completed;

/// Builds the report for a manual verification of a point with members a, b and c.
fn manual_report(outcomes: &[InspectionOutcome; 3]) -> VerifyReport {
    report(
        &expect_inspections(&latest_request(), snapshots()),
        outcomes,
    )
}

fn response_json(report: &VerifyReport) -> Value {
    serde_json::to_value(&report.response).expect("JSON")
}

fn intact_findings(member: &str) -> Findings {
    Findings::intact(member, 119_172)
}

fn failed_outcome() -> InspectionOutcome {
    InspectionOutcome::Failed("access\ndenied".to_owned())
}

fn intact_outcomes() -> [InspectionOutcome; 3] {
    ["a", "b", "c"].map(|member| intact_findings(member).into_outcome())
}

#[test]
fn response_matches_contract_format() {
    let report = manual_report(&[
        Findings::intact("a", 119_160).into_outcome(),
        intact_findings("b").into_outcome(),
        Findings::unreadable().into_outcome(),
    ]);
    let mut response = response_json(&report);
    let members = response["members"].take();
    let first = json!({
        "member": "a", "snapshot": format!("snap-a-{SLOT}"), "verdict": "ok", "reason": null, "etcd_version": "3.5",
        "cluster_id": "cdf8181e32774e16", "member_id": "8e9e05c52164694d", "revision": 119_160,
        "consistent_index": 119_560, "wal_last_index": 119_585, "wal_last_term": 3, "term": 3, "commit": 119_585,
        "commit_term": 3, "voters": ["8e9e05c52164694d", "8e9e05c52164694e", "8e9e05c52164694f"],
        "db_bytes": 847_000_000, "blocks_read": 96, "seconds": 1.9,
    });
    let third = (
        &members[2]["verdict"],
        &members[2]["reason"],
        &members[2]["revision"],
    );
    assert_eq!((&members[0], &members[1]["member"]), (&first, &json!("b")));
    assert_eq!(
        third,
        (
            &json!("unsupported"),
            &json!("the file system is XFS"),
            &Value::Null
        )
    );
    let point = json!({
        "outcome": "verified", "cluster": "k8s.example.com", "etcd_cluster": "main", "recovery_point": SLOT,
        "members": null, "set": null, "set_reason": "c was found unsupported",
        "spread": {"revisions": 12, "indexes": 12}, "best_member": "b", "warnings": [],
    });
    assert_eq!((response, report.error), (point, None));
}

#[test]
fn corrupt_member_emits_event_without_failing_run() {
    let outcome_for = |verdict| {
        intact_findings("c")
            .with_verdict(verdict, "torn")
            .into_outcome()
    };
    for (third, event) in [
        (
            intact_findings("c").into_outcome(),
            Some(DetailType::SnapshotVerified),
        ),
        (
            outcome_for(Verdict::Degraded),
            Some(DetailType::SnapshotVerified),
        ),
        (
            outcome_for(Verdict::Unsupported),
            Some(DetailType::SnapshotVerified),
        ),
        (
            outcome_for(Verdict::Corrupt),
            Some(DetailType::SnapshotCorrupt),
        ),
    ] {
        let report = manual_report(&[
            intact_findings("a").into_outcome(),
            intact_findings("b").into_outcome(),
            third,
        ]);
        assert_eq!(
            (report.error, detail_type(&report.response.points()[0])),
            (None, event)
        );
    }
    let inconclusive = [
        Findings::unreadable().into_outcome(),
        Findings::unreadable().into_outcome(),
        InspectionOutcome::NotStarted,
    ];
    assert_eq!(
        detail_type(&manual_report(&inconclusive).response.points()[0]),
        None
    );
    assert_eq!(
        detail_type(
            &manual_report(&[failed_outcome(), failed_outcome(), failed_outcome()])
                .response
                .points()[0]
        ),
        None
    );
}

#[test]
fn unread_snapshot_fails_manual_request_without_verdict() {
    let report = manual_report(&[
        intact_findings("a").into_outcome(),
        failed_outcome(),
        InspectionOutcome::NotStarted,
    ]);
    let response = response_json(&report);
    assert_eq!(
        (&response["outcome"], &response["members"][1]),
        (&json!("incomplete"), &Value::Null)
    );
    assert_eq!(response["warnings"].as_array().map(Vec::len), Some(2));
    let cluster_suffix = "of main of k8s.example.com";
    let expected = format!(
        "2 of 3 snapshots were not verified: snap-b-{SLOT} (member b {cluster_suffix}, {SLOT}) was not \
         verified: access denied; snap-c-{SLOT} (member c {cluster_suffix}, {SLOT}) was not verified: not \
         started before the deadline. Try again, or wait for the next sweep"
    );
    assert_eq!(report.error, Some(expected.into()));
    let nothing = response_json(&manual_report(&[
        failed_outcome(),
        failed_outcome(),
        failed_outcome(),
    ]));
    assert_eq!(
        (&nothing["members"], &nothing["recovery_point"]),
        (&json!([]), &json!(SLOT))
    );
}

/// Builds the report for a sweep of two points with three members each.
fn sweep_report(newer: [InspectionOutcome; 3], older: [InspectionOutcome; 3]) -> VerifyReport {
    let all = snapshots()
        .into_iter()
        .chain(point(OLDER_SLOT, &[Completed; 3]).to_ec2_snapshots())
        .collect();
    report(
        &expect_inspections(&VerifyRequest::Sweep, all),
        &[newer, older].concat(),
    )
}

#[test]
fn sweep_reaching_deadline_still_succeeds() {
    let not_started = || {
        [
            InspectionOutcome::NotStarted,
            InspectionOutcome::NotStarted,
            InspectionOutcome::NotStarted,
        ]
    };
    let report = sweep_report(
        intact_outcomes(),
        [
            intact_findings("a").into_outcome(),
            InspectionOutcome::NotStarted,
            InspectionOutcome::NotStarted,
        ],
    );
    let response = response_json(&report);
    assert_eq!(
        (report.error, &response["outcome"], &response["left"]),
        (None, &json!("verified"), &json!(2))
    );
    let points = response["recovery_points"].as_array().expect("points");
    assert_eq!(points[0]["outcome"], "verified");
    assert_eq!(
        (&points[1]["outcome"], &points[1]["best_member"]),
        (&json!("incomplete"), &Value::Null)
    );
    let none = sweep_report(not_started(), not_started());
    assert_eq!(
        (
            response_json(&none)["recovery_points"].clone(),
            none.metrics.len()
        ),
        (json!([]), 0)
    );
    assert_eq!(response_json(&none)["left"], 6);
}

#[test]
fn sweep_reports_unreadable_snapshots() {
    let all_failed = || [failed_outcome(), failed_outcome(), failed_outcome()];
    let report = sweep_report(intact_outcomes(), all_failed());
    let response = response_json(&report);
    assert_eq!(
        (&response["outcome"], &response["left"]),
        (&json!("incomplete"), &json!(0))
    );
    assert_eq!(
        response["recovery_points"].as_array().map(Vec::len),
        Some(1)
    );
    assert_eq!(response["warnings"].as_array().map(Vec::len), Some(3));
    assert!(
        report.error.is_some_and(
            |failure| failure.starts_with("3 of 6 snapshots were not verified: snap-a-")
        )
    );
    assert!(
        sweep_report(all_failed(), all_failed())
            .error
            .is_some_and(|failure| failure.contains("; and 3 more. Try again"))
    );
    let refused = InspectionOutcome::Refused("the key is disabled".to_owned());
    let with_refusal = sweep_report(
        intact_outcomes(),
        [failed_outcome(), refused, failed_outcome()],
    );
    assert!(with_refusal.error.is_some_and(|failure| {
        failure.contains("neither the hourly sweep nor a retry can verify them")
    }));
}

#[test]
fn sweep_error_becomes_warning_after_seven_days() {
    for (slot, fails) in [
        ("2026-11-16T02:01:08Z", true),
        ("2026-11-16T02:01:07Z", false),
    ] {
        let all = || {
            snapshots()
                .into_iter()
                .chain(point(slot, &[Completed]).to_ec2_snapshots())
                .collect()
        };
        let sweep = report(
            &expect_inspections(&VerifyRequest::Sweep, all()),
            &[&intact_outcomes()[..], &[failed_outcome()]].concat(),
        );
        assert_eq!(sweep.error.is_some(), fails, "{slot}");
        let response = response_json(&sweep);
        assert_eq!(
            response["outcome"],
            if fails { "incomplete" } else { "verified" }
        );
        assert_eq!(
            response["warnings"].as_array().map(Vec::len),
            Some(1),
            "the error should always produce a warning"
        );
        let manual = VerifyRequest::Snapshot {
            id: id(&format!("snap-a-{slot}")),
            deep: false,
        };
        assert!(
            report(&expect_inspections(&manual, all()), &[failed_outcome()])
                .error
                .is_some(),
            "an error in a requested read should fail the run"
        );
    }
}

#[test]
fn run_without_work_returns_empty_response() {
    let report = report(&expect_inspections(&VerifyRequest::Sweep, Vec::new()), &[]);
    let expected = json!({"outcome": "verified", "recovery_points": [], "left": 0, "warnings": []});
    assert_eq!((response_json(&report), report.error), (expected, None));
    let response = Response::nothing_to_do("snap-1 is not this tool's own snapshot".to_owned());
    let expected = json!({"outcome": "nothing-to-do", "reason": "snap-1 is not this tool's own snapshot", "warnings": []});
    assert_eq!(serde_json::to_value(&response).expect("JSON"), expected);
    assert_eq!(response.points(), []);
}

#[test]
fn warnings_appear_in_point_and_sweep_responses() {
    let untrusted = snapshots().remove(0).without_tag(tags::SNAPSHOT_CLUSTER);
    let untrusted = Snapshot {
        id: id("snap-strange"),
        ..untrusted
    };
    let all = || snapshots().into_iter().chain([untrusted.clone()]).collect();
    for request in [latest_request(), VerifyRequest::Sweep] {
        let mut report = report(&expect_inspections(&request, all()), &intact_outcomes());
        report.response.warn(Warning::new(
            WarningType::EventNotSent,
            "the event was not published",
        ));
        let warnings = response_json(&report)["warnings"].clone();
        assert_eq!(warnings[0]["type"], "SnapshotDoubtful");
        assert_eq!(
            warnings[1],
            json!({"type": "EventNotSent", "message": "the event was not published"})
        );
    }
}

#[test]
fn unwritten_verdict_tag_produces_warning() {
    let mut outcome = intact_findings("a").into_outcome();
    if let InspectionOutcome::Inspected { tag_error, .. } = &mut outcome {
        *tag_error = Some("access denied".to_owned());
    }
    let report = manual_report(&[
        outcome,
        intact_findings("b").into_outcome(),
        intact_findings("c").into_outcome(),
    ]);
    assert_eq!(report.error, None);
    let expected = json!([{
        "type": "VerdictNotWritten", "cluster": "k8s.example.com", "etcd_cluster": "main", "member": "a",
        "message": format!("snap-a-{SLOT} could not be marked `ok`: access denied"),
    }]);
    assert_eq!(response_json(&report)["warnings"], expected);
    let corrupt = snapshots()
        .into_iter()
        .map(|snapshot| snapshot.with_tag(tags::VERIFIED, "corrupt"))
        .collect();
    let still_corrupt = super::super::report(
        &expect_inspections(&latest_request(), corrupt),
        &intact_outcomes(),
    );
    let warnings = &still_corrupt.response.points()[0].warnings;
    assert!(
        has_warning(
            warnings,
            WarningType::VerdictNotWritten,
            "Only verifying it with `deep`"
        ),
        "{warnings:?}"
    );
    assert_eq!(warnings.len(), 3);
}

#[test]
fn metrics_count_verdicts_per_etcd_cluster() {
    let corrupt = intact_findings("a")
        .with_verdict(Verdict::Corrupt, "torn")
        .into_outcome();
    let unreadable = || Findings::unreadable().into_outcome();
    for (outcomes, verified, corrupt, unsupported) in [
        (
            [
                corrupt.clone(),
                intact_findings("b").into_outcome(),
                unreadable(),
            ],
            3,
            1,
            1,
        ),
        (
            [
                intact_findings("a").into_outcome(),
                unreadable(),
                unreadable(),
            ],
            3,
            0,
            2,
        ),
        (
            [
                corrupt.clone(),
                corrupt,
                InspectionOutcome::Failed("no".to_owned()),
            ],
            2,
            2,
            0,
        ),
    ] {
        let metrics = manual_report(&outcomes).metrics;
        assert_eq!(
            (metrics.len(), &metrics[0].etcd_cluster),
            (1, &main_etcd_cluster())
        );
        assert_eq!(
            metrics[0].counts().map(|(_, count)| count),
            [verified, corrupt, unsupported]
        );
    }
    assert_eq!(
        manual_report(&["", "", ""].map(|_| InspectionOutcome::NotStarted)).metrics,
        []
    );
    let all = snapshots()
        .into_iter()
        .chain(snapshots().into_iter().map(to_events_snapshot))
        .collect();
    let VerifyReport {
        response, metrics, ..
    } = report(
        &expect_inspections(&VerifyRequest::Sweep, all),
        &vec![intact_findings("a").into_outcome(); 6],
    );
    let points = response
        .points()
        .iter()
        .map(|point| (point.etcd_cluster.as_str(), point.members.len()));
    assert!(
        points.eq([("events", 3), ("main", 3)]),
        "each etcd cluster should have its own point in the slot: {response:?}"
    );
    let counted = metrics
        .iter()
        .map(|entry| (entry.etcd_cluster.name.as_str(), entry.verified));
    assert!(counted.eq([("events", 3), ("main", 3)]), "{metrics:?}");
}

#[test]
fn last_resort_is_omitted_for_a_corrupt_point() {
    for (other, is_offered) in [
        (intact_findings("a"), true),
        (
            intact_findings("a").with_verdict(Verdict::Corrupt, "torn"),
            false,
        ),
    ] {
        let denied = InspectionOutcome::Refused("the key is disabled".to_owned());
        let report = manual_report(&[other.into_outcome(), denied.clone(), denied]);
        let error = report.error.expect("the run should fail");
        assert_eq!(error.requests().next().is_some(), is_offered, "{error:?}");
    }
}
