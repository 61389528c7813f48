//! Tests for restoring only a quorum of a point. The other members' volumes are retired, and those
//! members rejoin empty.

use super::*;
use crate::model::restore_tags::retirement::retire_unrestored;

/// Returns the point's snapshots, with member a's in the error state.
fn snapshots_with_a_failed() -> Vec<Snapshot> {
    use SnapshotState::{Completed, Error};
    point(SLOT, &[Error, Completed, Completed])
        .verified()
        .to_ec2_snapshots()
}

fn quorum_only_request() -> RestoreRequest {
    replace_request()
        .with_members(&["b", "c"])
        .with_empty_others()
}

fn new_quorum_volumes() -> Vec<Volume> {
    ["b", "c"].map(|name| new_volume(name, ID)).to_vec()
}

#[test]
fn partial_point_restores_if_missing_member_rejoins_empty() {
    let corrupt = || {
        verified_point()
            .with_verdict("a", "corrupt reason=crc")
            .to_ec2_snapshots()
    };
    for snapshots in [
        snapshots_with_a_failed(),
        corrupt(),
        vec![snapshots().remove(1), snapshots().remove(2)],
    ] {
        let plan = plan_restore(&quorum_only_request(), old_volumes(), snapshots);
        assert_eq!(
            (refusal_kinds(&plan), stage_members(&plan)),
            (vec![], vec![vec!["b", "c"]])
        );
        let [emptied] = plan.retire_only.as_slice() else {
            panic!("{:?}", plan.retire_only)
        };
        assert_eq!(
            (emptied.member_ref.member.as_str(), &emptied.old),
            ("a", &vec![volume_id("vol-a")])
        );
        assert!(plan.forecast.is_ok(), "{:?}", plan.forecast);
        let step_index = |text: &str| {
            plan.render_steps_after()
                .iter()
                .position(|step| step.contains(text))
                .expect(text)
        };
        let joins = step_index("are healthy, replace a");
        assert!(
            joins < step_index("Replace all nodes"),
            "a should join before the nodes are replaced, to keep quorum"
        );
        let joins = &plan.render_steps_after()[joins];
        assert!(
            joins.contains("still listed with its old ID")
                && joins.contains("etcdctl member remove"),
            "{joins}"
        );
    }
    let without_flag = plan_restore(
        &replace_request().with_members(&["b", "c"]),
        old_volumes(),
        snapshots(),
    );
    assert_eq!(
        refusal_kinds(&without_flag),
        ["MemberRollback"],
        "restoring only some members should be refused without `others`"
    );
}

#[test]
fn empty_others_requires_quorum() {
    let request = replace_request().with_members(&["b"]).with_empty_others();
    let refusal = try_plan(&request, old_volumes(), snapshots())
        .expect_err("less than a quorum should be refused")
        .message;
    assert!(
        refusal.starts_with("others: `empty` needs at least a quorum in `members`, 2 of a, b, c"),
        "{refusal:?}"
    );
}

#[test]
fn volume_blockers_apply_to_unrestored_members() {
    let request = quorum_only_request();
    let without_replace = RestoreRequest {
        replace: false,
        ..request.clone()
    };
    assert_eq!(
        refusals_for(&without_replace, vec![old_volume("a")], snapshots()),
        ["ChoiceRequired"]
    );
    let attached = vec![old_volume("a").attached_to("i-1")];
    assert_eq!(
        refusals_for(&request, attached.clone(), snapshots()),
        ["VolumeAttached"]
    );
    assert_eq!(
        refusals_for(&request.allow(AllowedRisk::Attached), attached, snapshots()),
        NO_REFUSALS
    );
}

/// Returns member a's old volume, retired so that the member rejoins empty.
fn retired_unrestored_volume() -> Volume {
    let change = retire_unrestored(
        &old_volume("a"),
        &id(),
        Some(&volume_id("vol-new-b")),
        now(),
    )
    .expect("the tags should fit");
    old_volume("a").with_tag_change(&change)
}

#[test]
fn resume_keeps_blank_volume_of_rejoining_member() {
    let volumes = [old_volumes(), new_quorum_volumes()].concat();
    let request = quorum_only_request().with_apply_stage(&[&["b", "c"]], 1);
    let plan = plan_restore(&request, volumes.clone(), snapshots_with_a_failed());
    let retirements = plan
        .retirement_changes(&plan.created_volumes(), &volumes, now())
        .expect("the volumes should be retirable");
    let retirement_a = retirements
        .iter()
        .find(|(owner, _)| *owner == member("a"))
        .expect("an entry for member a");
    assert_eq!(
        retirement_a.1.write.get(tags::REPLACED_BY),
        Some(&"vol-new-b".to_owned())
    );
    assert_eq!(
        old_volume("a").with_tag_change(&retirement_a.1),
        retired_unrestored_volume()
    );
    let blank = old_volume("a")
        .with_id("vol-blank")
        .created_at("2026-11-23T02:25:00Z")
        .attached_to("i-1");
    let live = ["b", "c"].map(live_volume);
    let after = [
        vec![
            retired_unrestored_volume(),
            retired_volume("b"),
            retired_volume("c"),
            blank,
        ],
        live.to_vec(),
    ]
    .concat();
    let resumed = plan_restore(&request, after, snapshots_with_a_failed());
    assert_eq!((resumed.is_done(), refusal_kinds(&resumed)), (true, vec![]));
    assert_eq!(resumed.retire_only[0].retired, [volume_id("vol-a")]);
}

#[test]
fn attached_or_restored_volume_of_rejoining_member_blocks_cutover() {
    let plan = plan_restore(
        &quorum_only_request(),
        [old_volumes(), new_quorum_volumes()].concat(),
        snapshots_with_a_failed(),
    );
    let step_check = |phase, member_a_volumes: &[Volume]| {
        let volumes = [
            member_a_volumes,
            &[retired_volume("b"), retired_volume("c")],
            &new_quorum_volumes(),
        ]
        .concat();
        plan.check_step(&plan.created_volumes(), &volumes, phase)
    };
    let blank = old_volume("a")
        .with_id("vol-blank")
        .created_at("2026-11-23T02:25:00Z");
    assert_eq!(
        step_check(ApplyPhase::Retired, &[retired_unrestored_volume(), blank]),
        StepDecision::Proceed
    );
    let attached = step_check(
        ApplyPhase::Retired,
        &[retired_unrestored_volume().attached_to("i-1")],
    );
    assert!(
        matches!(&attached, StepDecision::Wait(reason) if reason.starts_with("retired volume vol-a")),
        "{attached:?}"
    );
    // The run crashes here, and the same event is resent.
    let volumes = [
        vec![
            retired_unrestored_volume().attached_to("i-1"),
            retired_volume("b"),
            retired_volume("c"),
        ],
        new_quorum_volumes(),
    ]
    .concat();
    let resumed = plan_restore(
        &quorum_only_request(),
        volumes.clone(),
        snapshots_with_a_failed(),
    );
    assert_eq!(
        resumed.check_step(&resumed.created_volumes(), &volumes, ApplyPhase::Created),
        attached
    );
    let has_data = "member a of main of k8s.example.com must be replaced with a blank member, but \
                    vol-new-a now has its tags";
    let being_created = format!("restore {LATER_ID} is creating vol-new-a for");
    for (volume_a, expected) in [
        (new_volume("a", LATER_ID), being_created.as_str()),
        (live_volume("a"), has_data),
    ] {
        for phase in [ApplyPhase::Created, ApplyPhase::Retired] {
            let decision = step_check(phase, &[retired_unrestored_volume(), volume_a.clone()]);
            assert!(
                matches!(&decision, StepDecision::Withdraw(reason) if reason.starts_with(expected)),
                "{decision:?}"
            );
        }
    }
}

#[test]
fn undo_reinstates_unrestored_member_volume() {
    let live = ["b", "c"].map(live_volume);
    let volumes = [
        vec![
            retired_unrestored_volume(),
            retired_volume("b"),
            retired_volume("c"),
        ],
        live.to_vec(),
    ]
    .concat();
    let plan = try_undo(&undo_request_for(&["b", "c"]), volumes.clone()).expect("a plan");
    let reinstated = plan
        .members
        .iter()
        .flat_map(|member| &member.old)
        .map(|(volume, _)| volume.as_str());
    assert_eq!(reinstated.collect::<Vec<_>>(), ["vol-b", "vol-a", "vol-c"]);
    let volumes = execute_undo(&plan, volumes);
    assert!(
        old_volumes().iter().all(|old| volumes.contains(old)),
        "{volumes:#?}"
    );
}

#[test]
fn undo_rejects_peer_volume_without_joins_empty_tag() {
    let mut unrelated = retired_unrestored_volume();
    unrelated.tags.remove(tags::JOINS_EMPTY);
    let refusals = try_undo(&undo_request_for(&["b"]), vec![unrelated, live_volume("b")]);
    assert_eq!(
        refusals.expect_err("a peer's volume should be refused")[0].kind,
        RefusalKind::NotOurs
    );
}
