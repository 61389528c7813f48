//! Tests for plans when some members have lost their data. If the others have quorum, the plan
//! first advises against restoring, but still allows a rollback.

use etcd_backup_contract::advice::Text;

use super::*;

/// Returns the blank volume that kops creates for a member without one, 25 minutes after the latest
/// snapshot.
fn blank_volume(member: &str) -> Volume {
    old_volume(member)
        .with_id(&format!("vol-blank-{member}"))
        .created_at("2026-11-23T02:25:00Z")
        .attached_to("i-1")
}

fn attached_volume(member: &str) -> Volume {
    old_volume(member).attached_to("i-1")
}

/// Returns whether the plan warns to stop all members, because etcd on a blank volume starts a new
/// cluster.
fn has_blank_volume_warning(plan: &RestorePlan) -> bool {
    has_warning(
        &plan.warnings,
        WarningType::VolumeReplaced,
        "created blank after the backup",
    )
}

fn advice(plan: &RestorePlan) -> String {
    Text::from_steps(plan.advice.repair_steps.clone()).to_string()
}

#[test]
fn plan_advises_against_restore_while_quorum_holds() {
    for c in [vec![], vec![blank_volume("c")]] {
        let lacks_blank_volume = c.is_empty();
        let volumes = [vec![attached_volume("a"), attached_volume("b")], c].concat();
        let plan = plan_restore(&RestoreRequest::for_latest(), volumes.clone(), snapshots());
        assert!(
            plan.refusals[0]
                .message
                .contains(". Restore only if you need to roll etcd back"),
            "{plan:?}"
        );
        let message = advice(&plan);
        assert_eq!(plan.next_steps().to_strings().join(". "), message);
        assert!(message.starts_with("Do not restore"), "{message}");
        assert_eq!(
            message.contains("create blank volumes"),
            lacks_blank_volume,
            "{message}"
        );

        let rollback = plan_restore(&replace_request(), volumes, snapshots());
        assert!(
            refusal_kinds(&rollback)
                .iter()
                .all(|kind| *kind == "VolumeAttached"),
            "{:?}",
            rollback.refusals
        );
        assert!(
            !has_blank_volume_warning(&rollback),
            "a member that joined on a blank volume should cause no warning"
        );
        let steps = rollback.next_steps().to_strings();
        let first = "Follow the next steps only if you need to roll etcd back. Otherwise: ";
        assert_eq!(steps[0], format!("{first}{}", advice(&plan)));
        assert_eq!(
            steps.len(),
            1 + rollback.render_steps_before().len(),
            "the loss should not change the remaining steps"
        );
    }
}

#[test]
fn plan_advises_restore_after_quorum_loss() {
    let volumes = vec![attached_volume("a"), blank_volume("b"), blank_volume("c")];
    let plan = plan_restore(&RestoreRequest::for_latest(), volumes.clone(), snapshots());
    assert_eq!(refusal_kinds(&plan)[0], "ChoiceRequired");
    assert_eq!(plan.next_steps().to_strings(), Vec::<String>::new());
    let plan = plan_restore(&replace_request(), volumes, snapshots());
    assert_eq!(
        plan.next_steps().to_strings().len(),
        plan.render_steps_before().len()
    );
    assert!(has_blank_volume_warning(&plan));
    let both = "vol-blank-b, vol-blank-c were created blank";
    assert!(has_warning(
        &plan.warnings,
        WarningType::VolumeReplaced,
        both
    ));
}

#[test]
fn no_loss_advice_when_healthy_restoring_or_inspecting() {
    let two = [attached_volume("a"), attached_volume("b")];
    let advised = |request: &RestoreRequest, c: Option<Volume>| {
        let volumes = two.iter().cloned().chain(c).collect();
        plan_restore(request, volumes, snapshots()).lost.is_some()
    };
    let latest = RestoreRequest::for_latest();
    assert!(advised(&latest, None));
    assert!(!advised(&latest, Some(attached_volume("c"))));
    assert!(
        !advised(
            &latest,
            Some(blank_volume("c").with_source_snapshot("snap-1"))
        ),
        "a volume created from a snapshot should not count as blank"
    );
    assert!(!advised(&latest, Some(new_volume("c", LATER_ID))));
    assert!(!advised(&latest.clone().for_inspection(), None));
    assert!(!advised(
        &latest.with_apply_stage(&[&["a", "b", "c"]], 1),
        None
    ));
}
