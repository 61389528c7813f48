//! Tests for detecting an earlier attempt's progress from the volumes, and for resuming it.

use super::*;
use crate::model::restore_tags::retirement::{discovery_tags, retire};
use crate::restore::plan::progress::{DetectedProgress, detect_progress};

/// Describes member a's progress as a keyword followed by the volume or the reason.
fn describe_progress(volumes: &[Volume]) -> String {
    let request = RestoreRequest::for_slot(SLOT);
    let plan = plan_restore(&request, Vec::new(), snapshots());
    match detect_progress(volumes, &request, &member_ref("a"), &plan.members[0].new) {
        DetectedProgress::NotStarted => "none".to_owned(),
        DetectedProgress::Created(volume) => format!("made {}", volume.id),
        DetectedProgress::Live(volume) => format!("live {}", volume.id),
        DetectedProgress::Aborted(reason) => format!("over: {reason}"),
        DetectedProgress::Ambiguous(first, second) => {
            format!("unclear: {} {}", first.id, second.id)
        }
    }
}

fn member_summary<'a>(
    plan: &'a RestorePlan,
) -> (
    Option<&'a str>,
    MemberRestoreState,
    Vec<&'a str>,
    Vec<&'a str>,
) {
    let [member_plan] = plan.members.as_slice() else {
        panic!("{:?}", plan.members)
    };
    let ids = |volumes: &'a [VolumeId]| volumes.iter().map(VolumeId::as_str).collect();
    (
        member_plan.created.as_ref().map(VolumeId::as_str),
        member_plan.state,
        ids(&member_plan.old),
        ids(&member_plan.retired),
    )
}

/// Plans the restore of a single-member etcd cluster.
fn plan_single_member(volumes: Vec<Volume>) -> RestorePlan {
    plan_restore(&replace_request(), volumes, vec![single_member_cluster().1])
}

#[test]
fn two_volumes_with_restore_tags_are_ambiguous() {
    let forged = new_volume("a", ID).with_id("vol-planted");
    let volumes = vec![forged.clone(), new_volume("a", ID)];
    assert_eq!(
        describe_progress(&volumes),
        "unclear: vol-planted vol-new-a"
    );
    let refusal = try_plan(&replace_request(), volumes, snapshots())
        .expect_err("ambiguous volumes should be refused");
    assert_eq!(refusal.kind, RefusalKind::InvalidRequest);
    assert!(
        refusal
            .message
            .contains("Use CloudTrail to find the one from its CreateVolume call"),
        "{refusal}"
    );
    // A retired or deleted duplicate is ignored.
    for gone in [
        forged.clone().withdrawn(),
        forged.with_state(VolumeState::Deleting),
    ] {
        assert_eq!(
            describe_progress(&[gone, new_volume("a", ID)]),
            "made vol-new-a"
        );
    }
}

#[test]
fn unrelated_volumes_show_no_progress() {
    for unrelated in [
        vec![],
        vec![old_volume("a")],
        vec![new_volume("b", ID)],
        vec![new_volume("a", ID).with_tag(tags::LINEAGE, "events/a")],
        vec![live_volume("b")],
        // The volume predates the plan, comes from another snapshot, or claims no member.
        vec![live_volume("a").created_at("2026-11-23T02:15:00.040Z")],
        vec![live_volume("a").with_source_snapshot("snap-x")],
        vec![live_volume("a").without_tag("k8s.io/etcd/main")],
        // Volumes from another restore are ignored, whatever its outcome.
        vec![new_volume("a", LATER_ID)],
        vec![
            old_volume("a").replaced_by("vol-new-a", LATER_ID),
            live_volume("a"),
        ],
        vec![old_volume("a").replaced_by("vol-x", EARLIER_ID)],
        vec![new_volume("a", EARLIER_ID).withdrawn()],
        vec![new_volume("a", EARLIER_ID).with_state(VolumeState::Error)],
        vec![
            live_volume("a")
                .created_at("2026-11-23T02:15:00Z")
                .withdrawn(),
        ],
    ] {
        assert_eq!(describe_progress(&unrelated), "none", "{unrelated:?}");
    }
    assert_eq!(
        member_summary(&plan_single_member(vec![single_member_cluster().0])),
        (None, MemberRestoreState::New, vec!["vol-a"], vec![])
    );
}

#[test]
fn volume_with_restore_tags_is_resumed() {
    for (state, phase) in [
        (VolumeState::Creating, MemberRestoreState::Creating),
        (VolumeState::Available, MemberRestoreState::Available),
        (VolumeState::InUse, MemberRestoreState::Available),
    ] {
        let plan = plan_single_member(vec![
            single_member_cluster().0,
            new_volume("a", ID).with_state(state),
        ]);
        assert_eq!(
            member_summary(&plan),
            (Some("vol-new-a"), phase, vec!["vol-a"], vec![])
        );
        assert_eq!(refusal_kinds(&plan), NO_REFUSALS);
    }
    let tags = live_volume("a")
        .tags
        .into_iter()
        .chain(new_volume("a", ID).tags)
        .collect();
    let tagged = Volume {
        tags,
        ..new_volume("a", ID)
    };
    assert_eq!(
        describe_progress(&[retired_volume("a"), tagged]),
        "made vol-new-a",
        "a volume that still has its restore tags should not count as live"
    );
}

#[test]
fn live_volume_is_found_without_restore_tags() {
    for volumes in [
        // A volume recorded as the replacement matches regardless of its age and source snapshot.
        vec![
            retired_volume("a"),
            live_volume("a")
                .created_at("2020-01-01T00:00:00Z")
                .with_source_snapshot("snap-x"),
        ],
        vec![live_volume("a").attached_to("i-1")],
        vec![live_volume("a").created_at("2026-11-23T02:15:00.041Z")],
    ] {
        assert_eq!(describe_progress(&volumes), "live vol-new-a");
    }
    for (old, ids) in [(vec![retired_volume("a")], vec!["vol-a"]), (vec![], vec![])] {
        let live = live_volume("a").with_tag("k8s.io/etcd/main", "a/a");
        let plan = plan_single_member([old, vec![live]].concat());
        assert_eq!(
            member_summary(&plan),
            (Some("vol-new-a"), MemberRestoreState::Live, vec![], ids)
        );
        assert_eq!((plan.is_done(), refusal_kinds(&plan)), (true, vec![]));
    }
}

#[test]
fn restores_from_same_snapshot_are_distinguished() {
    let first = live_volume("a");
    let later = live_volume("a")
        .with_id("vol-later")
        .created_at("2026-11-23T03:00:00Z");
    for (volumes, expected) in [
        // The later restore was undone, which reinstated the first one's volume.
        ([first.clone(), later.clone().withdrawn()], "live vol-new-a"),
        // The first restore was undone before the later one was applied.
        (
            [later, first.withdrawn()],
            "over: its volume vol-new-a was retired by an undo",
        ),
    ] {
        let [left, right] = volumes.clone();
        assert_eq!(
            [
                describe_progress(&volumes),
                describe_progress(&[right, left])
            ],
            [expected; 2]
        );
    }
}

#[test]
fn undone_failed_or_missing_volume_prevents_resume() {
    let new = || new_volume("a", ID);
    let with_key = Volume {
        kms_key: Some("arn:key".to_owned()),
        ..new().with_state(VolumeState::Error)
    };
    for (volumes, reason) in [
        (
            vec![new().with_state(VolumeState::Error)],
            "its volume vol-new-a is `error`",
        ),
        (vec![with_key], "the KMS key arn:key may be disabled"),
        (
            vec![new().with_state(VolumeState::Deleting)],
            "its volume vol-new-a is `deleting`",
        ),
        (
            vec![new().with_state(VolumeState::Deleted)],
            "its volume vol-new-a is `deleted`",
        ),
        (
            vec![new().with_source_snapshot("snap-x")],
            "its volume vol-new-a was created with different settings",
        ),
        // The volume was created for inspection.
        (
            vec![new().without_tag(tags::CLUSTER)],
            "its volume vol-new-a was created with different settings",
        ),
        (
            vec![new().withdrawn()],
            "its volume vol-new-a was retired by an undo or an aborted restore",
        ),
        (
            vec![live_volume("a").withdrawn()],
            "its volume vol-new-a was retired by an undo",
        ),
        (
            vec![live_volume("a").replaced_by("vol-x", LATER_ID)],
            "its volume vol-new-a was retired by an undo",
        ),
        (
            vec![old_volume("a"), live_volume("a").withdrawn()],
            "its volume vol-new-a was retired by an undo",
        ),
        (
            vec![retired_volume("a"), live_volume("a").withdrawn()],
            "its volume vol-new-a was retired by an undo, or its tags",
        ),
        (
            vec![
                retired_volume("a"),
                live_volume("a").without_tag("k8s.io/etcd/main"),
            ],
            "its tags were changed",
        ),
        (
            vec![retired_volume("a")],
            "its volume vol-new-a is gone, or its tags were changed",
        ),
    ] {
        let message = describe_progress(&volumes);
        assert!(
            message.starts_with("over: ") && message.contains(reason),
            "{message}"
        );
        let refused = try_plan(
            &RestoreRequest::for_slot(SLOT),
            volumes,
            vec![single_member_cluster().1],
        )
        .expect_err("an aborted restore should be refused");
        assert_eq!(refused.kind, RefusalKind::InvalidRequest);
        assert!(
            refused.message.starts_with("id: ") && refused.message.ends_with("plan again"),
            "{refused}"
        );
    }
}

#[test]
fn lost_volume_is_not_recreated_beside_live_members() {
    let request = replace_request().with_apply_stage(&[&MEMBERS], 1);
    for old in [vec![], vec![retired_volume("a"), retired_volume("b")]] {
        let volumes = old
            .into_iter()
            .chain([live_volume("a"), live_volume("b")])
            .collect();
        let refused = try_plan(&request, volumes, snapshots())
            .expect_err("an aborted restore should be refused");
        assert_eq!(refused.kind, RefusalKind::InvalidRequest);
        let reason = refused.message;
        assert!(
            reason.contains("member c of main") && reason.contains("replace the member"),
            "{reason:?}"
        );
    }
    // A restore that stopped before creating all its volumes can be resumed.
    let created = vec![new_volume("a", ID), new_volume("b", ID)];
    assert_eq!(
        plan_restore(&request, created, snapshots()).members[2].state,
        MemberRestoreState::New
    );
}

#[test]
fn started_retirement_resumes_without_replace_flag() {
    let half_retired = |restore| {
        let mut old = single_member_cluster().0;
        let retirement = retire(
            &old,
            Some(&restore_id(restore)),
            Some(&volume_id("vol-new-a")),
            now(),
        );
        old.write_tags(&retirement.expect("the tags should fit"));
        old
    };
    let plan = |old: &Volume| {
        plan_restore(
            &RestoreRequest::for_slot(SLOT),
            vec![old.clone(), new_volume("a", ID)],
            vec![single_member_cluster().1],
        )
    };
    for old in [
        half_retired(ID),
        half_retired(ID)
            .without_tag("k8s.io/etcd/main")
            .without_tag(tags::NAME),
    ] {
        let plan = plan(&old);
        assert_eq!(
            member_summary(&plan),
            (
                Some("vol-new-a"),
                MemberRestoreState::Available,
                vec!["vol-a"],
                vec![]
            )
        );
        assert_eq!(refusal_kinds(&plan), NO_REFUSALS);
        let rest = plan
            .retirement_changes(
                &plan.created_volumes(),
                &[old.clone(), new_volume("a", ID)],
                now(),
            )
            .expect("valid tag changes");
        assert_eq!(rest.len(), 1);
        assert!(discovery_tags(&old.with_tag_change(&rest[0].1).tags).is_empty());
    }
    let fully_retired = single_member_cluster().0.replaced_by("vol-new-a", ID);
    assert_eq!(
        member_summary(&plan(&fully_retired)),
        (
            Some("vol-new-a"),
            MemberRestoreState::Available,
            vec![],
            vec!["vol-a"]
        )
    );
    // If a different restore started the retirement, this one still needs `replace`.
    assert_eq!(
        refusal_kinds(&plan(&half_retired(EARLIER_ID))),
        ["MemberClaimed"]
    );
}
