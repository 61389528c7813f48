//! Detects from a member's snapshots that it is not working, even though it still has its volume.

use std::fmt;

use jiff::{SignedDuration, Timestamp};

use super::divergence::Divergences;
use super::recovery_point::RecoveryPoint;
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::raft::quorum;
use crate::model::snapshot::ManagedSnapshot;

/// The maximum time between two members' snapshots for their logs to be compared. With a larger
/// skew, the other member's log may have grown only before or after the interval between this
/// member's two snapshots.
const MAX_COMPARISON_SKEW: SignedDuration = SignedDuration::from_secs(5);

/// The time within which a member is expected to join on a blank volume.
pub(crate) const JOIN_TIMEOUT: SignedDuration = SignedDuration::from_mins(30);

/// How long a log must be unchanged to count as idle. No rolling update leaves a member without a
/// node this long.
const IDLE_THRESHOLD: SignedDuration = SignedDuration::from_hours(1);

/// The idle threshold when no log has ever been seen to grow, since the nodes may not have launched
/// yet.
const NEW_CLUSTER_IDLE_THRESHOLD: SignedDuration = SignedDuration::from_hours(12);

/// A problem shown by a member's most recently inspected snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemberSymptom {
    /// The volume has too little free space for etcd.
    Full {
        /// The size that the volume had, in GiB.
        size_gib: u32,
    },
    /// etcd-manager cannot start the member, because its `state` file or keys are empty or damaged.
    Unstartable {
        /// The recovery point that shows the problem.
        point: Slot,
    },
    /// etcd has raised the NOSPACE alarm and rejects writes.
    DatabaseFull,
    /// The volume has no data that etcd can start from, although it had such data earlier or should
    /// have received it by now.
    Damaged {
        /// The recovery point that shows the damage.
        point: Slot,
    },
    /// The member's database has a revision that contradicts a quorum's (etcd-io/etcd#13766).
    Diverged {
        /// The recovery point that shows the contradiction.
        point: Slot,
    },
    /// The member's log did not grow while another member's did (etcd-manager#263).
    Stalled {
        /// An earlier inspected point with the same log position.
        from: Slot,
        /// The latest inspected point.
        to: Slot,
    },
}

impl fmt::Display for MemberSymptom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Full { .. } => f.write_str("its volume is full"),
            Self::Unstartable { point } => write!(
                f,
                "etcd-manager cannot start it, because its `state` file or keys are empty or \
                 damaged in its snapshot from {}",
                point.readable()
            ),
            Self::DatabaseFull => f.write_str("its database is full (NOSPACE)"),
            Self::Damaged { point } => {
                write!(
                    f,
                    "its volume is damaged, according to its snapshot from {}",
                    point.readable()
                )
            }
            Self::Diverged { point } => write!(
                f,
                "its database has diverged from the other members', according to recovery point \
                 {}",
                point.readable()
            ),
            Self::Stalled { from, to } => write!(
                f,
                "its log did not advance from {} to {}, while the other members' logs did",
                from.readable(),
                to.readable()
            ),
        }
    }
}

/// Returns the symptom, if any, of the member on `volume`. `points` must be sorted newest first,
/// and need not be complete.
pub(crate) fn detect_symptom(
    points: &[RecoveryPoint],
    member: &Member,
    volume: &Volume,
) -> Option<MemberSymptom> {
    let diverged = || {
        let point = Divergences::find(points, std::slice::from_ref(volume)).of_volume(volume)?;
        Some(MemberSymptom::Diverged { point })
    };
    let mut samples = points
        .iter()
        .filter_map(|point| MemberSample::find(point, member, &volume.id));
    let Some(later) = samples.next() else {
        return diverged();
    };
    if later.snapshot.was_full() {
        return Some(MemberSymptom::Full {
            size_gib: later.snapshot.volume.size_gib,
        });
    }

    let position = later.snapshot.position();
    if position.is_some_and(|position| !position.can_start) {
        return Some(MemberSymptom::Unstartable {
            point: later.point.slot,
        });
    }

    let mut earlier = samples
        .filter(|sample| sample.snapshot.position().is_some())
        .peekable();
    // `verify` also reports a blank volume as corrupt until its member has joined, so a corrupt
    // verdict means damage only if the volume should already have data.
    let expects_data = earlier.peek().is_some()
        || !volume.was_created_blank()
        || has_had_time_to_join(volume, later.snapshot);
    if expects_data && later.snapshot.is_corrupt() {
        return Some(MemberSymptom::Damaged {
            point: later.point.slot,
        });
    }
    // Search all earlier points, so that the member is still reported as stalled after the other
    // members lose quorum and their logs stop growing too.
    let stalled = earlier
        .clone()
        .find_map(|earlier| detect_stall(earlier, later));
    let readable = std::iter::once(later).chain(earlier);
    if let Some(symptom) = stalled.or_else(diverged)
        && !has_outlived_peers(readable)
    {
        return Some(symptom);
    }

    // Check the NOSPACE alarm last, because a stalled member still shows the alarm after the other
    // members have cleared it.
    if later.snapshot.had_full_database() {
        return Some(MemberSymptom::DatabaseFull);
    }
    None
}

/// Returns the latest snapshot of this member's volume that has a verdict.
pub(crate) fn latest_inspected_snapshot<'a>(
    points: &'a [RecoveryPoint],
    member: &Member,
    volume: &VolumeId,
) -> Option<&'a ManagedSnapshot> {
    let sample = points
        .iter()
        .find_map(|point| MemberSample::find(point, member, volume))?;
    Some(sample.snapshot)
}

/// Returns whether, when the snapshot was taken, the blank volume had been attached long enough for
/// its member to join etcd.
fn has_had_time_to_join(volume: &Volume, snapshot: &ManagedSnapshot) -> bool {
    volume
        .attached_since
        .is_some_and(|since| snapshot.started.duration_since(since) >= JOIN_TIMEOUT)
}

/// Returns whether a member that reads as corrupt at this time may just be receiving its data.
pub(crate) fn may_be_joining(volume: &Volume, at: Timestamp) -> bool {
    volume.is_attached()
        && volume
            .attached_since
            .is_none_or(|since| at.duration_since(since) < JOIN_TIMEOUT)
}

/// Returns whether snapshots show that etcd has not written to this member's volume for a long
/// time.
pub(crate) fn is_idle(points: &[RecoveryPoint], member: &Member, volume: &VolumeId) -> bool {
    let end = |snapshot: &ManagedSnapshot| Some(snapshot.position()?.last);
    let mut samples = points
        .iter()
        .filter_map(|point| MemberSample::find(point, member, volume));
    let Some(last) = samples.next() else {
        return false;
    };
    // The log in a snapshot with an `unsupported` verdict cannot be read. It may still be growing,
    // so it does not count as idle.
    if end(last.snapshot).is_none() && !last.snapshot.is_corrupt() {
        return false;
    }
    let unchanged = samples.take_while(|earlier| end(earlier.snapshot) == end(last.snapshot));
    let idle_for = last
        .point
        .slot
        .since(unchanged.last().unwrap_or(last).point.slot);
    let has_changed = |later: &ManagedSnapshot| {
        let all = points.iter().flat_map(|point| &point.snapshots);
        all.filter(|earlier| earlier.member_ref == later.member_ref)
            .any(|earlier| end(earlier).is_some() && end(earlier) != end(later))
    };
    let etcd_has_run = last
        .point
        .all_snapshots()
        .filter(|snapshot| snapshot.verdict().is_some())
        .any(has_changed);
    if etcd_has_run {
        idle_for >= IDLE_THRESHOLD
    } else {
        idle_for >= NEW_CLUSTER_IDLE_THRESHOLD
    }
}

/// Whether a member's log was advancing as of its last verified snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LogProgress {
    Advanced,
    /// The log did not advance between these points, although the volume was attached throughout.
    Halted {
        from: Slot,
        to: Slot,
    },
}

/// Compares the last verified snapshot with the latest one that is at least an hour older.
pub(crate) fn log_progress(
    points: &[RecoveryPoint],
    member: &Member,
    volume: &Volume,
) -> Option<LogProgress> {
    let mut samples = points
        .iter()
        .filter_map(|point| MemberSample::find(point, member, &volume.id));
    let later = samples.next()?;
    let to = later.point.slot;
    let earlier = samples.find(|earlier| to.since(earlier.point.slot) >= IDLE_THRESHOLD)?;
    if !has_same_log(earlier, later)? {
        return Some(LogProgress::Advanced);
    }
    let from = earlier.point.slot;
    (volume.attached_since? < earlier.snapshot.started).then_some(LogProgress::Halted { from, to })
}

/// Returns whether two snapshots have the same Raft log. Also compares cluster IDs, because after a
/// data replacement the new log can reach the same position that the old log had.
fn has_same_log(earlier: MemberSample<'_>, later: MemberSample<'_>) -> Option<bool> {
    let (earlier, later) = (earlier.snapshot.position()?, later.snapshot.position()?);
    Some(earlier.cluster == later.cluster && earlier.last == later.last)
}

/// Returns whether a quorum's data was replaced while this member kept its own, and no operator has
/// accepted that. The member may then hold the only copy, so its peers prove nothing against it.
fn has_outlived_peers<'a>(newest_first: impl Iterator<Item = MemberSample<'a>>) -> bool {
    let is_replaced = |old: &ManagedSnapshot, new: &ManagedSnapshot| {
        let positions = old.position().zip(new.position());
        old.member_ref == new.member_ref
            && positions.is_some_and(|(old, new)| new.has_lost_data_since(&old))
    };
    let samples: Vec<_> = newest_first.collect();
    for (later, earlier) in samples.iter().zip(samples.iter().skip(1)) {
        if later.snapshot.data_accepted || is_replaced(earlier.snapshot, later.snapshot) {
            return false;
        }
        let replaced = later
            .point
            .selected_snapshots()
            .into_values()
            .filter(|new| {
                earlier
                    .point
                    .snapshots
                    .iter()
                    .any(|old| is_replaced(old, new))
            });
        if replaced.count() >= quorum(later.point.expected_members().len()) {
            return true;
        }
    }
    false
}

fn detect_stall(earlier: MemberSample<'_>, later: MemberSample<'_>) -> Option<MemberSymptom> {
    if has_same_log(earlier, later)? && another_log_grew(earlier, later) {
        return Some(MemberSymptom::Stalled {
            from: earlier.point.slot,
            to: later.point.slot,
        });
    }
    None
}

/// A snapshot that `verify` has read, and its recovery point.
#[derive(Clone, Copy)]
struct MemberSample<'a> {
    point: &'a RecoveryPoint,
    snapshot: &'a ManagedSnapshot,
}

impl<'a> MemberSample<'a> {
    /// Finds the point's snapshot of this member's volume, if it has a verdict.
    fn find(point: &'a RecoveryPoint, member: &Member, volume: &VolumeId) -> Option<Self> {
        let snapshot = point.all_snapshots().find(|snapshot| {
            snapshot.member_ref.member == *member
                && snapshot.volume.id == *volume
                && snapshot.verdict().is_some()
        })?;
        Some(Self { point, snapshot })
    }
}

/// Returns whether any member's log grew between this member's two snapshots. A log that has only
/// caught up with this member's does not count: the last write may fall between a point's snapshots.
fn another_log_grew(earlier: MemberSample<'_>, later: MemberSample<'_>) -> bool {
    for other_later in &later.point.snapshots {
        let is_same_volume =
            |snapshot: &&ManagedSnapshot| snapshot.volume.id == other_later.volume.id;
        let Some(other_earlier) = earlier.point.snapshots.iter().find(is_same_volume) else {
            continue;
        };
        let is_covered = earlier
            .snapshot
            .started
            .duration_since(other_earlier.started)
            <= MAX_COMPARISON_SKEW
            && other_later.started.duration_since(later.snapshot.started) <= MAX_COMPARISON_SKEW;
        let other = MemberSample {
            snapshot: other_later,
            ..later
        };
        if is_covered
            && has_same_log(later, other) == Some(false)
            && let Some(after) = other_later.position()
            && let Some(before) = other_earlier.position()
            && after.last > before.last
        {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::fixtures::{ok_verdict_tag, point};
    use crate::model::snapshot::SnapshotState::Completed;

    /// Builds a point in which the logs of members a, b and c end at the given indexes.
    fn verified_point(hour: u8, [a, b, c]: [u64; 3]) -> RecoveryPoint {
        unverified_point(hour)
            .with_position("a", a, a)
            .with_position("b", b, b)
            .with_position("c", c, c)
    }

    fn unverified_point(hour: u8) -> RecoveryPoint {
        point(&format!("2026-11-23T{hour:02}:00:00Z"), &[Completed; 3])
    }

    #[test]
    fn new_etcd_at_old_position_is_not_stalled() {
        let mut recreated = verified_point(5, [139, 93, 139]);
        for snapshot in &mut recreated.snapshots {
            snapshot.verified = snapshot
                .verified
                .take()
                .map(|tag| tag.replace("cluster=", "cluster=f").into());
        }
        let points = [recreated, verified_point(2, [93, 93, 93])];
        let member = Member::parse("b").unwrap();
        assert_eq!(
            detect_symptom(&points, &member, &Volume::for_member("b")),
            None
        );
    }

    #[test]
    fn latest_inspected_snapshots_determine_symptom() {
        let slot = |hour| unverified_point(hour).slot;
        let stalled = Some(MemberSymptom::Stalled {
            from: slot(2),
            to: slot(5),
        });
        let before = || verified_point(2, [93, 93, 93]);
        let full = ok_verdict_tag("b", 139, 139).replacen("ok", "degraded full=yes", 1);
        let empty_state = ok_verdict_tag("b", 93, 93).replacen("ok", "degraded", 1) + " starts=no";
        let alarm =
            |last| ok_verdict_tag("b", last, last).replacen("ok", "degraded nospace=yes", 1);
        let mut partial = verified_point(5, [139, 93, 139]);
        partial.snapshots.remove(0);

        let points = [verified_point(5, [139, 138, 139]), before()];
        assert_symptom("all logs grew", &points, None);

        let points = [verified_point(5, [93, 93, 93]), before()];
        assert_symptom("no log grew", &points, None);

        let points = [verified_point(5, [93; 3]), verified_point(2, [93, 93, 92])];
        assert_symptom("c has only caught up with an idle etcd", &points, None);

        let points = [verified_point(5, [139, 93, 139]), before()];
        assert_symptom("b stalled", &points, stalled);

        let points = [
            unverified_point(6),
            verified_point(5, [139, 93, 139]),
            unverified_point(3),
            before(),
        ];
        assert_symptom("unread points are ignored", &points, stalled);

        let points = [partial, before()];
        assert_symptom("a point that lacks a member", &points, stalled);

        let points = [
            verified_point(5, [139, 93, 139]),
            verified_point(4, [139, 93, 139]),
            before(),
        ];
        assert_symptom("the others have stopped too", &points, stalled);

        let points = [
            verified_point(8, [150, 150, 150]),
            verified_point(5, [139, 93, 139]),
            before(),
        ];
        assert_symptom("b has caught up since", &points, None);

        let points = [
            verified_point(5, [93, 93, 94]).with_skew_ms(60_000),
            before(),
        ];
        assert_symptom("only c grew, after b's snapshot", &points, None);

        let points = [
            verified_point(5, [139, 93, 139]),
            before().with_volume("b", "vol-former"),
        ];
        assert_symptom("b had another volume", &points, None);

        let points = [verified_point(5, [139, 0, 139]).corrupt(), before()];
        assert_symptom(
            "b is damaged",
            &points,
            Some(MemberSymptom::Damaged { point: slot(5) }),
        );

        let points = [verified_point(5, [139, 0, 139]).corrupt()];
        assert_symptom("b never had data", &points, None);

        let points = [
            verified_point(5, [139, 0, 139]).with_verdict("b", &empty_state),
            before(),
        ];
        assert_symptom(
            "b stalled because it cannot start",
            &points,
            Some(MemberSymptom::Unstartable { point: slot(5) }),
        );

        let points = [
            verified_point(5, [139, 139, 139]),
            before().with_verdict("b", &empty_state),
        ];
        assert_symptom("b has written its files since", &points, None);

        let points = [verified_point(5, [139, 0, 139]).with_verdict("b", &alarm(139))];
        assert_symptom(
            "NOSPACE in the only point",
            &points,
            Some(MemberSymptom::DatabaseFull),
        );

        let points = [
            unverified_point(6),
            verified_point(5, [139, 0, 139]).with_verdict("b", &alarm(139)),
            before(),
        ];
        assert_symptom(
            "NOSPACE after an intact point",
            &points,
            Some(MemberSymptom::DatabaseFull),
        );

        let points = [
            verified_point(5, [139, 0, 139]).with_verdict("b", &alarm(93)),
            before(),
        ];
        assert_symptom("b missed the alarm's end", &points, stalled);

        let points = [verified_point(5, [139, 0, 139]).with_verdict("b", &full)];
        assert_symptom(
            "b's volume is full",
            &points,
            Some(MemberSymptom::Full { size_gib: 20 }),
        );
    }

    #[track_caller]
    fn assert_symptom(case: &str, points: &[RecoveryPoint], expected: Option<MemberSymptom>) {
        let member = Member::parse("b").unwrap();
        let volume = Volume::for_member("b");
        assert_eq!(detect_symptom(points, &member, &volume), expected, "{case}");
    }
}
