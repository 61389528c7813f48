//! Table-driven start order tests. Some cases were recorded from real etcd clusters.

use super::super::{LogEnd, RaftPosition, StartOrder, StartOrderResult, plan_start_order, quorum};
use super::{Member, log_position, member, member_map};

#[track_caller]
fn expect_order<const N: usize>(expected: usize, members: [(&str, RaftPosition); N]) -> StartOrder {
    match plan_start_order(expected, &member_map(members)) {
        StartOrderResult::Ordered(order) => order,
        other => panic!("{other:?}"),
    }
}

/// Formats the planned stages as `c a | b`, or as `c a b` if any order is safe.
#[track_caller]
fn render_stages<const N: usize>(expected: usize, members: [(&str, RaftPosition); N]) -> String {
    let order = expect_order(expected, members);
    assert_eq!(order.any_order, order.stages.len() == 1);
    let names = |stage: &Vec<Member>| {
        stage
            .iter()
            .map(Member::as_str)
            .collect::<Vec<_>>()
            .join(" ")
    };
    order
        .stages
        .iter()
        .map(names)
        .collect::<Vec<_>>()
        .join(" | ")
}

#[test]
fn order_matches_recorded_etcd_restarts() {
    // When all members started at once, c stayed stuck in the skewed set.
    let skewed = [
        ("a", log_position(2, 584, 584)),
        ("b", log_position(2, 528, 524)),
        ("c", log_position(2, 648, 645)),
    ];
    assert_eq!(render_stages(3, skewed.clone()), "c a | b");
    assert_eq!(
        expect_order(3, skewed).reason,
        "a could become the leader with a log that ends at 584, but c knows 645 to be committed"
    );
    let close = [
        ("a", log_position(2, 326, 325)),
        ("b", log_position(2, 326, 325)),
        ("c", log_position(2, 325, 325)),
    ];
    assert_eq!(render_stages(3, close.clone()), "a b c");
    assert_eq!(
        expect_order(3, close).reason,
        "every possible leader has the 325 entries that a knows to be committed"
    );
}

#[test]
fn lagging_member_matters_only_if_electable() {
    for (a, b, c, expected) in [
        // Only b and c can vote for c, and nobody votes for b.
        ((100, 100), (10, 10), (100, 100), "a c b"),
        // b could be elected with a's vote, but lacks entries that c knows to be committed.
        ((10, 10), (12, 10), (20, 20), "c b | a"),
        // b could lead, and has everything that is known to be committed.
        ((10, 10), (12, 10), (20, 12), "c b a"),
        ((10, 10), (10, 10), (10, 10), "a b c"),
        ((0, 0), (0, 0), (0, 0), "a b c"),
    ] {
        let [a, b, c] = [a, b, c].map(|(last, commit)| log_position(2, last, commit));
        assert_eq!(render_stages(3, [("a", a), ("b", b), ("c", c)]), expected);
    }
}

#[test]
fn longer_log_from_older_term_is_unsafe() {
    // In term 2, a wrote three entries that nobody else has. Then c and b committed a different
    // second entry in term 3. By the indexes alone, a could lead b and would lack nothing.
    let members = [
        ("a", log_position(2, 4, 1)),
        ("b", log_position(1, 1, 1)),
        ("c", log_position(3, 2, 2)),
    ];
    assert_eq!(render_stages(3, members.clone()), "c a | b");
    let reason = "a could become the leader with a log that ends in term 2, but c, whose log ends in \
               term 3, knows 2 to be committed in term 3 or before";
    assert_eq!(expect_order(3, members).reason, reason);
    // The leader of term 4 may lack an entry that was committed in term 5.
    let in_term_5 = RaftPosition {
        term: 5,
        commit_term: 5,
        ..log_position(3, 50, 50)
    };
    let unsure = [
        ("a", log_position(4, 60, 10)),
        ("b", in_term_5),
        ("c", log_position(3, 50, 10)),
    ];
    let StartOrderResult::Inconsistent(reasons) = plan_start_order(3, &member_map(unsure.clone()))
    else {
        panic!("expected an inconsistency, because a may lack entry 50")
    };
    assert!(
        reasons[0].ends_with(
            "though a has the longest log. There is no safe order in which to start the members"
        ),
        "{reasons:?}"
    );
    // If b learned of the commit in term 3 and has only campaigned since, a is guaranteed to have
    // the entry.
    let learned = unsure.map(|(name, position)| {
        (
            name,
            RaftPosition {
                commit_term: 3,
                ..position
            },
        )
    });
    assert_eq!(render_stages(3, learned.clone()), "a b | c");
    let reason = "b could become the leader with a log that ends in term 3, but a already has \
               entries of term 4";
    assert_eq!(
        expect_order(3, learned).reason,
        reason,
        "the reason should be that b could be elected in term 4 again"
    );
}

#[test]
fn applied_entries_count_as_committed() {
    let applied = |last, commit, index| RaftPosition {
        index: Some(index),
        ..log_position(2, last, commit)
    };
    let members = [
        ("a", applied(148, 146, 140)),
        ("b", applied(147, 146, 140)),
        ("c", applied(155, 146, 152)),
    ];
    assert_eq!(render_stages(3, members.clone()), "c a | b");
    assert_eq!(
        expect_order(3, members).reason,
        "a could become the leader with a log that ends at 148, but c knows 152 to be committed"
    );
    let members = [
        ("a", applied(148, 146, 140)),
        ("b", applied(147, 146, 140)),
        ("c", applied(155, 146, 146)),
    ];
    assert_eq!(render_stages(3, members), "c a b");
}

#[test]
fn minimal_quorum_starts_first_at_any_size() {
    let at = |name, last| (name, log_position(2, last, last));
    assert_eq!(render_stages(1, [at("a", 7)]), "a");
    assert_eq!(render_stages(2, [at("a", 7), at("b", 9)]), "b a");
    assert_eq!(
        render_stages(
            5,
            [at("a", 1), at("b", 2), at("c", 3), at("d", 4), at("e", 5)]
        ),
        "e d c | b a"
    );
    let seven = [
        at("a", 1),
        at("b", 2),
        at("c", 3),
        at("d", 4),
        at("e", 5),
        at("f", 6),
        at("g", 7),
    ];
    assert_eq!(render_stages(7, seven), "g f e d | c b a");
    assert_eq!([1, 2, 3, 4, 5, 6, 7].map(quorum), [1, 2, 2, 3, 3, 4, 4]);
}

#[test]
fn minimal_quorum_starts_in_one_stage() {
    let at = |name, last| (name, log_position(2, last, last));
    assert_eq!(render_stages(3, [at("a", 1), at("b", 100)]), "b a");
    assert_eq!(
        render_stages(5, [at("a", 1), at("b", 50), at("c", 100)]),
        "c b a"
    );
    assert_eq!(
        render_stages(5, [at("a", 1), at("b", 50), at("c", 100), at("d", 2)]),
        "c b d | a"
    );
}

#[test]
fn fewer_members_than_quorum_cannot_start() {
    assert_eq!(
        plan_start_order(3, &member_map([("a", log_position(2, 9, 9))])),
        StartOrderResult::TooFewMembers {
            members: 1,
            quorum: 2
        }
    );
    assert_eq!(
        plan_start_order(3, &member_map([])),
        StartOrderResult::TooFewMembers {
            members: 0,
            quorum: 2
        }
    );
}

#[test]
fn database_voter_count_overrides_tags() {
    use super::super::Voters;
    let with_five_voters = |last| RaftPosition {
        voters: Some(Voters {
            count: 5,
            digest: 1,
        }),
        ..log_position(2, last, last)
    };
    let three = [
        ("a", with_five_voters(1)),
        ("b", with_five_voters(2)),
        ("c", with_five_voters(3)),
    ];
    assert_eq!(
        render_stages(3, three.clone()),
        "c b a",
        "a bare quorum of three out of five should start in one stage"
    );
    let [a, b, _] = three;
    assert_eq!(
        plan_start_order(3, &member_map([a, b])),
        StartOrderResult::TooFewMembers {
            members: 2,
            quorum: 3
        }
    );
}

#[test]
fn logs_are_ordered_by_term_then_index() {
    let end = |term, index| LogEnd { term, index };
    assert!(end(2, 1) > end(1, 100) && end(2, 5) > end(2, 4));
    assert_eq!(
        render_stages(
            3,
            [
                ("a", log_position(1, 100, 1)),
                ("b", log_position(2, 3, 1)),
                ("c", log_position(1, 1, 1))
            ]
        ),
        "b a | c"
    );
    let by_name = plan_start_order(
        5,
        &["e", "d", "c", "b", "a"]
            .map(|name| (member(name), log_position(2, 4, 4)))
            .into(),
    );
    let StartOrderResult::Ordered(order) = by_name else {
        panic!("expected a start order")
    };
    assert_eq!(order.stages[0], ["a", "b", "c", "d", "e"].map(member));
}

/// etcd's `raft.go`, `raftNode.start`: a follower applies entries while it saves them, so a crash
/// image can have a database that is ahead of the log.
#[test]
fn db_ahead_of_log_needs_peer_with_entries() {
    let ahead = RaftPosition {
        index: Some(22),
        ..log_position(2, 20, 20)
    };
    assert_eq!(
        render_stages(
            3,
            [
                ("a", log_position(2, 30, 25)),
                ("b", ahead.clone()),
                ("c", log_position(2, 10, 10))
            ]
        ),
        "a b | c"
    );
    let entries_missing = member_map([
        ("a", ahead.clone()),
        ("b", ahead.clone()),
        ("c", log_position(2, 21, 20)),
    ]);
    assert!(matches!(
        plan_start_order(3, &entries_missing),
        StartOrderResult::Inconsistent(_)
    ));
    assert!(
        matches!(
            plan_start_order(1, &member_map([("a", ahead)])),
            StartOrderResult::Inconsistent(_)
        ),
        "a member should be inconsistent if no peer has its missing entries"
    );
}
