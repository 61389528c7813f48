//! Notices from a member's snapshots that its etcd does not work, although it has its volume.

use std::fmt;

use jiff::SignedDuration;

use super::recovery_point::RecoveryPoint;
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::raft::verdict::Verdict;
use crate::model::snapshot::OurSnapshot;

/// Two members' logs are compared only if their snapshots were taken this close together. Otherwise
/// the others may have grown at a time that the member's snapshots do not cover.
const TOGETHER: SignedDuration = SignedDuration::from_secs(5);

/// What the newest snapshot that `verify` has read shows of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ailment {
    /// Its volume has no room for etcd.
    Full {
        /// The size that the volume had, in GiB.
        size_gib: u32,
    },
    /// It has no etcd that could start, although an earlier snapshot of the same volume had one.
    Damaged {
        /// The point of that snapshot.
        point: Slot,
    },
    /// Its log stood still while another member's grew (etcd-manager#263).
    Stalled {
        /// The point that was read before.
        from: Slot,
        /// The newest point that was read.
        to: Slot,
    },
}

impl fmt::Display for Ailment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Full { .. } => f.write_str("its volume is full"),
            Self::Damaged { point } => {
                write!(f, "its volume is damaged, as its snapshot of {point} shows")
            }
            Self::Stalled { from, to } => write!(
                f,
                "its log stood still from {from} to {to}, while the others' grew"
            ),
        }
    }
}

/// The ailment of the member on this volume. `points` are sorted newest first, and need not be
/// complete.
pub(crate) fn ailment(
    points: &[RecoveryPoint],
    member: &Member,
    volume: &VolumeId,
) -> Option<Ailment> {
    let is_read = |one: &&OurSnapshot| {
        one.lineage.member == *member && one.volume.id == *volume && one.verdict().is_some()
    };
    let mut read = points
        .iter()
        .filter_map(|point| Some((point, point.snapshots.iter().find(is_read)?)));
    let (later_point, later) = read.next()?;
    if later.was_full() {
        return Some(Ailment::Full {
            size_gib: later.volume.size_gib,
        });
    }
    // A blank volume is corrupt too, until its member has joined.
    let (earlier_point, earlier) = read.find(|(_, snapshot)| snapshot.position().is_some())?;
    if later.verdict() == Some(Verdict::Corrupt) {
        return Some(Ailment::Damaged {
            point: later_point.slot,
        });
    }
    if later.position()?.last != earlier.position()?.last {
        return None;
    }
    let has_grown = |other_later: &OurSnapshot| {
        let other_earlier = earlier_point
            .snapshots
            .iter()
            .find(|one| one.volume.id == other_later.volume.id)?;
        let is_within = earlier.started.duration_since(other_earlier.started) <= TOGETHER
            && other_later.started.duration_since(later.started) <= TOGETHER;
        Some(is_within && other_later.position()?.last > other_earlier.position()?.last)
    };
    let others_grew = later_point
        .snapshots
        .iter()
        .any(|other| has_grown(other) == Some(true));
    others_grew.then_some(Ailment::Stalled {
        from: earlier_point.slot,
        to: later_point.slot,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::fixtures::{point, stood};
    use crate::model::snapshot::SnapshotState::Completed;

    /// A point in which the logs of a, b and c end at these indexes.
    fn at(hour: u8, [a, b, c]: [u64; 3]) -> RecoveryPoint {
        unread(hour)
            .stood("a", a, a)
            .stood("b", b, b)
            .stood("c", c, c)
    }

    fn unread(hour: u8) -> RecoveryPoint {
        point(&format!("2026-11-23T{hour:02}:00:00Z"), &[Completed; 3])
    }

    #[test]
    fn the_newest_snapshots_that_were_read_show_what_ails_a_member() {
        let slot = |hour| unread(hour).slot;
        let stalled = Some(Ailment::Stalled {
            from: slot(2),
            to: slot(5),
        });
        let before = || at(2, [93, 93, 93]);
        let full = stood("b", 139, 139).replacen("ok", "degraded full=yes", 1);
        let mut partial = at(5, [139, 93, 139]);
        partial.snapshots.remove(0);
        for (what, points, expected) in [
            ("all grew", vec![at(5, [139, 138, 139]), before()], None),
            ("nobody wrote", vec![at(5, [93, 93, 93]), before()], None),
            (
                "b stood still",
                vec![at(5, [139, 93, 139]), before()],
                stalled,
            ),
            (
                "unread points say nothing",
                vec![unread(6), at(5, [139, 93, 139]), unread(3), before()],
                stalled,
            ),
            (
                "a point that lacks a member",
                vec![partial, before()],
                stalled,
            ),
            (
                "b has caught up since",
                vec![at(8, [150, 150, 150]), at(5, [139, 93, 139]), before()],
                None,
            ),
            (
                "c alone grew, after b's snapshot",
                vec![at(5, [93, 93, 94]).skewed_by_ms(60_000), before()],
                None,
            ),
            (
                "b had another volume",
                vec![at(5, [139, 93, 139]), before().of_volume("b", "vol-former")],
                None,
            ),
            (
                "b is damaged",
                vec![at(5, [139, 0, 139]).corrupt(), before()],
                Some(Ailment::Damaged { point: slot(5) }),
            ),
            (
                "b never had an etcd",
                vec![at(5, [139, 0, 139]).corrupt()],
                None,
            ),
            (
                "b is full",
                vec![at(5, [139, 0, 139]).found("b", &full)],
                Some(Ailment::Full { size_gib: 20 }),
            ),
        ] {
            let (member, volume) = (
                Member::parse("b").unwrap(),
                VolumeId::parse("vol-b").unwrap(),
            );
            assert_eq!(ailment(&points, &member, &volume), expected, "{what}");
        }
    }
}
