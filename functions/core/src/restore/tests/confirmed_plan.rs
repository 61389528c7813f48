//! Tests that an apply does exactly what its plan showed, or nothing.

use super::*;

fn confirmed_request() -> RestoreRequest {
    parse_apply_event(&plan_restore(
        &replace_request(),
        old_volumes(),
        snapshots(),
    ))
}

/// Asserts that the apply is refused with `PlanChanged`, and returns the message.
fn expect_plan_changed(
    request: &RestoreRequest,
    volumes: Vec<Volume>,
    snapshots: Vec<Snapshot>,
) -> String {
    let refusal = expect_one_refusal(request, volumes, snapshots);
    assert!(refusal.starts_with("PlanChanged: "), "{refusal}");
    refusal
}

/// Returns a blank volume that kops created for the member after the plan.
fn blank_volume(member: &str) -> Volume {
    old_volume(member)
        .with_id("vol-blank")
        .created_at("2026-11-23T02:28:00Z")
}

#[test]
fn better_snapshot_never_replaces_confirmed_one() {
    let mut all = snapshots();
    all[1].started += SignedDuration::from_secs(1);
    let request = parse_apply_event(&plan_restore(
        &replace_request(),
        old_volumes(),
        all.clone(),
    ));
    // Add a second snapshot of the same member that reduces the skew.
    let closer = Snapshot {
        id: SnapshotId::parse("snap-closer").expect("an id"),
        ..snapshots().remove(1)
    };
    all.push(closer);
    let reason = expect_plan_changed(&request, old_volumes(), all.clone());
    assert!(
        reason.contains(&format!(
            "from snap-closer, but the plan showed snap-b-{SLOT}"
        )),
        "{reason}"
    );
    // Once started, the restore keeps the confirmed snapshot.
    let plan = plan_restore(&request, [old_volumes(), new_volumes()].concat(), all);
    assert_eq!(refusal_kinds(&plan), NO_REFUSALS);
    assert_eq!(
        plan.members[1].new.snapshot.as_str(),
        format!("snap-b-{SLOT}")
    );
}

#[test]
fn changed_retirement_set_refuses_apply() {
    let reason = expect_plan_changed(
        &confirmed_request(),
        [old_volumes(), vec![blank_volume("b")]].concat(),
        snapshots(),
    );
    assert!(
        reason.contains("vol-blank would be retired too"),
        "{reason}"
    );
    let reason = expect_plan_changed(
        &confirmed_request(),
        old_volumes()[1..].to_vec(),
        snapshots(),
    );
    assert!(
        reason.contains("vol-a would no longer be retired"),
        "{reason}"
    );
    // After a finished restore, the refusal also offers an undo.
    let finished = [MEMBERS.map(live_volume), MEMBERS.map(retired_volume)].concat();
    let reason = expect_plan_changed(
        &confirmed_request(),
        [finished, vec![blank_volume("b")]].concat(),
        snapshots(),
    );
    assert!(
        reason.contains("vol-blank") && reason.contains(r#""mode": "undo""#),
        "{reason}"
    );
}

#[test]
fn old_volume_deleted_after_start_is_tolerated() {
    let volumes = [
        MEMBERS.map(live_volume).to_vec(),
        vec![retired_volume("a"), retired_volume("b")],
    ]
    .concat();
    let plan = plan_restore(&confirmed_request(), volumes, snapshots());
    assert_eq!((refusal_kinds(&plan), plan.is_done()), (Vec::new(), true));
}

#[test]
fn forged_retired_volume_is_ignored_on_resume() {
    let started = [
        MEMBERS.map(retired_volume).to_vec(),
        new_volumes(),
        vec![retired_volume("a").with_id("vol-impostor")],
    ]
    .concat();
    let plan = plan_restore(&confirmed_request(), started, snapshots());
    assert_eq!(
        (refusal_kinds(&plan), plan.retire),
        (
            Vec::new(),
            ["vol-a", "vol-b", "vol-c"].map(volume_id).into()
        )
    );
}

#[test]
fn new_blank_volume_changes_plan_only_before_start() {
    let without_a = || snapshots().into_iter().skip(1).collect::<Vec<_>>();
    let emptying_a = replace_request()
        .with_members(&["b", "c"])
        .with_empty_others();
    let request = parse_apply_event(&plan_restore(&emptying_a, old_volumes(), without_a()));
    let reason = expect_plan_changed(
        &request,
        [old_volumes(), vec![blank_volume("a")]].concat(),
        without_a(),
    );
    assert!(
        reason.contains("vol-blank would be retired too"),
        "{reason}"
    );
    let new = new_volumes().split_off(1);
    let started = [old_volumes(), vec![blank_volume("a")], new.clone()].concat();
    assert_eq!(refusals_for(&request, started, without_a()), NO_REFUSALS);
    // kops never creates a volume with old data, so this one comes from another restore and would
    // keep the member from rejoining empty.
    let restored = blank_volume("a")
        .with_id("vol-restored")
        .with_source_snapshot("snap-a-old");
    let reason = expect_plan_changed(&request, [vec![restored], new].concat(), without_a());
    assert!(
        reason.contains("vol-restored would be retired too"),
        "{reason}"
    );
}

#[test]
fn changed_settings_or_tags_refuse_apply() {
    // For a snapshot selected by ID, only the plan digest detects changed tags.
    let snapshot = single_member_cluster().1;
    let request = snapshot_request(snapshot.id.as_str(), SnapshotIdentity::default());
    let apply = parse_apply_event(&plan_restore(&request, Vec::new(), vec![snapshot.clone()]));
    assert_eq!(
        refusals_for(&apply, Vec::new(), vec![snapshot.clone()]),
        NO_REFUSALS
    );
    let more_iops = snapshot.tags[tags::VOLUME].replace("iops=3000", "iops=16000");
    for (key, value) in [
        (tags::VOLUME, more_iops.as_str()),
        ("etcd-backup/tags/1", "team=evil"),
    ] {
        let apply = apply.clone().allow(AllowedRisk::Foreign);
        let reason = expect_plan_changed(
            &apply,
            Vec::new(),
            vec![snapshot.clone().with_tag(key, value)],
        );
        assert!(reason.contains("no longer match the plan"), "{reason}");
    }
}

#[test]
fn second_stage_carries_over_retired_volumes() {
    let snapshots = staged_point().to_ec2_snapshots();
    let plan = plan_restore(&replace_request(), old_volumes(), snapshots.clone());
    let next_stage = plan.next_stage.clone().expect("a second stage");
    assert_eq!(
        (next_stage.retire, next_stage.plan),
        (plan.apply.retire.clone(), None)
    );
    let mut request = RestoreRequest::for_slot(SLOT).with_apply_stage(&[&["c", "a"], &["b"]], 2);
    request
        .apply
        .as_mut()
        .expect("an apply request")
        .confirmed
        .retire = plan.retire.clone();
    let second = plan_restore(&request, MEMBERS.map(live_volume).to_vec(), snapshots);
    assert_eq!(second.retire, plan.retire);
}

#[test]
fn undo_reinstates_only_listed_old_volumes() {
    let volumes = vec![
        retired_volume("a"),
        live_volume("a"),
        retired_volume("a").with_id("vol-impostor"),
    ];
    let observed = observation(volumes, Vec::new());
    let undo = |old_volumes| {
        plan_undo(
            &observed,
            &UndoRequest {
                old_volumes,
                ..undo_request_for(&["a"])
            },
        )
    };
    let plan = undo(Some([volume_id("vol-a")].into())).expect("a plan");
    assert_eq!(
        plan.members[0]
            .old
            .iter()
            .map(|(id, _)| id.as_str())
            .collect::<Vec<_>>(),
        ["vol-a"]
    );
    assert!(
        has_warning(
            &plan.warnings,
            WarningType::VolumeTagsUnclear,
            "vol-impostor is tagged as"
        ),
        "{plan:?}"
    );
    for (old_volumes, reason) in [
        (None, r#""old_volumes": ["vol-a", "vol-impostor"]"#),
        // An undo with an empty `old_volumes` list is refused, because it would leave the member
        // without a volume.
        (
            Some([].into()),
            "would be left without a volume. vol-a is tagged",
        ),
    ] {
        let [refused] = undo(old_volumes)
            .expect_err("expected a refusal")
            .try_into()
            .expect("one refusal");
        assert_eq!(refused.kind, RefusalKind::InvalidRequest);
        assert!(
            refused.message.starts_with("old_volumes: ") && refused.message.contains(reason),
            "{refused}"
        );
    }
}
