//! Checks start orders against the Raft model. An order reported as safe must not get stuck under
//! any schedule.

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;

use super::super::{LogEnd, RaftPosition, StartOrder, StartOrderResult, plan_start_order, quorum};
use super::history::{RaftDisk, simultaneous_disks, skewed_disks};
use super::restart::can_get_stuck;
use super::{Member, member};

const MEMBER_NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];

fn position(disk: &RaftDisk) -> RaftPosition {
    let (term, index) = disk.log_end();
    RaftPosition {
        last: LogEnd {
            term,
            index: index as u64,
        },
        term: disk.term,
        commit: disk.commit as u64,
        commit_term: disk.commit_term,
        revision: None,
        index: None,
        cluster: None,
        member: None,
        voters: None,
        can_start: true,
    }
}

/// Plans a start order for the disks at the given indexes.
fn plan_subset(disks: &[RaftDisk], subset: &[usize]) -> StartOrderResult {
    let members: BTreeMap<Member, RaftPosition> = subset
        .iter()
        .map(|index| (member(MEMBER_NAMES[*index]), position(&disks[*index])))
        .collect();
    plan_start_order(disks.len(), &members)
}

fn stage_indexes(order: &StartOrder) -> Vec<Vec<usize>> {
    let number = |member: &Member| {
        MEMBER_NAMES
            .iter()
            .position(|name| *name == member.as_str())
            .expect("a known member")
    };
    order
        .stages
        .iter()
        .map(|stage| stage.iter().map(number).collect())
        .collect()
}

fn all_indexes(disks: &[RaftDisk]) -> Vec<usize> {
    (0..disks.len()).collect()
}

/// Returns whether a member can get stuck if all start in one stage.
fn can_get_stuck_unordered(disks: &[RaftDisk]) -> bool {
    can_get_stuck(disks, disks.len(), &[all_indexes(disks)])
}

fn assert_orders_are_safe(disks: &[RaftDisk]) -> Result<(), TestCaseError> {
    if let StartOrderResult::Ordered(order) = plan_subset(disks, &all_indexes(disks)) {
        prop_assert!(
            !can_get_stuck(disks, disks.len(), &stage_indexes(&order)),
            "in the order {:?}",
            order.stages
        );
    }
    // Also check every minimal quorum, with the other members blank.
    for excluded_mask in 0..1_u32 << disks.len() {
        let subset: Vec<usize> = (0..disks.len())
            .filter(|index| excluded_mask >> index & 1 == 0)
            .collect();
        if subset.len() != quorum(disks.len()) {
            continue;
        }
        if let StartOrderResult::Ordered(order) = plan_subset(disks, &subset) {
            prop_assert_eq!(order.stages.len(), 1, "a bare quorum should have one stage");
            let stuck = can_get_stuck(disks, disks.len(), &stage_indexes(&order));
            prop_assert!(!stuck, "subset {subset:?} should not get stuck");
        }
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn slow_planned_order_is_safe_for_three_members(disks in skewed_disks(3)) {
        assert_orders_are_safe(&disks)?;
    }

    #[test]
    fn slow_simultaneous_snapshots_are_safe_in_any_order(disks in simultaneous_disks(3)) {
        let StartOrderResult::Ordered(order) = plan_subset(&disks, &all_indexes(&disks)) else {
            return Err(TestCaseError::fail("the members should be consistent"));
        };
        prop_assert!(!can_get_stuck(&disks, 3, &stage_indexes(&order)));
        prop_assert!(!can_get_stuck_unordered(&disks));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(15))]

    #[test]
    fn slow_planned_order_is_safe_for_five_members(disks in skewed_disks(5)) {
        assert_orders_are_safe(&disks)?;
    }
}

/// Generates `samples` random sets and counts those that are safe in any order, need stages, or are
/// inconsistent. The fourth count is the staged sets that can get stuck if all members start at
/// once.
fn tally_outcomes(members: usize, samples: usize) -> [usize; 4] {
    let mut runner = TestRunner::deterministic();
    let mut tally = [0; 4];
    for _ in 0..samples {
        let disks = skewed_disks(members)
            .new_tree(&mut runner)
            .expect("generated disks")
            .current();
        match plan_subset(&disks, &all_indexes(&disks)) {
            StartOrderResult::Ordered(order) if order.any_order => tally[0] += 1,
            StartOrderResult::Ordered(_) => {
                tally[1] += 1;
                tally[3] += usize::from(can_get_stuck_unordered(&disks));
            }
            StartOrderResult::Inconsistent(_) => tally[2] += 1,
            StartOrderResult::TooFewMembers { .. } => panic!("no member should be missing"),
        }
    }
    tally
}

#[test]
fn slow_unordered_start_can_get_stuck() {
    for (members, samples) in [(3, 600), (5, 40)] {
        let [any, staged, contradicting, stuck] = tally_outcomes(members, samples);
        assert!(
            any > samples / 10 && staged > samples / 20,
            "both unordered and staged starts should be common: {any}, {staged}"
        );
        assert!(
            stuck * 3 > staged,
            "over a third of staged starts should need their order: {stuck} of {staged}"
        );
        assert!(contradicting * 10 < samples, "{contradicting} of {samples}");
    }
}

/// A rule that ignored terms would consider this set safe. See the `tables` tests.
#[test]
fn slow_ignoring_terms_would_leave_member_stuck() {
    let disk = |log: &[u64], term, commit| RaftDisk {
        log: log.to_vec(),
        term,
        vote: None,
        commit,
        commit_term: term,
    };
    let disks = [
        disk(&[1, 2, 2, 2], 2, 1),
        disk(&[1], 1, 1),
        disk(&[1, 3], 3, 2),
    ];
    assert!(can_get_stuck_unordered(&disks));
    let StartOrderResult::Ordered(order) = plan_subset(&disks, &[0, 1, 2]) else {
        panic!("expected a start order")
    };
    assert_eq!(stage_indexes(&order), [vec![2, 0], vec![1]]);
    assert!(!can_get_stuck(&disks, 3, &stage_indexes(&order)));
}
