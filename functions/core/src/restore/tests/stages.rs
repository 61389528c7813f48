//! Tests for restores that cut members over in two stages.

use super::*;
use crate::model::restore_tags::retirement::TagChange;
use crate::restore::apply::availability::UnlistedVolumePolicy;

const STAGES: [&[&str]; 2] = [&["a", "c"], &["b"]];

fn staged_snapshots() -> Vec<Snapshot> {
    staged_point().to_ec2_snapshots()
}

/// The new volume that waits for the second stage.
fn second_stage_volume(name: &str) -> Volume {
    new_volume(name, ID).with_tag(tags::STAGE, "2/2")
}

/// Returns the volumes after the first stage, with its members attached for this many seconds.
fn volumes_after_first_stage(seconds: i64) -> Vec<Volume> {
    let live = ["a", "c"].map(|name| live_volume(name).attached_for(seconds));
    [
        MEMBERS.map(retired_volume).to_vec(),
        live.to_vec(),
        vec![second_stage_volume("b")],
    ]
    .concat()
}

fn first_stage_request() -> RestoreRequest {
    replace_request().with_apply_stage(&STAGES, 1)
}

fn second_stage_request() -> RestoreRequest {
    RestoreRequest::for_slot(SLOT)
        .with_members(&MEMBERS)
        .with_apply_stage(&STAGES, 2)
}

#[test]
fn order_dependent_members_are_always_staged() {
    for request in [
        replace_request(),
        replace_request().allow(AllowedRisk::Unordered),
    ] {
        let plan = plan_restore(&request, old_volumes(), staged_snapshots());
        assert_eq!(
            (stage_members(&plan), refusal_kinds(&plan)),
            (vec![vec!["c", "a"], vec!["b"]], vec![])
        );
        assert!(
            !has_warning(&plan.warnings, WarningType::RefusalOverridden, ""),
            "{:?}",
            plan.warnings
        );
        let order = plan
            .start_order
            .as_ref()
            .and_then(|set| set.order())
            .expect("an order");
        assert!(!order.any_order && !order.reason.is_empty(), "{order:?}");
        let expected_stages = vec![vec!["c".to_owned(), "a".to_owned()], vec!["b".to_owned()]];
        assert_eq!(
            (plan.apply.stages, plan.apply.stage),
            (Some(expected_stages), None)
        );
        let stage_tags = plan
            .members
            .iter()
            .map(|member| (member.stage, member.new.tags[tags::STAGE].as_str()));
        assert_eq!(
            stage_tags.collect::<Vec<_>>(),
            [(1, "1/2"), (2, "2/2"), (1, "1/2")]
        );
    }
}

#[test]
fn order_independent_members_use_single_untagged_stage() {
    let plan = plan_restore(&replace_request(), old_volumes(), snapshots());
    assert_eq!(stage_members(&plan), [["a", "b", "c"]]);
    assert!(
        plan.members
            .iter()
            .all(|member| !member.new.tags.contains_key(tags::STAGE))
    );
    assert_eq!(plan.next_stage, None);
}

#[test]
fn unknown_position_is_refused_with_verify_event() {
    let event = r#"{"cluster": "k8s.example.com", "etcd_cluster": "main", "recovery_point": "2026-11-23T02:00:00Z", "plan": {"#;
    for verdict in ["", "ok at=then revision=7 index=9 term=2"] {
        let plan = |request| {
            plan_restore(
                &request,
                old_volumes(),
                staged_point().with_verdict("b", verdict).to_ec2_snapshots(),
            )
        };
        let refused = plan(replace_request());
        assert_eq!(refusal_kinds(&refused), ["PositionUnknown"]);
        assert!(
            refused.refusals[0].message.contains(event),
            "{}",
            refused.refusals[0]
        );
        let allowed = plan(replace_request().allow(AllowedRisk::Unordered));
        assert_eq!(
            (refusal_kinds(&allowed), stage_members(&allowed)),
            (vec![], vec![vec!["a", "b", "c"]])
        );
        assert!(has_warning(
            &allowed.warnings,
            WarningType::RefusalOverridden,
            "`allow_unordered`: "
        ));
        assert_eq!(
            refusal_kinds(&plan(replace_request().for_inspection())),
            NO_REFUSALS,
            "an inspection should need no start order"
        );
    }
}

#[test]
fn contradictory_snapshots_are_refused_with_alternatives() {
    let plan = |request| {
        plan_restore(
            &request,
            old_volumes(),
            verified_point()
                .with_other_cluster_id("c")
                .to_ec2_snapshots(),
        )
    };
    for request in [
        replace_request(),
        replace_request().allow(AllowedRisk::Unordered),
    ] {
        assert_eq!(refusal_kinds(&plan(request)), ["SetContradicts"]);
    }
    for agreeing in [
        replace_request()
            .with_members(&["a", "b"])
            .with_empty_others(),
        replace_request().with_members(&["a"]).for_inspection(),
    ] {
        assert_eq!(refusal_kinds(&plan(agreeing)), NO_REFUSALS);
    }
    let message = &plan(replace_request()).refusals[0].message;
    for fields in [
        r#"["a", "b"], "replace": true, "others": "empty"}"#,
        r#"["a"], "cut_over": false}"#,
    ] {
        let event =
            format!(r#""etcd_cluster": "main", "recovery_point": "{SLOT}", "members": {fields}"#);
        assert!(message.contains(&event), "{message:?}");
    }
    assert!(
        message.contains(
            "; a and b agree with each other; the best single member is a. They would not"
        ),
        "{message:?}"
    );
    let no_majority = verified_point()
        .with_other_cluster_id("c")
        .with_position("a", 100, 101)
        .to_ec2_snapshots();
    let message = &plan_restore(&replace_request(), old_volumes(), no_majority).refusals[0].message;
    assert!(
        !message.contains("others"),
        "no subset of members should be suggested: {message:?}"
    );
}

#[test]
fn changed_stages_refuse_apply_unless_started() {
    for other in [&[&MEMBERS[..]][..], &[&["a", "b"], &["c"]]] {
        let plan = plan_restore(
            &replace_request().with_apply_stage(other, 1),
            old_volumes(),
            staged_snapshots(),
        );
        assert_eq!(refusal_kinds(&plan), ["PlanChanged"], "{other:?}");
    }
    let plan = plan_restore(&first_stage_request(), old_volumes(), staged_snapshots());
    assert_eq!((refusal_kinds(&plan), plan.stage), (vec![], 1));
    // A started restore continues as planned, even if the snapshots' verdicts change later.
    let started = [old_volumes(), new_volumes()].concat();
    let plan = plan_restore(
        &first_stage_request(),
        started,
        verified_point()
            .with_other_cluster_id("c")
            .to_ec2_snapshots(),
    );
    assert_eq!(
        (refusal_kinds(&plan), stage_members(&plan)),
        (vec![], vec![vec!["a", "c"], vec!["b"]])
    );
}

#[test]
fn multi_member_apply_requires_complete_stages() {
    let refusal = expect_one_refusal(
        &replace_request().with_apply_stage(&[], 1),
        old_volumes(),
        staged_snapshots(),
    );
    assert_eq!(refusal, "InvalidRequest: stages: is missing; plan first");
    let two = replace_request().with_apply_stage(&[&["a", "b"]], 1);
    let refusal = try_plan(&two, old_volumes(), staged_snapshots())
        .expect_err("stages without c should be refused")
        .message;
    let reason = "stages: the plan lists a, b, but this restore has members a, b, c";
    assert!(refusal.starts_with(reason), "{refusal:?}");
}

#[test]
fn first_stage_retires_all_but_tags_only_own() {
    let new = ["a", "c"].map(|name| new_volume(name, ID).with_tag(tags::STAGE, "1/2"));
    let volumes = [old_volumes(), new.to_vec(), vec![second_stage_volume("b")]].concat();
    let plan = plan_restore(&first_stage_request(), volumes.clone(), staged_snapshots());
    let member_names = |changes: Vec<(Member, TagChange)>| -> Vec<String> {
        changes
            .into_iter()
            .map(|(member, _)| member.to_string())
            .collect()
    };
    assert_eq!(
        member_names(
            plan.retirement_changes(&plan.created_volumes(), &volumes, now())
                .expect("the volumes should be retirable")
        ),
        MEMBERS
    );
    let tag_changes = plan
        .kops_tag_changes(&plan.created_volumes(), &volumes)
        .expect("the volumes should be retirable");
    assert!(
        tag_changes
            .iter()
            .all(|(_, change)| change.remove.contains_key(tags::STAGE)),
        "{tag_changes:?}"
    );
    assert_eq!(member_names(tag_changes), ["a", "c"]);
    let [waiting_change] = plan
        .later_stage_tag_changes(&plan.created_volumes())
        .try_into()
        .expect("only b should be waiting");
    assert_eq!(
        (
            waiting_change.volume.as_str(),
            waiting_change.write[tags::RESTORED_VOLUMES].as_str()
        ),
        ("vol-new-b", ALL_NEW_VOLUME_IDS)
    );
    let after = volumes_after_first_stage(5);
    assert_eq!(
        plan.check_step(&plan.created_volumes(), &after, ApplyPhase::Tagged),
        StepDecision::Proceed
    );
    let expected: Vec<VolumeId> = plan
        .expected_discovery(&plan.created_volumes())
        .into_iter()
        .map(|expected| expected.volume)
        .collect();
    assert_eq!(expected, [volume_id("vol-new-a"), volume_id("vol-new-c")]);
    assert!(plan_restore(&first_stage_request(), after, staged_snapshots()).is_done());
}

#[test]
fn first_stage_response_includes_second_stage_event() {
    let plan = plan_restore(&first_stage_request(), old_volumes(), staged_snapshots());
    let result = report_applied(
        &plan,
        &ApplyProgress {
            created: new_volume_ids(&MEMBERS),
            ..ApplyProgress::default()
        },
    );
    assert_eq!((result.stage, result.of_stages), (Some(1), Some(2)));
    let next_stage = result.then.expect("an event");
    assert_eq!(
        (next_stage.stage, &next_stage.stages, next_stage.replace),
        (Some(2), &plan.apply.stages, None)
    );
    assert_eq!(
        (&next_stage.id, &next_stage.recovery_point),
        (&plan.apply.id, &plan.apply.recovery_point)
    );
    assert!(
        result
            .next_steps
            .to_strings()
            .iter()
            .any(|step| step.contains("event under `then`")),
        "{:?}",
        result.next_steps.to_strings()
    );
    let tagged = |steps: &[StepReport]| {
        steps
            .iter()
            .filter(|step| step.step == StepName::Tag)
            .map(|step| step.stage)
            .collect::<Vec<_>>()
    };
    assert_eq!(tagged(&result.steps), [Some(1), Some(1)]);
    assert_eq!(
        result.steps.last().map(|step| (step.step, step.stage)),
        Some((StepName::Accept, Some(1)))
    );
    let plan_response = report_plan(
        &plan_restore(&replace_request(), old_volumes(), staged_snapshots()),
        &old_volumes(),
    );
    assert_eq!(
        tagged(&plan_response.steps),
        [Some(1), Some(1), Some(2)],
        "the plan should list both stages"
    );
}

#[test]
fn second_stage_waits_for_first_and_checks_blockers() {
    let ready = || volumes_after_first_stage(60);
    let without = |name: &str| {
        ready()
            .into_iter()
            .filter(|volume| !volume.id.as_str().ends_with(name))
            .collect()
    };
    let never_attached = [
        MEMBERS.map(retired_volume),
        [live_volume("a"), live_volume("c"), second_stage_volume("b")],
    ]
    .concat();
    let mut old_attached = ready();
    old_attached[1] = retired_volume("b").attached_to("i-2");
    let with_duplicate = [ready(), vec![old_volume("b").with_id("vol-twin")]].concat();
    for (allowed, volumes) in [
        (AllowedRisk::Unattached, volumes_after_first_stage(59)),
        (AllowedRisk::Unattached, never_attached.clone()),
        (AllowedRisk::Attached, old_attached.clone()),
        (AllowedRisk::Rollback, ready()),
    ] {
        assert_eq!(
            refusals_for(
                &second_stage_request().allow(allowed),
                volumes,
                staged_snapshots()
            ),
            NO_REFUSALS
        );
    }
    for (request, volumes, kind, reason) in [
        (
            second_stage_request(),
            volumes_after_first_stage(59),
            "QuorumNotUp: ",
            "",
        ),
        (second_stage_request(), never_attached, "QuorumNotUp: ", ""),
        // One first-stage volume does not exist, which `allow_unattached` cannot override.
        (
            second_stage_request().allow(AllowedRisk::Unattached),
            without("-c"),
            "QuorumNotUp: ",
            "Apply the first stage",
        ),
        (
            second_stage_request(),
            old_attached,
            "VolumeAttached: ",
            "this restore retired vol-b",
        ),
        // The second stage does not accept `replace`, so the refusal advises removing the duplicate
        // volume's tags instead.
        (
            second_stage_request(),
            with_duplicate,
            "MemberClaimed: ",
            "Remove the etcd and `Name` tags",
        ),
        (
            second_stage_request(),
            without("-b"),
            "InvalidRequest: ",
            "has no volume waiting for member b",
        ),
    ] {
        let refusal = expect_one_refusal(&request, volumes, staged_snapshots());
        assert!(
            refusal.starts_with(kind) && refusal.contains(reason) && !refusal.contains("replace"),
            "{refusal}"
        );
    }
}

#[test]
fn second_stage_only_tags_waiting_volumes() {
    let mut volumes = volumes_after_first_stage(60);
    // The second-stage event does not repeat the volume's settings.
    "io2".clone_into(&mut volumes[5].volume_type);
    let plan = plan_restore(&second_stage_request(), volumes.clone(), staged_snapshots());
    assert_eq!(
        (
            refusal_kinds(&plan),
            plan.is_done(),
            plan.next_stage.is_none()
        ),
        (vec![], false, true)
    );
    assert_eq!(
        plan.retirement_changes(&plan.created_volumes(), &volumes, now()),
        Ok(Vec::new())
    );
    let tag_changes = plan
        .kops_tag_changes(&plan.created_volumes(), &volumes)
        .expect("the volumes should be taggable");
    assert_eq!(
        tag_changes
            .iter()
            .map(|(_, change)| change.volume.as_str())
            .collect::<Vec<_>>(),
        ["vol-new-b"]
    );
    assert_eq!(plan.expected_discovery(&plan.created_volumes()).len(), 3);
    volumes[5] = live_volume("b");
    let resumed = plan_restore(&second_stage_request(), volumes, staged_snapshots());
    assert_eq!((resumed.is_done(), refusal_kinds(&resumed)), (true, vec![]));
}

#[test]
fn second_stage_with_missing_snapshot_is_refused() {
    let without_b = vec![staged_snapshots().remove(0), staged_snapshots().remove(2)];
    let plan = plan_restore(
        &second_stage_request(),
        volumes_after_first_stage(60),
        without_b,
    );
    assert_eq!(refusal_kinds(&plan), ["IncompleteRecoveryPoint"]);
    // Later verdicts do not affect a restore that has started.
    let corrupt = staged_point()
        .with_verdict("b", "corrupt reason=crc")
        .to_ec2_snapshots();
    assert_eq!(
        refusals_for(
            &second_stage_request(),
            volumes_after_first_stage(60),
            corrupt
        ),
        NO_REFUSALS
    );
}

#[test]
fn failed_second_stage_withdraws_only_its_volume() {
    let volumes = volumes_after_first_stage(60);
    let plan = plan_restore(&second_stage_request(), volumes.clone(), staged_snapshots());
    let with_conflict = [volumes.clone(), vec![old_volume("b").with_id("vol-rival")]].concat();
    assert!(matches!(
        plan.check_step(&plan.created_volumes(), &with_conflict, ApplyPhase::Created),
        StepDecision::Withdraw(_)
    ));
    let mut failed = volumes;
    failed[5].state = VolumeState::Error;
    assert!(matches!(
        plan.check_available(&plan.created_volumes(), &failed, UnlistedVolumePolicy::Wait),
        StepDecision::Withdraw(_)
    ));
    for volumes in [with_conflict, failed] {
        let withdrawn = plan
            .withdrawal_changes(&plan.created_volumes(), &volumes, now())
            .into_iter()
            .map(|change| change.volume);
        assert_eq!(
            withdrawn.collect::<Vec<_>>(),
            [volume_id("vol-new-b")],
            "the running members should keep their volumes"
        );
    }
}

#[test]
fn plan_between_stages_returns_second_stage_event() {
    let volumes = volumes_after_first_stage(60);
    let result = report_plan(
        &plan_restore(&replace_request(), volumes.clone(), staged_snapshots()),
        &volumes,
    );
    assert_eq!(result.apply.expect("an event").stage, Some(2));
}

#[test]
fn rollback_steps_count_lost_revisions_only_before_the_plan() {
    let verified = |time| point(time, &[SnapshotState::Completed; 3]).verified();
    let newer = verified("2026-11-23T02:10:00Z");
    let other_etcd = ok_verdict_tag("a", 1000, 1000).replace("cluster=c1", "cluster=c2");
    for (newer, has_count) in [
        (newer.clone().with_position("a", 1000, 1000), true),
        // The newer point has the same revision, so no revisions are known to be lost.
        (newer.clone().with_position("a", 648, 648), false),
        // A backup between the stages has the restored etcd's own revisions.
        (
            verified("2026-11-23T02:20:00Z").with_position("a", 1000, 1000),
            false,
        ),
        // A different etcd cluster's revisions are not comparable.
        (
            MEMBERS.into_iter().fold(newer, |point, member| {
                point.with_verdict(member, &other_etcd)
            }),
            false,
        ),
    ] {
        let steps = plan_restore(
            &replace_request(),
            old_volumes(),
            [staged_snapshots(), newer.to_ec2_snapshots()].concat(),
        )
        .render_steps_after()
        .concat();
        assert_eq!(
            steps.contains("at least 352 revisions"),
            has_count,
            "{steps}"
        );
    }
}

/// A minimal quorum needs every member's vote, so a member that etcd-manager cannot start would
/// keep the first stage from electing a leader. `latest` skips such a point.
#[test]
fn unstartable_member_is_staged_last() {
    let later = "2026-11-23T02:10:00Z";
    let unstartable = format!(
        "{} starts=no",
        ok_verdict_tag("a", 130, 100).replacen("ok", "degraded", 1)
    );
    let newer = point(later, &[SnapshotState::Completed; 3])
        .verified()
        .with_verdict("a", &unstartable);
    let both = || [newer.to_ec2_snapshots(), snapshots()].concat();

    let explicit = plan_restore(&RestoreRequest::for_slot(later), Vec::new(), both());
    assert_eq!(stage_members(&explicit), [vec!["b", "c"], vec!["a"]]);
    let warned = explicit.warnings.iter().any(|warning| {
        warning
            .message
            .contains("etcd-manager cannot start member a of main")
    });
    assert!(warned, "{:?}", explicit.warnings);

    let latest = plan_restore(&RestoreRequest::for_latest(), Vec::new(), both());
    assert_eq!(
        refusal_kinds(&latest),
        ["NotRecommended"],
        "only the other members are recommended"
    );
}
