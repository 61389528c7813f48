//! Tests that the snapshot set with the smallest skew is selected when a point has duplicate
//! snapshots.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use proptest::prelude::*;

use super::histories::{RunInput, run_inputs};
use crate::model::ec2::ids::Member;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::snapshot::SnapshotState::Completed;

/// Returns the start times for every combination of one completed snapshot per member, skipping
/// members with none.
fn all_sets(point: &RecoveryPoint) -> Vec<Vec<Timestamp>> {
    let completed = || {
        point
            .snapshots
            .iter()
            .filter(|snapshot| snapshot.state == Completed)
    };
    let members: BTreeSet<&Member> = completed()
        .map(|snapshot| &snapshot.member_ref.member)
        .collect();
    members.into_iter().fold(vec![Vec::new()], |sets, member| {
        let member_snapshots =
            || completed().filter(|snapshot| snapshot.member_ref.member == *member);
        let extend_set = |set: Vec<Timestamp>| {
            member_snapshots().map(move |snapshot| [&set[..], &[snapshot.started]].concat())
        };
        sets.into_iter().flat_map(extend_set).collect()
    })
}

fn skew(set: &[Timestamp]) -> Option<SignedDuration> {
    Some(set.iter().max()?.duration_since(*set.iter().min()?))
}

proptest! {
    #[test]
    fn selected_snapshots_have_minimal_skew(RunInput { points, .. } in run_inputs()) {
        for point in &points {
            let selected: Vec<Timestamp> = point.selected_snapshots().values().map(|snapshot| snapshot.started).collect();
            let sets = all_sets(point);
            prop_assert_eq!(selected.len(), sets[0].len(), "each member should have one snapshot");
            prop_assert_eq!(skew(&selected), sets.iter().filter_map(|set| skew(set)).min());
        }
    }
}
