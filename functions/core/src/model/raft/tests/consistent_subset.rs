//! Tests for finding the consistent members of an inconsistent set.

use proptest::prelude::*;

use super::super::consistent_subset::find_consistent_subset;
use super::super::{ConsistentSubset, RaftPosition, StartOrderResult, plan_start_order};
use super::{log_position, member_map};

/// Builds a position with the given cluster ID, applied index and revision.
fn db_position(cluster: u64, index: u64, revision: i64) -> RaftPosition {
    RaftPosition {
        cluster: Some(cluster),
        index: Some(index),
        revision: Some(revision),
        ..log_position(2, 100, 90)
    }
}

/// Formats the consistent quorum and the best single member, as in `a c best c`.
fn render_subset(a: RaftPosition, b: RaftPosition, c: RaftPosition) -> String {
    let ConsistentSubset { best, quorum } =
        find_consistent_subset(3, &member_map([("a", a), ("b", b), ("c", c)]));
    let mut words: Vec<String> = quorum.iter().map(ToString::to_string).collect();
    words.extend(best.map(|best| format!("best {best}")));
    words.join(" ")
}

#[test]
fn member_diverging_from_all_others_is_excluded() {
    let member_at = |index, revision| db_position(1, index, revision);
    for (members, expected) in [
        // b has a's index, but another revision; or a later index than a, but a lower revision; or
        // a higher revision than its entries allow.
        (
            [member_at(10, 5), member_at(10, 9), member_at(20, 8)],
            "a c best c",
        ),
        (
            [member_at(10, 5), member_at(20, 4), member_at(20, 8)],
            "a c best c",
        ),
        (
            [member_at(10, 5), member_at(20, 40), member_at(30, 9)],
            "a c best c",
        ),
        // c has a later index than b, but a lower revision. Of a and b, a has the more recent
        // database.
        (
            [member_at(30, 20), member_at(10, 18), member_at(29, 3)],
            "a b best a",
        ),
        // b runs another etcd, which is either the empty one or the only one with the data.
        (
            [
                db_position(1, 10, 5),
                db_position(2, 9, 2),
                db_position(1, 20, 8),
            ],
            "a c best c",
        ),
        (
            [
                db_position(1, 10, 5),
                db_position(2, 90, 80),
                db_position(1, 20, 8),
            ],
            "best b",
        ),
    ] {
        let [a, b, c] = members;
        assert_eq!(render_subset(a, b, c), expected);
    }
}

#[test]
fn ambiguous_set_picks_best_member_without_quorum() {
    for (members, expected) in [
        // c agrees with both, but a and b do not agree with each other. The longest chain goes
        // through c.
        (
            [
                db_position(1, 10, 5),
                db_position(1, 10, 6),
                db_position(1, 20, 10),
            ],
            "best c",
        ),
        (
            [
                db_position(1, 10, 5),
                db_position(2, 10, 9),
                db_position(3, 10, 7),
            ],
            "best b",
        ),
        (
            [
                db_position(1, 10, 7),
                db_position(2, 10, 7),
                db_position(3, 10, 7),
            ],
            "best a",
        ),
    ] {
        let [a, b, c] = members;
        assert_eq!(render_subset(a, b, c), expected);
    }
    let ahead_of_log = RaftPosition {
        commit: 101,
        ..db_position(1, 90, 99)
    };
    assert_eq!(
        render_subset(
            db_position(1, 80, 70),
            ahead_of_log.clone(),
            db_position(1, 85, 75)
        ),
        "a c best c"
    );
    assert_eq!(
        render_subset(ahead_of_log.clone(), ahead_of_log.clone(), ahead_of_log),
        ""
    );
    // Two members have the same id. That does not show which one is wrong, so there is no quorum.
    let twin = RaftPosition {
        member: Some(7),
        ..db_position(1, 10, 5)
    };
    assert_eq!(
        render_subset(twin.clone(), twin, db_position(1, 20, 8)),
        "best c"
    );
    let two = find_consistent_subset(
        2,
        &member_map([("a", db_position(1, 10, 5)), ("b", db_position(2, 10, 9))]),
    );
    assert_eq!(
        (two.best.map(|best| best.to_string()), two.quorum),
        (Some("b".to_owned()), vec![])
    );
}

/// Parses the position that etcd's own tools reported for a fixture.
fn fixture_position(truth: &str) -> RaftPosition {
    let truth: serde_json::Value = serde_json::from_str(truth).expect("JSON");
    let number = |field: &str| truth[field].as_u64().expect("a number");
    let id = |field: &str| u64::from_str_radix(truth[field].as_str().expect("an id"), 16).ok();
    RaftPosition {
        revision: truth["revision"].as_i64(),
        index: Some(number("consistent_index")),
        cluster: id("cluster_id"),
        member: id("member_id"),
        ..log_position(
            number("raft_term"),
            number("wal_last_index"),
            number("commit_index"),
        )
    }
}

/// Member c's old database already has the index of the replacement database that its leader sent,
/// but lacks the newer keys. Once the file sent by the leader is gone, this mismatch cannot be
/// detected from c's volume alone.
#[test]
fn fixture_member_missing_keys_is_inconsistent() {
    let [three, torn, fourth] = [
        include_str!("../../../../../etcd/tests/fixtures/3.7-three-a.json"),
        include_str!("../../../../../etcd/tests/fixtures/3.7-sent-db-c.json"),
        include_str!("../../../../../etcd/tests/fixtures/3.7-learner.json"),
    ]
    .map(fixture_position);
    let members = [
        ("a", three.clone()),
        ("b", fourth.clone()),
        ("c", torn.clone()),
    ];
    let StartOrderResult::Inconsistent(reasons) = plan_start_order(3, &member_map(members)) else {
        panic!("c's missing keys should be an inconsistency")
    };
    assert_eq!(reasons.len(), 1, "{reasons:?}");
    assert!(
        reasons[0].starts_with(
            "the databases of c and a have diverged: c has revision 1178 at index 3719"
        ),
        "{reasons:?}"
    );
    assert_eq!(
        render_subset(three.clone(), fourth.clone(), torn),
        "a b best b"
    );
    let members = member_map([("a", three), ("b", fourth)]);
    assert!(
        matches!(plan_start_order(3, &members), StartOrderResult::Ordered(_)),
        "the members should be consistent without c"
    );
}

fn positions() -> impl Strategy<Value = RaftPosition> {
    let numbers = (1..3_u64, 0..6_u64, 0..6_i64, 90..95_u64);
    numbers.prop_map(|(cluster, index, revision, last)| RaftPosition {
        last: log_position(2, last, 0).last,
        ..db_position(cluster, index, revision)
    })
}

proptest! {
    #[test]
    fn suggested_quorum_is_startable_and_maximal(members in prop::collection::vec(positions(), 3..=5)) {
        let members: std::collections::BTreeMap<_, _> =
            ["a", "b", "c", "d", "e"].iter().map(|name| super::member(name)).zip(members).collect();
        let StartOrderResult::Inconsistent(_) = plan_start_order(members.len(), &members) else { return Ok(()) };
        let ConsistentSubset { best, quorum } = find_consistent_subset(members.len(), &members);
        let best = best.expect("a self-consistent member");
        if !quorum.is_empty() {
            let subset = members.clone().into_iter().filter(|(member, _)| quorum.contains(member)).collect();
            prop_assert!(matches!(plan_start_order(members.len(), &subset), StartOrderResult::Ordered(_)));
            prop_assert!(quorum.contains(&best));
            for (other, excluded) in members.iter().filter(|(member, _)| !quorum.contains(member)) {
                for included in &quorum {
                    let pair = [(included.clone(), members[included].clone()), (other.clone(), excluded.clone())].into();
                    prop_assert!(matches!(plan_start_order(2, &pair), StartOrderResult::Inconsistent(_)), "{} and {}", included, other);
                }
            }
            let max_revision = subset.values().map(|position| position.revision).max();
            prop_assert_eq!(members[&best].revision, max_revision.expect("a member"));
        }
    }
}
