//! Tests for slot selection and the reuse of a slot's existing snapshots.

use std::iter;
use std::time::Duration;

use jiff::SignedDuration;

use super::super::BackupPlan;
use super::plans::{SLOT, deleted_ids, describe_plan, plan_request, plan_scheduled, three_volumes};
use crate::backup::{BackupRunRequest, MemberBackupOutcome, MemberProblem};
use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::ec2::warning::render_warnings;
use crate::model::fixtures::{MEMBERS, managed_snapshot, point};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::SnapshotState::{self, Completed, Error, Other, Pending};

fn member_a_snapshot(state: SnapshotState) -> Snapshot {
    managed_snapshot(SLOT, "a", state).to_ec2_snapshot()
}

/// Returns each member's planned action: `create` or `existing snap-…`.
fn member_actions(plan: &BackupPlan) -> Vec<String> {
    describe_plan(plan)
        .iter()
        .map(|line| line.splitn(4, ' ').last().expect("a step").to_owned())
        .collect()
}

#[test]
fn scheduled_run_ends_when_next_starts() {
    let time_left = |request: BackupRunRequest, now: &str| {
        request.time_left(
            &BackupSettings::from_retention("keep-last=1"),
            now.parse().expect("a time"),
        )
    };
    let scheduled = || BackupRunRequest::scheduled("2026-11-20T07:00:02Z");
    assert_eq!(
        time_left(scheduled(), "2026-11-20T07:58:30Z"),
        Some(Duration::from_secs(90))
    );
    assert_eq!(
        time_left(scheduled(), "2026-11-20T08:00:01Z"),
        None,
        "no time should be left once the next run starts"
    );
    assert_eq!(
        time_left(BackupRunRequest::manual("1"), "2026-11-20T07:58:30Z"),
        None
    );
}

#[test]
fn slot_comes_from_schedule_or_first_manual_delivery() {
    let (first, now) = ("2026-11-23T01:58:03Z", "2026-11-23T02:00:40Z");
    let earlier = |state, request: &str| {
        vec![
            managed_snapshot(first, "a", state)
                .to_ec2_snapshot()
                .with_request_id(request),
        ]
    };
    let existing = format!("existing snap-a-{first}");
    for (request, snapshots, slot, action) in [
        (
            BackupRunRequest::scheduled("2026-11-22T23:59:59Z"),
            Vec::new(),
            "2026-11-22T23:00:00Z",
            "create",
        ),
        (
            BackupRunRequest::scheduled(SLOT),
            earlier(Completed, "scheduled"),
            SLOT,
            "create",
        ),
        (BackupRunRequest::manual("1"), Vec::new(), now, "create"),
        (
            BackupRunRequest::manual("1"),
            earlier(Pending, "2"),
            now,
            "create",
        ),
        (
            BackupRunRequest::manual("1"),
            earlier(Pending, "1"),
            first,
            &existing,
        ),
        // Even a failed snapshot from an earlier delivery determines which slot the run uses, but
        // the snapshot must be retaken.
        (
            BackupRunRequest::manual("1"),
            earlier(Error, "1"),
            first,
            "create",
        ),
    ] {
        let plan = plan_request(&request, three_volumes(), snapshots);
        assert_eq!(plan.slot.to_string(), slot);
        assert_eq!(member_actions(&plan)[0], action);
    }
}

/// A snapshot started too long after its slot would be untrusted.
#[test]
fn late_manual_redelivery_creates_no_snapshots() {
    let redelivered = |slot: &str| {
        let first = managed_snapshot(slot, "a", Pending)
            .to_ec2_snapshot()
            .with_request_id("1");
        plan_request(&BackupRunRequest::manual("1"), three_volumes(), vec![first])
    };
    let plan = redelivered("2026-11-23T01:47:00Z");
    let (_, new) = plan.etcd_clusters[0]
        .new_snapshots()
        .next()
        .expect("a snapshot of b");
    let too_late = |time: &str| new.check_deadline(time.parse().expect("a time"));
    assert_eq!(too_late("2026-11-23T02:01:30Z"), None);
    let reason = MemberProblem::OutsideSlotWindow.message();
    assert_eq!(
        too_late("2026-11-23T02:01:31Z"),
        Some(MemberBackupOutcome::Failed(reason.clone()))
    );
    assert_eq!(
        describe_plan(&redelivered("2026-11-23T01:46:00Z"))[1],
        format!("main: b vol-b nothing: {}", reason.as_str())
    );
}

#[test]
fn earliest_usable_snapshot_in_slot_is_reused() {
    let existing = format!("existing {}", member_a_snapshot(Pending).id);
    let mut second = member_a_snapshot(Completed);
    second.id = SnapshotId::parse("snap-0-second").expect("an id");
    second.started += SignedDuration::from_millis(1);
    for (snapshots, action) in [
        (vec![member_a_snapshot(Pending)], existing.as_str()),
        (vec![member_a_snapshot(Completed)], &existing),
        (vec![second, member_a_snapshot(Pending)], &existing),
        (vec![member_a_snapshot(Error)], "create"),
        (vec![member_a_snapshot(Other)], "create"),
        (vec![member_a_snapshot(Completed).into_copy()], "create"),
        (
            vec![managed_snapshot("2026-11-23T01:00:00Z", "a", Completed).to_ec2_snapshot()],
            "create",
        ),
        (
            vec![
                member_a_snapshot(Completed)
                    .with_backup_tags(&[(tags::SNAPSHOT_CLUSTER, "other.example.com")]),
            ],
            "create",
        ),
    ] {
        let actions = member_actions(&plan_scheduled(three_volumes(), snapshots.clone()));
        assert_eq!(actions[..3], [action, "create", "create"], "{snapshots:?}");
    }
}

#[test]
fn only_snapshot_of_member_volume_is_reused() {
    let on_other_volume = || {
        point(SLOT, &[Completed; 3])
            .with_volume("a", "vol-another")
            .to_ec2_snapshots()
    };
    let own = Snapshot {
        id: SnapshotId::parse("snap-own").expect("an id"),
        ..member_a_snapshot(Completed)
    };
    let mut created_later = three_volumes();
    created_later[0].created = "2026-11-23T02:10:00Z".parse().expect("a time");
    for (volumes, snapshots, action) in [
        // Member a's current volume was created after the slot's time, so the snapshot of another
        // volume is reused.
        (
            created_later,
            on_other_volume(),
            format!("existing snap-a-{SLOT}"),
        ),
        // Member a's current volume already existed at the slot's time, so the snapshot of another
        // volume is not reused.
        (three_volumes(), on_other_volume(), "create".to_owned()),
        (
            three_volumes(),
            [on_other_volume(), vec![own]].concat(),
            "existing snap-own".to_owned(),
        ),
    ] {
        assert_eq!(
            member_actions(&plan_scheduled(volumes, snapshots))[0],
            action
        );
    }
}

/// Returns the volumes after these members were restored in the middle of the slot's backup.
fn restored_volumes(restored: &[&str]) -> Vec<Volume> {
    let volume = |member| {
        let volume = Volume::for_member(member);
        if !restored.contains(&member) {
            return volume;
        }
        let created = "2026-11-23T02:00:20Z".parse().expect("a time");
        Volume {
            created,
            ..volume.with_id(&format!("vol-new-{member}"))
        }
    };
    MEMBERS.map(volume).to_vec()
}

#[test]
fn point_never_mixes_pre_and_post_restore_snapshots() {
    for (restored, b, c) in [
        (&MEMBERS[..], "vol-new-b", "vol-new-c"),
        (&["a"], "vol-b", "vol-c"),
    ] {
        // The first delivery snapshotted only member a.
        assert_eq!(
            member_actions(&plan_scheduled(
                restored_volumes(restored),
                vec![member_a_snapshot(Completed)]
            )),
            ["create"; 3],
            "{restored:?}"
        );

        // The next delivery snapshotted members b and c, but failed for a.
        let next = point(SLOT, &[Completed; 3])
            .with_volume("b", b)
            .with_volume("c", c)
            .to_ec2_snapshots()
            .into_iter()
            .skip(1);
        let next = next.map(|snapshot| snapshot.started_at("2026-11-23T02:00:30Z"));
        let snapshots = iter::once(member_a_snapshot(Completed))
            .chain(next)
            .collect();
        assert_eq!(
            member_actions(&plan_scheduled(restored_volumes(restored), snapshots))[0],
            "create",
            "{restored:?}"
        );
    }

    // A snapshot of a different volume for member b does not complete the slot, because b's current
    // volume already existed at the slot's time.
    let snapshots = point(SLOT, &[Completed; 3])
        .with_volume("b", "vol-another")
        .to_ec2_snapshots();
    assert_eq!(
        member_actions(&plan_scheduled(restored_volumes(&["a"]), snapshots))[..2],
        ["create"; 2]
    );
}

#[test]
fn point_completed_before_restore_is_unchanged() {
    for restored in [&MEMBERS[..], &["a"]] {
        let snapshots = point(SLOT, &[Completed, Pending, Completed]).to_ec2_snapshots();
        let existing = MEMBERS.map(|member| format!("existing snap-{member}-{SLOT}"));
        assert_eq!(
            member_actions(&plan_scheduled(restored_volumes(restored), snapshots)),
            existing,
            "{restored:?}"
        );
    }
}

#[test]
fn untrusted_snapshot_is_ignored_with_warning() {
    let plan = plan_scheduled(
        three_volumes(),
        vec![member_a_snapshot(Completed).without_tag(tags::VOLUME)],
    );
    assert_eq!(
        (describe_plan(&plan)[0].as_str(), plan.untrusted),
        ("main: a vol-a create", 1)
    );
    let expected = format!(
        "SnapshotDoubtful: snapshot snap-a-{SLOT} is untrusted, so it is ignored and is not \
         deleted: its `etcd-backup/volume` tag is missing or cannot be read. CloudTrail shows who \
         created or changed it"
    );
    assert!(
        render_warnings(&plan.warnings)[0].starts_with(&expected),
        "{:?}",
        plan.warnings
    );
}

/// The snapshot is now tagged for another cluster and its volume is gone, but its description still
/// identifies the original etcd cluster.
#[test]
fn untrusted_snapshot_pauses_pruning_of_original_cluster() {
    let old =
        ["2026-11-22T00:00:00Z", "2026-11-22T01:00:00Z"].map(|slot| point(slot, &[Completed; 3]));
    let mut snapshots: Vec<Snapshot> = old
        .iter()
        .flat_map(RecoveryPoint::to_ec2_snapshots)
        .collect();
    assert_eq!(
        deleted_ids(&plan_scheduled(three_volumes(), snapshots.clone())).len(),
        3,
        "all but the newest point should be pruned"
    );
    let volume = VolumeId::parse("vol-gone").expect("an id");
    snapshots.push(Snapshot {
        volume,
        ..member_a_snapshot(Completed).with_tag(tags::SNAPSHOT_CLUSTER, "other.example.com")
    });
    assert_eq!(
        deleted_ids(&plan_scheduled(three_volumes(), snapshots)).len(),
        0
    );
}

#[test]
fn failed_snapshot_warning_includes_ec2_message() {
    let state_message = Some("Given key ID is not accessible".to_owned());
    let warnings = plan_scheduled(
        three_volumes(),
        vec![Snapshot {
            state_message,
            ..member_a_snapshot(Error)
        }],
    )
    .warnings;
    assert_eq!(
        render_warnings(&warnings),
        [format!(
            "SnapshotFailed: snapshot snap-a-{SLOT} (member a of main of k8s.example.com, {SLOT}) \
             failed: Given key ID is not accessible. It counts towards EC2's limit on concurrent \
             snapshots of a volume: if EC2 refuses new ones, delete it"
        )]
    );
}

#[test]
fn pin_request_warns_if_snapshot_already_exists() {
    let keep = BackupRunRequest {
        keep: true,
        ..BackupRunRequest::manual("1")
    };
    let existing = |request: &str| {
        let snapshot = managed_snapshot("2026-11-23T02:00:40Z", "a", Completed)
            .to_ec2_snapshot()
            .with_request_id(request);
        render_warnings(&plan_request(&keep, three_volumes(), vec![snapshot]).warnings)
    };
    assert!(
        existing("1").is_empty(),
        "the run's own snapshot should not warn"
    );
    let expected = "SnapshotNotPinned: snapshot snap-a-2026-11-23T02:00:40Z already existed for \
                    this slot and is not pinned. To pin it, add the `etcd-backup/keep` tag";
    assert_eq!(existing("2"), [expected]);
}
