//! Tests for snapshot selection, and for the snapshot tags that it relies on.

use etcd_backup_contract::advice::{Request, Text};
use etcd_backup_contract::humanize::format_utc;

use super::SnapshotState::{Completed, Error, Pending};
use super::*;
use crate::model::settings::{ForeignSnapshots, RestoreSettings};

const NEWEST_SLOT: &str = "2026-11-23T03:00:00Z";
const OK_WITHOUT_POSITION: &str = "ok at=then";

/// A complete and verified point.
fn complete_point(slot: &str) -> RecoveryPoint {
    point(slot, &[Completed; 3]).verified()
}

/// Plans a restore of `latest`, given this point and the one at [`SLOT`].
fn plan_latest_with(point: &RecoveryPoint) -> RestorePlan {
    plan_restore(
        &RestoreRequest::for_latest(),
        Vec::new(),
        [point.to_ec2_snapshots(), snapshots()].concat(),
    )
}

/// Returns the slot that a plan selected, and its warnings about skipped points.
fn slot_and_warnings(plan: RestorePlan) -> (String, Vec<String>) {
    let skipped = plan
        .warnings
        .into_iter()
        .filter(|warning| warning.kind == WarningType::NewerPointPassedOver);
    (
        plan.slot.expect("a point").to_string(),
        skipped.map(|warning| warning.message.to_string()).collect(),
    )
}

#[test]
fn override_warns_of_an_unverified_point_after_a_corrupt_member() {
    let request = RestoreRequest::for_slot(NEWEST_SLOT).allow(AllowedRisk::Unordered);
    let unverified = point(NEWEST_SLOT, &[Completed; 3]);
    for (earlier, expected) in [
        (complete_point(SLOT), 0),
        (complete_point(SLOT).corrupt(), 1),
    ] {
        let snapshots = [unverified.to_ec2_snapshots(), earlier.to_ec2_snapshots()].concat();
        let plan = plan_restore(&request, Vec::new(), snapshots);
        let earlier_time = earlier.slot.readable();
        let warnings = plan.warnings.iter().filter(|warning| {
            warning.kind == WarningType::NotExamined && warning.message.contains(&earlier_time)
        });
        assert_eq!(warnings.count(), expected);
    }
}

#[test]
fn latest_accepts_skewed_staged_and_degraded_points() {
    for usable in [
        complete_point(NEWEST_SLOT),
        complete_point(NEWEST_SLOT).with_skew_ms(3_600_000),
        complete_point(NEWEST_SLOT)
            .with_position("a", 584, 584)
            .with_position("b", 528, 524)
            .with_position("c", 648, 645),
        complete_point(NEWEST_SLOT).with_verdict(
            "b",
            &ok_verdict_tag("b", 100, 100).replacen("ok", "degraded", 1),
        ),
    ] {
        assert_eq!(
            slot_and_warnings(plan_latest_with(&usable)),
            (NEWEST_SLOT.to_owned(), Vec::new())
        );
    }
    assert_eq!(
        slot_and_warnings(plan_latest_with(&complete_point(OLDER_SLOT))),
        (SLOT.to_owned(), Vec::new())
    );
}

const CORRUPT: &str = "corrupt reason=no WAL";

#[test]
fn latest_skips_a_corrupt_point_with_its_reason() {
    let plan = plan_latest_with(
        &complete_point(NEWEST_SLOT)
            .corrupt()
            .with_verdict("c", CORRUPT),
    );
    let (slot, warnings) = slot_and_warnings(plan);
    assert_eq!((slot.as_str(), warnings.len()), (SLOT, 1));
    assert!(
        warnings[0].contains("03:00 UTC (it was found corrupt"),
        "{warnings:?}"
    );
}

#[test]
fn latest_gets_no_apply_for_an_older_point_than_the_recommended_one() {
    let newest = || complete_point(NEWEST_SLOT);
    let without_order = "ok at=then term=2 last=2.100 reason=commit=100";
    let unverified =
        ["", OK_WITHOUT_POSITION, without_order].map(|it| newest().with_verdict("c", it));
    let with_quorum = [
        point(NEWEST_SLOT, &[Completed; 2]).verified(),
        point(NEWEST_SLOT, &[Completed, Error, Completed]).verified(),
        newest().with_verdict("c", "unsupported reason=xfs"),
        newest().with_other_cluster_id("c"),
        newest().corrupt(),
    ];
    for (points, is_unverified) in [(&unverified[..], true), (&with_quorum[..], false)] {
        for point in points {
            let plan = plan_latest_with(point);
            assert_eq!(plan.slot, Slot::parse(NEWEST_SLOT));
            assert!(!plan.can_apply_once_detached());
            match plan
                .advice
                .suggestion
                .iter()
                .flat_map(Text::requests)
                .next()
            {
                Some(Request::Verify(_)) => assert!(is_unverified),
                Some(Request::Restore(event)) => {
                    assert_eq!(event.members.as_ref().map(Vec::len), Some(2));
                }
                other => panic!("unexpected suggestion: {other:?}"),
            }
        }
    }

    let all = [unverified[0].to_ec2_snapshots(), snapshots()].concat();
    let named = plan_restore(&RestoreRequest::for_slot(SLOT), Vec::new(), all);
    assert_eq!(
        (named.advice.suggestion, named.refusals),
        (None, Vec::new())
    );
}

#[test]
fn skipped_point_list_is_truncated() {
    let at = |hour| {
        point(&format!("2026-11-23T{hour:02}:00:00Z"), &[Completed; 3])
            .corrupt()
            .with_verdict("c", CORRUPT)
            .to_ec2_snapshots()
    };
    let all = (3..9).flat_map(at).chain(snapshots()).collect();
    let (slot, warnings) =
        slot_and_warnings(plan_restore(&RestoreRequest::for_latest(), Vec::new(), all));
    assert_eq!((slot.as_str(), warnings.len()), (SLOT, 1));
    assert!(warnings[0].contains(", and 3 more"), "{warnings:?}");
}

#[test]
fn single_member_needs_no_raft_position() {
    for verdict in [
        "",
        OK_WITHOUT_POSITION,
        "degraded reason=meta",
        "unsupported reason=xfs",
    ] {
        let snapshot = single_member_cluster().1.with_tag(tags::VERIFIED, verdict);
        let plan = plan_restore(&RestoreRequest::for_latest(), Vec::new(), vec![snapshot]);
        assert_eq!(slot_and_warnings(plan).0, SLOT, "{verdict}");
    }
}

#[test]
fn latest_warns_about_newer_ignored_snapshots() {
    let warnings_with = |others: Vec<Snapshot>| {
        let (slot, warnings) = slot_and_warnings(plan_restore(
            &RestoreRequest::for_latest(),
            Vec::new(),
            [others, snapshots()].concat(),
        ));
        assert_eq!(slot, SLOT);
        warnings.concat()
    };
    let tagged = |slot| {
        complete_point(slot)
            .to_ec2_snapshots()
            .into_iter()
            .map(|snapshot| snapshot.with_tag(tags::CLUSTER, "x"))
            .collect()
    };
    let newer = warnings_with(tagged(NEWEST_SLOT));
    assert!(
        newer.contains(NEWEST_SLOT) && newer.contains("aws ec2 delete-tags"),
        "{newer}"
    );
    assert_eq!(warnings_with(tagged(OLDER_SLOT)), "");
    let copies = complete_point(NEWEST_SLOT)
        .to_ec2_snapshots()
        .into_iter()
        .map(Snapshot::into_copy)
        .collect();
    assert!(warnings_with(copies).contains(NEWEST_SLOT));
}

#[test]
fn latest_verified_requires_all_members_ok() {
    let request = RestoreRequest::for_point(RestorePointSelector::Latest {
        verified: true,
        at: None,
    });
    let degraded = ok_verdict_tag("c", 100, 100).replacen("ok", "degraded", 1);
    for unverified in ["", OK_WITHOUT_POSITION, "unsupported", &degraded] {
        let newest = complete_point(SLOT)
            .with_verdict("c", unverified)
            .to_ec2_snapshots();
        let plan = plan_restore(
            &request,
            Vec::new(),
            [newest, complete_point(OLDER_SLOT).to_ec2_snapshots()].concat(),
        );
        assert_eq!(plan.slot, Slot::parse(OLDER_SLOT), "{unverified:?}");
    }
    let (kind, message) = expect_plan_error(
        &request,
        complete_point(SLOT)
            .with_verdict("c", &degraded)
            .to_ec2_snapshots(),
    );
    assert_eq!(kind, RefusalKind::NoSuchRecoveryPoint);
    assert!(
        message.contains("02:00 UTC (not every member was found `ok`)"),
        "{message}"
    );
}

#[test]
fn missing_point_snapshot_or_member_is_refused() {
    let to_events =
        |snapshot: Snapshot| snapshot.with_backup_tags(&[(tags::SNAPSHOT_ETCD_CLUSTER, "events")]);
    let [missing, only] = [OLDER_SLOT, SLOT].map(|time| format_utc(time.parse().unwrap()));
    let available = format!("no recovery point {missing}; there are points from {only} to {only}");
    for (request, snapshots, reason) in [
        (
            RestoreRequest::for_slot(OLDER_SLOT),
            snapshots(),
            available.as_str(),
        ),
        (
            RestoreRequest::for_slot(SLOT),
            Vec::new(),
            "in this account and region",
        ),
        (
            RestoreRequest::for_latest(),
            Vec::new(),
            "in this account and region",
        ),
        (
            RestoreRequest::for_latest(),
            snapshots().into_iter().map(to_events).collect(),
            "",
        ),
        (
            snapshot_request("snap-gone", SnapshotIdentity::default()),
            snapshots(),
            "snapshot: snap-gone does not exist",
        ),
    ] {
        let (kind, message) = expect_plan_error(&request, snapshots);
        assert!(
            kind == RefusalKind::NoSuchRecoveryPoint && message.contains(reason),
            "{message}"
        );
    }
    let (kind, message) = expect_plan_error(
        &RestoreRequest::for_slot(SLOT).with_members(&["a", "z"]),
        snapshots(),
    );
    assert_eq!(kind, RefusalKind::InvalidRequest);
    assert_eq!(
        message,
        "members: the recovery point has no member `z`; it has a, b, c"
    );
}

#[test]
fn zone_override_requires_single_member() {
    let moved = RestoreRequest {
        zone: Zone::parse("eu-central-1z").ok(),
        ..RestoreRequest::for_slot(SLOT)
    };
    let (kind, message) = expect_plan_error(&moved, snapshots());
    assert!(
        kind == RefusalKind::InvalidRequest && message.starts_with("zone: "),
        "{message}"
    );
    let member_a_only = moved.with_members(&["a"]);
    let plan = plan_restore(&member_a_only, Vec::new(), snapshots());
    assert_eq!(plan.members[0].new.zone.as_str(), "eu-central-1z");
    assert!(has_warning(
        &plan.warnings,
        WarningType::NewVolumeDiffers,
        "moves from eu-central-1a to eu-central-1z"
    ));
    // The zone override does not mask the member's other refusals.
    let pending = point(SLOT, &[Pending, Completed, Completed]).to_ec2_snapshots();
    assert_eq!(
        refusals_for(&member_a_only, Vec::new(), pending),
        ["SnapshotNotCompleted"]
    );
    let unmoved = plan_restore(&RestoreRequest::for_slot(SLOT), Vec::new(), snapshots());
    let zones: Vec<&str> = unmoved
        .members
        .iter()
        .map(|member| member.new.zone.as_str())
        .collect();
    assert_eq!(zones, ["eu-central-1a", "eu-central-1b", "eu-central-1c"]);
}

#[test]
fn new_volume_has_kops_and_custom_tags() {
    let old_tags = tag_map([
        ("Name", "another"),
        ("team", "x"),
        ("aws:x", "y"),
        ("k8s.io/role/master", ""),
    ]);
    let tagged = snapshots()
        .into_iter()
        .map(|snapshot| snapshot.with_volume_tags(&old_tags))
        .collect();
    let plan = plan_restore(&RestoreRequest::for_slot(SLOT), Vec::new(), tagged);
    for member_plan in &plan.members {
        let mut expected = kops_tags(member_plan.member_ref.member.as_str());
        expected.insert("team".to_owned(), "x".to_owned());
        assert_eq!(member_plan.final_tags, expected);
    }
    assert!(
        has_warning(
            &plan.warnings,
            WarningType::NewVolumeDiffers,
            "`another` becomes `b.etcd-main.k8s.example.com`"
        ),
        "{:?}",
        plan.warnings
    );
}

#[test]
fn at_selects_earlier_point_and_ignores_later_ones() {
    let request = RestoreRequest::for_point(RestorePointSelector::Latest {
        verified: false,
        at: "2026-11-23T01:30:00Z".parse().ok(),
    });
    let points = [
        point(NEWEST_SLOT, &[Completed; 3]),
        complete_point(SLOT),
        complete_point(OLDER_SLOT),
    ];
    let listed = points
        .iter()
        .flat_map(RecoveryPoint::to_ec2_snapshots)
        .collect();
    let plan = plan_restore(&request, Vec::new(), listed);
    assert_eq!(plan.apply.recovery_point.as_deref(), Some(OLDER_SLOT));
    assert_eq!(plan.apply.at, None);
    assert_eq!(slot_and_warnings(plan), (OLDER_SLOT.to_owned(), vec![]));
}

#[test]
fn survivor_snapshot_without_volume_is_reported_by_id() {
    let mut saved = complete_point(NEWEST_SLOT);
    saved.snapshots.truncate(1);
    saved.snapshots[0].request = ID.into();
    let (_, warnings) = slot_and_warnings(plan_latest_with(&saved));
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert!(warnings[0].contains(saved.snapshots[0].id.as_str()));
}

#[test]
fn plan_for_untagged_snapshots_without_names_is_applied() {
    let untagged = |(mut snapshot, name): (Snapshot, &str)| {
        snapshot.id = SnapshotId::parse(&format!("snap-manual-{name}")).expect("an id");
        (snapshot.tags, snapshot.description) = (Tags::new(), String::new());
        snapshot
    };
    let manual: Vec<Snapshot> = snapshots().into_iter().zip(MEMBERS).map(untagged).collect();
    let event = Event {
        snapshots: Some(
            MEMBERS
                .map(|name| (name.to_owned(), format!("snap-manual-{name}")))
                .into(),
        ),
        allow_foreign: Some(true),
        allow_unordered: Some(true),
        replace: Some(true),
        ..Event::default()
    };
    let Ok(RestoreOperation::Plan(request)) =
        RestoreOperation::from_event(event, &ClusterSet::ALL, id())
    else {
        panic!("expected a plan request");
    };
    let observed = observation(old_volumes(), manual);
    let settings = RestoreSettings {
        foreign: ForeignSnapshots::Account,
        ..settings()
    };
    let planned = plan(&observed, &request, &settings, now()).expect("a plan");
    let applied = plan(&observed, &parse_apply_event(&planned), &settings, now()).expect("a plan");
    assert_eq!(
        (refusal_kinds(&applied), applied.members),
        (Vec::new(), planned.members)
    );
}
