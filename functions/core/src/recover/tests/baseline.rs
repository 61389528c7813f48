//! Quorum detection from the members' logs.

use std::collections::BTreeMap;

use crate::model::ec2::ids::VolumeId;
use crate::model::raft::{LogEnd, RaftPosition};
use crate::recover::health::baseline::Baseline;

fn volume(member: u64) -> VolumeId {
    VolumeId::parse(&format!("vol-{member}")).unwrap()
}

/// Returns a member whose log ends at this term and index. Its current term is much higher, like an
/// isolated member's.
fn member_at(member: u64, term: u64, index: u64) -> (VolumeId, RaftPosition) {
    let position = RaftPosition {
        last: LogEnd { term, index },
        term: 99,
        commit: 1,
        commit_term: 1,
        revision: None,
        index: None,
        cluster: Some(1),
        member: Some(member),
        voters: None,
        can_start: true,
    };
    (volume(member), position)
}

/// Returns the baseline positions, in which the third log has the latest term, 5.
fn baseline_positions() -> BTreeMap<VolumeId, RaftPosition> {
    [
        member_at(1, 4, 90),
        member_at(2, 4, 100),
        member_at(3, 5, 95),
    ]
    .into()
}

fn quorum(positions: &[(VolumeId, RaftPosition)]) -> Option<(u64, u64)> {
    let end = Baseline::from_positions(3, &baseline_positions())
        .unwrap()
        .quorum_log_end(
            positions
                .iter()
                .map(|(volume, position)| (volume, position)),
        )?;
    Some((end.term, end.index))
}

#[test]
fn quorum_requires_majority_in_same_new_term() {
    let changed =
        |(volume, position), change: fn(RaftPosition) -> RaftPosition| (volume, change(position));
    for (description, positions, expected) in [
        (
            "two members have a new leader's entry",
            vec![member_at(2, 6, 101), member_at(3, 6, 96)],
            Some((6, 96)),
        ),
        (
            "no member has new entries",
            vec![member_at(2, 4, 100), member_at(3, 5, 95)],
            None,
        ),
        (
            "one member has only caught up with an old log",
            vec![member_at(1, 5, 95), member_at(3, 5, 95)],
            None,
        ),
        (
            "only one member has a new entry",
            vec![member_at(2, 4, 100), member_at(3, 6, 96)],
            None,
        ),
        (
            "the same member is read twice",
            vec![member_at(3, 6, 96), member_at(3, 6, 97)],
            None,
        ),
        (
            "two leaders, and no entry of either on a majority",
            vec![member_at(2, 6, 101), member_at(3, 7, 96)],
            None,
        ),
        (
            "the first quorum counts",
            vec![
                member_at(2, 6, 96),
                member_at(3, 6, 97),
                member_at(2, 8, 99),
                member_at(3, 8, 99),
            ],
            Some((6, 96)),
        ),
        (
            "a new etcd cluster",
            vec![
                member_at(2, 6, 9),
                changed(member_at(3, 6, 9), |position| RaftPosition {
                    cluster: Some(2),
                    ..position
                }),
            ],
            None,
        ),
        (
            "a different member ID",
            vec![
                member_at(2, 6, 96),
                changed(member_at(3, 6, 96), |position| RaftPosition {
                    member: Some(2),
                    ..position
                }),
            ],
            None,
        ),
        (
            "a volume that was not read before",
            vec![member_at(2, 6, 96), member_at(4, 6, 96)],
            None,
        ),
    ] {
        assert_eq!(quorum(&positions), expected, "{description}");
    }
}

#[test]
fn newly_joined_member_advances_despite_new_id() {
    let (volume, position) = member_at(4, 6, 96);
    assert_eq!(
        Baseline::from_positions(3, &baseline_positions())
            .unwrap()
            .new_log_end(&volume, &position),
        Some(position.last)
    );
}

#[test]
fn baseline_requires_quorum_of_positions() {
    assert!(
        Baseline::from_positions(5, &baseline_positions()).is_some()
            && Baseline::from_positions(7, &baseline_positions()).is_none()
    );
}
