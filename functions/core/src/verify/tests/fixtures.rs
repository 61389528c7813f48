//! Builders for the requests, snapshots and findings in the `verify` tests.

use std::time::Duration;

use etcd_backup_contract::error::Refusal;
use jiff::{SignedDuration, Timestamp};

use super::super::{
    BatchPlan, EtcdId, Findings, InspectionOutcome, InspectionPlan, MessageBatch,
    ObservedSnapshots, PointSelector, QueueMessage, SnapshotNotice, VerifyPlan, VerifyPolicy,
    VerifyRequest, VerifySchedule, VerifySettings, plan,
};
use crate::model::ec2::ids::{Cluster, SnapshotId};
use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::slot::{Slot, SlotInterval};
use crate::model::fixtures::{MEMBERS, main_etcd_cluster, managed_snapshot, point};
use crate::model::raft::verdict::Verdict;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::SnapshotState::Completed;

pub(super) const SLOT: &str = "2026-11-23T02:00:00Z";
pub(super) const OLDER_SLOT: &str = "2026-11-23T01:00:00Z";

pub(super) const HOUR: SlotInterval =
    SlotInterval::new(SignedDuration::from_hours(1)).expect("a valid interval");
pub(super) const DAILY: VerifyPolicy = VerifyPolicy::Periodic(VerifySchedule {
    every: SlotInterval::DAY,
    slot: HOUR,
});

pub(super) fn now() -> Timestamp {
    "2026-11-23T02:01:07.5Z".parse().expect("a time")
}

pub(super) fn id(text: &str) -> SnapshotId {
    SnapshotId::parse(text).expect("an id")
}

/// Returns settings that cover all clusters with the given policy.
pub(super) fn settings_with_policy(policy: VerifyPolicy) -> VerifySettings {
    VerifySettings {
        clusters: ClusterSet::ALL,
        policy,
    }
}

pub(super) fn settings_for_cluster(name: &str) -> VerifySettings {
    let clusters = ClusterSet::listed([Cluster::parse(name).expect("a cluster")].into());
    VerifySettings {
        clusters,
        ..settings_with_policy(VerifyPolicy::All)
    }
}

/// The completed snapshots of members a, b and c.
pub(super) fn snapshots() -> Vec<Snapshot> {
    point(SLOT, &[Completed; 3]).to_ec2_snapshots()
}

/// A second snapshot of member a, taken three seconds later.
pub(super) fn surplus_snapshot() -> Snapshot {
    let mut second = managed_snapshot(SLOT, "a", Completed);
    second.id = id("snap-a-again");
    second.started += SignedDuration::from_secs(3);
    second.to_ec2_snapshot()
}

/// Returns a request for the latest recovery point.
pub(super) fn latest_request() -> VerifyRequest {
    VerifyRequest::Point {
        source_region: None,
        etcd_cluster: main_etcd_cluster(),
        point: PointSelector::Latest,
        at: None,
        typed_minute: None,
        deep: false,
    }
}

/// Returns a request for the recovery point in this slot.
pub(super) fn slot_request(slot: &str) -> VerifyRequest {
    let point = PointSelector::Slot(Slot::parse(slot).expect("a slot"));
    VerifyRequest::Point {
        source_region: None,
        etcd_cluster: main_etcd_cluster(),
        point,
        at: None,
        typed_minute: None,
        deep: false,
    }
}

/// Converts a snapshot into an equivalent one of the `events` etcd cluster.
pub(super) fn to_events_snapshot(snapshot: Snapshot) -> Snapshot {
    let events = Snapshot {
        id: id(&format!("{}-events", snapshot.id)),
        ..snapshot
    };
    events.with_backup_tags(&[("etcd-backup/etcd-cluster", "events")])
}

pub(super) fn observed(snapshots: Vec<Snapshot>) -> ObservedSnapshots {
    ObservedSnapshots {
        snapshots,
        unreadable: Vec::new(),
    }
}

/// Plans a request with all clusters in scope.
pub(super) fn plan_request(
    request: &VerifyRequest,
    snapshots: Vec<Snapshot>,
) -> Result<VerifyPlan, Refusal> {
    plan(
        &observed(snapshots),
        request,
        &settings_with_policy(VerifyPolicy::All),
        now(),
    )
}

pub(super) fn completion_notice(snapshot: &str) -> SnapshotNotice {
    SnapshotNotice::Completed(id(snapshot))
}

/// Builds a batch whose message IDs count up from 1.
pub(super) fn batch(notices: &[SnapshotNotice]) -> MessageBatch {
    let message = |(index, notice): (usize, &SnapshotNotice)| QueueMessage {
        id: (index + 1).to_string(),
        notice: Ok(notice.clone()),
    };
    MessageBatch(notices.iter().enumerate().map(message).collect())
}

/// Plans a notification batch with all clusters in scope.
pub(super) fn plan_batch(notices: &[SnapshotNotice], snapshots: Vec<Snapshot>) -> BatchPlan {
    batch(notices).plan(
        &observed(snapshots),
        &settings_with_policy(VerifyPolicy::All),
        now(),
    )
}

#[track_caller]
pub(super) fn expect_inspections(
    request: &VerifyRequest,
    snapshots: Vec<Snapshot>,
) -> InspectionPlan {
    match plan_request(request, snapshots) {
        Ok(VerifyPlan::Inspect(inspections)) => inspections,
        other => panic!("{other:?}"),
    }
}

pub(super) fn ids(inspections: &InspectionPlan) -> Vec<&str> {
    inspections
        .list
        .iter()
        .map(|inspection| inspection.snapshot.as_str())
        .collect()
}

/// Test builders for findings.
pub(super) trait FindingsFixture {
    /// Returns findings for an intact member, whose index is 400 ahead of its revision.
    fn intact(member: &str, revision: i64) -> Self;
    /// Returns findings for an unsupported file system, with no other details.
    fn unreadable() -> Self;
    /// Replaces the verdict and reason.
    fn with_verdict(self, verdict: Verdict, reason: &str) -> Self;
    fn into_outcome(self) -> InspectionOutcome;
}

impl FindingsFixture for Findings {
    fn intact(member: &str, revision: i64) -> Self {
        let member_index = MEMBERS
            .into_iter()
            .position(|name| name == member)
            .expect("a member");
        let index = u64::try_from(revision).expect("a non-negative revision") + 400;
        let ids = [
            0x8e9e_05c5_2164_694d,
            0x8e9e_05c5_2164_694e,
            0x8e9e_05c5_2164_694f,
        ]
        .map(EtcdId);
        Self {
            verdict: Verdict::Ok,
            reason: None,
            etcd_version: Some("3.5".to_owned()),
            cluster_id: Some(EtcdId(0xcdf8_181e_3277_4e16)),
            member_id: Some(ids[member_index]),
            revision: Some(revision),
            consistent_index: Some(index),
            wal_last_index: Some(index + 25),
            wal_last_term: Some(3),
            term: Some(3),
            commit: Some(index + 25),
            commit_term: Some(3),
            voters: Some(ids.into()),
            db_bytes: Some(847_000_000),
            ..Self::default()
        }
    }

    fn unreadable() -> Self {
        Self::default().with_verdict(Verdict::Unsupported, "the file system is XFS")
    }

    fn with_verdict(self, verdict: Verdict, reason: &str) -> Self {
        Self {
            verdict,
            reason: Some(reason.to_owned()),
            ..self
        }
    }

    fn into_outcome(self) -> InspectionOutcome {
        let duration = Duration::from_millis(1_940);
        InspectionOutcome::Inspected {
            findings: Box::new(self),
            blocks_read: 96,
            duration,
            tag_error: None,
        }
    }
}
