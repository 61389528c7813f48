//! Tests manual requests for snapshots that cannot be read.

use etcd_backup_contract::error::RefusalKind;

use super::super::{VerifyRequest, plan};
use super::fixtures::{
    OLDER_SLOT, SLOT, id, latest_request, now, observed, plan_request, settings_for_cluster,
    slot_request, snapshots, to_events_snapshot,
};
use crate::model::ec2::tags;
use crate::model::fixtures::{managed_snapshot, point};
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::SnapshotState::{Completed, Error, Other, Pending};

#[track_caller]
fn expect_refusal(request: &VerifyRequest, snapshots: Vec<Snapshot>) -> (RefusalKind, String) {
    let refusal = plan_request(request, snapshots).expect_err("expected a refusal");
    (refusal.kind, refusal.message.to_string())
}

fn completed_snapshot() -> Snapshot {
    managed_snapshot(SLOT, "a", Completed).to_ec2_snapshot()
}

#[test]
fn missing_unmanaged_or_unreadable_snapshot_is_refused() {
    let request = VerifyRequest::Snapshot {
        id: completed_snapshot().id,
        deep: false,
    };
    for (snapshot, kind, expected) in [
        (
            Snapshot {
                id: id("snap-0"),
                ..completed_snapshot()
            },
            RefusalKind::NoSuchRecoveryPoint,
            "this account has no snap-a",
        ),
        (
            Snapshot {
                is_owned_by_account: false,
                ..completed_snapshot()
            },
            RefusalKind::NotOurs,
            "is not this tool's own snapshot",
        ),
        (
            completed_snapshot().into_copy_with_id(completed_snapshot().id.as_str()),
            RefusalKind::NotOurs,
            "To restore from copies, send",
        ),
        (
            completed_snapshot().with_tag(tags::CLUSTER, "x"),
            RefusalKind::NotOurs,
            "`aws ec2 delete-tags --resources snap-a-",
        ),
        (
            completed_snapshot().without_tag(tags::SNAPSHOT_CLUSTER),
            RefusalKind::NotOurs,
            "is untrusted: its `etcd-backup/cluster` tag",
        ),
        (
            Snapshot {
                state: Pending,
                ..completed_snapshot()
            },
            RefusalKind::SnapshotNotCompleted,
            "still pending",
        ),
        (
            Snapshot {
                state: Error,
                ..completed_snapshot()
            },
            RefusalKind::SnapshotNotCompleted,
            "failed",
        ),
        (
            Snapshot {
                state: Other,
                ..completed_snapshot()
            },
            RefusalKind::SnapshotNotCompleted,
            "Recycle Bin",
        ),
        (
            Snapshot {
                archived: true,
                ..completed_snapshot()
            },
            RefusalKind::SnapshotArchived,
            "archive tier",
        ),
    ] {
        let (actual_kind, message) = expect_refusal(&request, vec![snapshot]);
        assert_eq!(actual_kind, kind, "{message}");
        assert!(message.contains(expected), "{message}");
    }
    let refusal = plan(
        &observed(vec![completed_snapshot()]),
        &request,
        &settings_for_cluster("other"),
        now(),
    )
    .expect_err("the cluster should be out of scope");
    assert_eq!(refusal.kind, RefusalKind::InvalidRequest);
    assert_eq!(
        refusal.message,
        "cluster: `k8s.example.com` is not one of CLUSTERS (other)"
    );
}

#[test]
fn missing_point_is_refused() {
    let (kind, message) = expect_refusal(&slot_request(OLDER_SLOT), snapshots());
    assert_eq!(kind, RefusalKind::NoSuchRecoveryPoint);
    let expected =
        format!("main of k8s.example.com has no recovery point {OLDER_SLOT} in this account");
    assert!(message.starts_with(&expected), "{message}");
    for all in [
        Vec::new(),
        point(SLOT, &[Completed, Pending, Completed]).to_ec2_snapshots(),
    ] {
        let (kind, message) = expect_refusal(&latest_request(), all);
        assert_eq!(kind, RefusalKind::NoSuchRecoveryPoint);
        assert!(
            message.contains("has no complete recovery point"),
            "{message}"
        );
    }
    let (kind, _) = expect_refusal(
        &latest_request(),
        snapshots().into_iter().map(to_events_snapshot).collect(),
    );
    assert_eq!(kind, RefusalKind::NoSuchRecoveryPoint);
}

#[test]
fn unreadable_point_is_refused_with_all_reasons() {
    let (kind, message) = expect_refusal(
        &slot_request(SLOT),
        point(SLOT, &[Pending, Error]).to_ec2_snapshots(),
    );
    assert_eq!(kind, RefusalKind::SnapshotNotCompleted);
    assert!(
        message.contains("a's snapshot is still pending")
            && message.contains("c's snapshot is missing")
    );
    let archived = snapshots()
        .into_iter()
        .map(|snapshot| Snapshot {
            archived: true,
            ..snapshot
        })
        .collect();
    assert_eq!(
        expect_refusal(&latest_request(), archived).0,
        RefusalKind::SnapshotArchived
    );
}
