//! Tests for version 0.1 events, which have fewer fields than current ones.

use serde_json::{Value, json};

use super::*;
use crate::model::event_input::normalize;

#[test]
fn legacy_undo_infers_old_volumes_from_snapshots() {
    let undo = |volumes| {
        plan_undo(
            &observation(volumes, snapshots()),
            &undo_request_for(&["a"]),
        )
    };
    let others = [old_volume("b"), old_volume("c"), live_volume("a")];
    let undo_plan = undo([&others[..], &[retired_volume("a")]].concat()).expect("an undo");
    assert_eq!(
        undo_plan.members[0]
            .old
            .iter()
            .map(|(id, _)| id)
            .collect::<Vec<_>>(),
        [&volume_id("vol-a")]
    );
    // The retired volume is not the source of the restored snapshot, so nothing proves that it is
    // the old volume. This happens after a later restore of the same recovery point, or with forged
    // tags.
    let refused = undo([&others[..], &[retired_volume("a").with_id("vol-other")]].concat())
        .expect_err("an unconfirmed old volume should be refused");
    assert!(
        refused[0].message.starts_with("old_volumes: is missing"),
        "{}",
        refused[0]
    );
    // The old volume has been deleted, so the undo would leave the member without a volume.
    let refused = undo(others.to_vec()).expect_err("a missing old volume should be refused");
    assert!(
        refused[0].message.starts_with("old_volumes: is missing"),
        "{}",
        refused[0]
    );
}

#[test]
fn legacy_apply_resumes_but_never_starts_restore() {
    let mut request = replace_request().with_apply_stage(&[], 1);
    request
        .apply
        .as_mut()
        .expect("an apply request")
        .confirmed
        .is_legacy = true;
    let with_created = |members: usize| [old_volumes(), new_volumes()[..members].to_vec()].concat();
    let refused = |members| {
        try_plan(&request, with_created(members), snapshots())
            .expect_err("expected a refusal")
            .message
    };
    assert!(
        refused(0).starts_with("snapshots: is missing; plan first"),
        "{:?}",
        refused(0)
    );
    let half = refused(2);
    assert!(
        half.starts_with("snapshots: is missing") && half.contains("To undo it, send this"),
        "{half:?}"
    );
    let plan = plan_restore(&request, with_created(3), snapshots());
    assert!(
        plan.refusals.is_empty() && plan.members.iter().all(|member| member.created.is_some()),
        "{:?}",
        plan.refusals
    );
}

#[test]
fn allow_skew_is_dropped_from_a_saved_apply_event() {
    let planned = try_plan(&replace_request(), old_volumes(), snapshots());
    let apply = planned.expect("a plan").apply;
    let Value::Object(mut saved) = json!(apply) else {
        panic!("an event should be an object");
    };
    saved.insert("allow_skew".to_owned(), true.into());
    normalize(&mut saved, Event::FIELDS, None).expect("known fields");
    assert_eq!(json!(saved), json!(apply));
}

/// No etcd starts from inspection volumes, so the start order does not matter.
#[test]
fn inspection_accepts_unverified_latest_point() {
    let unverified = point(SLOT, &[SnapshotState::Completed; 3]);
    let plan = plan_restore(
        &RestoreRequest::for_latest().for_inspection(),
        old_volumes(),
        unverified.to_ec2_snapshots(),
    );
    assert_eq!(plan.slot, Some(unverified.slot));
}
