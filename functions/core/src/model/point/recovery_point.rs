//! Recovery points: the snapshots of one etcd cluster's members for one slot.

use std::collections::{BTreeMap, BTreeSet};

pub use etcd_backup_contract::point::PointState;
use jiff::{SignedDuration, Timestamp};

use super::usable::{UnusablePointReason, unusable_reason};
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::raft::RaftPosition;
use crate::model::raft::startup::{PositionUnknown, StartupAssessment};
use crate::model::raft::verdict::Verdict;
use crate::model::snapshot::{ManagedSnapshot, SnapshotState};

/// How long a reduced membership is rejected unless an operator accepts it.
pub(crate) const MEMBER_REMOVAL_GRACE_PERIOD: SignedDuration = SignedDuration::from_hours(7 * 24);
/// The maximum plausible number of snapshots in a slot. Concurrent event deliveries add only one or
/// two per member, so more must come from another source.
pub(super) const MAX_SNAPSHOTS_PER_SLOT: usize = 64;

/// The snapshots of one etcd cluster for one slot, in any state. Never empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecoveryPoint {
    /// The point's time.
    pub slot: Slot,
    /// The members' snapshots, including surplus and failed ones.
    pub snapshots: Vec<ManagedSnapshot>,
    /// Snapshots of volumes whose members etcd had already removed.
    pub leftover: Vec<ManagedSnapshot>,
    /// Whether a complete point from the previous seven days had more members, and no operator has
    /// confirmed their removal.
    pub shrunk: bool,
    /// Whether the snapshots' member lists were inferred, because their tags list no peers.
    pub is_self_listed: bool,
}

/// A reason why a complete point is not a valid backup.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PointDefect {
    /// The member has snapshots of several volumes, and it is unknown which one it used.
    #[error("member {0} has snapshots of several volumes")]
    AmbiguousVolume(Member),
    /// See [`RecoveryPoint::shrunk`].
    #[error("it has fewer members than the points before it")]
    Shrunk,
    /// The point has more snapshots than concurrent event deliveries can explain.
    #[error("it has {0} snapshots, more than {most}", most = MAX_SNAPSHOTS_PER_SLOT)]
    TooManySnapshots(usize),
}

impl RecoveryPoint {
    /// Creates a point in isolation, without checking for leftover volumes or reduced membership.
    #[must_use]
    pub fn new(slot: Slot, snapshots: Vec<ManagedSnapshot>) -> Self {
        Self {
            slot,
            snapshots,
            leftover: Vec::new(),
            shrunk: false,
            is_self_listed: false,
        }
    }

    /// Returns all snapshots, including those of leftover volumes.
    pub(crate) fn all_snapshots(&self) -> impl Iterator<Item = &ManagedSnapshot> {
        self.snapshots.iter().chain(&self.leftover)
    }

    /// Returns the first snapshot's start time. Compare volume creation times with this rather than
    /// the slot, which is rounded down and can predate the point's own volumes.
    pub(crate) fn started(&self) -> Timestamp {
        let starts = self.snapshots.iter().map(|snapshot| snapshot.started);
        starts.min().unwrap_or(self.slot.time())
    }

    /// Returns whether any snapshot that a restore would use has no verdict.
    pub(crate) fn lacks_verdict(&self) -> bool {
        self.selected_snapshots()
            .values()
            .any(|snapshot| snapshot.verdict().is_none())
    }

    /// Like [`Self::lacks_verdict`], but an outdated verdict counts as none.
    pub(crate) fn needs_verdict(&self) -> bool {
        self.selected_snapshots()
            .into_values()
            .any(ManagedSnapshot::needs_verdict)
    }

    /// Returns whether this is a manual rather than a scheduled backup.
    pub(crate) fn is_manual(&self) -> bool {
        self.snapshots.iter().all(|snapshot| snapshot.manual)
    }

    /// Returns the etcd cluster's members at the time, as listed by the point's own snapshots.
    #[must_use]
    pub fn expected_members(&self) -> BTreeSet<&Member> {
        self.snapshots
            .iter()
            .flat_map(|snapshot| &*snapshot.members)
            .collect()
    }

    /// Returns whether the point is complete, pending or partial.
    #[must_use]
    pub fn state(&self) -> PointState {
        let mut state = PointState::Complete;
        for member in self.expected_members() {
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

    /// Returns whether an operator or a manual backup pinned the point by tagging any of its
    /// snapshots.
    #[must_use]
    pub fn is_pinned(&self) -> bool {
        self.snapshots.iter().any(|snapshot| snapshot.pinned)
    }

    /// Returns the worst verdict among the snapshots that a restore would use, ignoring surplus
    /// ones. `ok` requires every member to be `ok`, so the result is `None` if one has no verdict
    /// and the rest are `ok`.
    #[must_use]
    pub fn verdict(&self) -> Option<Verdict> {
        let verdicts: Vec<Option<Verdict>> = self
            .selected_snapshots()
            .values()
            .map(|snapshot| snapshot.verdict())
            .collect();
        let worst = verdicts.iter().flatten().max().copied()?;
        if worst == Verdict::Ok && verdicts.contains(&None) {
            return None;
        }
        Some(worst)
    }

    /// Returns the latest start time among the snapshots that a restore would use.
    pub(crate) fn last_start(&self) -> Option<Timestamp> {
        let selected = self.selected_snapshots().into_values();
        selected.map(|snapshot| snapshot.started).max()
    }

    /// Returns whether `verify` found any member corrupt.
    #[must_use]
    pub fn is_corrupt(&self) -> bool {
        self.verdict() == Some(Verdict::Corrupt)
    }

    /// Returns whether `verify` must reread a member to correct a verdict from an earlier release.
    pub(crate) fn has_outdated_verdict(&self) -> bool {
        self.selected_snapshots()
            .into_values()
            .any(ManagedSnapshot::has_outdated_verdict)
    }

    /// Returns whether the point is valid but has a member that this version cannot read.
    pub(crate) fn is_unsupported(&self) -> bool {
        self.is_valid()
            && self.verdict() == Some(Verdict::Unsupported)
            && !self.has_outdated_verdict()
    }

    /// Assesses whether, and in which order, all of the point's members can start from the selected
    /// snapshots.
    #[must_use]
    pub fn assess_startup(&self) -> StartupAssessment {
        let selected = self.selected_snapshots();
        let expected = self.expected_members();
        let members = expected
            .iter()
            .map(|member| (*member, position(selected.get(member).copied())));
        StartupAssessment::assess(expected.len(), members)
    }

    /// Returns the members whose data is intact but that etcd-manager could not start.
    #[must_use]
    pub fn unstartable_members(&self) -> Vec<&Member> {
        let mut members = Vec::new();
        for (member, snapshot) in self.selected_snapshots() {
            if let Some(position) = snapshot.position()
                && !position.can_start
            {
                members.push(member);
            }
        }
        members
    }

    /// Returns whether the point is valid, every member is `ok`, and the members can be restored
    /// together.
    #[must_use]
    pub fn is_verified(&self) -> bool {
        self.is_valid()
            && self.verdict() == Some(Verdict::Ok)
            && self.assess_startup().order().is_some()
    }

    /// Like `is_verified`, but skips the check for missing voters if the point has only one member.
    /// Retention also uses this, so that missing voters never cause a point to be pruned sooner.
    pub(super) fn has_verified_files(&self) -> bool {
        if self.expected_members().len() > 1 {
            return self.is_verified();
        }
        self.is_valid() && self.verdict() == Some(Verdict::Ok)
    }

    /// Returns whether the point is a valid backup: complete, without defects, and not known to be
    /// corrupt.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        self.unusable_reason().is_none()
    }

    /// Returns the reason why the point is not a valid backup, if any.
    pub(crate) fn unusable_reason(&self) -> Option<UnusablePointReason<PointDefect>> {
        unusable_reason(self.state(), self.defect(), self.verdict())
    }

    /// Returns the defect, if any, that invalidates the point even when it is complete.
    #[must_use]
    pub fn defect(&self) -> Option<PointDefect> {
        if self.snapshots.len() > MAX_SNAPSHOTS_PER_SLOT {
            return Some(PointDefect::TooManySnapshots(self.snapshots.len()));
        }
        if let Some(member) = self.ambiguous_members().into_iter().next() {
            return Some(PointDefect::AmbiguousVolume(member.clone()));
        }
        if self.shrunk {
            return Some(PointDefect::Shrunk);
        }
        None
    }

    /// Returns the members that have completed or pending snapshots of more than one volume.
    #[must_use]
    pub fn ambiguous_members(&self) -> BTreeSet<&Member> {
        let mut first_volumes: BTreeMap<&Member, &VolumeId> = BTreeMap::new();
        let mut ambiguous = BTreeSet::new();
        for snapshot in &self.snapshots {
            if !snapshot.state.is_pending_or_completed() {
                continue;
            }
            let member = &snapshot.member_ref.member;
            let first_volume = *first_volumes.entry(member).or_insert(&snapshot.volume.id);
            if *first_volume != snapshot.volume.id {
                ambiguous.insert(member);
            }
        }
        ambiguous
    }

    /// Returns the snapshots that a restore would use: one completed snapshot per member, selected
    /// to minimize skew.
    #[must_use]
    pub fn selected_snapshots(&self) -> BTreeMap<&Member, &ManagedSnapshot> {
        self.select_closest(|state| state == SnapshotState::Completed)
    }

    /// Returns the source volumes of the snapshots that a restore would use.
    pub(crate) fn source_volumes(&self) -> BTreeSet<&VolumeId> {
        let snapshots = self.selected_snapshots().into_values();
        snapshots.map(|snapshot| &snapshot.volume.id).collect()
    }

    /// Returns one completed or pending snapshot per member, selected to minimize skew.
    #[must_use]
    pub fn started_snapshots(&self) -> BTreeMap<&Member, &ManagedSnapshot> {
        self.select_closest(SnapshotState::is_pending_or_completed)
    }

    /// Selects one snapshot per member from those in an eligible state. If concurrent event
    /// deliveries left duplicates, picks the set with the least skew.
    fn select_closest(
        &self,
        is_eligible: impl Fn(SnapshotState) -> bool,
    ) -> BTreeMap<&Member, &ManagedSnapshot> {
        let mut eligible: Vec<&ManagedSnapshot> = self
            .snapshots
            .iter()
            .filter(|snapshot| is_eligible(snapshot.state))
            .collect();
        eligible.sort_by_key(|snapshot| (snapshot.started, &snapshot.id));
        let mut set = BTreeMap::new();
        for snapshot in &eligible[shortest_span_start(&eligible)..] {
            set.entry(&snapshot.member_ref.member).or_insert(*snapshot);
        }
        set
    }

    /// Returns the skew of the selected snapshots.
    #[must_use]
    pub fn skew(&self) -> Option<SignedDuration> {
        skew(
            self.selected_snapshots()
                .values()
                .map(|snapshot| snapshot.started),
        )
    }
}

/// Returns the start index of the shortest time span that covers every member. The snapshots must
/// be sorted by start time.
fn shortest_span_start(sorted: &[&ManagedSnapshot]) -> usize {
    let members: BTreeSet<&Member> = sorted
        .iter()
        .map(|snapshot| &snapshot.member_ref.member)
        .collect();
    // The number of snapshots per member in the sliding window.
    let mut in_window: BTreeMap<&Member, usize> = BTreeMap::new();
    let mut first = 0;
    let mut shortest: Option<SnapshotSpan> = None;
    for last in sorted {
        *in_window.entry(&last.member_ref.member).or_default() += 1;
        // The first snapshot can be dropped while the window has another one of the same member.
        while let Some(count) = in_window.get_mut(&sorted[first].member_ref.member)
            && *count > 1
        {
            *count -= 1;
            first += 1;
        }
        let start = sorted[first].started;
        let length = last.started.duration_since(start);
        let has_every_member = in_window.len() == members.len();
        if has_every_member && shortest.is_none_or(|shortest| length < shortest.length) {
            shortest = Some(SnapshotSpan { start, length });
        }
    }
    match shortest {
        Some(span) => sorted.partition_point(|snapshot| snapshot.started < span.start),
        None => 0,
    }
}

/// The interval between two snapshots' start times.
#[derive(Clone, Copy)]
struct SnapshotSpan {
    start: Timestamp,
    length: SignedDuration,
}

/// Returns the Raft position of a member's snapshot, or the reason why it is unknown.
pub(crate) fn position(
    snapshot: Option<&ManagedSnapshot>,
) -> Result<RaftPosition, PositionUnknown> {
    let snapshot = snapshot.ok_or(PositionUnknown::NoSnapshot)?;
    snapshot.position().ok_or_else(|| match snapshot.verdict() {
        Some(verdict @ (Verdict::Corrupt | Verdict::Unsupported))
            if !snapshot.has_outdated_verdict() =>
        {
            PositionUnknown::NotRestorable(verdict)
        }
        _ => PositionUnknown::Unverified(snapshot.id.clone()),
    })
}

/// Converts a skew to milliseconds for responses.
pub(crate) fn to_millis(skew: SignedDuration) -> i64 {
    i64::try_from(skew.as_millis()).unwrap_or(i64::MAX)
}

/// Returns the time between the earliest and latest start, or `None` if there are no snapshots.
pub fn skew(started: impl Iterator<Item = Timestamp> + Clone) -> Option<SignedDuration> {
    let first = started.clone().min()?;
    let last = started.max()?;
    Some(last.duration_since(first))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::model::fixtures::{managed_snapshot, point};

    #[test]
    fn point_state_follows_least_complete_member() {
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
    fn selects_snapshots_with_least_skew() {
        let snapshot_at = |member, id: &str, started: &str| {
            let mut snapshot =
                managed_snapshot("2026-11-23T02:00:00Z", member, SnapshotState::Completed);
            snapshot.id = crate::model::ec2::ids::SnapshotId::parse(id).expect("an id");
            snapshot.started = started.parse().expect("a time");
            snapshot
        };
        let point = RecoveryPoint {
            slot: Slot::parse("2026-11-23T02:00:00Z").expect("a slot"),
            shrunk: false,
            is_self_listed: false,
            leftover: Vec::new(),
            snapshots: vec![
                snapshot_at("a", "snap-a1", "2026-11-23T02:00:00.000Z"),
                snapshot_at("b", "snap-b1", "2026-11-23T02:00:09.000Z"),
                snapshot_at("c", "snap-c1", "2026-11-23T02:00:00.500Z"),
                snapshot_at("a", "snap-a2", "2026-11-23T02:00:09.100Z"),
                snapshot_at("c", "snap-c2", "2026-11-23T02:00:09.200Z"),
            ],
        };
        let selected: Vec<&str> = point
            .selected_snapshots()
            .values()
            .map(|snapshot| snapshot.id.as_str())
            .collect();
        assert_eq!(selected, ["snap-a2", "snap-b1", "snap-c2"]);
        assert_eq!(point.skew(), Some(SignedDuration::from_millis(200)));
    }
}
