//! Each judgment, and what it makes of a point.

use std::sync::Arc;

use super::*;
use crate::model::ec2::ids::Member;
use crate::model::fixtures::MEMBERS;
use crate::model::lineage::tests::{point_at, with_new_volumes};
use crate::model::lineage::{Lineage, LineageSources};

fn on_blank_volumes(point: RecoveryPoint) -> RecoveryPoint {
    let mut point = with_new_volumes(point, &MEMBERS);
    for snapshot in &mut point.snapshots {
        Arc::make_mut(&mut snapshot.volume).created_blank = true;
    }
    point
}

fn judge_newest(newest_first: &[RecoveryPoint]) -> Judgment {
    let (newest, earlier) = newest_first.split_first().unwrap();
    let mut tracer = Tracer::new(newest_first, LineageSources::default());
    for point in earlier.iter().rev() {
        tracer.add_point(point, false);
    }
    let snapshots: Vec<_> = newest.snapshots.iter().collect();
    tracer.judge(newest, &tracer.member_states(&snapshots))
}

/// Each history begins at 01:00 with the cluster ID `c1` and revision 500.
#[test]
fn verdicts_keep_cut_or_resume_the_line() {
    use Continuity::{Continues, Replaced, Unproven};
    use Judgment::{Cut, Resume, Stay, Unlinked};

    let state = |hour, id, revision| point_at(hour).with_etcd_state(id, revision);
    let first = [state(1, "c1", 500)];
    let first_line = Lineage::without_volumes(&first, LineageSources::default()).current_line();
    let one_wiped = state(2, "c1", 510).with_position("b", 3, 3);
    let two_wiped = state(2, "c1", 3).with_position("a", 510, 510);
    let (blank, joined) = (
        on_blank_volumes(point_at(2)),
        on_blank_volumes(state(2, "c1", 510)),
    );
    let to_verify = Unproven(blank.slot);
    let returned = vec![state(3, "c1", 500), state(2, "c2", 3)];
    for (case, later, expected) in [
        (
            "more writes",
            vec![state(2, "c1", 510)],
            (Stay, Continues, ""),
        ),
        ("unverified", vec![point_at(2)], (Stay, Continues, "")),
        ("one member wiped", vec![one_wiped], (Stay, Continues, "b")),
        (
            "blank volumes with the data",
            vec![joined],
            (Stay, Continues, ""),
        ),
        (
            "blank volumes, unverified",
            vec![blank],
            (Unlinked, to_verify, ""),
        ),
        ("another ID", vec![state(2, "c2", 900)], (Cut, Replaced, "")),
        ("two members wiped", vec![two_wiped], (Cut, Replaced, "a")),
        (
            "back from the trashcan",
            returned,
            (Resume(first_line), Continues, ""),
        ),
    ] {
        let points = [&later[..], &first].concat();
        let lineage = Lineage::without_volumes(&points, LineageSources::default());
        let slot = points[0].slot;
        let is_stray = |member: &&str| lineage.is_stray(slot, &Member::parse(member).unwrap());
        let strays: String = MEMBERS.into_iter().filter(is_stray).collect();
        let found = (
            judge_newest(&points),
            lineage.branch(None).continuity(slot),
            strays.as_str(),
        );
        assert_eq!(found, expected, "{case}");
    }
}
