//! Tests for restoring a single snapshot from any tool, identified by its tags and the event.

use super::*;
use crate::model::settings::{ForeignSnapshots, RestoreSettings};

/// A snapshot that some other tool took.
fn foreign_snapshot() -> Snapshot {
    let id = SnapshotId::parse("snap-foreign").expect("an id");
    Snapshot {
        id,
        description: "another tool's".to_owned(),
        tags: Tags::new(),
        ..snapshots().remove(0)
    }
}

fn full_identity() -> SnapshotIdentity {
    let EtcdClusterId { cluster, name } = main_etcd_cluster();
    SnapshotIdentity {
        cluster: Some(cluster),
        etcd_cluster: Some(name),
        membership: Membership::parse("a/a").ok(),
    }
}

fn with_zone(request: RestoreRequest) -> RestoreRequest {
    RestoreRequest {
        zone: Zone::parse("eu-central-1z").ok(),
        ..request
    }
}

fn plan_with_policy(
    foreign: ForeignSnapshots,
    request: &RestoreRequest,
    snapshot: Snapshot,
) -> RestorePlan {
    let observed = observation(Vec::new(), vec![snapshot]);
    plan(
        &observed,
        request,
        &RestoreSettings {
            foreign,
            ..settings()
        },
        now(),
    )
    .expect("a plan")
}

#[test]
fn foreign_snapshot_restores_with_identity_from_event() {
    let request =
        with_zone(snapshot_request("snap-foreign", full_identity())).allow(AllowedRisk::Foreign);
    // Only the cluster given in the event may discover the new volume.
    let other_cluster =
        foreign_snapshot().with_tag("kubernetes.io/cluster/other.example.com", "owned");
    let plan = plan_with_policy(ForeignSnapshots::Account, &request, other_cluster);
    assert_eq!(
        (refusal_kinds(&plan), plan.slot, plan.members.len()),
        (Vec::new(), None, 1)
    );
    assert!(plan.forecast.is_ok(), "{:?}", plan.forecast);
    let member_plan = &plan.members[0];
    assert_eq!(
        member_plan.final_tags,
        kops_tags("a")
            .into_iter()
            .chain(tag_map([("k8s.io/etcd/main", "a/a")]))
            .collect()
    );
    assert_eq!(member_plan.new.zone.as_str(), "eu-central-1z");
    assert_eq!(
        (
            member_plan.new.settings.iops,
            member_plan.new.settings.throughput
        ),
        (Some(3000), Some(125))
    );
}

#[test]
fn foreign_snapshot_requires_setting_and_flag() {
    use ForeignSnapshots::{Account, Any, Off};
    let managed = single_member_cluster().1;
    let cross_account = |snapshot| Snapshot {
        is_owned_by_account: false,
        owner: "999988887777".to_owned(),
        ..snapshot
    };
    // Each snapshot is paired with the strictest foreign snapshot setting that allows it. All
    // except the managed snapshot also need `allow_foreign`.
    let own = [(managed.clone(), Off)];
    let unmanaged = [
        (managed.clone().into_copy(), Off),
        (managed.clone().with_tag(tags::TRIGGER, "manual"), Off),
        (managed.clone().without_tag(tags::RECOVERY_POINT), Account),
        (foreign_snapshot(), Account),
        (cross_account(foreign_snapshot()), Any),
        (cross_account(managed.clone().into_copy()), Any),
    ];
    for (snapshot, min_policy) in own.into_iter().chain(unmanaged) {
        let needs_flag = snapshot != managed;
        let identity = if snapshot.tags.is_empty() {
            full_identity()
        } else {
            SnapshotIdentity::default()
        };
        let request = with_zone(snapshot_request(snapshot.id.as_str(), identity));
        for foreign in [Off, Account, Any] {
            for request in [request.clone(), request.clone().allow(AllowedRisk::Foreign)] {
                let has_flag = request.allows(AllowedRisk::Foreign);
                let plan = plan_with_policy(foreign, &request, snapshot.clone());
                let refused = refusal_kinds(&plan).contains(&"Foreign");
                assert_eq!(
                    refused,
                    foreign < min_policy || (needs_flag && !has_flag),
                    "{snapshot:?} {foreign:?} {has_flag}"
                );
                assert_eq!(plan.members[0].owner, snapshot.owner);
            }
        }
    }
    let request = with_zone(snapshot_request("snap-foreign", full_identity()));
    assert_eq!(
        plan_with_policy(Account, &request, cross_account(foreign_snapshot())).refusals[0].message,
        "this tool did not take snap-foreign, which belongs to another account, 999988887777. \
         FOREIGN_SNAPSHOTS is `account`. To restore the snapshot, set the `ForeignSnapshots` \
         stack parameter to `any`, and plan again with `\"allow_foreign\": true`"
    );
}

/// Version 0.10 planned to pass `dlm:managed` on, which is part of its plan's digest.
#[test]
fn plan_of_0_10_for_dlm_snapshot_still_applies() {
    const TAGGED_AT_CUTOVER: &str = "16f14e84fedb49e2ed3fb3597ec8de73";
    const TAGGED_AT_CREATION: &str = "6f8c575bf868a438510fb4351067c5cf";
    const OTHER_PLAN: &str = "0123456789abcdef0123456789abcdef";
    let snapshot = Snapshot {
        size_gib: 20,
        encrypted: true,
        kms_key: Some("arn:key".to_owned()),
        ..foreign_snapshot().with_tag("dlm:managed", "true")
    };
    let request =
        with_zone(snapshot_request("snap-foreign", full_identity())).allow(AllowedRisk::Foreign);
    let mut saved = plan_with_policy(ForeignSnapshots::Account, &request, snapshot.clone());

    for (digest, expected) in [
        (TAGGED_AT_CUTOVER, Vec::new()),
        (TAGGED_AT_CREATION, Vec::new()),
        (OTHER_PLAN, vec!["PlanChanged"]),
    ] {
        saved.apply.plan = Some(digest.to_owned());
        let apply = parse_apply_event(&saved);
        let applied = plan_with_policy(ForeignSnapshots::Account, &apply, snapshot.clone());
        assert_eq!(refusal_kinds(&applied), expected, "{digest}");
    }
}

#[test]
fn missing_identity_fields_are_listed() {
    let member = "`member` (`<member>/<all members>`, e.g. `a/a,b,c`)";
    let request_with = |identity| snapshot_request("snap-foreign", identity);
    let tagged = foreign_snapshot()
        .with_tag(tags::CLUSTER, "k8s.example.com")
        .with_tag("k8s.io/etcd/main", "a/b");
    for (request, snapshot, missing) in [
        (
            request_with(SnapshotIdentity::default()),
            foreign_snapshot(),
            format!("`cluster`, `etcd_cluster`, {member}, `zone`"),
        ),
        (
            request_with(full_identity()),
            foreign_snapshot(),
            "`zone`".to_owned(),
        ),
        (
            with_zone(request_with(SnapshotIdentity::default())),
            tagged,
            member.to_owned(),
        ),
        (
            with_zone(request_with(SnapshotIdentity {
                cluster: None,
                ..full_identity()
            })),
            foreign_snapshot(),
            "`cluster`".to_owned(),
        ),
        (
            with_zone(request_with(SnapshotIdentity {
                etcd_cluster: None,
                ..full_identity()
            })),
            foreign_snapshot(),
            "`etcd_cluster`".to_owned(),
        ),
        (
            with_zone(request_with(SnapshotIdentity {
                membership: None,
                ..full_identity()
            })),
            foreign_snapshot(),
            member.to_owned(),
        ),
    ] {
        let reason = "the tags of snap-foreign lack information that a restore needs. Add";
        let (kind, message) = expect_plan_error(&request, vec![snapshot]);
        assert_eq!(kind, RefusalKind::NotOurs);
        assert!(
            message.starts_with(&format!("{reason} {missing}. ")),
            "{message}"
        );
        assert!(
            message.contains("`ForeignSnapshots`") && message.contains("allow_foreign"),
            "{message}"
        );
    }
}

#[test]
fn gaps_are_filled_only_from_the_same_member_in_this_account() {
    let other_member = SnapshotIdentity {
        membership: Membership::parse("b/b").ok(),
        ..SnapshotIdentity::default()
    };
    let shared = Snapshot {
        is_owned_by_account: false,
        ..foreign_snapshot()
    };
    for (snapshot, identity, is_filled) in [
        (foreign_snapshot(), SnapshotIdentity::default(), true),
        (foreign_snapshot(), other_member, false),
        (
            foreign_snapshot().into_copy(),
            SnapshotIdentity::default(),
            false,
        ),
        (shared, SnapshotIdentity::default(), false),
    ] {
        let request = snapshot_request(snapshot.id.as_str(), identity);
        let volume = old_volume("a").with_id(snapshot.volume.as_str());
        let result = try_plan(&request, vec![volume], vec![snapshot.clone()]);
        assert_eq!(result.is_ok(), is_filled, "{snapshot:?}");
    }
}

#[test]
fn event_without_gaps_warns_that_the_volume_is_ignored() {
    let request = with_zone(snapshot_request("snap-foreign", full_identity()));
    let mut volume = old_volume("a").with_id(foreign_snapshot().volume.as_str());
    volume.zone = request.zone.clone().unwrap();
    let count_warnings = |volumes| {
        let warnings = plan_restore(&request, volumes, vec![foreign_snapshot()]).warnings;
        warnings
            .iter()
            .filter(|warning| warning.kind == WarningType::NewVolumeDiffers)
            .count()
    };
    assert_eq!(count_warnings(vec![volume]), count_warnings(Vec::new()) + 1);
}

#[test]
fn snapshot_tags_reach_the_new_volume_only_if_copied_from_the_old_one() {
    let request = snapshot_request("snap-foreign", SnapshotIdentity::default());
    let volume = old_volume("a").with_id(foreign_snapshot().volume.as_str());
    for (tags, is_copied) in [(kops_tags("a"), true), (Tags::new(), false)] {
        let snapshot = Snapshot {
            tags,
            ..foreign_snapshot()
        }
        .with_tag("ticket", "42");
        let plan = plan_restore(&request, vec![volume.clone()], vec![snapshot]);
        assert_eq!(plan.members[0].final_tags.contains_key("ticket"), is_copied);
    }
}

#[test]
fn guessed_zone_is_only_suggested() {
    let observed = RestoreObservation {
        region: Some("eu-west-1".to_owned()),
        ..observation(Vec::new(), vec![foreign_snapshot()])
    };
    let mut request = snapshot_request("snap-foreign", full_identity());
    request.overrides.size = Some(40);

    let refusal =
        plan(&observed, &request, &settings(), now()).expect_err("the zone should be missing");

    let suggested = refusal
        .message
        .requests()
        .next()
        .expect("an event should be suggested")
        .fields()
        .0;
    assert_eq!(suggested["zone"], "eu-west-1a");
    assert_eq!(suggested["size"], 40);
}

/// Version 0.14 planned to pass the mark on, which is part of its plan's digest.
#[test]
fn plan_of_0_14_for_marked_snapshot_applies_without_the_mark() {
    let mark = "Resource does not meet policy: delete@2026/12/01";
    let request =
        with_zone(snapshot_request("snap-foreign", full_identity())).allow(AllowedRisk::Foreign);
    let marked = foreign_snapshot().with_tag("maid_status", mark);
    let mut saved = plan_with_policy(ForeignSnapshots::Account, &request, marked.clone());
    saved.apply.plan = Some("81b4ac47552c0d133aea9942b150ca41".to_owned());

    let applied = plan_with_policy(
        ForeignSnapshots::Account,
        &parse_apply_event(&saved),
        marked,
    );

    assert_eq!(refusal_kinds(&applied), NO_REFUSALS);
    let member = &applied.members[0];
    for tags in [&member.new.all_tags(), &member.final_tags] {
        assert!(!tags.contains_key("maid_status"), "{tags:?}");
    }
}

#[test]
fn event_must_not_contradict_snapshot_tags() {
    let id = format!("snap-a-{SLOT}");
    let same = SnapshotIdentity {
        membership: Membership::parse("a/a,b,c").ok(),
        ..full_identity()
    };
    let plan = plan_restore(
        &snapshot_request(&id, same.clone()),
        Vec::new(),
        snapshots(),
    );
    assert_eq!(
        refusal_kinds(&plan),
        ["MemberRollback"],
        "restoring one member of three should be refused"
    );
    for (field, other) in [
        (
            "cluster",
            SnapshotIdentity {
                cluster: Cluster::parse("other.example.com").ok(),
                ..same.clone()
            },
        ),
        (
            "etcd_cluster",
            SnapshotIdentity {
                etcd_cluster: EtcdCluster::parse("events").ok(),
                ..same.clone()
            },
        ),
        (
            "member",
            SnapshotIdentity {
                membership: Membership::parse("a/a,b").ok(),
                ..same.clone()
            },
        ),
        (
            "member",
            SnapshotIdentity {
                membership: Membership::parse("b/a,b,c").ok(),
                ..same
            },
        ),
    ] {
        let (kind, message) = expect_plan_error(&snapshot_request(&id, other), snapshots());
        assert_eq!(kind, RefusalKind::InvalidRequest);
        assert!(
            message.starts_with(&format!("{field}: ")) && message.contains("contradicts"),
            "{message}"
        );
    }
}

#[test]
fn copied_and_incomplete_snapshots_are_identified_by_tags() {
    let copy = snapshots().remove(0).into_copy();
    let request =
        snapshot_request(copy.id.as_str(), SnapshotIdentity::default()).allow(AllowedRisk::Foreign);
    let plan = plan_restore(&request, Vec::new(), vec![copy.clone()]);
    assert_eq!(
        (&plan.members[0].member_ref.member, plan.members.len()),
        (&member("a"), 1)
    );
    assert_eq!(plan.slot, Slot::parse(SLOT));
    for state in [
        SnapshotState::Pending,
        SnapshotState::Error,
        SnapshotState::Other,
    ] {
        let unready = Snapshot {
            state,
            state_message: Some("no KMS".to_owned()),
            ..copy.clone()
        };
        let plan = plan_restore(&request, Vec::new(), vec![unready]);
        assert_eq!(refusal_kinds(&plan), ["SnapshotNotCompleted"]);
        assert_eq!(
            plan.refusals[0].message.contains("no KMS"),
            state == SnapshotState::Error
        );
    }
    let ambiguous = foreign_snapshot()
        .with_tag("k8s.io/etcd/main", "a/a")
        .with_tag("k8s.io/etcd/events", "a/a");
    let (kind, message) = expect_plan_error(
        &snapshot_request("snap-foreign", SnapshotIdentity::default()),
        vec![ambiguous],
    );
    assert!(
        kind == RefusalKind::InvalidRequest && message.contains("has several `"),
        "{message}"
    );
}

#[test]
fn snapshot_of_unconfigured_cluster_is_refused() {
    let clusters =
        ClusterSet::listed([Cluster::parse("other.example.com").expect("a cluster")].into());
    let request = snapshot_request(&format!("snap-a-{SLOT}"), SnapshotIdentity::default());
    let refusal = plan(
        &observation(Vec::new(), snapshots()),
        &request,
        &RestoreSettings {
            clusters,
            ..settings()
        },
        now(),
    );
    let refusal = refusal.expect_err("the cluster should be out of scope");
    assert_eq!(refusal.kind, RefusalKind::InvalidRequest);
    assert!(
        refusal
            .message
            .starts_with("cluster: `k8s.example.com` is not one of CLUSTERS"),
        "{refusal}"
    );
}

#[test]
fn invalid_volume_tag_uses_defaults_with_warning() {
    let broken = single_member_cluster()
        .1
        .into_copy()
        .with_tag(tags::VOLUME, "id=vol-a type=io2 size=many");
    let request = with_zone(snapshot_request(
        broken.id.as_str(),
        SnapshotIdentity::default(),
    ))
    .allow(AllowedRisk::Foreign);
    let plan = plan_restore(&request, Vec::new(), vec![broken]);
    assert_eq!(plan.members[0].new.settings.volume_type, "gp3");
    assert!(
        has_warning(&plan.warnings, WarningType::NewVolumeDiffers, "size=many"),
        "{:?}",
        plan.warnings
    );
}
