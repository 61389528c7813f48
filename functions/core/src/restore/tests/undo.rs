//! Tests for undo: what can be undone, what blocks it, and that it restores the original state.

use super::*;
use crate::model::kops::acceptance::check_acceptance;
use crate::model::restore_tags::retirement::{restore_original_tags, retire};

fn run_undo(request: &UndoRequest, volumes: &[Volume]) -> Vec<Volume> {
    execute_undo(
        &try_undo(request, volumes.to_vec()).expect("a plan"),
        volumes.to_vec(),
    )
}

/// Returns a request to undo this volume as member a's.
fn undo_as_member_a(volume: &str) -> UndoRequest {
    UndoRequest {
        volumes: [(member("a"), volume_id(volume))].into(),
        ..undo_request_for(&[])
    }
}

/// Asserts that the undo is refused, and returns each refusal's kind and message.
fn undo_refusals(request: &UndoRequest, volumes: Vec<Volume>) -> Vec<String> {
    try_undo(request, volumes)
        .expect_err("expected a refusal")
        .iter()
        .map(ToString::to_string)
        .collect()
}

fn expect_one_undo_refusal(request: &UndoRequest, volumes: Vec<Volume>) -> String {
    let [refusal] = undo_refusals(request, volumes)
        .try_into()
        .expect("one refusal");
    refusal
}

#[test]
fn undo_reinstates_old_and_retires_new_volumes() {
    let before = [
        old_volume("a")
            .with_tag("team", "x")
            .with_tag("etcd-backup/keep", ""),
        old_volume("b"),
    ];
    let [a, b] = before.clone();
    let volumes = vec![
        a.replaced_by("vol-new-a", ID),
        b.replaced_by("vol-new-b", ID),
        live_volume("a"),
        live_volume("b"),
    ];
    let plan = try_undo(&undo_request_for(&["a", "b"]), volumes.clone()).expect("a plan");
    assert!(
        has_warning(&plan.warnings, WarningType::WritesLost, "since the apply"),
        "{:?}",
        plan.warnings
    );
    let after = execute_undo(&plan, volumes);
    assert_eq!(after[..2], before);
    assert!(all_undiscoverable(&after[2..]));
    let result = check_acceptance(&after, &plan.expected_discovery());
    assert!(result.is_ok(), "{result:?}");
    // A second undo has nothing to do.
    let again = expect_one_undo_refusal(&undo_request_for(&["a"]), after);
    assert!(
        again.starts_with("NothingToUndo: ") && again.contains("vol-new-a"),
        "{again}"
    );
}

#[test]
fn no_volume_warning_ignores_unretired_old_volume() {
    let has_none = |volumes| {
        has_warning(
            &try_undo(&undo_request_for(&["a"]), volumes)
                .expect("a plan")
                .warnings,
            WarningType::NotFound,
            "without a volume",
        )
    };
    assert!(
        has_none(vec![new_volume("a", ID)])
            && !has_none(vec![new_volume("a", ID), old_volume("a")])
    );
}

#[test]
fn undo_cautions_against_starting_only_if_most_old_volumes_are_blank() {
    let blank = |member| retired_volume(member).created_at("2026-11-23T02:10:00Z");
    let restored = |member| blank(member).with_source_snapshot("snap-earlier");
    for (old, is_cautioned) in [
        (MEMBERS.map(blank), true),
        ([blank("a"), blank("b"), retired_volume("c")], true),
        (
            [blank("a"), retired_volume("b"), retired_volume("c")],
            false,
        ),
        (MEMBERS.map(restored), false),
    ] {
        let volumes = [old, MEMBERS.map(live_volume)].concat();
        let request = undo_request_for(&MEMBERS).with_old_volumes(&volumes);

        let plan = plan_undo(&observation(volumes, snapshots()), &request).expect("a plan");

        let steps = plan.render_steps();
        assert_eq!(steps[0].contains("blank"), is_cautioned, "{steps:#?}");
    }
}

#[test]
fn undo_cautions_against_starting_if_restored_snapshots_are_gone() {
    let volumes = [MEMBERS.map(retired_volume), MEMBERS.map(live_volume)].concat();

    let plan = try_undo(&undo_request_for(&MEMBERS), volumes).expect("a plan");

    let steps = plan.render_steps();
    assert!(steps[0].contains("blank"), "{steps:#?}");
}

#[test]
fn undo_without_any_old_volume_says_so_before_suggesting_an_event() {
    let observed = observation(vec![live_volume("a")], snapshots());
    let request = UndoRequest {
        old_volumes: None,
        ..undo_request_for(&["a"])
    };

    let refusals = plan_undo(&observed, &request).expect_err("expected a refusal");

    let message = refusals[0].to_string();
    assert!(message.contains("without a volume"), "{message}");
}

#[test]
fn undo_refuses_volumes_not_restored_for_member() {
    let mut events = undo_request_for(&["a"]);
    events.etcd_cluster.name = EtcdCluster::parse("events").expect("a name");
    let wrong_member = UndoRequest {
        volumes: [(member("b"), volume_id("vol-new-a"))].into(),
        ..undo_request_for(&[])
    };
    let undo_a = || undo_request_for(&["a"]);
    let other_cluster = live_volume("a")
        .with_tag(tags::CLUSTER, "x")
        .with_tag("k8s.io/etcd/main", "z/z");
    let unreadable = |volume: Volume| volume.without_tag("etcd-backup/was/1");
    for (request, volumes, reason) in [
        (
            undo_a(),
            vec![],
            "does not belong to member a of main of k8s.example.com, and did not replace",
        ),
        (
            undo_a(),
            vec![live_volume("a").with_state(VolumeState::Deleting)],
            "and did not replace",
        ),
        (
            undo_as_member_a("vol-a"),
            vec![old_volume("a")],
            "was not created from a snapshot",
        ),
        (
            wrong_member,
            vec![live_volume("a")],
            "does not belong to member b of main",
        ),
        (
            events,
            vec![live_volume("a")],
            "does not belong to member a of events",
        ),
        (undo_a(), vec![other_cluster], "does not belong to"),
        (
            undo_a(),
            vec![
                old_volume("b").replaced_by("vol-new-a", ID),
                live_volume("a"),
            ],
            "which did not belong to member a",
        ),
        (
            undo_a(),
            vec![unreadable(retired_volume("a")), live_volume("a")],
            "vol-a: its `etcd-backup/",
        ),
        (
            undo_a(),
            vec![unreadable(live_volume("a").replaced_by("vol-a", ID))],
            "vol-new-a is retired, and its `etcd-backup/",
        ),
    ] {
        let refusal = expect_one_undo_refusal(&request, volumes);
        assert!(
            refusal.starts_with("NotOurs: volumes: vol-") && refusal.contains(reason),
            "{refusal}"
        );
    }
    let for_inspection = new_volume("a", ID)
        .without_tag("Name")
        .without_tag(tags::CLUSTER);
    let refusal = expect_one_undo_refusal(&undo_a(), vec![for_inspection]);
    assert!(
        refusal.starts_with("NothingToUndo: ") && refusal.contains("created for inspection"),
        "{refusal}"
    );
}

#[test]
fn attached_restored_volume_blocks_undo() {
    // Also test a restored volume without its member tags. An earlier undo may have removed the
    // tags just after a node attached the volume, so etcd may still be running on it.
    for live in [live_volume("a"), live_volume("a").withdrawn()] {
        for attached in [
            live.clone().attached_to("i-1"),
            live.with_state(VolumeState::InUse),
        ] {
            let refusal = expect_one_undo_refusal(
                &undo_request_for(&["a"]),
                vec![retired_volume("a"), attached],
            );
            assert!(
                refusal.starts_with("VolumeAttached: ") && refusal.contains("vol-new-a"),
                "{refusal}"
            );
        }
    }
    let old_attached = vec![retired_volume("a").attached_to("i-1"), live_volume("a")];
    assert!(
        try_undo(&undo_request_for(&["a"]), old_attached).is_ok(),
        "an attached old volume should not block the undo"
    );
}

#[test]
fn conflicting_volume_blocks_undo() {
    let volumes = vec![retired_volume("a"), live_volume("a")];
    let plan = try_undo(&undo_request_for(&["a"]), volumes.clone()).expect("a plan");
    let blank = Volume {
        snapshot: None,
        ..live_volume("a").with_id("vol-blank")
    };
    let concurrent = new_volume("a", LATER_ID).with_id("vol-rival");
    for (conflicting, kind, reason) in [
        (
            blank,
            "MemberClaimed: ",
            "vol-blank now has the tags of member a of main of k8s.example.com",
        ),
        (
            concurrent,
            "RestoreInProgress: ",
            "is creating vol-rival for member a of main of k8s.example.com",
        ),
    ] {
        let refusal = expect_one_undo_refusal(
            &undo_request_for(&["a"]),
            [volumes.clone(), vec![conflicting.clone()]].concat(),
        );
        assert!(
            refusal.starts_with(kind) && refusal.contains(reason),
            "{refusal}"
        );
        // If the volume appears during the undo, the undo stops before restoring any tags.
        let error = plan
            .reinstatement_changes(&[retired_volume("a"), conflicting])
            .expect_err(reason);
        assert!(error.contains(reason), "{error:?}");
    }
    let error = plan
        .reinstatement_changes(&volumes)
        .expect_err("a new volume that still looks live should block the undo");
    assert!(
        error.contains("EC2 still shows tags that were removed from vol-new-a"),
        "{error:?}"
    );
}

#[test]
fn tag_limit_blocks_undo() {
    let full = |volume: Volume, max| {
        (volume.tags.len()..max).fold(volume, |volume, index| {
            volume.with_tag(&format!("l-{index}"), "")
        })
    };
    for (volumes, id, surplus) in [
        (vec![full(live_volume("a"), 50)], "vol-new-a", 2),
        (
            vec![full(retired_volume("a"), 47), live_volume("a")],
            "vol-a",
            3,
        ),
    ] {
        let refusal = expect_one_undo_refusal(&undo_request_for(&["a"]), volumes);
        let prefix = format!("TooManyTags: {id}: it would temporarily need");
        let remedy = format!(". First remove {surplus} of its");
        assert!(
            refusal.starts_with(&prefix) && refusal.contains(&remedy),
            "{refusal}"
        );
    }
    assert!(
        try_undo(
            &undo_request_for(&["a"]),
            vec![full(retired_volume("a"), 44), live_volume("a")]
        )
        .is_ok()
    );
    let plan =
        try_undo(&undo_request_for(&["a"]), vec![full(live_volume("a"), 48)]).expect("a plan");
    let error = plan
        .retirement_changes(&[full(live_volume("a"), 50)], now())
        .expect_err("the tag limit should be exceeded");
    assert!(
        error.starts_with("vol-new-a: it would temporarily need 52 tags"),
        "{error:?}"
    );
}

#[test]
fn multiple_old_volumes_are_reinstated_with_warning() {
    let second = old_volume("a").with_id("vol-a2");
    let volumes = vec![
        retired_volume("a"),
        second.clone().replaced_by("vol-new-a", ID),
        live_volume("a"),
    ];
    let plan = try_undo(&undo_request_for(&["a"]), volumes.clone()).expect("a plan");
    assert!(has_warning(
        &plan.warnings,
        WarningType::VolumeTagsUnclear,
        "vol-a, vol-a2 all had the tags of member a"
    ));
    assert_eq!(
        plan.expected_discovery(),
        Vec::new(),
        "discovery should not be predicted for ambiguous volumes"
    );
    assert_eq!(execute_undo(&plan, volumes)[..2], [old_volume("a"), second]);
}

#[test]
fn undo_handles_interrupted_apply_or_undo() {
    let mut half_retired = live_volume("a");
    half_retired
        .write_tags(&retire(&half_retired, None, None, now()).expect("the tags should fit"));
    let mut half_reinstated = retired_volume("a");
    half_reinstated.write_tags(&restore_original_tags(&half_reinstated).expect("readable tags"));
    for (old, new) in [
        // The apply stopped before the new volume was tagged, or before the old one was retired.
        (retired_volume("a"), new_volume("a", ID)),
        (old_volume("a"), new_volume("a", ID)),
        (retired_volume("a"), half_retired.clone()),
        (
            retired_volume("a"),
            half_retired.without_tag("k8s.io/etcd/main"),
        ),
        (retired_volume("a"), live_volume("a").withdrawn()),
        (half_reinstated, live_volume("a").withdrawn()),
        (old_volume("a"), live_volume("a").withdrawn()),
    ] {
        let after = run_undo(
            &undo_request_for(&["a", "b"]),
            &[old, retired_volume("b"), new, live_volume("b")],
        );
        assert_eq!(after[..2], [old_volume("a"), old_volume("b")]);
        assert!(all_undiscoverable(&after[2..]));
    }
}

#[test]
fn deleted_restored_volume_does_not_block_others() {
    let request = undo_request_for(&["a", "b"]);
    let volumes = vec![retired_volume("a"), live_volume("a")];
    let plan = try_undo(&request, volumes.clone()).expect("a plan");
    assert!(
        has_warning(
            &plan.warnings,
            WarningType::NotFound,
            "no longer has vol-new-b"
        ),
        "{:?}",
        plan.warnings
    );
    let after = execute_undo(&plan, volumes.clone());
    assert_eq!(after[0], old_volume("a"));
    assert!(
        undo_refusals(&request, after)
            .iter()
            .all(|refusal| refusal.starts_with("NothingToUndo: "))
    );
    // If member b has a volume that the request does not name, the request may have the wrong
    // volume ID. The undo is refused, because b would keep that volume and connect to member a,
    // which would be back on its old volume.
    let refusals = undo_refusals(
        &request,
        [volumes, vec![live_volume("b").with_id("vol-x")]].concat(),
    );
    assert!(
        refusals[0].starts_with("NotOurs: volumes: vol-new-b does not belong to member b"),
        "{refusals:?}"
    );
    assert!(
        refusals[1].contains(r#""volumes": {"a": "vol-new-a", "b": "vol-x"}"#),
        "{refusals:?}"
    );
}

#[test]
fn overlapping_interrupted_undo_loses_no_tags() {
    // A later restore replaced this restore's volume. The undo of that later restore was
    // interrupted after it had put back only some of the volume's tags.
    let half_reinstated = live_volume("a")
        .replaced_by("vol-x", LATER_ID)
        .with_tag("Name", "a.etcd-main.k8s.example.com");
    let after = run_undo(&undo_request_for(&["a"]), &[half_reinstated]);
    assert!(all_undiscoverable(&after));
    assert_eq!(
        run_undo(&undo_as_member_a("vol-x"), &after),
        [live_volume("a")]
    );
}

#[test]
fn old_volume_is_reinstated_without_new_volume() {
    for volumes in [
        vec![retired_volume("a")],
        vec![
            retired_volume("a"),
            live_volume("a").with_state(VolumeState::Deleting),
        ],
    ] {
        let plan = try_undo(&undo_request_for(&["a"]), volumes.clone()).expect("a plan");
        assert_eq!(
            (
                plan.members[0].needs_retirement,
                plan.members[0].origin.is_none()
            ),
            (false, true)
        );
        assert_eq!(execute_undo(&plan, volumes)[0], old_volume("a"));
    }
}

#[test]
fn missing_listed_old_volume_blocks_undo() {
    for volumes in [
        vec![live_volume("a")],
        vec![
            retired_volume("a").with_state(VolumeState::Deleting),
            live_volume("a"),
        ],
    ] {
        let observed = observation(volumes, Vec::new());
        let undo_with_old = |old| {
            plan_undo(
                &observed,
                &UndoRequest {
                    old_volumes: Some(old),
                    ..undo_request_for(&["a"])
                },
            )
        };
        let [refusal] = undo_with_old([volume_id("vol-a")].into())
            .expect_err("expected a refusal")
            .try_into()
            .expect("one refusal");
        let reason = refusal.to_string();
        assert!(
            reason.contains("old_volumes: vol-a is gone") && reason.contains("member a of main"),
            "{reason}"
        );
        let plan = undo_with_old([].into()).expect("a plan");
        assert_eq!(
            (
                plan.members[0].needs_retirement,
                plan.members[0].old.as_slice()
            ),
            (true, &[][..])
        );
    }
}
