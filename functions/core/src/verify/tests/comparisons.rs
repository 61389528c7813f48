//! Tests of comparing a recovery point's members.

use std::sync::Arc;

use etcd_backup_contract::warning::WarningType;
use proptest::prelude::*;

use super::super::{
    EtcdId, Findings, InspectionOutcome, Spread, VerifyRequest, VerifyResult, report,
};
use super::fixtures::{FindingsFixture, SLOT, expect_inspections, snapshots, surplus_snapshot};
use crate::model::ec2::warning::has_warning;
use crate::model::fixtures::{MEMBERS, managed_snapshot};
use crate::model::raft::verdict::Verdict;
use crate::model::snapshot::SnapshotState::Completed;

/// The result of a sweep for one point of members a, b and c.
fn compare_members(findings: [Findings; 3]) -> VerifyResult {
    let plan = expect_inspections(&VerifyRequest::Sweep, snapshots());
    let outcomes: Vec<InspectionOutcome> = findings.map(Findings::into_outcome).into();
    report(&plan, &outcomes).response.points()[0].clone()
}

/// Why the members contradict each other, if they do.
fn contradiction(result: &VerifyResult) -> Option<&str> {
    result
        .set
        .set
        .as_ref()
        .filter(|set| set.contradicts)
        .map(|set| set.why.as_str())
}

fn best_member(result: &VerifyResult) -> Option<&str> {
    result.best_member.as_deref()
}

#[test]
fn spread_is_maximum_minus_minimum() {
    let result = compare_members([
        Findings::intact("a", 119_172),
        Findings::intact("b", 119_180),
        Findings::intact("c", 119_168),
    ]);
    assert_eq!(
        result.spread,
        Some(Spread {
            revisions: 12,
            indexes: 12
        })
    );
    assert_eq!(
        (best_member(&result), result.warnings.len()),
        (Some("b"), 0)
    );
}

/// These positions come from a real etcd cluster, in which c got stuck when all three members
/// started together.
#[test]
fn startup_order_follows_log_positions() {
    let findings = |member, last, commit| Findings {
        wal_last_index: Some(last),
        commit: Some(commit),
        ..Findings::intact(member, 100)
    };
    let set = compare_members([
        findings("a", 584, 584),
        findings("b", 528, 524),
        findings("c", 648, 645),
    ])
    .set
    .set
    .expect("all members should have findings");
    assert_eq!(
        (set.order, set.any_order),
        (
            vec![vec!["c".to_owned(), "a".to_owned()], vec!["b".to_owned()]],
            false
        )
    );
}

#[test]
fn best_member_ranks_by_revision_index_and_name() {
    let findings = |member, revision, wal: u64| Findings {
        wal_last_index: Some(500 + wal),
        ..Findings::intact(member, revision)
    };
    for ([a, b, c], expected) in [
        ([(9, 10), (9, 11), (20, 9)], "c"),
        ([(9, 10), (8, 20), (9, 11)], "c"),
        ([(9, 10), (9, 10), (9, 10)], "a"),
        ([(8, 10), (9, 10), (9, 10)], "b"),
    ] {
        let result = compare_members([
            findings("a", a.0, a.1),
            findings("b", b.0, b.1),
            findings("c", c.0, c.1),
        ]);
        assert_eq!(best_member(&result), Some(expected));
    }
}

#[test]
fn only_restorable_members_are_compared() {
    let a = || Findings::intact("a", 10);
    let b = || Findings::intact("b", 20).with_verdict(Verdict::Degraded, "a meta page");
    let c = |verdict| Findings::intact("c", 1000).with_verdict(verdict, "torn");
    for verdict in [Verdict::Corrupt, Verdict::Unsupported] {
        let result = compare_members([a(), b(), c(verdict)]);
        assert_eq!(
            (result.spread, best_member(&result)),
            (
                Some(Spread {
                    revisions: 10,
                    indexes: 10
                }),
                Some("b")
            )
        );
    }
    let result = compare_members([
        a(),
        Findings::intact("b", 10).with_verdict(Verdict::Degraded, "a meta page"),
        c(Verdict::Corrupt),
    ]);
    assert_eq!(
        best_member(&result),
        Some("a"),
        "an intact member should beat a degraded one at the same revision"
    );
    let corrupt = || c(Verdict::Corrupt);
    let result = compare_members([a(), Findings::unreadable(), corrupt()]);
    assert_eq!(
        (result.spread, best_member(&result)),
        (None, Some("a")),
        "the only restorable member should be the best"
    );
    let result = compare_members([
        corrupt(),
        Findings {
            member_id: None,
            ..corrupt()
        },
        Findings::unreadable(),
    ]);
    assert_eq!(
        (result.spread, best_member(&result), result.warnings.len()),
        (None, None, 0)
    );
}

#[test]
fn foreign_member_is_reported_and_never_best() {
    let blank = Findings {
        cluster_id: Some(EtcdId(0x1f)),
        ..Findings::intact("c", 3)
    };
    let result = compare_members([Findings::intact("a", 10), Findings::intact("b", 20), blank]);
    assert_eq!((result.spread, best_member(&result)), (None, Some("b")));
    let expected = [
        "must not be restored together",
        "cdf8181e32774e16",
        "c 1f",
        "a and b agree with each other; the best single member is b. Choose another point",
        r#""members": ["a", "b"], "others": "empty"}"#,
        r#""members": ["b"], "cut_over": false}"#,
    ];
    for fragment in expected {
        assert!(
            has_warning(&result.warnings, WarningType::MembersContradict, fragment),
            "{fragment}: {:?}",
            result.warnings
        );
    }
    assert_eq!(result.warnings.len(), 1);
    let unknown = Findings {
        cluster_id: None,
        ..Findings::intact("c", 30)
    };
    let result = compare_members([
        Findings::intact("a", 10),
        Findings::intact("b", 20),
        unknown,
    ]);
    assert_eq!(
        (best_member(&result), result.warnings.len()),
        (Some("c"), 0),
        "an unknown value should not count as a mismatch"
    );
}

#[test]
fn diverged_databases_produce_warning() {
    let findings = |member, index, revision| Findings {
        consistent_index: Some(index),
        ..Findings::intact(member, revision)
    };
    let result = compare_members([
        findings("a", 30, 10),
        findings("b", 30, 12),
        findings("c", 40, 11),
    ]);
    assert_eq!(
        (
            result.spread.map(|spread| spread.revisions),
            best_member(&result)
        ),
        (Some(2), Some("c"))
    );
    let expected = "the databases of a and b have diverged: a has revision 10 at index 30, b has \
                revision 12 at index 30";
    assert!(
        has_warning(&result.warnings, WarningType::MembersContradict, expected),
        "{:?}",
        result.warnings
    );
    assert!(contradiction(&result).is_some());
    let consistent = compare_members([
        findings("a", 30, 10),
        findings("b", 30, 10),
        findings("c", 40, 11),
    ]);
    assert_eq!(
        (consistent.warnings.len(), best_member(&consistent)),
        (0, Some("c"))
    );
}

#[test]
fn duplicate_member_ids_produce_warning() {
    let twin = Findings {
        member_id: Findings::intact("a", 0).member_id,
        ..Findings::intact("b", 20)
    };
    let result = compare_members([Findings::intact("a", 10), twin, Findings::intact("c", 10)]);
    assert_eq!(best_member(&result), Some("b"));
    let expected = "a and b have the same member id 8e9e05c52164694d";
    assert!(
        has_warning(&result.warnings, WarningType::MembersContradict, expected),
        "{:?}",
        result.warnings
    );
    assert_eq!(result.warnings.len(), 1);
}

#[test]
fn surplus_snapshot_is_verified_but_not_compared() {
    let plan = expect_inspections(
        &VerifyRequest::Sweep,
        snapshots()
            .into_iter()
            .chain([surplus_snapshot()])
            .collect(),
    );
    let found = [("a", 10), ("a", 500), ("b", 12), ("c", 11)];
    let outcomes: Vec<InspectionOutcome> = found
        .map(|(member, revision)| Findings::intact(member, revision).into_outcome())
        .into();
    let response = report(&plan, &outcomes).response;
    let result = &response.points()[0];
    assert_eq!(
        (result.members.len(), result.warnings.len()),
        (4, 0),
        "a surplus snapshot should not count as a duplicate member ID"
    );
    assert_eq!(
        (result.spread, best_member(result)),
        (
            Some(Spread {
                revisions: 2,
                indexes: 2
            }),
            Some("b")
        )
    );
}

#[test]
fn snapshots_of_same_member_are_not_compared() {
    let plan = expect_inspections(
        &VerifyRequest::Sweep,
        vec![snapshots().remove(0), surplus_snapshot()],
    );
    let response = report(
        &plan,
        &[1, 2].map(|revision| Findings::intact("a", revision).into_outcome()),
    )
    .response;
    assert_eq!(
        (
            response.points()[0].members.len(),
            best_member(&response.points()[0])
        ),
        (2, None)
    );
}

#[test]
fn partly_inspected_point_has_no_best_member() {
    let plan = expect_inspections(
        &VerifyRequest::Snapshot {
            id: snapshots()[0].id.clone(),
            deep: false,
        },
        snapshots(),
    );
    let response = report(&plan, &[Findings::intact("a", 10).into_outcome()]).response;
    assert_eq!(
        (
            response.points()[0].spread,
            best_member(&response.points()[0])
        ),
        (None, None)
    );
    let mut lone = managed_snapshot(SLOT, "a", Completed);
    Arc::make_mut(&mut lone.members).retain(|member| member.as_str() == "a");
    let plan = expect_inspections(&VerifyRequest::Sweep, vec![lone.to_ec2_snapshot()]);
    let response = report(&plan, &[Findings::intact("a", 10).into_outcome()]).response;
    assert_eq!(
        (
            response.points()[0].spread,
            best_member(&response.points()[0])
        ),
        (None, Some("a"))
    );
}

proptest! {
    #[test]
    fn comparison_handles_arbitrary_findings(
        values in prop::array::uniform3((any::<Option<i64>>(), any::<Option<u64>>(), any::<Option<u64>>())),
    ) {
        let findings: Vec<Findings> = MEMBERS
            .into_iter()
            .zip(values)
            .map(|(member, (revision, wal_last_index, cluster_id))| Findings {
                cluster_id: cluster_id.map(EtcdId), revision, wal_last_index, ..Findings::intact(member, 1)
            })
            .collect();
        let ids: std::collections::BTreeSet<u64> = values.iter().filter_map(|(_, _, id)| *id).collect();
        let result = compare_members(findings.try_into().expect("three items"));
        let contradiction = contradiction(&result);
        prop_assert_eq!(result.warnings.len(), usize::from(contradiction.is_some()));
        prop_assert!(result.spread.is_none() || ids.len() < 2);
        prop_assert_eq!(result.best_member.is_some(), contradiction.is_none_or(|reason| reason.contains("the best single member is")));
    }
}
