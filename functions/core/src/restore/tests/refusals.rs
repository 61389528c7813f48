//! Tests for restore refusals, and for the options that override them.

use std::collections::BTreeSet;

use super::*;

/// Returns a request for the point at [`SLOT`], without `replace`.
fn base_request() -> RestoreRequest {
    RestoreRequest::for_slot(SLOT)
}

#[test]
fn lost_cluster_restore_has_no_refusals() {
    let skewed = verified_point().with_skew_ms(600_000).to_ec2_snapshots();
    let another = point(OLDER_SLOT, &[SnapshotState::Error; 3]).to_ec2_snapshots();
    for (snapshots, skew) in [
        (snapshots(), 0),
        (skewed, 600_000),
        ([another, snapshots()].concat(), 0),
    ] {
        let plan = plan_restore(&base_request(), Vec::new(), snapshots);
        assert_eq!(
            (refusal_kinds(&plan), plan.skew.map(|skew| skew.as_millis())),
            (Vec::new(), Some(skew))
        );
        assert!(plan.forecast.is_ok(), "{:?}", plan.forecast);
    }
    let (volume, snapshot) = single_member_cluster();
    assert_eq!(
        plan_restore(&base_request().with_replace(), vec![volume], vec![snapshot]).warnings,
        []
    );
}

#[test]
fn incomplete_point_requires_allow_partial() {
    use SnapshotState::{Completed, Error, Other, Pending};
    let all = || base_request().allow(AllowedRisk::Rollback);
    let with_states = |states: &[SnapshotState]| point(SLOT, states).verified().to_ec2_snapshots();
    for (state, refused) in [
        (Error, "IncompleteRecoveryPoint: "),
        (Other, "IncompleteRecoveryPoint: "),
        (Pending, "SnapshotNotCompleted: "),
    ] {
        let refusal = expect_one_refusal(
            &all(),
            Vec::new(),
            with_states(&[Completed, Completed, state]),
        );
        assert!(
            refusal.starts_with(refused) && refusal.contains("member c"),
            "{refusal}"
        );
    }
    let subset = |names: &[&str]| all().with_members(names);
    for (states, request, refused) in [
        (
            &[Completed, Completed, Pending][..],
            subset(&["a", "b"]),
            &[][..],
        ),
        // A partial restore also rolls back only some members.
        (
            &[Completed, Completed, Error],
            base_request().allow(AllowedRisk::Partial),
            &["MemberRollback"],
        ),
        // Explicitly listed members and inspection restores still need their snapshots.
        (
            &[Completed, Completed],
            subset(&["b", "c"]).allow(AllowedRisk::Partial),
            &["IncompleteRecoveryPoint"],
        ),
        (
            &[Completed, Completed],
            base_request().for_inspection(),
            &["IncompleteRecoveryPoint"],
        ),
        (
            &[Error, Error, Error],
            all().allow(AllowedRisk::Partial),
            &["IncompleteRecoveryPoint"],
        ),
    ] {
        assert_eq!(
            refusals_for(&request, Vec::new(), with_states(states)),
            refused,
            "{states:?} {request:?}"
        );
    }
    let partial = plan_restore(
        &all().allow(AllowedRisk::Partial),
        Vec::new(),
        with_states(&[Completed, Error, Completed]),
    );
    assert_eq!(
        partial.apply.members,
        Some(vec!["a".to_owned(), "c".to_owned()])
    );
}

#[test]
fn archived_snapshot_is_refused() {
    let mut archived = snapshots();
    archived[0].archived = true;
    let refusal = expect_one_refusal(&base_request(), Vec::new(), archived);
    assert!(
        refusal.starts_with(&format!("SnapshotArchived: snap-a-{SLOT} ")),
        "{refusal}"
    );
}

#[test]
fn corrupt_snapshot_requires_allow_corrupt() {
    let corrupt = "corrupt at=then reason=crc";
    let with_verdict = |verdict: &str| {
        verified_point()
            .with_verdict("a", verdict)
            .to_ec2_snapshots()
    };
    let message = plan_restore(&base_request(), Vec::new(), with_verdict(corrupt))
        .refusals
        .remove(0)
        .message;
    assert!(
        message.contains("was found corrupt: crc") && message.contains("`allow_corrupt`"),
        "{message:?}"
    );
    let allowed = base_request().allow(AllowedRisk::Corrupt);
    let degraded = ok_verdict_tag("a", 100, 100).replacen("ok", "degraded", 1);
    for (verdict, request, refused) in [
        (
            corrupt,
            base_request(),
            &["CorruptSnapshot", "PositionUnknown"][..],
        ),
        (corrupt, allowed.clone(), &["PositionUnknown"]),
        (corrupt, allowed.allow(AllowedRisk::Unordered), &[]),
        (&degraded, base_request(), &[]),
        (
            "unsupported reason=xfs",
            base_request(),
            &["PositionUnknown"],
        ),
    ] {
        assert_eq!(
            refusals_for(&request, Vec::new(), with_verdict(verdict)),
            refused,
            "{verdict}"
        );
    }
}

#[test]
fn claimed_member_requires_replace() {
    let mut observed = observation(old_volumes(), snapshots());
    let plan_with =
        |observed: &_| crate::restore::plan(observed, &base_request(), &settings(), now()).unwrap();
    // While the groups are unknown, the nodes may only have been stopped.
    assert_eq!(refusal_kinds(&plan_with(&observed)), ["ChoiceRequired"]);
    observed.groups = Some(Vec::new());
    let plan = plan_with(&observed);
    assert_eq!(refusal_kinds(&plan), ["MemberClaimed"; 3]);
    assert!(
        plan.refusals[0].message.contains("vol-a")
            && plan.refusals[0].message.contains(r#""replace": true"#)
    );
    let plan = plan_restore(&base_request().with_replace(), old_volumes(), snapshots());
    assert_eq!(refusal_kinds(&plan), NO_REFUSALS);
    let old = plan
        .members
        .iter()
        .map(|member| member.old.iter().map(VolumeId::as_str).collect());
    assert_eq!(
        old.collect::<Vec<Vec<&str>>>(),
        [["vol-a"], ["vol-b"], ["vol-c"]]
    );
}

#[test]
fn protokube_and_etcd_manager_claimants_are_retired() {
    let (a, snapshot) = single_member_cluster();
    let legacy = a
        .clone()
        .with_id("vol-legacy")
        .without_tag("kubernetes.io/cluster/k8s.example.com");
    let manager = a
        .clone()
        .with_id("vol-manager")
        .without_tag(tags::CLUSTER)
        .without_tag("k8s.io/role/master");
    let unclaimed = a
        .clone()
        .with_id("vol-nobodys")
        .without_tag("k8s.io/etcd/main");
    let deleting = a
        .clone()
        .with_id("vol-leaving")
        .with_state(VolumeState::Deleting);
    let plan = plan_restore(
        &base_request().with_replace(),
        vec![a, legacy, manager, unclaimed, deleting],
        vec![snapshot],
    );
    let old: Vec<&str> = plan.members[0].old.iter().map(VolumeId::as_str).collect();
    assert_eq!(old, ["vol-a", "vol-legacy", "vol-manager"]);
}

#[test]
fn attached_volume_requires_allow_attached() {
    let (volume, snapshot) = single_member_cluster();
    for attached in [
        volume.clone().attached_to("i-1"),
        volume.with_state(VolumeState::InUse),
    ] {
        let volumes = vec![attached];
        let snapshots = vec![snapshot.clone()];
        let refusal = expect_one_refusal(
            &base_request().with_replace(),
            volumes.clone(),
            snapshots.clone(),
        );
        assert!(
            refusal.starts_with("VolumeAttached: ") && refusal.contains("vol-a"),
            "{refusal}"
        );
        let plan = plan_restore(
            &base_request().with_replace().allow(AllowedRisk::Attached),
            volumes,
            snapshots,
        );
        assert_eq!(
            (refusal_kinds(&plan), plan.allow_attached),
            (Vec::new(), true)
        );
    }
}

#[test]
fn member_subset_requires_allow_rollback() {
    let subset = base_request().with_members(&["a", "b"]);
    let refusal = expect_one_refusal(&subset, Vec::new(), snapshots());
    assert!(
        refusal.starts_with("MemberRollback: ")
            && refusal.contains("only a, b would be rolled back"),
        "{refusal}"
    );
    let allowed = subset.clone().allow(AllowedRisk::Rollback);
    for request in [
        allowed.clone(),
        subset.for_inspection(),
        base_request().with_members(&MEMBERS),
    ] {
        assert_eq!(refusals_for(&request, Vec::new(), snapshots()), NO_REFUSALS);
    }
    let warnings = plan_restore(&allowed, Vec::new(), snapshots()).warnings;
    assert!(
        has_warning(
            &warnings,
            WarningType::RefusalOverridden,
            "allowed by `allow_rollback`: "
        ),
        "{warnings:?}"
    );
}

#[test]
fn changed_membership_requires_allow_rollback() {
    let grown = Volume::for_member("d")
        .with_state(VolumeState::Available)
        .with_tag("k8s.io/role/master", "1")
        .with_tag("k8s.io/etcd/main", "d/a,b,c,d");
    let refusal = expect_one_refusal(
        &base_request().with_replace(),
        vec![grown.clone()],
        snapshots(),
    );
    assert!(
        refusal.starts_with("MemberRollback: ") && refusal.contains("list a, b, c, d"),
        "{refusal}"
    );
    assert_eq!(
        refusals_for(
            &base_request().with_replace().allow(AllowedRisk::Rollback),
            vec![grown.clone()],
            snapshots()
        ),
        NO_REFUSALS
    );
    for unclaimed in [
        grown.clone().with_state(VolumeState::Deleting),
        grown.without_tag("k8s.io/role/master"),
    ] {
        assert_eq!(
            refusals_for(&base_request(), vec![unclaimed], snapshots()),
            NO_REFUSALS
        );
    }
    // The volumes' member lists disagree, but they disagreed in the same way at backup time, so the
    // membership has not changed.
    let mut volumes = old_volumes();
    let mut snapshots = snapshots();
    volumes[1]
        .tags
        .insert("k8s.io/etcd/main".to_owned(), "b/a,b".to_owned());
    snapshots[1] = snapshots[1]
        .clone()
        .with_backup_tags(&[(tags::SNAPSHOT_MEMBER, "b/a,b")]);
    assert_eq!(
        refusals_for(&base_request().with_replace(), volumes, snapshots),
        NO_REFUSALS
    );
}

#[test]
fn concurrent_restore_is_refused_with_undo_event() {
    let concurrent = new_volume("b", LATER_ID).with_id("vol-rival");
    let refusal = expect_one_refusal(&base_request(), vec![concurrent.clone()], snapshots());
    assert!(
        refusal.starts_with(&format!(
            "RestoreInProgress: restore {LATER_ID} is creating vol-rival"
        )),
        "{refusal}"
    );
    assert!(
        refusal.contains(r#""volumes": {"b": "vol-rival"}, "old_volumes": []}"#),
        "{refusal}"
    );
    // If the other restore's volume also has the member's kops tags, it still causes only one
    // refusal.
    let tags = live_volume("b")
        .tags
        .into_iter()
        .chain(concurrent.tags.clone())
        .collect();
    let plan = plan_restore(
        &base_request().with_replace(),
        vec![Volume {
            tags,
            ..concurrent.clone()
        }],
        snapshots(),
    );
    assert_eq!(
        (refusal_kinds(&plan), plan.members[1].old.len()),
        (vec!["RestoreInProgress"], 0)
    );
    for ignored in [
        concurrent.clone().with_state(VolumeState::Error),
        concurrent.clone().with_state(VolumeState::Deleting),
        concurrent
            .clone()
            .with_tag(tags::RETIRED_AT, "2026-11-23T02:21:00Z"),
        concurrent.clone().without_tag(tags::CLUSTER),
        concurrent
            .clone()
            .with_tag(tags::CLUSTER, "other.example.com"),
        concurrent.clone().with_tag(tags::LINEAGE, "events/b"),
    ] {
        assert_eq!(
            refusals_for(&base_request(), vec![ignored.clone()], snapshots()),
            NO_REFUSALS,
            "{ignored:?}"
        );
    }
    assert_eq!(
        refusals_for(
            &base_request().for_inspection(),
            vec![concurrent],
            snapshots()
        ),
        NO_REFUSALS
    );
}

#[test]
fn tag_limit_is_checked_during_planning() {
    // Retirement adds four tags to an old volume: `retired-at`, `replaced-by`, `restore` and one
    // that holds the saved tags.
    let (volume, snapshot) = single_member_cluster();
    let full = |up_to| {
        vec![
            (volume.tags.len()..up_to)
                .fold(volume.clone(), |v, n| v.with_tag(&format!("l-{n}"), "")),
        ]
    };
    assert_eq!(
        refusals_for(
            &base_request().with_replace(),
            full(46),
            vec![snapshot.clone()]
        ),
        NO_REFUSALS
    );
    let refusal = expect_one_refusal(&base_request().with_replace(), full(48), vec![snapshot]);
    let reason =
        "TooManyTags: the old volume vol-a: it would temporarily need 52 tags, but EC2 allows 50";
    assert!(
        refusal.starts_with(reason) && refusal.contains(". First remove 2 of its custom tags"),
        "{refusal}"
    );
}

#[test]
fn excess_custom_tags_are_omitted() {
    // The custom tags must leave room for a new volume's three restore tags, and for the saved tags
    // that an undo adds, possibly while the restore tags are still there.
    for (request, custom_tags, omitted) in [
        (base_request(), 39, ""),
        (base_request(), 42, "l-00, l-01, l-02"),
        // A volume for inspection does not get a member's tags.
        (base_request().for_inspection(), 43, ""),
    ] {
        let tagged_snapshot = single_member_cluster().1.with_volume_tags(&tag_map(
            (0..custom_tags).map(|n| (format!("l-{n:02}"), "")),
        ));
        let plan = plan_restore(&request, Vec::new(), vec![tagged_snapshot]);
        assert_eq!(refusal_kinds(&plan), NO_REFUSALS);
        let member = &plan.members[0];
        let all: BTreeSet<&String> = member
            .final_tags
            .keys()
            .chain(member.new.custom_tags.keys())
            .collect();
        assert!(
            member
                .omitted_tags
                .iter()
                .all(|custom_tag| !all.contains(custom_tag)),
            "{all:?}"
        );
        assert_eq!(member.omitted_tags.join(", "), omitted);
        assert_eq!(
            has_warning(&plan.warnings, WarningType::LabelsLeftOut, omitted),
            !omitted.is_empty()
        );
    }
}

#[test]
fn inspection_volumes_are_undiscoverable_and_retire_nothing() {
    let plan = plan_restore(&base_request().for_inspection(), old_volumes(), snapshots());
    assert_eq!(refusal_kinds(&plan), NO_REFUSALS);
    for member in &plan.members {
        assert_eq!(
            (member.old.as_slice(), member.retired.as_slice()),
            (&[][..], &[][..])
        );
        let keys: Vec<&str> = member.new.tags.keys().map(String::as_str).collect();
        assert_eq!(keys, ["Name", "etcd-backup/lineage", "etcd-backup/restore"]);
        assert!(member.new.tags["Name"].starts_with("inspection of "));
    }
}

#[test]
fn all_refusals_are_reported_together() {
    let snapshots = verified_point()
        .with_verdict("a", "corrupt")
        .to_ec2_snapshots();
    let volumes = vec![
        old_volume("a").attached_to("i-1"),
        new_volume("a", LATER_ID),
    ];
    let expected = [
        "RestoreInProgress",
        "MemberClaimed",
        "VolumeAttached",
        "CorruptSnapshot",
        "MemberRollback",
    ];
    assert_eq!(
        refusals_for(&base_request().with_members(&["a"]), volumes, snapshots),
        expected
    );
}
