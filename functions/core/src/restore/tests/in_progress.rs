//! Tests for detecting finished and unfinished restores, as reported by `list`, `plan` and
//! `backup`.

use serde_json::{Value, json};

use super::*;
use crate::model::restores::finished::finished_restores;
use crate::model::restores::in_progress::{InProgressRestore, restores_in_progress};

fn staged_volume(member: &str, stage: &str) -> Volume {
    new_volume(member, ID).with_tag(tags::STAGE, stage)
}

/// Returns a second-stage volume that still has its restore tags after other members were cut over.
fn waiting_volume(member: &str) -> Volume {
    staged_volume(member, "2/2").with_tag(tags::RESTORED_VOLUMES, ALL_NEW_VOLUME_IDS)
}

/// Returns the advice for the only unfinished restore among these volumes.
fn advice_for(volumes: &[Volume]) -> String {
    let [restore]: [InProgressRestore; 1] = restores_in_progress(volumes)
        .try_into()
        .expect("one restore");
    restore
        .advice(volumes, &staged_point().snapshots)
        .to_string()
}

const UNDO_EVENT_PREFIX: &str =
    r#"{"mode": "undo", "cluster": "k8s.example.com", "etcd_cluster": "main", "volumes": "#;
const ALL_VOLUMES_JSON: &str = r#"{"a": "vol-new-a", "b": "vol-new-b", "c": "vol-new-c"}"#;

#[test]
fn advice_between_stages_includes_second_stage_event() {
    let volumes = [
        live_volume("a"),
        live_volume("c"),
        waiting_volume("b"),
        retired_volume("b"),
        retired_volume("a"),
    ];
    let advice = advice_for(&volumes);
    let (_, events) = advice
        .split_once("send this to the `restore` function: ")
        .expect("an event");
    let (undo, rest) = events
        .split_once(". To continue ")
        .expect("advice to continue");
    let (_, next_stage) = rest
        .split_once("send this to the `restore` function: ")
        .expect("another event");
    let expected = json!({
        "mode": "apply",
        "cluster": "k8s.example.com",
        "etcd_cluster": "main",
        "recovery_point": SLOT,
        "snapshots": {
            "a": format!("snap-a-{SLOT}"),
            "b": format!("snap-b-{SLOT}"),
            "c": format!("snap-c-{SLOT}"),
        },
        "retire": ["vol-a", "vol-b"],
        "stages": [["a", "c"], ["b"]],
        "stage": 2,
        "id": ID,
    });
    assert_eq!(
        serde_json::from_str::<Value>(next_stage).expect("JSON"),
        expected
    );
    assert_eq!(
        undo,
        format!(r#"{UNDO_EVENT_PREFIX}{ALL_VOLUMES_JSON}, "old_volumes": ["vol-a", "vol-b"]}}"#)
    );
    assert_eq!(
        restores_in_progress(&volumes)[0].source_snapshots().count(),
        1
    );
}

#[test]
fn advice_during_first_stage_is_to_reapply() {
    for volumes in [
        vec![
            staged_volume("a", "1/2"),
            waiting_volume("b"),
            live_volume("c"),
        ],
        vec![
            staged_volume("a", "1/2"),
            staged_volume("b", "2/2"),
            staged_volume("c", "1/2"),
        ],
        vec![new_volume("a", ID), new_volume("b", ID)],
        // The source snapshot is gone, so a second-stage event would fail.
        vec![
            live_volume("a"),
            live_volume("c"),
            waiting_volume("b").with_source_snapshot("snap-gone"),
        ],
        // One first-stage volume is gone, so there is no quorum for b to join.
        vec![live_volume("a"), waiting_volume("b")],
        // No first-stage volume exists.
        vec![waiting_volume("b")],
    ] {
        let advice = advice_for(&volumes);
        let prefix = "if it was interrupted, apply its plan again";
        assert!(
            advice.starts_with(prefix) && advice.contains(UNDO_EVENT_PREFIX),
            "{advice}"
        );
    }
}

#[test]
fn undo_event_includes_members_without_old_volume() {
    // The undo event must also list the members that have no old volume. Otherwise they would keep
    // their restored volumes and connect to members that are back on their old volumes.
    let advice = advice_for(&[
        live_volume("a"),
        waiting_volume("b"),
        live_volume("c"),
        retired_volume("b"),
    ]);
    assert!(
        advice.contains(&format!(
            r#"{UNDO_EVENT_PREFIX}{ALL_VOLUMES_JSON}, "old_volumes": ["vol-b"]}}"#
        )),
        "{advice}"
    );
}

#[test]
fn undo_event_excludes_volumes_of_other_restores() {
    let advice = advice_for(&[new_volume("b", ID), live_volume("a")]);
    assert!(
        advice.contains(&format!(r#"{UNDO_EVENT_PREFIX}{{"b": "vol-new-b"}}"#)),
        "{advice}"
    );
}

#[test]
fn only_waiting_volumes_indicate_unfinished_restore() {
    for ignored in [
        live_volume("a"),
        old_volume("a"),
        staged_volume("a", "2/2").with_tag(tags::RETIRED_AT, "2026-11-23T02:21:00Z"),
        staged_volume("a", "2/2").with_state(VolumeState::Error),
        staged_volume("a", "2/2").with_state(VolumeState::Deleting),
        staged_volume("a", "2/2").without_tag(tags::CLUSTER),
    ] {
        assert_eq!(
            restores_in_progress(std::slice::from_ref(&ignored)),
            [],
            "{ignored:?}"
        );
    }
    let two = [staged_volume("a", "2/2"), new_volume("a", LATER_ID)];
    assert_eq!(restores_in_progress(&two).len(), 2);
}

#[test]
fn new_plan_is_refused_with_second_stage_event() {
    let volumes = vec![
        live_volume("a"),
        live_volume("c"),
        waiting_volume("b").with_tag(tags::RESTORE, LATER_ID),
    ];
    let refusal = expect_one_refusal(
        &replace_request(),
        volumes,
        staged_point().to_ec2_snapshots(),
    );
    assert!(
        refusal.starts_with("RestoreInProgress: ") && refusal.contains(r#""stage": 2"#),
        "{refusal}"
    );
}

/// Returns the undo events of the finished restores, which are detected from the volumes they
/// replaced.
fn undo_events(volumes: &[Volume]) -> Vec<String> {
    finished_restores(&main_etcd_cluster(), volumes)
        .into_iter()
        .map(|restore| restore.undo.to_string())
        .collect()
}

#[test]
fn finished_restore_has_undo_event() {
    let volumes = ["a", "b"]
        .into_iter()
        .flat_map(|member| [live_volume(member), retired_volume(member)]);
    let [undo] = undo_events(&volumes.collect::<Vec<_>>())
        .try_into()
        .expect("one restore");
    let volumes = r#"{"a": "vol-new-a", "b": "vol-new-b"}, "old_volumes": ["vol-a", "vol-b"]}"#;
    assert_eq!(undo, format!("{UNDO_EVENT_PREFIX}{volumes}"));
}

#[test]
fn undo_event_infers_volumes_that_replaced_nothing() {
    let volumes = [
        live_volume("a"),
        live_volume("b"),
        live_volume("c"),
        retired_volume("c"),
    ];
    let [undo] = undo_events(&volumes).try_into().expect("one restore");
    assert!(undo.contains(ALL_VOLUMES_JSON), "{undo}");
    let later = live_volume("a").created_at("2026-11-24T02:15:00Z");
    let [undo] = undo_events(&[later, live_volume("c"), retired_volume("c")])
        .try_into()
        .expect("one restore");
    assert!(
        undo.contains(r#""volumes": {"c": "vol-new-c"}"#),
        "the undo should omit a's volume, which another restore created: {undo}"
    );
}

#[test]
fn unfinished_or_irreversible_restore_has_no_undo_event() {
    for volumes in [
        // The restore is not finished: the member does not have the new volume yet.
        vec![new_volume("a", ID), retired_volume("a")],
        // The restore was undone, and the new volume is gone.
        vec![retired_volume("a")],
        // The old volume is gone.
        vec![live_volume("a")],
        vec![
            live_volume("a"),
            retired_volume("a").with_state(VolumeState::Deleting),
        ],
    ] {
        assert_eq!(undo_events(&volumes), NO_REFUSALS, "{volumes:#?}");
    }
}
