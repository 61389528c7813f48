//! Tests for a cluster whose members differ from those of its recovery point. In
//! kubernetes/kops#7439, a cluster grew from one control-plane node to three and had to be rolled
//! back.

use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::sample::subsequence;

use super::account::FakeRestoreAccount;
use super::*;
use crate::model::fixtures::managed_snapshot;
use crate::model::kops::acceptance::check_acceptance;

const FIVE_MEMBERS: [&str; 5] = ["a", "b", "c", "d", "e"];
const ETCD_TAG_KEY: &str = "k8s.io/etcd/main";

/// The volumes of a cluster with these members.
fn cluster_volumes(members: &[&str]) -> Vec<Volume> {
    members
        .iter()
        .map(|name| {
            old_volume(name).with_tag(ETCD_TAG_KEY, &format!("{name}/{}", members.join(",")))
        })
        .collect()
}

/// Returns unverified snapshots of a cluster with these members.
fn unverified_snapshots(slot: &str, members: &[&str]) -> Vec<Snapshot> {
    let snapshot = |name: &&str| {
        let observed = managed_snapshot(slot, name, SnapshotState::Completed).to_ec2_snapshot();
        observed.with_backup_tags(&[(
            tags::SNAPSHOT_MEMBER,
            &format!("{name}/{}", members.join(",")),
        )])
    };
    members.iter().map(snapshot).collect()
}

fn rollback_request() -> RestoreRequest {
    replace_request()
        .allow(AllowedRisk::Rollback)
        .allow(AllowedRisk::Unordered)
}

/// Returns the etcd tag values of all discoverable volumes.
fn live_etcd_tags(account: &FakeRestoreAccount) -> Vec<&str> {
    account
        .volumes
        .iter()
        .filter_map(|volume| volume.tags.get(ETCD_TAG_KEY))
        .map(String::as_str)
        .collect()
}

/// Generates member lists, mostly typical ones.
fn member_lists() -> impl Strategy<Value = Vec<&'static str>> {
    let usual = [
        &FIVE_MEMBERS[..1],
        &FIVE_MEMBERS[..3],
        &FIVE_MEMBERS,
        &["d", "e", "f"],
    ]
    .map(<[_]>::to_vec);
    prop_oneof![3 => prop::sample::select(usual.to_vec()), 1 => subsequence(FIVE_MEMBERS.to_vec(), 1..=5)]
}

proptest! {
    #[test]
    fn apply_leaves_consistent_membership_and_undo_reverts_it(
        at_backup in member_lists(), current in member_lists(), lost in subsequence(FIVE_MEMBERS.to_vec(), 0..=2),
        // Optionally restore only some members, with or without the others rejoining empty.
        subset in prop::option::weighted(0.4, (subsequence(FIVE_MEMBERS.to_vec(), 1..=3), any::<bool>())),
        // Whether the backup ran while kops was updating the member lists.
        is_mid_update: bool,
        // The number of leftover volumes of removed members.
        leftover_count in prop_oneof![Just(0), 0..3_usize],
        call_limit in prop::option::of(0..20_usize),
    ) {
        let mut volumes = cluster_volumes(&current);
        let left_over = cluster_volumes(&FIVE_MEMBERS)
            .into_iter()
            .filter(|old| volumes.iter().all(|volume| volume.id != old.id));
        volumes.extend(left_over.take(leftover_count).collect::<Vec<_>>());
        volumes.retain(|volume| !lost.contains(&&volume.id.as_str()["vol-".len()..]));
        let mut snapshots = unverified_snapshots(SLOT, &at_backup);
        if is_mid_update {
            snapshots[0] = unverified_snapshots(SLOT, &at_backup[..1]).remove(0);
        }
        let request = match &subset {
            Some((names, true)) => rollback_request().with_members(names).with_empty_others(),
            Some((names, false)) => rollback_request().with_members(names),
            None => rollback_request(),
        };
        let plan = try_plan(&request, volumes.clone(), snapshots.clone());
        if !plan.is_ok_and(|plan| plan.refusals.is_empty()) {
            prop_assert!(subset.is_some(), "restoring all members should be allowed");
            return Ok(());
        }
        let warns_of_short_list = |plan: RestorePlan| {
            has_warning(&plan.warnings, WarningType::MembersChanged, "listed only member")
        };
        let is_list_extended = is_mid_update && at_backup.len() > 1 && subset.is_none();
        if is_list_extended {
            let plan = plan_restore(&request, volumes.clone(), snapshots.clone());
            prop_assert!(warns_of_short_list(plan));
        }
        let mut account = FakeRestoreAccount::new(volumes.clone(), snapshots);
        account.remaining_calls = call_limit;
        let _maybe_interrupted = account.apply(&request);
        account.remaining_calls = None;
        let created = account.apply(&request).expect("no call should be interrupted");

        let lists: BTreeSet<&str> = live_etcd_tags(&account)
            .into_iter()
            .filter_map(|tag| Some(tag.split_once('/')?.1))
            .collect();
        prop_assert_eq!(Vec::from_iter(lists), [at_backup.join(",")]);
        account.undo(created).expect("no call should be interrupted");
        prop_assert_eq!(account.old_volumes(), volumes);
        prop_assert!(all_undiscoverable(&account.new_volumes()));
    }
}

#[test]
fn volume_blockers_apply_to_unknown_members() {
    let volume_b = |change: fn(Volume) -> Volume| vec![change(cluster_volumes(&MEMBERS).remove(1))];
    let refusals = |request: &RestoreRequest, volumes| {
        refusals_for(request, volumes, unverified_snapshots(SLOT, &["a"]))
    };
    assert_eq!(
        refusals(&replace_request(), volume_b(|volume| volume)),
        ["MemberRollback"]
    );
    assert_eq!(
        refusals(
            &RestoreRequest {
                replace: false,
                ..rollback_request()
            },
            volume_b(|volume| volume)
        ),
        ["ChoiceRequired"]
    );
    assert_eq!(
        refusals(
            &rollback_request(),
            volume_b(|volume| volume.attached_to("i-1"))
        ),
        ["VolumeAttached"]
    );
    assert_eq!(
        refusals(
            &rollback_request(),
            volume_b(|volume| volume.with_tag(ETCD_TAG_KEY, "b b/a"))
        ),
        ["MemberClaimed"]
    );
    assert_eq!(
        refusals(&rollback_request(), vec![new_volume("b", EARLIER_ID)]),
        ["RestoreInProgress"]
    );
    assert_eq!(
        refusals(
            &rollback_request().for_inspection(),
            volume_b(|volume| volume.attached_to("i-1"))
        ),
        NO_REFUSALS
    );
}

#[test]
fn membership_change_adds_cluster_spec_steps() {
    let advice = |volumes: Vec<Volume>, snapshots: Vec<Snapshot>| {
        let plan = plan_restore(&rollback_request(), volumes, snapshots);
        let has_warning = plan
            .warnings
            .iter()
            .any(|warning| warning.kind == WarningType::MembersChanged);
        let steps = [&plan.render_steps_before()[1..], &plan.render_steps_after()]
            .concat()
            .join("\n");
        assert_eq!(has_warning, steps.contains("`etcdMembers`"), "{steps}");
        assert!(!steps.contains("healthy, replace"), "{steps}");
        steps
    };
    assert!(
        !advice(
            cluster_volumes(&MEMBERS),
            unverified_snapshots(SLOT, &MEMBERS)
        )
        .contains("`etcdMembers`")
    );

    let grown = advice(
        cluster_volumes(&MEMBERS),
        unverified_snapshots(SLOT, &["a"]),
    );
    // kops refuses a spec that has no member for a control-plane instance group, in any etcd cluster
    // (`ValidateControlPlaneInstanceGroup` in `pkg/apis/kops/validation/instancegroup.go`).
    let order = [
        "roll that back too",
        "kops delete instancegroup",
        "kops edit",
        r#""accept_members": true"#,
    ];
    let positions = order.map(|it| grown.find(it).unwrap_or_else(|| panic!("{it}: {grown}")));
    assert!(positions.is_sorted(), "{grown}");
    assert!(
        !grown.contains("First give") && grown.contains("manually: vol-a, vol-b, vol-c"),
        "{grown}"
    );

    let shrunk = advice(
        cluster_volumes(&MEMBERS),
        unverified_snapshots(SLOT, &FIVE_MEMBERS),
    );
    assert!(
        shrunk.starts_with(
            "First give these members a control-plane node if they have none: d in eu-central-1d, \
             e in "
        ),
        "{shrunk}"
    );

    let left_over = advice(
        [
            cluster_volumes(&["a"]),
            cluster_volumes(&MEMBERS).split_off(1),
        ]
        .concat(),
        unverified_snapshots(SLOT, &MEMBERS),
    );
    assert!(
        left_over
            .starts_with("First give these members a control-plane node if they have none: b in "),
        "{left_over}"
    );

    let in_same_zone = Volume {
        zone: old_volume("a").zone,
        ..cluster_volumes(&["x"]).remove(0)
    };
    let renamed = advice(vec![in_same_zone], unverified_snapshots(SLOT, &["a"]));
    assert!(
        renamed.contains("If you keep member x") && !renamed.contains("First give"),
        "{renamed}"
    );

    let all_lost = advice(
        Vec::new(),
        [
            unverified_snapshots(SLOT, &["a"]),
            unverified_snapshots("2026-11-23T02:10:00Z", &MEMBERS),
        ]
        .concat(),
    );
    assert!(
        all_lost.contains("no longer has members b, c"),
        "{all_lost}"
    );
}

#[test]
fn unknown_member_with_old_data_stops_apply() {
    let plan = plan_restore(
        &rollback_request(),
        [old_volumes(), new_volumes()].concat(),
        snapshots(),
    );
    let with_volume = |other: Volume| [old_volumes(), new_volumes(), vec![other]].concat();
    let blank = cluster_volumes(&FIVE_MEMBERS).remove(3);
    assert_eq!(
        plan.check_step(
            &plan.created_volumes(),
            &with_volume(blank.clone()),
            ApplyPhase::Created
        ),
        StepDecision::Proceed
    );
    for other in [
        blank.clone().with_source_snapshot("snap-d"),
        new_volume("d", LATER_ID),
    ] {
        let decision = plan.check_step(
            &plan.created_volumes(),
            &with_volume(other),
            ApplyPhase::Created,
        );
        assert!(
            matches!(&decision, StepDecision::Withdraw(reason) if reason.contains("member d")),
            "{decision:?}"
        );
    }
    let result = check_acceptance(
        &[MEMBERS.map(live_volume).to_vec(), vec![blank]].concat(),
        &plan.expected_discovery(&plan.created_volumes()),
    );
    assert!(
        result
            .etcd_manager
            .contains("it also finds vol-d of member d"),
        "{result:?}"
    );
}

#[test]
fn undo_is_refused_after_members_were_added() {
    let restored = [MEMBERS.map(retired_volume), MEMBERS.map(live_volume)].concat();
    let joined = cluster_volumes(&FIVE_MEMBERS)
        .remove(3)
        .created_at("2026-11-23T03:00:00Z");
    let refusals = try_undo(
        &undo_request_for(&MEMBERS),
        [restored, vec![joined]].concat(),
    )
    .expect_err("d's remaining volume should cause a refusal");
    assert!(
        refusals[0]
            .message
            .starts_with("vol-d of member d was created after the restore"),
        "{refusals:?}"
    );
}
