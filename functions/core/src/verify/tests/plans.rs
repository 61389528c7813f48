//! Tests which snapshots are verified, and in which order.

use etcd_backup_contract::warning::WarningType;

use super::super::{PointSelector, VerifyPlan, VerifyRequest, plan};
use super::fixtures::{
    OLDER_SLOT, SLOT, expect_inspections, id, ids, latest_request, now, observed,
    settings_for_cluster, slot_request, snapshots, surplus_snapshot, to_events_snapshot,
};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::ec2::warning::{has_warning, render_warnings};
use crate::model::fixtures::{MEMBERS, main_etcd_cluster, managed_snapshot, ok_verdict_tag, point};
use crate::model::raft::verdict::{self, Verdict};
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::SnapshotState::{Completed, Error, Other, Pending};
use crate::model::time_input::TypedMinute;

#[test]
fn sweep_orders_points_latest_first() {
    let mut all = point(OLDER_SLOT, &[Completed; 3]).to_ec2_snapshots();
    all.extend(snapshots());
    all.extend(snapshots().into_iter().take(1).map(to_events_snapshot));
    let plan = expect_inspections(&VerifyRequest::Sweep, all);
    assert!(
        plan.is_sweep
            && plan
                .list
                .iter()
                .all(|inspection| !inspection.deep && inspection.earlier_verdict.is_none())
    );
    let mut expected = vec![format!("snap-a-{SLOT}-events")];
    expected.extend(
        [SLOT, OLDER_SLOT]
            .into_iter()
            .flat_map(|slot| MEMBERS.map(|member| format!("snap-{member}-{slot}"))),
    );
    assert_eq!(ids(&plan), expected);
    assert_eq!((plan.list[1].members.len(), plan.list[1].size_gib), (3, 20));
}

#[test]
fn sweep_skips_unreadable_and_verified_snapshots() {
    let sweep_counts = |change: fn(Snapshot) -> Snapshot| {
        let plan = expect_inspections(
            &VerifyRequest::Sweep,
            snapshots().into_iter().map(change).collect(),
        );
        (plan.list.len(), plan.warnings.len())
    };
    assert_eq!(sweep_counts(|snapshot| snapshot), (3, 0));
    let verdict_tag = ok_verdict_tag("a", 100, 100);
    for (verdict, is_read) in [
        ("what is this?", true),
        // A snapshot whose verdict has no Raft position is read again.
        ("ok at=then revision=7 index=9 term=2", true),
        ("degraded reason=one meta", true),
        (&verdict_tag, false),
        (&verdict_tag.replacen("ok", "degraded", 1), false),
        ("corrupt", false),
        ("unsupported reason=xfs", false),
    ] {
        let all = snapshots()
            .into_iter()
            .map(|snapshot| snapshot.with_tag(tags::VERIFIED, verdict))
            .collect();
        assert_eq!(
            expect_inspections(&VerifyRequest::Sweep, all).list.len(),
            if is_read { 3 } else { 0 },
            "{verdict}"
        );
    }
    assert_eq!(
        sweep_counts(|snapshot| Snapshot {
            archived: true,
            ..snapshot
        }),
        (0, 0)
    );
    assert_eq!(sweep_counts(Snapshot::into_copy), (0, 0));
    assert_eq!(
        sweep_counts(|snapshot| snapshot.without_tag(tags::RECOVERY_POINT)),
        (0, 3),
        "a snapshot without its recovery point tag should be skipped"
    );
    assert_eq!(
        sweep_counts(|snapshot| snapshot.without_tag(tags::SNAPSHOT_CLUSTER)),
        (0, 3),
        "a snapshot without its cluster tag should be skipped"
    );
    for state in [Pending, Error, Other] {
        let all = snapshots()
            .into_iter()
            .map(|snapshot| Snapshot { state, ..snapshot })
            .collect();
        assert_eq!(
            ids(&expect_inspections(&VerifyRequest::Sweep, all)),
            [""; 0],
            "{state:?}"
        );
    }
    let elsewhere = plan(
        &observed(snapshots()),
        &VerifyRequest::Sweep,
        &settings_for_cluster("other"),
        now(),
    );
    assert!(matches!(elsewhere, Ok(VerifyPlan::Inspect(plan)) if plan.list.is_empty()));
}

#[test]
fn snapshot_that_may_have_crashed_verify_is_read_last() {
    let mut all = point(OLDER_SLOT, &[Completed; 3]).to_ec2_snapshots();
    let [a, b, c] = <[Snapshot; 3]>::try_from(snapshots()).expect("three items");
    let tag_started =
        |snapshot: Snapshot| snapshot.with_tag(tags::VERIFIED, &verdict::in_progress_tag(now()));
    all.extend([tag_started(a), b, tag_started(c)]);
    let plan = expect_inspections(&VerifyRequest::Sweep, all.clone());
    assert_eq!(ids(&plan)[0], format!("snap-b-{SLOT}"));
    assert_eq!(
        ids(&plan)[4..],
        ["a", "c"].map(|member| format!("snap-{member}-{SLOT}"))
    );
    assert_eq!(
        plan.list
            .iter()
            .map(|inspection| inspection.is_retry)
            .collect::<Vec<_>>(),
        [false, false, false, false, true, true]
    );
    assert!(
        plan.list
            .iter()
            .all(|inspection| inspection.earlier_verdict.is_none())
    );
    let is_retry: Vec<bool> = expect_inspections(&latest_request(), all)
        .list
        .iter()
        .map(|inspection| inspection.is_retry)
        .collect();
    assert_eq!(
        is_retry,
        [true, false, true],
        "the reads should be in member order"
    );
}

#[test]
fn surplus_snapshot_is_read_after_preferred_one() {
    let all = || {
        snapshots()
            .into_iter()
            .chain([surplus_snapshot()])
            .collect()
    };
    let plan = expect_inspections(&VerifyRequest::Sweep, all());
    assert_eq!(
        ids(&plan)[..2],
        [format!("snap-a-{SLOT}"), "snap-a-again".to_owned()]
    );
    assert_eq!(
        plan.list
            .iter()
            .map(|inspection| inspection.surplus)
            .collect::<Vec<_>>(),
        [false, true, false, false]
    );
    assert_eq!(
        ids(&expect_inspections(&latest_request(), all())).len(),
        3,
        "a manual run should read only the snapshots that a restore would use"
    );
}

#[test]
fn manual_request_rereads_verified_snapshots() {
    let corrupt_snapshots = || {
        snapshots()
            .into_iter()
            .map(|snapshot| snapshot.with_tag(tags::VERIFIED, "corrupt reason=crc"))
            .collect()
    };
    let plan = expect_inspections(
        &VerifyRequest::Snapshot {
            id: id(&format!("snap-b-{SLOT}")),
            deep: true,
        },
        corrupt_snapshots(),
    );
    assert_eq!(
        (ids(&plan), plan.is_sweep),
        (vec![format!("snap-b-{SLOT}").as_str()], false)
    );
    let inspection = &plan.list[0];
    assert_eq!(
        (
            inspection.deep,
            inspection.earlier_verdict,
            inspection.members.len(),
            inspection.surplus
        ),
        (true, Some(Verdict::Corrupt), 3, false)
    );
    let at = PointSelector::Slot(Slot::parse(SLOT).expect("a slot"));
    let plan = expect_inspections(
        &VerifyRequest::Point {
            source_region: None,
            etcd_cluster: main_etcd_cluster(),
            point: at,
            at: None,
            typed_minute: None,
            deep: true,
        },
        corrupt_snapshots(),
    );
    assert!(
        plan.list.len() == 3 && plan.list.iter().all(|inspection| inspection.deep),
        "{plan:?}"
    );
}

#[test]
fn latest_selects_newest_complete_point() {
    for (newest, expected) in [
        (point(SLOT, &[Completed, Pending, Completed]), OLDER_SLOT),
        (point(SLOT, &[Completed; 2]), OLDER_SLOT),
        (point(SLOT, &[Completed; 3]).with_skew_ms(60_000), SLOT),
        (point(SLOT, &[Completed; 3]).corrupt(), SLOT),
    ] {
        let all = newest
            .to_ec2_snapshots()
            .into_iter()
            .chain(point(OLDER_SLOT, &[Completed; 3]).to_ec2_snapshots())
            .collect();
        let plan = expect_inspections(&latest_request(), all);
        assert_eq!(plan.list.len(), 3);
        assert!(
            plan.list
                .iter()
                .all(|inspection| inspection.slot.to_string() == expected)
        );
    }
}

#[test]
fn partial_point_is_read_with_warnings() {
    let mut all = point(SLOT, &[Completed, Pending]).to_ec2_snapshots();
    let plan = expect_inspections(&slot_request(SLOT), all.clone());
    assert_eq!(ids(&plan), [format!("snap-a-{SLOT}")]);
    let warnings = ["b's snapshot is still pending", "c's snapshot is missing"];
    assert_eq!(
        render_warnings(&plan.warnings),
        warnings.map(|reason| format!("NotExamined: {SLOT}: member {reason}"))
    );
    all.push(Snapshot {
        archived: true,
        ..managed_snapshot(SLOT, "c", Completed).to_ec2_snapshot()
    });
    let plan = expect_inspections(&slot_request(SLOT), all);
    assert_eq!(plan.list.len(), 1);
    assert!(
        has_warning(&plan.warnings, WarningType::NotExamined, "archive tier"),
        "{:?}",
        plan.warnings
    );
}

#[test]
fn later_point_in_the_typed_minute_is_named_only_if_a_plan_could_use_it() {
    let at = "2026-11-23T02:00:00Z".parse().unwrap();
    let request = VerifyRequest::Point {
        source_region: None,
        etcd_cluster: main_etcd_cluster(),
        point: PointSelector::Latest,
        at: Some(at),
        typed_minute: TypedMinute::of("2026-11-23 02:00", at),
        deep: false,
    };
    for (states, is_named) in [
        ([Completed, Completed, Error], true),
        ([Pending, Pending, Pending], true),
        ([Completed, Error, Error], false),
    ] {
        let mut all = point(OLDER_SLOT, &[Completed; 3]).to_ec2_snapshots();
        all.extend(point("2026-11-23T02:00:30Z", &states).to_ec2_snapshots());

        let plan = expect_inspections(&request, all);

        let mut warnings = plan.warnings.iter();
        let has_note = warnings.any(|it| it.kind == WarningType::NewerPointPassedOver);
        assert_eq!(has_note, is_named, "{states:?}");
    }
}
