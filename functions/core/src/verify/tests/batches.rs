//! Tests of notification batches: which snapshots are looked up and read, and which messages are
//! redelivered.

use std::collections::BTreeSet;

use super::super::{
    Findings, InspectionOutcome, MessageBatch, QueueMessage, SnapshotInspection, SnapshotNotice,
    SnapshotQuery, VerifyPolicy,
};
use super::fixtures::{
    DAILY, FindingsFixture, OLDER_SLOT, SLOT, batch, completion_notice, id, observed, plan_batch,
    settings_for_cluster, settings_with_policy, snapshots, to_events_snapshot,
};
use crate::model::ec2::ids::{Cluster, SnapshotId};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::tags;
use crate::model::fixtures::{managed_snapshot, point};
use crate::model::raft::verdict;
use crate::model::snapshot::SnapshotState::{Completed, Error, Pending};

fn member_completed(member: &str, slot: &str) -> SnapshotNotice {
    completion_notice(&format!("snap-{member}-{slot}"))
}

fn failure_notice(snapshot: &str) -> SnapshotNotice {
    SnapshotNotice::Failed {
        id: id(snapshot),
        cause: None,
    }
}

#[test]
fn batch_uses_one_deduplicated_query() {
    let notices = [
        completion_notice("snap-1"),
        failure_notice("snap-2"),
        completion_notice("snap-1"),
    ];
    let query = |policy| batch(&notices).initial_query(&settings_with_policy(policy));
    let snapshots = |ids: &[&str]| {
        SnapshotQuery::Snapshots(
            ids.iter()
                .map(|text| id(text))
                .collect::<BTreeSet<SnapshotId>>(),
        )
    };
    assert_eq!(query(VerifyPolicy::All), snapshots(&["snap-1", "snap-2"]));
    assert_eq!(query(DAILY), snapshots(&["snap-1", "snap-2"]));
    assert_eq!(
        query(VerifyPolicy::Off),
        snapshots(&["snap-2"]),
        "failed snapshots should be queried even if verification is off"
    );
    assert_eq!(
        batch(&notices[..1]).initial_query(&settings_with_policy(VerifyPolicy::Off)),
        SnapshotQuery::Nothing
    );
    let unreadable = MessageBatch(vec![QueueMessage {
        id: "1".to_owned(),
        notice: Err("no JSON".to_owned().into()),
    }]);
    assert_eq!(
        unreadable.initial_query(&settings_with_policy(VerifyPolicy::All)),
        SnapshotQuery::Nothing
    );
}

#[test]
fn follow_up_query_covers_only_managed_snapshots() {
    let managed = managed_snapshot(SLOT, "a", Completed).to_ec2_snapshot();
    let query = |snapshot, settings| {
        batch(&[member_completed("a", SLOT)]).follow_up_query(&observed(vec![snapshot]), &settings)
    };
    let cluster = Cluster::parse("k8s.example.com").expect("a name");
    let scope = Scope {
        clusters: ClusterSet::ALL.only([cluster]),
        etcd_cluster: None,
    };
    assert_eq!(
        query(managed.clone(), settings_with_policy(VerifyPolicy::All)),
        SnapshotQuery::Tagged(scope)
    );
    assert_eq!(
        query(managed.clone(), settings_for_cluster("other")),
        SnapshotQuery::Nothing
    );
    assert_eq!(
        query(
            managed.without_tag(tags::RECOVERY_POINT),
            settings_with_policy(VerifyPolicy::All)
        ),
        SnapshotQuery::Nothing
    );
}

#[test]
fn simultaneously_completed_members_are_verified_together() {
    // EC2's listing lags behind the notifications, and still shows all three snapshots as pending.
    let all = point(SLOT, &[Pending; 3]).to_ec2_snapshots();
    let plan = plan_batch(
        &["a", "b", "c"].map(|member| member_completed(member, SLOT)),
        all,
    );
    assert_eq!(plan.inspections().list.len(), 3, "{plan:?}");
    assert_eq!(plan.points[0].messages, ["1", "2", "3"]);
}

#[test]
fn duplicate_messages_verify_point_once() {
    let all = point(OLDER_SLOT, &[Completed; 3])
        .to_ec2_snapshots()
        .into_iter()
        .chain(snapshots());
    let all = all
        .chain(snapshots().into_iter().map(to_events_snapshot))
        .collect();
    let events_notice = completion_notice(&format!("snap-a-{SLOT}-events"));
    let notices = [
        member_completed("a", SLOT),
        events_notice,
        member_completed("a", OLDER_SLOT),
        member_completed("b", SLOT),
        member_completed("a", SLOT),
        completion_notice("snap-1"),
    ];
    let plan = plan_batch(&notices, all);
    let messages: Vec<String> = plan
        .points
        .iter()
        .map(|point| point.messages.join(" "))
        .collect();
    assert_eq!(messages, ["2", "3", "1 5 4"]);
    let read = plan.inspections().list;
    assert_eq!(
        read.iter()
            .map(|inspection| &inspection.snapshot)
            .collect::<BTreeSet<_>>()
            .len(),
        9
    );
    assert_eq!(
        (read.len(), read[8].slot.to_string().as_str()),
        (9, OLDER_SLOT),
        "the newest points should come first"
    );
}

#[test]
fn duplicate_messages_report_failure_once() {
    let snapshot = format!("snap-b-{SLOT}");
    let all = point(SLOT, &[Completed, Error, Completed]).to_ec2_snapshots();
    let plan = plan_batch(
        &[
            failure_notice(&snapshot),
            member_completed("a", SLOT),
            failure_notice(&snapshot),
        ],
        all,
    );
    let [failure] = &plan.failed[..] else {
        panic!("{plan:?}")
    };
    assert_eq!(failure.messages, ["1", "3"]);
    assert_eq!(
        plan.inspections().list.len(),
        2,
        "the point's other snapshots should be read"
    );
}

/// Named values for the `is_retry` argument.
const FIRST_TRY: bool = false;
const RETRY: bool = true;

/// Runs a batch of two single-member points, with this outcome for the newer one. Returns the
/// messages to redeliver and the number of unreadable snapshots. `is_retry` marks the newer point
/// as tried before.
fn batch_failures(newer: &InspectionOutcome, is_retry: bool) -> (Vec<String>, usize) {
    let mut all = vec![managed_snapshot(SLOT, "a", Completed).to_ec2_snapshot()];
    all.extend(point(OLDER_SLOT, &[Completed]).to_ec2_snapshots());
    if is_retry {
        all[0].tags.insert(
            tags::VERIFIED.to_owned(),
            verdict::in_progress_tag("2026-11-23T01:00:00Z".parse().expect("a time")),
        );
    }
    let plan = plan_batch(
        &[
            member_completed("a", SLOT),
            member_completed("a", OLDER_SLOT),
        ],
        all,
    );
    let list = plan.inspections().list;
    let is_newer = |inspection: &SnapshotInspection| inspection.slot.to_string() == SLOT;
    let outcomes = list.iter().map(|inspection| {
        if is_newer(inspection) {
            newer.clone()
        } else {
            Findings::intact("a", 7).into_outcome()
        }
    });
    let failures = plan.failures(&list, &outcomes.collect::<Vec<_>>());
    (
        failures.redeliver.into_iter().map(str::to_owned).collect(),
        failures.failed,
    )
}

#[test]
fn only_unread_point_is_redelivered_once() {
    let newer_messages = || vec!["1".to_owned()];
    let failed = InspectionOutcome::Failed("InternalServerException".to_owned());
    assert_eq!(
        batch_failures(&Findings::intact("a", 7).into_outcome(), FIRST_TRY),
        (Vec::new(), 0)
    );
    assert_eq!(
        batch_failures(&Findings::unreadable().into_outcome(), FIRST_TRY),
        (Vec::new(), 0),
        "a snapshot with a verdict should not be retried"
    );
    assert_eq!(batch_failures(&failed, FIRST_TRY), (newer_messages(), 1));
    assert_eq!(
        batch_failures(&failed, RETRY),
        (Vec::new(), 1),
        "a failed retry should be left to the sweep"
    );
    let refused = InspectionOutcome::Refused("AccessDenied".to_owned());
    assert_eq!(
        batch_failures(&refused, FIRST_TRY),
        (Vec::new(), 1),
        "a refused read should not be retried"
    );
    for is_retry in [false, true] {
        assert_eq!(
            batch_failures(&InspectionOutcome::NotStarted, is_retry),
            (newer_messages(), 0),
            "a read that never started should be retried"
        );
    }
}
