//! Recovery points: the snapshots of one etcd cluster's members for one slot.

use std::collections::{BTreeMap, BTreeSet};

pub use etcd_backup_contract::point::PointState;
use jiff::{SignedDuration, Timestamp};

use super::usable::{Unusable, why_unusable};
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::raft::Position;
use crate::model::raft::set::{PositionUnknown, Set};
use crate::model::raft::verdict::Verdict;
use crate::model::snapshot::{OurSnapshot, SnapshotState};

/// For this long, a smaller membership counts only if an operator accepts it.
pub(crate) const SHRUNK_FOR: SignedDuration = SignedDuration::from_hours(7 * 24);
/// The highest plausible number of snapshots of a slot. Concurrent deliveries add one or two for
/// each member. If there are more, somebody else made them.
pub(super) const MOST_OF_SLOT: usize = 64;

/// The snapshots of one etcd cluster for one slot, in any state. Never empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecoveryPoint {
    /// The point's time.
    pub slot: Slot,
    /// The snapshots of its members, surplus and failed ones included.
    pub snapshots: Vec<OurSnapshot>,
    /// The snapshots of volumes whose members etcd had removed by then.
    pub left_over: Vec<OurSnapshot>,
    /// Whether the etcd cluster had more members in a complete point less than seven days before,
    /// and nobody said that the others were removed on purpose.
    pub shrunk: bool,
}

/// The reason why a complete point does not count.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Flaw {
    /// The member has snapshots of several volumes, and nobody knows which volume was its own.
    #[error("member {0} has snapshots of several volumes")]
    Contested(Member),
    /// See [`RecoveryPoint::shrunk`].
    #[error("it has fewer members than the points before it")]
    Shrunk,
    /// There are more snapshots than concurrent deliveries can explain.
    #[error("it has {0} snapshots, more than {most}", most = MOST_OF_SLOT)]
    Crowded(usize),
}

impl RecoveryPoint {
    /// Makes a point without looking at others.
    #[must_use]
    pub fn new(slot: Slot, snapshots: Vec<OurSnapshot>) -> Self {
        Self {
            slot,
            snapshots,
            left_over: Vec::new(),
            shrunk: false,
        }
    }

    /// Its snapshots, also those of left-over volumes.
    pub(crate) fn all_snapshots(&self) -> impl Iterator<Item = &OurSnapshot> {
        self.snapshots.iter().chain(&self.left_over)
    }

    /// When its first snapshot began. Compare a volume's creation with this, because the slot is
    /// rounded down, and so can be earlier than the creation of the point's own volumes.
    pub(crate) fn started(&self) -> Timestamp {
        let starts = self.snapshots.iter().map(|snapshot| snapshot.started);
        starts.min().unwrap_or(self.slot.time())
    }

    /// Whether one of the snapshots that a restore would use has no verdict.
    pub(crate) fn is_unread(&self) -> bool {
        self.chosen()
            .values()
            .any(|snapshot| snapshot.verdict().is_none())
    }

    /// Whether a person took it, and not the schedule.
    pub(crate) fn is_by_hand(&self) -> bool {
        self.snapshots.iter().all(|snapshot| snapshot.by_hand)
    }

    /// The members that the etcd cluster had at the time: all members that the point's own
    /// snapshots list.
    #[must_use]
    pub fn expected(&self) -> BTreeSet<&Member> {
        self.snapshots
            .iter()
            .flat_map(|snapshot| &*snapshot.members)
            .collect()
    }

    /// The state of the point.
    #[must_use]
    pub fn state(&self) -> PointState {
        let mut state = PointState::Complete;
        for member in self.expected() {
            if self.has_snapshot(member, SnapshotState::Completed) {
                continue;
            }
            if !self.has_snapshot(member, SnapshotState::Pending) {
                return PointState::Partial;
            }
            state = PointState::Pending;
        }
        state
    }

    fn has_snapshot(&self, member: &Member, state: SnapshotState) -> bool {
        self.snapshots
            .iter()
            .any(|snapshot| snapshot.member_ref.member == *member && snapshot.state == state)
    }

    /// Whether a person or a backup by hand pinned it, by a tag on any of its snapshots.
    #[must_use]
    pub fn is_pinned(&self) -> bool {
        self.snapshots.iter().any(|snapshot| snapshot.pinned)
    }

    /// The verdict of the set that a restore would use: the worst verdict of its members. It is
    /// `ok` only if all members are `ok`, so it is `None` while one has no verdict and the others
    /// are `ok`. Surplus snapshots do not matter.
    #[must_use]
    pub fn verdict(&self) -> Option<Verdict> {
        let verdicts: Vec<Option<Verdict>> = self
            .chosen()
            .values()
            .map(|snapshot| snapshot.verdict())
            .collect();
        let worst = verdicts.iter().flatten().max().copied()?;
        if worst == Verdict::Ok && verdicts.contains(&None) {
            return None;
        }
        Some(worst)
    }

    /// Whether `verify` found one of its members corrupt.
    #[must_use]
    pub fn is_corrupt(&self) -> bool {
        self.verdict() == Some(Verdict::Corrupt)
    }

    /// Whether `verify` must read one of its members again, to correct an earlier version.
    pub(crate) fn has_outdated_verdict(&self) -> bool {
        self.chosen()
            .into_values()
            .any(OurSnapshot::has_outdated_verdict)
    }

    /// Whether it counts, but this version cannot read all of its members.
    pub(crate) fn is_unsupported(&self) -> bool {
        self.counts()
            && self.verdict() == Some(Verdict::Unsupported)
            && !self.has_outdated_verdict()
    }

    /// How the set that a restore would use can start, if it contains all members of the point.
    #[must_use]
    pub fn set(&self) -> Set {
        let chosen = self.chosen();
        let expected = self.expected();
        let members = expected
            .iter()
            .map(|member| (*member, position(chosen.get(member).copied())));
        Set::of(expected.len(), members)
    }

    /// The members whose data are whole, but whose etcd etcd-manager would not start.
    #[must_use]
    pub fn unstartable(&self) -> Vec<&Member> {
        let mut members = Vec::new();
        for (member, snapshot) in self.chosen() {
            if let Some(position) = snapshot.position()
                && !position.can_start
            {
                members.push(member);
            }
        }
        members
    }

    /// The members that are known to start, and that agree with each other. Empty if they are no
    /// quorum.
    #[must_use]
    pub fn sound_quorum(&self) -> Vec<Member> {
        let mut startable = BTreeMap::new();
        for (member, snapshot) in self.chosen() {
            if let Some(position) = snapshot.position()
                && position.can_start
            {
                startable.insert(member, position);
            }
        }
        let positions = startable
            .iter()
            .map(|(member, position)| (*member, Ok(position.clone())));
        match Set::of(self.expected().len(), positions) {
            Set::Ordered(_) => startable.into_keys().cloned().collect(),
            Set::Contradicts(contradiction) => contradiction.agreement.quorum,
            Set::NoMajority(_) | Set::Unknown { .. } => Vec::new(),
        }
    }

    /// Whether it is complete, every member was found `ok`, and the members can be restored
    /// together.
    #[must_use]
    pub fn is_verified(&self) -> bool {
        self.counts() && self.verdict() == Some(Verdict::Ok) && self.set().order().is_some()
    }

    /// The same, without comparing the voters of a single member. Retention also judges by this,
    /// so that missing voters never cause an earlier deletion.
    pub(super) fn has_verified_files(&self) -> bool {
        if self.expected().len() > 1 {
            return self.is_verified();
        }
        self.counts() && self.verdict() == Some(Verdict::Ok)
    }

    /// Whether it counts as a complete point: it is complete, has no flaw, and was not found
    /// corrupt.
    #[must_use]
    pub fn counts(&self) -> bool {
        self.why_unusable().is_none()
    }

    /// The reason why it does not count.
    pub(crate) fn why_unusable(&self) -> Option<Unusable<Flaw>> {
        why_unusable(self.state(), self.flaw(), self.verdict())
    }

    /// The reason why it does not count although it is complete.
    #[must_use]
    pub fn flaw(&self) -> Option<Flaw> {
        if self.snapshots.len() > MOST_OF_SLOT {
            return Some(Flaw::Crowded(self.snapshots.len()));
        }
        if let Some(member) = self.contested().into_iter().next() {
            return Some(Flaw::Contested(member.clone()));
        }
        if self.shrunk {
            return Some(Flaw::Shrunk);
        }
        None
    }

    /// The members that have good snapshots of several volumes.
    #[must_use]
    pub fn contested(&self) -> BTreeSet<&Member> {
        let mut first_volumes: BTreeMap<&Member, &VolumeId> = BTreeMap::new();
        let mut contested = BTreeSet::new();
        for snapshot in &self.snapshots {
            if !snapshot.state.is_good() {
                continue;
            }
            let member = &snapshot.member_ref.member;
            let first_volume = *first_volumes.entry(member).or_insert(&snapshot.volume.id);
            if *first_volume != snapshot.volume.id {
                contested.insert(member);
            }
        }
        contested
    }

    /// The set that a restore would use: one completed snapshot for each member, chosen so that
    /// they are closest together.
    #[must_use]
    pub fn chosen(&self) -> BTreeMap<&Member, &OurSnapshot> {
        self.closest(|state| state == SnapshotState::Completed)
    }

    /// The set that the slot has so far: one good snapshot for each member, chosen so that they are
    /// closest together.
    #[must_use]
    pub fn taken(&self) -> BTreeMap<&Member, &OurSnapshot> {
        self.closest(SnapshotState::is_good)
    }

    /// One snapshot for each member, among those whose state counts. Concurrent deliveries can
    /// leave several snapshots of a member: then it takes those that are closest together.
    fn closest(&self, counts: impl Fn(SnapshotState) -> bool) -> BTreeMap<&Member, &OurSnapshot> {
        let mut counted: Vec<&OurSnapshot> = self
            .snapshots
            .iter()
            .filter(|snapshot| counts(snapshot.state))
            .collect();
        counted.sort_by_key(|snapshot| (snapshot.started, &snapshot.id));
        let mut set = BTreeMap::new();
        for snapshot in &counted[shortest_span(&counted)..] {
            set.entry(&snapshot.member_ref.member).or_insert(*snapshot);
        }
        set
    }

    /// The skew of the chosen set.
    #[must_use]
    pub fn skew(&self) -> Option<SignedDuration> {
        skew(self.chosen().values().map(|snapshot| snapshot.started))
    }
}

/// The index at which the shortest time span begins that contains every member. The snapshots must
/// be sorted by their start.
fn shortest_span(sorted: &[&OurSnapshot]) -> usize {
    let members: BTreeSet<&Member> = sorted
        .iter()
        .map(|snapshot| &snapshot.member_ref.member)
        .collect();
    // A window slides over the snapshots. This counts each member's snapshots in it.
    let mut in_window: BTreeMap<&Member, usize> = BTreeMap::new();
    let mut first = 0;
    let mut shortest: Option<Span> = None;
    for last in sorted {
        *in_window.entry(&last.member_ref.member).or_default() += 1;
        // The first snapshot can be dropped while the window has another one of the same member.
        while let Some(count) = in_window.get_mut(&sorted[first].member_ref.member)
            && *count > 1
        {
            *count -= 1;
            first += 1;
        }
        let begins = sorted[first].started;
        let length = last.started.duration_since(begins);
        let has_every_member = in_window.len() == members.len();
        if has_every_member && shortest.is_none_or(|shortest| length < shortest.length) {
            shortest = Some(Span { begins, length });
        }
    }
    match shortest {
        Some(span) => sorted.partition_point(|snapshot| snapshot.started < span.begins),
        None => 0,
    }
}

/// The time from the start of one snapshot to that of a later one.
#[derive(Clone, Copy)]
struct Span {
    begins: Timestamp,
    length: SignedDuration,
}

/// The position of a member's snapshot, or why it is not known.
pub(crate) fn position(snapshot: Option<&OurSnapshot>) -> Result<Position, PositionUnknown> {
    let snapshot = snapshot.ok_or(PositionUnknown::NoSnapshot)?;
    snapshot.position().ok_or_else(|| match snapshot.verdict() {
        Some(verdict @ (Verdict::Corrupt | Verdict::Unsupported))
            if !snapshot.has_outdated_verdict() =>
        {
            PositionUnknown::Found(verdict)
        }
        _ => PositionUnknown::Unread(snapshot.id.clone()),
    })
}

/// A skew in milliseconds, for answers.
pub(crate) fn millis(skew: SignedDuration) -> i64 {
    i64::try_from(skew.as_millis()).unwrap_or(i64::MAX)
}

/// The time between the first and the last start; `None` if there are no snapshots.
pub fn skew(started: impl Iterator<Item = Timestamp> + Clone) -> Option<SignedDuration> {
    let first = started.clone().min()?;
    let last = started.max()?;
    Some(last.duration_since(first))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::model::fixtures::{our_snapshot, point};

    #[test]
    fn a_point_is_as_far_as_its_slowest_member() {
        use SnapshotState::{Completed, Error, Other, Pending};
        for (states, expected) in [
            ([Completed, Completed, Completed], PointState::Complete),
            ([Completed, Pending, Completed], PointState::Pending),
            ([Pending, Pending, Pending], PointState::Pending),
            ([Completed, Error, Completed], PointState::Partial),
            ([Completed, Other, Pending], PointState::Partial),
        ] {
            assert_eq!(
                point("2026-11-23T02:00:00Z", &states).state(),
                expected,
                "{states:?}"
            );
        }
        let mut missing_one = point("2026-11-23T02:00:00Z", &[Completed; 3]);
        missing_one.snapshots.pop();
        assert_eq!(missing_one.state(), PointState::Partial);
    }

    #[test]
    fn the_closest_set_is_chosen() {
        let at = |member, id: &str, started: &str| {
            let mut snapshot =
                our_snapshot("2026-11-23T02:00:00Z", member, SnapshotState::Completed);
            snapshot.id = crate::model::ec2::ids::SnapshotId::parse(id).expect("an id");
            snapshot.started = started.parse().expect("a time");
            snapshot
        };
        let point = RecoveryPoint {
            slot: Slot::parse("2026-11-23T02:00:00Z").expect("a slot"),
            shrunk: false,
            left_over: Vec::new(),
            snapshots: vec![
                at("a", "snap-a1", "2026-11-23T02:00:00.000Z"),
                at("b", "snap-b1", "2026-11-23T02:00:09.000Z"),
                at("c", "snap-c1", "2026-11-23T02:00:00.500Z"),
                at("a", "snap-a2", "2026-11-23T02:00:09.100Z"),
                at("c", "snap-c2", "2026-11-23T02:00:09.200Z"),
            ],
        };
        let chosen: Vec<&str> = point
            .chosen()
            .values()
            .map(|snapshot| snapshot.id.as_str())
            .collect();
        assert_eq!(chosen, ["snap-a2", "snap-b1", "snap-c2"]);
        assert_eq!(point.skew(), Some(SignedDuration::from_millis(200)));
    }
}
