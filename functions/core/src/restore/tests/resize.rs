//! Tests for new volumes that are enlarged because the old ones were full.

use super::*;

/// Returns snapshots whose verdicts show that member b's volume was full.
fn full_volume_snapshots() -> Vec<Snapshot> {
    let verdict = ok_verdict_tag("b", 100, 100).replacen(
        "ok at=2026-11-23T02:01:07Z",
        "degraded at=then full=yes",
        1,
    );
    verified_point()
        .with_verdict("b", &format!("{verdict} reason=the volume is full"))
        .to_ec2_snapshots()
}

fn sizes(plan: &RestorePlan) -> Vec<u32> {
    plan.members
        .iter()
        .map(|member| member.new.settings.size_gib)
        .collect()
}

fn request_with_size(size: u32) -> RestoreRequest {
    let mut request = replace_request();
    request.overrides.size = Some(size);
    request
}

/// Returns whether the plan warns that the volume size will double.
fn has_doubling_warning(plan: &RestorePlan) -> bool {
    plan.warnings.iter().any(|warning| {
        warning
            .message
            .contains("The new volumes will be 40 GiB instead of 20")
    })
}

#[test]
fn full_volume_doubles_planned_size() {
    let plan = plan_restore(&replace_request(), old_volumes(), full_volume_snapshots());
    assert_eq!((sizes(&plan), plan.apply.size), (vec![40; 3], Some(40)));
    assert!(has_doubling_warning(&plan), "{:?}", plan.warnings);
    let given = plan_restore(
        &request_with_size(25),
        old_volumes(),
        full_volume_snapshots(),
    );
    assert_eq!(
        (
            sizes(&given),
            given.apply.size,
            has_doubling_warning(&given)
        ),
        (vec![25; 3], Some(25), false)
    );
    for (request, snapshots) in [
        (replace_request(), snapshots()),
        (replace_request().for_inspection(), full_volume_snapshots()),
    ] {
        let plan = plan_restore(&request, old_volumes(), snapshots);
        assert_eq!(
            (sizes(&plan), plan.apply.size, has_doubling_warning(&plan)),
            (vec![20; 3], None, false)
        );
    }
}

/// kops fails when a volume is larger than the cluster's spec says, because it cannot shrink one.
#[test]
fn larger_size_warns_to_update_kops_spec() {
    for (request, snapshots, should_warn) in [
        (request_with_size(40), snapshots(), true),
        (replace_request(), full_volume_snapshots(), true),
        (request_with_size(20), snapshots(), false),
    ] {
        let warnings = plan_restore(&request, old_volumes(), snapshots).warnings;
        let has_warning = warnings
            .iter()
            .any(|warning| warning.message.contains("`volumeSize: 40`"));
        assert_eq!(has_warning, should_warn, "{warnings:?}");
    }
}

/// The restored point may be unverified, so an earlier point's verdict must reveal the full volume.
/// For example, `latest` needs no verification in a single-member cluster.
#[test]
fn earlier_verdict_reveals_full_volume() {
    let unverified =
        point("2026-11-23T03:00:00Z", &[SnapshotState::Completed; 3]).to_ec2_snapshots();
    let request = RestoreRequest::for_slot("2026-11-23T03:00:00Z")
        .with_replace()
        .allow(AllowedRisk::Unordered);
    let plan = plan_restore(
        &request,
        old_volumes(),
        [unverified, full_volume_snapshots()].concat(),
    );
    assert_eq!(
        (sizes(&plan), has_doubling_warning(&plan)),
        (vec![40; 3], true),
        "{:?}",
        plan.warnings
    );
}

#[test]
fn new_volume_matches_resized_live_volume() {
    let enlarged = old_volumes()
        .into_iter()
        .map(|volume| Volume {
            size_gib: 100,
            ..volume
        })
        .collect();
    let plan = plan_restore(&replace_request(), enlarged, full_volume_snapshots());
    assert_eq!(sizes(&plan), [100; 3]);
}

#[test]
fn apply_uses_confirmed_size() {
    // `verify` may read the snapshots again between the plan and its apply.
    for (at_plan, at_apply, size) in [
        (full_volume_snapshots(), snapshots(), 40),
        (snapshots(), full_volume_snapshots(), 20),
    ] {
        let request = parse_apply_event(&plan_restore(&replace_request(), old_volumes(), at_plan));
        let plan = plan_restore(&request, old_volumes(), at_apply.clone());
        assert_eq!((sizes(&plan), plan.refusals), (vec![size; 3], Vec::new()));
        let mut changed = request;
        changed.overrides.size = Some(60);
        let refusals = plan_restore(&changed, old_volumes(), at_apply).refusals;
        assert!(
            refusals[0]
                .message
                .contains("settings, tags, zones or members no longer match"),
            "{refusals:?}"
        );
    }
}

/// Returns the index of the post-apply step that contains each text.
fn step_indexes(plan: &RestorePlan, steps: [&str; 4]) -> [Option<usize>; 4] {
    steps.map(|text| {
        plan.render_steps_after()
            .iter()
            .position(|step| step.contains(text))
    })
}

#[test]
fn resize_adds_file_system_and_spec_steps() {
    let steps = [
        "Start all",
        "With kops older than 1.21, grow",
        "When all members run, check",
        "Set `volumeSize: 40` for each member of `main`",
    ];
    let plan = plan_restore(&request_with_size(40), old_volumes(), snapshots());
    let [Some(start), Some(grow), Some(check), Some(spec)] = step_indexes(&plan, steps) else {
        panic!("{plan:#?}")
    };
    assert!(
        start < grow && grow < check && check < spec,
        "{:#?}",
        plan.render_steps_after()
    );
    assert!(
        plan.render_steps_after()[spec + 2].starts_with("Allow `kops update cluster` and"),
        "{:#?}",
        plan.render_steps_after()
    );
    let command = "`resize2fs $(findmnt -no SOURCE /mnt/master-<new volume of c>)`";
    assert!(
        plan.render_steps_after()[grow].contains(command),
        "{}",
        plan.render_steps_after()[grow]
    );
    let same_size = plan_restore(&replace_request(), old_volumes(), snapshots());
    assert_eq!(step_indexes(&same_size, steps)[1..], [None, Some(2), None]);
}

/// The second stage's event has no `size`, because it creates no volumes.
#[test]
fn second_stage_reads_size_from_volumes() {
    let large = |member| Volume {
        size_gib: 40,
        ..new_volume(member, replace_request().id.as_str())
    };
    let volumes: Vec<Volume> = MEMBERS
        .map(large)
        .into_iter()
        .chain(MEMBERS.map(retired_volume))
        .collect();
    let request = replace_request().with_apply_stage(&[&["a", "c"], &["b"]], 2);
    let plan = plan_restore(&request, volumes, staged_point().to_ec2_snapshots());
    let steps = [
        "Start all",
        "With kops older than 1.21, grow",
        "When all members run, check",
        "Set `volumeSize: 40`",
    ];
    assert!(
        matches!(
            step_indexes(&plan, steps),
            [None, Some(0), Some(1), Some(_)]
        ),
        "{:#?}",
        plan.render_steps_after()
    );
    assert!(
        plan.render_steps_after()[0].contains("/mnt/master-vol-new-b)`"),
        "{}",
        plan.render_steps_after()[0]
    );
}
