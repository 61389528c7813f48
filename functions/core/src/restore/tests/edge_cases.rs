//! Tests for restores affected by clock skew, stale events or a second operator.

use super::*;

#[test]
fn plan_expires_after_one_day_unless_started() {
    let error_after = |hours, volumes| {
        let later = id().planned_at() + SignedDuration::from_hours(hours);
        plan(
            &observation(volumes, snapshots()),
            &replace_request(),
            &settings(),
            later,
        )
        .err()
        .map(|refusal| refusal.message)
    };
    assert_eq!(error_after(24, old_volumes()), None);
    assert_eq!(
        error_after(25, old_volumes()),
        Some(format!("id: plan {ID} is more than a day old; plan again").into())
    );
    assert_eq!(
        error_after(25, [old_volumes(), new_volumes()].concat()),
        None
    );
}

#[test]
fn idempotently_returned_volume_is_not_retired() {
    // The planner's clock was ahead of EC2's, so the live volume appears older than the plan.
    let ahead = live_volume("a").created_at("2026-11-23T02:14:59Z");
    let volumes = vec![ahead, live_volume("b"), live_volume("c")];
    let plan = plan_restore(&replace_request(), volumes.clone(), snapshots());
    assert_eq!(plan.members[0].old, [volume_id("vol-new-a")]);
    let all = new_volume_ids(&MEMBERS);
    assert_eq!(
        plan.check_step(&all, &volumes, ApplyPhase::Created),
        StepDecision::Proceed
    );
    assert_eq!(
        plan.retirement_changes(&all, &volumes, now()),
        Ok(Vec::new())
    );
    let tag_changes = plan
        .kops_tag_changes(&all, &volumes)
        .expect("valid tag changes");
    assert!(
        tag_changes
            .iter()
            .all(|(_, change)| change.write.is_empty()),
        "{tag_changes:?}"
    );
}

#[test]
fn unusable_new_volume_prevents_retirement() {
    let in_use = new_volume("b", ID).with_state(VolumeState::InUse);
    let volumes = [
        old_volumes(),
        vec![new_volume("a", ID), in_use, new_volume("c", ID)],
    ]
    .concat();
    let plan = plan_restore(&replace_request(), volumes.clone(), snapshots());
    let error = plan
        .retirement_changes(&plan.created_volumes(), &volumes, now())
        .expect_err("b's attached volume should be rejected");
    assert_eq!(error, "vol-new-b is `in-use`, not `available`: detach it");
}

#[test]
fn claimant_without_cluster_tag_is_refused() {
    let refusal = expect_one_refusal(
        &replace_request(),
        vec![old_volume("b").without_tag(tags::CLUSTER)],
        snapshots(),
    );
    assert!(
        refusal.starts_with("MemberClaimed: ") && refusal.contains("Add that tag"),
        "{refusal}"
    );
}

#[test]
fn pruned_point_refusal_offers_undo_if_started() {
    let refused = |volumes| {
        try_plan(&replace_request(), volumes, Vec::new()).expect_err("expected a refusal")
    };
    let started = refused(vec![new_volume("a", ID)]);
    assert_eq!(started.kind, RefusalKind::NoSuchRecoveryPoint);
    let undo = format!(
        r#"restore {ID} has already started. To undo it, send this to the `restore` function: {{"mode": "undo""#
    );
    assert!(started.message.contains(&undo), "{started}");
    assert!(!refused(old_volumes()).message.contains("already started"));
}

#[test]
fn partial_undo_is_refused() {
    let volumes = [MEMBERS.map(retired_volume), MEMBERS.map(live_volume)].concat();
    let refusals = try_undo(&undo_request_for(&["a"]), volumes.clone())
        .expect_err("a partial undo should be refused");
    assert_eq!(refusals[0].kind, RefusalKind::MemberRollback);
    let all = r#"{"a": "vol-new-a", "b": "vol-new-b", "c": "vol-new-c"}"#;
    assert!(refusals[0].message.contains(all), "{}", refusals[0]);
    assert!(try_undo(&undo_request_for(&MEMBERS), volumes).is_ok());
}

#[test]
fn undo_restores_name_and_cluster_tags_first() {
    let volumes = vec![retired_volume("a"), live_volume("a")];
    let plan = try_undo(&undo_request_for(&["a"]), volumes.clone()).expect("a plan");
    let [name_change] = plan
        .name_tag_changes(&volumes)
        .try_into()
        .expect("one volume");
    assert_eq!(
        name_change.write.keys().collect::<Vec<_>>(),
        [tags::CLUSTER, tags::NAME]
    );
    assert!(name_change.remove.is_empty() && name_change.volume == volume_id("vol-a"));
    let again = plan.name_tag_changes(&apply_changes(volumes, [name_change]));
    assert!(
        again.iter().all(|change| change.write.is_empty()),
        "{again:?}"
    );
}

#[test]
fn terminated_node_is_omitted_from_stop_steps() {
    let terminated = ControlPlaneNode {
        is_terminated: true,
        ..control_plane_node("i-a", "eu-central-1a", Some("masters-a"))
    };
    let nodes = vec![
        terminated,
        control_plane_node("i-b", "eu-central-1b", Some("masters-b")),
    ];
    let observed = RestoreObservation {
        nodes,
        ..observation(old_volumes(), snapshots())
    };
    let plan = plan(&observed, &replace_request(), &settings(), now()).expect("a plan");
    let before = plan.render_steps_before().concat();
    assert!(
        before.contains("masters-b")
            && before.contains("i-b")
            && !before.contains("i-a")
            && !before.contains("masters-a"),
        "{before}"
    );
    assert!(
        plan.render_steps_after()[1].contains("masters-b --min-size 1"),
        "{:?}",
        plan.render_steps_after()
    );
}
