//! Tests for plan, apply and undo responses, including the operator's steps.

use super::*;
use crate::model::kops::acceptance::check_acceptance;
use crate::model::restore_tags::retirement::restore_original_tags;
use crate::restore::response::report::UndoOutcome;

/// Formats all steps, for example `retire a vol-a planned, tag a - planned`.
fn describe_steps(result: &RestoreResult) -> String {
    let describe = |step: &StepReport| {
        let [member, volume] =
            [&step.member, &step.volume].map(|text| text.as_deref().unwrap_or("-"));
        format!("{:?} {member} {volume} {:?}", step.step, step.state).to_lowercase()
    };
    result
        .steps
        .iter()
        .map(describe)
        .collect::<Vec<_>>()
        .join(", ")
}

#[test]
fn plan_lists_steps_in_order_with_details() {
    let result = report_plan(
        &plan_restore(&replace_request(), old_volumes(), snapshots()),
        &old_volumes(),
    );
    assert_eq!(result.outcome, Outcome::Planned);
    assert_eq!(
        describe_steps(&result),
        "create a - planned, create b - planned, create c - planned, wait a - planned, wait b - \
         planned, wait c - planned, retire a vol-a planned, retire b vol-b planned, retire c \
         vol-c planned, tag a - planned, tag b - planned, tag c - planned, accept - - planned"
    );
    assert_eq!(
        result.steps[0]
            .settings
            .as_ref()
            .map(|settings| settings.size_gib),
        Some(20)
    );
    assert_eq!(result.steps[7].tags, Some(kops_tags("b")));
    assert_eq!(result.steps[11].tags, Some(kops_tags("c")));
    assert_eq!(
        (
            result.undo.is_none(),
            result.apply.is_some(),
            result.skew_ms
        ),
        (true, true, Some(0))
    );
    assert!(
        result
            .acceptance
            .is_some_and(|acceptance| acceptance.is_ok())
    );
    let expected = MemberReport {
        member: "a".to_owned(),
        snapshot: Some(format!("snap-a-{SLOT}")),
        owner: Some("123456789012".to_owned()),
        zone: Some("eu-central-1a".to_owned()),
        old_volume: Some("vol-a".to_owned()),
        new_volume: None,
        stage: Some(1),
    };
    assert_eq!(result.members[0], expected);
}

#[test]
fn refused_plan_has_no_apply_event() {
    let result = report_plan(
        &plan_restore(&RestoreRequest::for_slot(SLOT), old_volumes(), snapshots()),
        &old_volumes(),
    );
    assert_eq!(
        (result.outcome, result.apply, result.refusals.is_empty()),
        (Outcome::Planned, None, false)
    );
}

#[test]
fn inspection_plan_only_creates_volumes() {
    let plan = plan_restore(
        &RestoreRequest::for_slot(SLOT).for_inspection(),
        old_volumes(),
        snapshots(),
    );
    let result = report_plan(&plan, &old_volumes());
    assert!(
        result
            .steps
            .iter()
            .all(|step| matches!(step.step, StepName::Create | StepName::Wait))
    );
    assert_eq!((result.steps.len(), result.acceptance), (6, None));
    let progress = ApplyProgress {
        created: new_volume_ids(&MEMBERS),
        last_completed: Some(StepName::Wait),
        ..ApplyProgress::default()
    };
    assert_eq!(
        report_applied(&plan, &progress).undo,
        None,
        "inspection volumes should need no undo"
    );
    assert_eq!(
        plan.render_steps_before(),
        ["Send the event under `apply` of this response to the `restore` function"]
    );
    assert!(
        plan.render_steps_after().len() == 1 && plan.render_steps_after()[0].contains("read-only"),
        "{:?}",
        plan.render_steps_after()
    );
}

#[test]
fn resumed_plan_shows_completed_steps() {
    let (old, snapshot) = single_member_cluster();
    let retired = old.clone().replaced_by("vol-new-a", ID);
    let creating = new_volume("a", ID).with_state(VolumeState::Creating);
    let live = live_volume("a").with_tag("k8s.io/etcd/main", "a/a");
    for (volumes, expected) in [
        (
            vec![old, creating],
            "create a vol-new-a already, wait a vol-new-a planned, retire a vol-a planned, tag a \
             vol-new-a planned, accept - - planned",
        ),
        (
            vec![retired.clone(), new_volume("a", ID)],
            "create a vol-new-a already, wait a vol-new-a already, retire a vol-a already, tag a \
             vol-new-a planned, accept - - planned",
        ),
        (
            vec![retired, live],
            "create a vol-new-a already, wait a vol-new-a already, retire a vol-a already, tag a \
             vol-new-a already, accept - - already",
        ),
    ] {
        let plan = plan_restore(&replace_request(), volumes.clone(), vec![snapshot.clone()]);
        assert_eq!(describe_steps(&report_plan(&plan, &volumes)), expected);
    }
}

#[test]
fn apply_reports_steps_and_undo_event() {
    let plan = plan_restore(&replace_request(), old_volumes(), snapshots());
    let mut progress = ApplyProgress {
        created: new_volume_ids(&MEMBERS),
        last_completed: Some(StepName::Accept),
        ..ApplyProgress::default()
    };
    for name in [
        StepName::Create,
        StepName::Wait,
        StepName::Retire,
        StepName::Tag,
    ] {
        progress.record_step(name, &member("a"));
    }
    let result = report_applied(&plan, &progress);
    assert_eq!(result.outcome, Outcome::Applied);
    for step in &result.steps {
        let expected = if step.member.as_deref() == Some("a") {
            StepState::Done
        } else {
            StepState::Already
        };
        assert_eq!(step.state, expected, "{step:?}");
    }
    assert_eq!(result.members[1].new_volume.as_deref(), Some("vol-new-b"));
    let undo = result.undo.expect("an undo").to_string();
    let prefix =
        r#"{"mode": "undo", "cluster": "k8s.example.com", "etcd_cluster": "main", "volumes": "#;
    let volumes = r#"{"a": "vol-new-a", "b": "vol-new-b", "c": "vol-new-c"}"#;
    assert!(undo.starts_with(&format!("{prefix}{volumes}")), "{undo}");
}

#[test]
fn apply_warns_when_volumes_are_not_accepted() {
    let plan = plan_restore(
        &replace_request(),
        Vec::new(),
        vec![single_member_cluster().1],
    );
    let rejected = check_acceptance(&[], &plan.expected_discovery(&new_volume_ids(&["a"])));
    let result = report_applied(
        &plan,
        &ApplyProgress {
            created: new_volume_ids(&["a"]),
            acceptance: Some(rejected),
            ..ApplyProgress::default()
        },
    );
    assert!(has_warning(
        &result.warnings,
        WarningType::VolumesNotAccepted,
        "kops: member a: it does not find vol-new-a"
    ));
}

#[test]
fn interrupted_apply_reports_progress_and_undo_event() {
    let plan = plan_restore(&replace_request(), old_volumes(), snapshots());
    let mut progress = ApplyProgress {
        created: new_volume_ids(&["a", "b"]),
        ..ApplyProgress::default()
    };
    progress.record_step(StepName::Create, &member("a"));
    progress.record_step(StepName::Create, &member("b"));
    let result = report_interrupted(&plan, &progress);
    assert_eq!(result.outcome, Outcome::Interrupted);
    assert!(
        describe_steps(&result)
            .starts_with("create a vol-new-a done, create b vol-new-b done, create c - planned, ")
    );
    assert!(
        result.steps[3..]
            .iter()
            .all(|step| step.state == StepState::Planned)
    );
    assert_eq!(
        result
            .undo
            .and_then(|undo| undo.volumes)
            .map(|volumes| volumes.len()),
        Some(2)
    );
    assert_eq!(
        report_interrupted(&plan, &ApplyProgress::default()).undo,
        None,
        "an apply that changed nothing should have no undo"
    );
}

#[test]
fn undo_reports_its_steps() {
    let plan = try_undo(
        &undo_request_for(&["a"]),
        vec![retired_volume("a"), live_volume("a")],
    )
    .expect("a plan");
    let mut progress = ApplyProgress {
        last_completed: Some(StepName::Accept),
        ..ApplyProgress::default()
    };
    progress.record_step(StepName::Retire, &member("a"));
    let result = report_undo(&plan, &progress, UndoOutcome::Finished);
    assert_eq!(
        describe_steps(&result),
        "retire a vol-new-a done, tag a vol-a already, accept - - already"
    );
    assert_eq!((result.outcome, result.undo), (Outcome::Undone, None));
    let MemberReport {
        old_volume,
        new_volume,
        ..
    } = &result.members[0];
    assert_eq!(
        (old_volume.as_deref(), new_volume.as_deref()),
        (Some("vol-a"), Some("vol-new-a"))
    );
}

#[test]
fn interrupted_undo_repeats_all_requested_volumes() {
    let reinstatement = restore_original_tags(&retired_volume("b")).expect("readable tags");
    let b = [
        retired_volume("b").with_tag_change(&reinstatement),
        live_volume("b").withdrawn(),
    ];
    let observed = observation(
        [[retired_volume("a"), live_volume("a")], b].concat(),
        Vec::new(),
    );
    let old_volumes = Some(["vol-a", "vol-b"].map(volume_id).into());
    let plan = plan_undo(
        &observed,
        &UndoRequest {
            old_volumes,
            ..undo_request_for(&["a", "b"])
        },
    )
    .expect("an undo plan for member a");
    assert_eq!(plan.members.len(), 1, "{plan:?}");
    let result = report_undo(&plan, &ApplyProgress::default(), UndoOutcome::Interrupted);
    assert_eq!(result.outcome, Outcome::Interrupted);
    let undo = result.undo.expect("an event to resume the undo");
    assert_eq!(undo.volumes.map(|volumes| volumes.len()), Some(2));
    assert_eq!(
        undo.old_volumes,
        Some(vec!["vol-a".to_owned(), "vol-b".to_owned()])
    );
}

/// Builds an observation with three control-plane nodes in Auto Scaling groups and one standalone
/// node.
fn observed_with_nodes(volumes: Vec<Volume>) -> RestoreObservation {
    let nodes = vec![
        control_plane_node("i-a", "eu-central-1a", Some("masters-a")),
        control_plane_node("i-a2", "eu-central-1a", Some("masters-a")),
        control_plane_node("i-b", "eu-central-1b", Some("masters-b")),
        control_plane_node("i-c", "eu-central-1c", None),
    ];
    RestoreObservation {
        nodes,
        ..observation(volumes, snapshots())
    }
}

fn plan_with_nodes(request: &RestoreRequest, volumes: Vec<Volume>) -> RestorePlan {
    plan(&observed_with_nodes(volumes), request, &settings(), now()).expect("a plan")
}

/// Asserts that the first steps start with the expected prefixes.
fn assert_step_prefixes(steps: &[String], expected: &[&str]) {
    assert!(steps.len() >= expected.len(), "{steps:#?}");
    for (step, prefix) in steps.iter().zip(expected) {
        assert!(step.starts_with(prefix), "{prefix}: {steps:#?}");
    }
}

#[test]
fn node_in_an_abandoned_zone_is_stopped_but_not_awaited() {
    let request = replace_request()
        .with_members(&["b", "c"])
        .with_empty_others()
        .allow(AllowedRisk::Attached);
    let volumes = ["a", "b", "c"].map(|name| old_volume(name).attached_to(&format!("i-{name}")));

    let steps = plan_with_nodes(&request, volumes.to_vec()).render_steps_before();

    let stop = steps.iter().find(|step| step.contains("masters-a"));
    let stop = stop.expect("the group in the abandoned zone should be stopped");
    assert!(stop.contains("i-b") && !stop.contains("i-a"), "{stop}");
}

#[test]
fn operator_steps_name_instances_and_groups_in_order() {
    let volumes = vec![
        old_volume("a"),
        old_volume("b").attached_to("i-b"),
        old_volume("c").attached_to("i-other"),
    ];
    let plan = plan_with_nodes(&replace_request().allow(AllowedRisk::Attached), volumes);
    let before = &plan.render_steps_before();
    assert_step_prefixes(
        before,
        &[
            "After the apply, you will need",
            "Pause everything that runs `kops update cluster`, `kops reconcile cluster` or \
             `terraform apply`",
            "Stop the control-plane nodes. Note the sizes of their Auto Scaling groups, and set \
             them to 0: `aws autoscaling update-auto-scaling-group --auto-scaling-group-name \
             masters-a --min-size 0 --desired-capacity 0`, `aws autoscaling \
             update-auto-scaling-group --auto-scaling-group-name masters-b --min-size 0 \
             --desired-capacity 0`. Wait until EC2 has terminated i-a, i-a2, i-b",
            "Stop these instances, which are not in an Auto Scaling group, and detach their etcd \
             volumes: i-c",
            "Stop etcd on these instances, and detach their etcd volumes: i-other",
            "Wait until the old volumes are `available`: `aws ec2 wait volume-available \
             --volume-ids vol-b vol-c`",
            "Send the event under `apply`",
        ],
    );
    let after = &plan.render_steps_after();
    assert_step_prefixes(
        after,
        &[
            "Wait until the old volumes are `available`",
            "With etcd-manager, before any control-plane node starts",
            "Start all control-plane nodes together",
            "When all members run, check",
            "Replace all nodes",
            "Clear the old API server addresses",
            "If clients outside the cluster also watch etcd",
            "If you run `kops update cluster` for this cluster with `--target=terraform`",
            "Allow `kops update cluster` and",
            "Keep the",
        ],
    );
    for start in [
        "masters-a --min-size 1 --desired-capacity 1`",
        "masters-b --min-size 1",
        "start-instances --instance-ids i-c`",
    ] {
        assert!(after[2].contains(start), "{}", after[2]);
    }
    assert!(after[9].ends_with("vol-a, vol-b, vol-c"), "{after:#?}");
    assert_eq!(
        report_plan(&plan, &old_volumes()).next_steps.to_strings(),
        *before
    );
    // After the apply, only the later steps remain, with the real volume IDs.
    let applied = report_applied(
        &plan,
        &ApplyProgress {
            created: new_volume_ids(&MEMBERS),
            ..ApplyProgress::default()
        },
    )
    .next_steps
    .to_strings();
    assert!(
        applied[7]
            .contains("terraform import aws_ebs_volume.b-etcd-main-k8s-example-com vol-new-b"),
        "{applied:?}"
    );
    assert_eq!((&applied[..7], &applied[8..]), (&after[..7], &after[8..]));
}

#[test]
fn refused_plan_lists_steps_only_for_attached_volumes() {
    let volumes = vec![
        old_volume("a"),
        old_volume("b").attached_to("i-b"),
        old_volume("c"),
    ];
    let steps = |request: &RestoreRequest| {
        report_plan(&plan_with_nodes(request, volumes.clone()), &volumes)
            .next_steps
            .to_strings()
    };
    let step_index =
        |steps: &[String], prefix: &str| steps.iter().position(|step| step.starts_with(prefix));
    let replan_index = step_index(
        &steps(&replace_request()),
        "When the control-plane nodes are stopped, plan again",
    );
    assert!(replan_index.is_some());
    assert_eq!(
        replan_index,
        step_index(
            &steps(&replace_request().allow(AllowedRisk::Attached)),
            "Send the event under `apply`"
        )
    );
    let claimed = steps(&RestoreRequest::for_slot(SLOT));
    assert_eq!(
        claimed, NO_REFUSALS,
        "no step should stop a control-plane node whose volume may be intact"
    );
}

#[test]
fn single_member_restore_stops_only_its_nodes() {
    let request = replace_request()
        .with_members(&["a"])
        .allow(AllowedRisk::Rollback)
        .allow(AllowedRisk::Attached);
    let message = plan_with_nodes(&request, old_volumes())
        .render_steps_before()
        .concat();
    assert!(
        message.contains("masters-a") && !message.contains("masters-b") && !message.contains("i-c"),
        "{message}"
    );
    // Another node is included if the member's volume is attached to it.
    let held = vec![old_volume("a").attached_to("i-b")];
    assert!(
        plan_with_nodes(&request, held)
            .render_steps_before()
            .concat()
            .contains("masters-b")
    );
}

#[test]
fn no_known_nodes_prompts_manual_check() {
    let plan = plan_restore(&replace_request(), old_volumes(), snapshots());
    assert_step_prefixes(
        &plan.render_steps_before()[2..],
        &["Make sure that no control-plane node is running for these members"],
    );
    assert!(
        plan.render_steps_after()[1].contains("Start all control-plane nodes"),
        "{:?}",
        plan.render_steps_after()
    );
}

#[test]
fn undo_steps_restart_nodes() {
    let observed = observed_with_nodes(vec![retired_volume("a"), live_volume("a")]);
    let steps = plan_undo(
        &observed,
        &undo_request_for(&["a"]).with_old_volumes(&observed.volumes),
    )
    .expect("a plan")
    .render_steps();
    assert!(steps[1].contains("masters-b --min-size 1"), "{steps:?}");
    assert!(
        steps
            .iter()
            .any(|step| step.starts_with("Allow `kops update cluster` and")),
        "{steps:?}"
    );
    assert!(
        steps
            .iter()
            .any(|step| step.ends_with("retired, not deleted: vol-new-a")),
        "{steps:?}"
    );
}
