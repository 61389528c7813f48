//! Tests of notifications about completed managed snapshots.

use super::super::{BatchPlan, NotifiedPoint, SnapshotNotice};
use super::fixtures::{
    OLDER_SLOT, SLOT, batch, completion_notice, id, ids, now, observed, plan_batch,
    settings_for_cluster, snapshots, surplus_snapshot, to_events_snapshot,
};
use crate::model::ec2::tags;
use crate::model::fixtures::{MEMBERS, managed_snapshot, ok_verdict_tag, point};
use crate::model::raft::verdict;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::SnapshotState::{self, Completed, Error, Other, Pending};

/// Returns the notice that this member's snapshot has completed.
fn member_completed(member: &str) -> SnapshotNotice {
    completion_notice(&format!("snap-{member}-{SLOT}"))
}

/// Plans the batch, and returns the single point that it must verify.
#[track_caller]
fn expect_one_point(notices: &[SnapshotNotice], snapshots: Vec<Snapshot>) -> NotifiedPoint {
    let BatchPlan {
        points, skipped, ..
    } = plan_batch(notices, snapshots);
    assert_eq!(skipped, Vec::<String>::new());
    let [point] = <[NotifiedPoint; 1]>::try_from(points).expect("one point");
    point
}

/// Plans the batch, asserts that nothing is verified, and returns the skip reasons.
#[track_caller]
fn expect_skipped(notices: &[SnapshotNotice], snapshots: Vec<Snapshot>) -> String {
    let BatchPlan {
        points, skipped, ..
    } = plan_batch(notices, snapshots);
    assert_eq!(points, Vec::new());
    skipped.join("; ")
}

#[test]
fn last_completed_snapshot_triggers_whole_point() {
    let expected = MEMBERS.map(|member| format!("snap-{member}-{SLOT}"));
    // EC2's listing may lag behind the notification.
    for last in [Completed, Pending] {
        let all = point(SLOT, &[Completed, last, Completed]).to_ec2_snapshots();
        let plan = plan_batch(&[member_completed("b")], all).inspections();
        assert_eq!(ids(&plan), expected);
        assert!(
            plan.list.iter().all(|inspection| !inspection.deep
                && !inspection.surplus
                && inspection.members.len() == 3),
            "{plan:?}"
        );
    }
    for (others, pending) in [
        ([Pending, Completed], "a"),
        ([Completed, Pending], "c"),
        ([Pending, Pending], "a, c"),
    ] {
        let all = point(SLOT, &[others[0], Completed, others[1]]).to_ec2_snapshots();
        let reason = format!(
            "{SLOT}, main of k8s.example.com, is skipped: it will be verified when all its \
             snapshots are complete; still pending: {pending}"
        );
        assert_eq!(expect_skipped(&[member_completed("b")], all), reason);
    }
}

#[test]
fn failed_or_missing_snapshots_are_not_awaited() {
    let read = |others: Vec<Snapshot>| {
        let NotifiedPoint { list, warnings, .. } =
            expect_one_point(&[member_completed("a")], others);
        let list: Vec<String> = list
            .iter()
            .map(|inspection| inspection.member_ref.member.to_string())
            .collect();
        (list.join(" "), warnings.len())
    };
    let read_with_states = |states: &[SnapshotState]| read(point(SLOT, states).to_ec2_snapshots());
    assert_eq!(
        read_with_states(&[Completed, Error, Completed]),
        ("a c".to_owned(), 1)
    );
    assert_eq!(
        read_with_states(&[Completed, Other]),
        ("a".to_owned(), 2),
        "a snapshot that is missing or in the Recycle Bin should not be awaited"
    );
    let pending = Snapshot {
        state: Pending,
        ..surplus_snapshot()
    };
    let all = snapshots().into_iter().chain([pending]).collect();
    assert_eq!(
        read(all),
        ("a b c".to_owned(), 0),
        "a pending snapshot should not be awaited if its member has a completed one"
    );
    let events_snapshots = point(SLOT, &[Pending; 3])
        .to_ec2_snapshots()
        .into_iter()
        .map(to_events_snapshot);
    let others = point(OLDER_SLOT, &[Pending; 3])
        .to_ec2_snapshots()
        .into_iter()
        .chain(events_snapshots);
    let all = point(SLOT, &[Completed])
        .to_ec2_snapshots()
        .into_iter()
        .chain(others);
    assert_eq!(
        read(all.collect()),
        ("a".to_owned(), 2),
        "snapshots of other points should be ignored"
    );
}

#[test]
fn partly_verified_point_is_reread_in_full() {
    let mut all = snapshots();
    all[0]
        .tags
        .insert(tags::VERIFIED.to_owned(), ok_verdict_tag("a", 100, 100));
    for retried in ["a", "c"] {
        assert_eq!(
            expect_one_point(&[member_completed(retried)], all.clone())
                .list
                .len(),
            3,
            "a partly failed run should be retried"
        );
    }
    for snapshot in &mut all {
        snapshot
            .tags
            .insert(tags::VERIFIED.to_owned(), "unsupported at=then".to_owned());
    }
    assert!(
        expect_skipped(&[member_completed("a")], all).ends_with("already has a verdict"),
        "an already verified point should be skipped"
    );
}

#[test]
fn point_being_verified_elsewhere_is_skipped() {
    let started_at = |at: &str| {
        let mut all = snapshots();
        all[1].tags.insert(
            tags::VERIFIED.to_owned(),
            verdict::in_progress_tag(at.parse().expect("a time")),
        );
        all
    };
    let reason = expect_skipped(&[member_completed("c")], started_at("2026-11-23T02:00:50Z"));
    assert!(
        reason.ends_with("another run has been verifying it since 2026-11-23T02:00:50Z"),
        "{reason}"
    );
    let plan =
        plan_batch(&[member_completed("c")], started_at("2026-11-23T01:55:00Z")).inspections();
    assert_eq!(
        plan.list
            .iter()
            .map(|inspection| inspection.is_retry)
            .collect::<Vec<_>>(),
        [false, false, true],
        "a read that an earlier run abandoned should be retried"
    );
}

#[test]
fn surplus_snapshot_is_also_verified() {
    let notices = [completion_notice("snap-a-again"), member_completed("a")];
    let list = expect_one_point(
        &notices,
        snapshots()
            .into_iter()
            .chain([surplus_snapshot()])
            .collect(),
    )
    .list;
    assert_eq!(
        list.iter()
            .map(|inspection| inspection.surplus)
            .collect::<Vec<_>>(),
        [false, false, false, true]
    );
    assert_eq!(list[3].snapshot.as_str(), "snap-a-again");
}

#[test]
fn skip_reason_is_reported_only_for_managed_snapshots() {
    let managed = || managed_snapshot(SLOT, "a", Completed).to_ec2_snapshot();
    let in_state = |state: SnapshotState| Snapshot { state, ..managed() };
    for (snapshot, reason) in [
        (managed().without_tag(tags::RECOVERY_POINT), ""),
        (
            Snapshot {
                description: String::new(),
                ..managed().without_tag(tags::RECOVERY_POINT)
            },
            "",
        ),
        (managed().into_copy_with_id(managed().id.as_str()), ""),
        (managed().without_tag(tags::SNAPSHOT_CLUSTER), ""),
        (
            Snapshot {
                id: id("snap-other"),
                ..managed()
            },
            "",
        ),
        (
            managed().with_tag(tags::VERIFIED, &ok_verdict_tag("a", 100, 100)),
            "already has a verdict",
        ),
        (
            Snapshot {
                archived: true,
                ..managed()
            },
            "is in the Recycle Bin or the archive tier",
        ),
        (in_state(Error), "is in the Recycle Bin or the archive tier"),
        (in_state(Other), "is in the Recycle Bin or the archive tier"),
    ] {
        let message = expect_skipped(&[member_completed("a")], vec![snapshot]);
        assert!(
            message.ends_with(reason) && message.is_empty() == reason.is_empty(),
            "{message}"
        );
    }
    let elsewhere = batch(&[member_completed("a")]).plan(
        &observed(vec![managed()]),
        &settings_for_cluster("other"),
        now(),
    );
    assert_eq!(elsewhere, BatchPlan::default());
}
