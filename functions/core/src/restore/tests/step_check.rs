//! Tests for the safety checks between the steps of an apply.

use super::*;
use crate::model::restore_tags::retirement::{TagChange, discovery_tags};

const PHASES: [ApplyPhase; 3] = [ApplyPhase::Created, ApplyPhase::Retired, ApplyPhase::Tagged];

/// Plans a restore that replaces all three members' volumes.
fn full_plan() -> RestorePlan {
    plan_restore(&replace_request(), old_volumes(), snapshots())
}

fn all_new_ids() -> NewVolumeIds {
    new_volume_ids(&MEMBERS)
}

/// Returns the volumes that EC2 lists once an apply has reached this phase.
fn volumes_at(phase: ApplyPhase) -> Vec<Volume> {
    let old = if phase == ApplyPhase::Created {
        old_volume
    } else {
        retired_volume
    };
    let new = |member| {
        if phase == ApplyPhase::Tagged {
            live_volume(member)
        } else {
            new_volume(member, ID)
        }
    };
    [MEMBERS.map(old), MEMBERS.map(new)].concat()
}

/// Returns the volumes in this phase, with `change` applied to one of them.
fn with_modified(
    phase: ApplyPhase,
    id: &str,
    change: impl FnOnce(Volume) -> Volume,
) -> Vec<Volume> {
    let mut volumes = volumes_at(phase);
    let volume = volumes
        .iter_mut()
        .find(|volume| volume.id.as_str() == id)
        .expect("a listed volume");
    *volume = change(volume.clone());
    volumes
}

fn with_extra(phase: ApplyPhase, extra: Volume) -> Vec<Volume> {
    volumes_at(phase).into_iter().chain([extra]).collect()
}

fn without_volume(phase: ApplyPhase, id: &str) -> Vec<Volume> {
    volumes_at(phase)
        .into_iter()
        .filter(|volume| volume.id.as_str() != id)
        .collect()
}

fn run_check(volumes: &[Volume], phase: ApplyPhase) -> String {
    describe_decision(full_plan().check_step(&all_new_ids(), volumes, phase))
}

fn describe_decision(decision: StepDecision) -> String {
    match decision {
        StepDecision::Proceed => "clear".to_owned(),
        StepDecision::Wait(reason) => format!("wait: {reason}"),
        StepDecision::WaitForOtherRestore(reason) => format!("rival: {reason}"),
        StepDecision::Withdraw(reason) => format!("withdraw: {reason}"),
        StepDecision::Aborted(reason) => format!("over: {reason}"),
    }
}

#[test]
fn apply_proceeds_without_conflicts() {
    let unrelated = old_volume("a")
        .with_id("vol-x")
        .with_tag(tags::CLUSTER, "other")
        .without_tag("Name");
    let unrelated = unrelated.without_tag("kubernetes.io/cluster/k8s.example.com");
    let deleting = old_volume("a")
        .with_id("vol-x")
        .with_state(VolumeState::Deleting);
    for phase in PHASES {
        for volumes in [
            volumes_at(phase),
            with_extra(phase, unrelated.clone()),
            with_extra(phase, deleting.clone()),
        ] {
            assert_eq!(run_check(&volumes, phase), "clear", "{phase:?}");
        }
    }
}

#[test]
fn apply_waits_for_eventual_consistency() {
    for phase in PHASES {
        assert_eq!(
            run_check(&without_volume(phase, "vol-new-b"), phase),
            "wait: EC2 does not list vol-new-b yet"
        );
    }
    for phase in [ApplyPhase::Retired, ApplyPhase::Tagged] {
        // An interrupted undo restored only the volume's `Name`.
        let name_only = retired_volume("b").with_tag("Name", "b.etcd-main.k8s.example.com");
        for stale in [old_volume("b"), name_only] {
            let message = run_check(&with_modified(phase, "vol-b", |_| stale), phase);
            assert_eq!(
                message,
                "wait: EC2 still shows tags that were removed from vol-b"
            );
        }
    }
    let partly = with_modified(ApplyPhase::Tagged, "vol-new-b", |volume| {
        volume.without_tag("k8s.io/role/master")
    });
    assert_eq!(
        run_check(&partly, ApplyPhase::Tagged),
        "wait: EC2 does not show the tags of vol-new-b yet"
    );
    let missing_volume = full_plan().check_step(
        &new_volume_ids(&["a", "b"]),
        &volumes_at(ApplyPhase::Created),
        ApplyPhase::Created,
    );
    assert_eq!(
        describe_decision(missing_volume),
        "wait: member c of main of k8s.example.com has no volume yet"
    );
}

#[test]
fn retirement_accepts_timestamp_from_concurrent_run() {
    let retired = retired_volume("b");
    let change = TagChange {
        volume: retired.id.clone(),
        write: retired.tags.clone(),
        remove: Tags::new(),
    };
    assert!(
        change.is_written(&[retired
            .clone()
            .with_tag(tags::RETIRED_AT, "2031-01-01T00:00:01Z")])
    );
    assert!(!change.is_written(&[retired.clone().without_tag(tags::RETIRED_AT)]));
    assert!(!change.is_written(&[retired.with_tag(tags::REPLACED_BY, "vol-of-another-restore")]));
}

#[test]
fn new_claimant_causes_withdrawal() {
    for phase in PHASES {
        let kops_blank = Volume {
            snapshot: None,
            ..live_volume("b").with_id("vol-blank")
        };
        let message = run_check(&with_extra(phase, kops_blank), phase);
        assert_eq!(
            message,
            "withdraw: vol-blank now has the tags of member b of main of k8s.example.com"
        );
    }
}

#[test]
fn concurrent_undo_aborts_restore() {
    let expected = "over: member c: someone undid this restore while it was running (volume \
                vol-new-c): undo it again";
    for phase in PHASES {
        let mut volumes = with_modified(phase, "vol-new-c", |volume| {
            volume.with_tag(tags::RETIRED_AT, "2026-11-23T02:31:00Z")
        });
        volumes.push(Volume {
            snapshot: None,
            ..live_volume("a").with_id("vol-blank")
        });
        assert_eq!(run_check(&volumes, phase), expected);
        assert_eq!(
            describe_decision(full_plan().check_available(
                &all_new_ids(),
                &volumes,
                UnlistedVolumePolicy::Wait
            )),
            expected
        );
    }
}

/// Returns another restore's new volume for member b.
fn competing_volume(id: &str) -> Volume {
    new_volume("b", id).with_id("vol-rival")
}

/// Returns another restore's new volume for member b, with kops tags added.
fn tagged_competing_volume(id: &str) -> Volume {
    let mut volume = competing_volume(id);
    volume.tags.extend(kops_tags("b"));
    volume
}

/// Each case gives two expected decisions: when the competing restore was planned earlier, and when
/// it was planned later. The competing restore applies the same rules with the roles swapped, so
/// exactly one of the two withdraws.
#[test]
fn exactly_one_concurrent_restore_withdraws() {
    use ApplyPhase::{Created, Retired, Tagged};
    for (phase, other_is_tagged, vs_earlier, vs_later) in [
        (Created, false, "withdraw", "rival"),
        (Retired, false, "withdraw", "rival"),
        (Tagged, true, "withdraw", "rival"),
        // The restore whose volume is already discoverable wins, regardless of planning order.
        (Created, true, "withdraw", "withdraw"),
        (Retired, true, "withdraw", "withdraw"),
        (Tagged, false, "wait", "wait"),
    ] {
        for (id, decision) in [(EARLIER_ID, vs_earlier), (LATER_ID, vs_later)] {
            let other = if other_is_tagged {
                tagged_competing_volume(id)
            } else {
                competing_volume(id)
            };
            let message = run_check(&with_extra(phase, other), phase);
            let suffix = if decision == "withdraw" {
                ""
            } else {
                " and has not backed out yet"
            };
            let reason = format!(
                "restore {id} is creating vol-rival for member b of main of k8s.example.com{suffix}"
            );
            assert_eq!(
                message,
                format!("{decision}: {reason}"),
                "{phase:?} {other_is_tagged}"
            );
        }
    }
}

#[test]
fn apply_proceeds_only_when_all_volumes_available() {
    use VolumeState::{Available, Creating, Deleted, Deleting, Error, InUse};
    let available = |volumes: &[Volume], unlisted: UnlistedVolumePolicy| {
        describe_decision(full_plan().check_available(&all_new_ids(), volumes, unlisted))
    };
    for (state, message) in [
        (Available, "clear"),
        (InUse, "clear"),
        (Creating, "wait: vol-new-b is still `creating`"),
        (Error, "withdraw: member b: its volume vol-new-b is `error`"),
        (
            Deleting,
            "withdraw: member b: its volume vol-new-b is `deleting`",
        ),
        (
            Deleted,
            "withdraw: member b: its volume vol-new-b is `deleted`",
        ),
    ] {
        let volumes = with_modified(ApplyPhase::Created, "vol-new-b", |volume| {
            volume.with_state(state)
        });
        assert_eq!(
            [
                UnlistedVolumePolicy::Wait,
                UnlistedVolumePolicy::AssumeDeleted
            ]
            .map(|unlisted| available(&volumes, unlisted)),
            [message; 2]
        );
    }
    let gone = without_volume(ApplyPhase::Created, "vol-new-b");
    assert_eq!(
        available(&gone, UnlistedVolumePolicy::Wait),
        "wait: vol-new-b is not listed yet"
    );
    assert_eq!(
        available(&gone, UnlistedVolumePolicy::AssumeDeleted),
        "withdraw: member b: its volume vol-new-b has disappeared"
    );
}

#[test]
fn vanished_volume_message_names_both_kms_keys() {
    let with_key = |snapshot| Snapshot {
        encrypted: true,
        kms_key: Some("arn:key".to_owned()),
        ..snapshot
    };
    let mut plan = plan_restore(
        &replace_request(),
        old_volumes(),
        snapshots().into_iter().map(with_key).collect(),
    );
    plan.members[0].new.settings.kms_key = Some("arn:new".to_owned());
    let volumes = without_volume(ApplyPhase::Created, "vol-new-a");
    let gone = describe_decision(plan.check_available(
        &all_new_ids(),
        &volumes,
        UnlistedVolumePolicy::AssumeDeleted,
    ));
    assert!(
        gone.starts_with("withdraw: ")
            && ["arn:key", "arn:new", "KmsKeyArns"]
                .iter()
                .all(|it| gone.contains(it)),
        "{gone}"
    );
}

#[test]
fn volume_attached_after_plan_requires_allow_attached() {
    let volumes = with_modified(ApplyPhase::Created, "vol-a", |volume| {
        volume.attached_to("i-1")
    });
    let error = full_plan()
        .retirement_changes(&all_new_ids(), &volumes, now())
        .expect_err("an attached volume should be rejected");
    assert!(
        error.starts_with("vol-a was attached after the plan"),
        "{error:?}"
    );
    let plan = plan_restore(
        &replace_request().allow(AllowedRisk::Attached),
        old_volumes(),
        snapshots(),
    );
    assert_eq!(
        plan.retirement_changes(&all_new_ids(), &volumes, now())
            .map(|all| all.len()),
        Ok(3)
    );
}

#[test]
fn attached_retired_volume_blocks_tagging() {
    // A node mounted the volume between the last listing and the removal of its tags, so etcd keeps
    // running on it.
    let volumes = with_modified(ApplyPhase::Retired, "vol-a", |volume| {
        volume.attached_to("i-1")
    });
    let reason =
        "wait: retired volume vol-a is attached (i-1): detach it, or stop its control-plane node";
    assert_eq!(run_check(&volumes, ApplyPhase::Retired), reason);
    // The run crashes here, and the same event is resent.
    let resume = |request: &RestoreRequest| {
        let plan = plan_restore(request, volumes.clone(), snapshots());
        describe_decision(plan.check_step(&all_new_ids(), &volumes, ApplyPhase::Created))
    };
    assert_eq!(resume(&replace_request()), reason);
    assert_eq!(
        resume(&replace_request().allow(AllowedRisk::Attached)),
        "clear"
    );
}

#[test]
fn cutover_swaps_tags_only_on_available_volumes() {
    let tag_changes = full_plan()
        .kops_tag_changes(&all_new_ids(), &volumes_at(ApplyPhase::Retired))
        .expect("valid tag changes");
    assert_eq!(tag_changes.len(), 3);
    for (member, change) in &tag_changes {
        let all_new = Tags::from([(
            tags::RESTORED_VOLUMES.to_owned(),
            ALL_NEW_VOLUME_IDS.to_owned(),
        )]);
        assert_eq!(
            change.write,
            kops_tags(member.as_str())
                .into_iter()
                .chain(all_new)
                .collect()
        );
        assert_eq!(
            change.remove.keys().collect::<Vec<_>>(),
            [tags::LINEAGE, tags::RESTORE, tags::RESTORED_VOLUMES]
        );
    }
    let with_b = |change: fn(Volume) -> Volume| {
        full_plan()
            .kops_tag_changes(
                &all_new_ids(),
                &with_modified(ApplyPhase::Retired, "vol-new-b", change),
            )
            .map(|mut all| all.remove(1).1)
    };
    let in_use = with_b(|volume| volume.with_state(VolumeState::InUse));
    assert_eq!(
        in_use,
        Err("vol-new-b is `in-use`, not `available`: detach it".into())
    );
    assert!(with_b(|volume| volume.with_state(VolumeState::Creating)).is_err());
    assert!(
        with_b(|volume| volume.attached_to("i-1").with_state(VolumeState::Available)).is_err(),
        "a detaching volume should be rejected"
    );
    // The volume is already tagged and attached to its node, so only the restore tags need
    // removing.
    let tagged = with_b(|volume| {
        Volume {
            tags: tagged_competing_volume(ID).tags,
            ..volume
        }
        .attached_to("i-1")
    });
    assert!(tagged.is_ok_and(|change| change.write.is_empty() && change.remove.len() == 2));
}

/// A live volume's custom tags may have changed since the cutover, so the check between steps must
/// not wait for them to match the plan.
#[test]
fn live_volume_is_not_retagged() {
    let with_team_tag: Vec<Snapshot> = snapshots()
        .into_iter()
        .map(|snapshot| snapshot.with_tag("team", "x"))
        .collect();
    let volumes = with_modified(ApplyPhase::Retired, "vol-new-a", |_| {
        live_volume("a").attached_to("i-1")
    });
    let plan = plan_restore(&replace_request(), volumes.clone(), with_team_tag);
    let tag_changes = plan
        .kops_tag_changes(&all_new_ids(), &volumes)
        .expect("valid tag changes");
    let ids: Vec<&str> = tag_changes
        .iter()
        .map(|(_, change)| change.volume.as_str())
        .collect();
    assert_eq!(ids, ["vol-new-b", "vol-new-c"]);
    let tagged = apply_changes(volumes, tag_changes.into_iter().map(|(_, change)| change));
    assert_eq!(
        describe_decision(plan.check_step(&all_new_ids(), &tagged, ApplyPhase::Tagged)),
        "clear"
    );
}

#[test]
fn withdrawal_retires_only_own_volumes() {
    let volumes = with_extra(ApplyPhase::Tagged, tagged_competing_volume(EARLIER_ID));
    let withdrawn = apply_changes(
        volumes.clone(),
        full_plan().withdrawal_changes(&all_new_ids(), &volumes, now()),
    );
    for volume in &withdrawn {
        let is_competing = volume.id.as_str() == "vol-rival";
        assert_eq!(
            discovery_tags(&volume.tags).is_empty(),
            !is_competing,
            "{}",
            volume.id
        );
        assert_eq!(volume.is_retired(), !is_competing);
        assert!(
            !volume.id.as_str().starts_with("vol-new-")
                || !volume.tags.contains_key(tags::REPLACED_BY)
        );
    }
    assert_eq!(
        full_plan().withdrawal_changes(&all_new_ids(), &withdrawn, now()),
        Vec::new(),
        "volumes should be withdrawn only once"
    );
}
