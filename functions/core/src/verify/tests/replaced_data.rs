//! Tests that replaced etcd data is reported once, by the first run that reads it.

use super::super::{
    EtcdId, Findings, InspectionOutcome, KnownPoints, SnapshotInspection, VerifyRequest,
};
use super::fixtures::{FindingsFixture, expect_inspections, now, observed};
use crate::model::fixtures::point;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::raft::verdict::Verdict;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::SnapshotState::{Completed, Pending};

/// A `verify` run that reads the 02:00 and 03:00 recovery points. The 01:00 point is already
/// verified.
struct VerifyRunFixture {
    known_points: KnownPoints,
    inspections: Vec<SnapshotInspection>,
}

fn snapshots() -> Vec<Snapshot> {
    let read = point("2026-11-23T01:00:00Z", &[Completed; 3]).with_etcd_state("c1", 500);
    let unread =
        ["2026-11-23T02:00:00Z", "2026-11-23T03:00:00Z"].map(|slot| point(slot, &[Completed; 3]));
    unread
        .iter()
        .chain([&read])
        .flat_map(RecoveryPoint::to_ec2_snapshots)
        .collect()
}

impl VerifyRunFixture {
    fn new() -> Self {
        let inspections = expect_inspections(&VerifyRequest::Sweep, snapshots()).list;
        Self {
            known_points: KnownPoints::new(&observed(snapshots()), &inspections),
            inspections,
        }
    }

    /// Reads the given members of a recovery point. For each newly detected data replacement,
    /// returns the hours of the points before and after it.
    fn read_members(
        &mut self,
        hour: &str,
        members: &[&str],
        findings_for: impl Fn(&str) -> Findings,
    ) -> Vec<String> {
        let is_selected = |inspection: &&SnapshotInspection| {
            inspection.slot.to_string().contains(&format!("T{hour}"))
                && members.contains(&inspection.member_ref.member.as_str())
        };
        let inspections: Vec<SnapshotInspection> = self
            .inspections
            .iter()
            .filter(is_selected)
            .cloned()
            .collect();
        let outcomes: Vec<InspectionOutcome> = inspections
            .iter()
            .map(|inspection| findings_for(inspection.member_ref.member.as_str()).into_outcome())
            .collect();
        assert_eq!(inspections.len(), members.len());
        let mut hours = Vec::new();
        if let Some(new) = self
            .known_points
            .add_findings(&inspections, &outcomes, now())
        {
            assert_eq!(new.notification.etcd_cluster, "main");
            let before = new.notification.last_before.to_string();
            let after = new.notification.recovery_point.to_string();
            hours.push(format!("{} {}", &before[11..13], &after[11..13]));
        }
        hours
    }
}

const ALL_MEMBERS: [&str; 3] = ["a", "b", "c"];

fn blank_findings(member: &str) -> Findings {
    Findings::intact(member, 3)
}

fn original_findings(member: &str) -> Findings {
    Findings {
        cluster_id: Some(EtcdId(0xc1)),
        ..Findings::intact(member, 600)
    }
}

#[test]
fn replacement_is_reported_once() {
    let mut run = VerifyRunFixture::new();
    assert_eq!(
        run.read_members("03", &ALL_MEMBERS, blank_findings),
        ["01 03"]
    );
    assert_eq!(
        run.read_members("02", &ALL_MEMBERS, blank_findings),
        [""; 0],
        "a replacement found to be earlier should not be reported again"
    );
    assert_eq!(
        run.read_members("03", &ALL_MEMBERS, blank_findings),
        [""; 0],
        "a second read should not report the replacement again"
    );
    let mut run = VerifyRunFixture::new();
    assert_eq!(
        run.read_members("03", &ALL_MEMBERS, blank_findings),
        ["01 03"]
    );
    assert_eq!(
        run.read_members("02", &ALL_MEMBERS, original_findings),
        [""; 0],
        "a replacement found to be later should not be reported again"
    );
    assert_eq!(
        VerifyRunFixture::new().read_members("03", &ALL_MEMBERS, original_findings),
        [""; 0],
        "unchanged data should not be reported"
    );
}

#[test]
fn replacement_is_reported_by_point_that_reveals_it() {
    let mut run = VerifyRunFixture::new();
    assert_eq!(
        run.read_members("03", &ALL_MEMBERS, |member| blank_findings(member)
            .with_verdict(Verdict::Corrupt, "torn")),
        [""; 0]
    );
    assert_eq!(
        run.read_members("02", &ALL_MEMBERS, blank_findings),
        ["01 02"]
    );
    let mut run = VerifyRunFixture::new();
    assert_eq!(
        run.read_members("02", &["a"], blank_findings),
        [""; 0],
        "one blank member should not count as replaced data"
    );
    assert_eq!(run.read_members("02", &["b"], blank_findings), ["01 02"]);
    assert_eq!(run.read_members("02", &["c"], blank_findings), [""; 0]);
    assert_eq!(
        run.read_members("03", &ALL_MEMBERS, original_findings),
        [""; 0],
        "a return to the original data should be quiet"
    );
}

#[test]
fn read_snapshot_counts_as_complete_despite_stale_listing() {
    let mut run = VerifyRunFixture::new();
    let pending = point("2026-11-23T02:00:00Z", &[Pending; 3]).to_ec2_snapshots();
    let read = snapshots()
        .into_iter()
        .filter(|snapshot| snapshot.id.as_str().contains("T01"));
    run.known_points = KnownPoints::new(&observed(read.chain(pending).collect()), &run.inspections);
    assert_eq!(
        run.read_members("02", &ALL_MEMBERS, blank_findings),
        ["01 02"]
    );
}
