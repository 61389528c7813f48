//! Decides which of an etcd cluster's snapshots to copy now. Copies cost money, so every repetition
//! is bounded: each interval gets few points, and each snapshot four attempts.

use jiff::{SignedDuration, Timestamp};

use super::new_copy::DueCopy;
use super::source::SourceEtcdCluster;
use crate::model::ec2::slot::{Slot, SlotInterval};
use crate::model::inventory::copies::CopyHistory;
use crate::model::lineage::usable::UsablePoint;
use crate::model::point::deletion::accepted_at;
use crate::model::point::recovery_point::{PointState, RecoveryPoint};
use crate::model::snapshot::scheduled_copy::{Acceptances, CopyDescription};
use crate::model::snapshot::{ManagedSnapshot, SnapshotState};

/// A point that turns out corrupt or cannot be finished leaves room for one more.
const MAX_POINTS_PER_INTERVAL: usize = 2;
/// The first attempt and three retries.
const MAX_ATTEMPTS: usize = 4;
const RETRY_INTERVAL: SignedDuration = SignedDuration::from_hours(1);
/// That interval, less the time by which a run can start early or late.
const RETRY_AFTER: SignedDuration = SignedDuration::from_mins(55);

/// One etcd cluster in both regions.
pub(super) struct Replication<'a> {
    /// Empty if the source could not be listed.
    pub source: &'a SourceEtcdCluster,
    pub history: Option<&'a CopyHistory<'a>>,
    /// The descriptions of the etcd cluster's untrusted copies.
    pub untrusted: Vec<CopyDescription>,
    pub interval: SlotInterval,
    pub is_manual: bool,
    pub now: Timestamp,
}

impl Replication<'_> {
    /// Returns the copies to start.
    pub(super) fn due_copies(&self) -> Vec<DueCopy> {
        if self.source.is_deleted && self.history.is_none() {
            return Vec::new();
        }
        let mut due = Vec::new();
        for point in self.due_points() {
            let originals = self.source.originals(point).into_iter();
            let missing = originals.filter(|original| self.needs_attempt(original));
            due.extend(missing.map(|original| self.copy_of(original)));
        }
        if due.is_empty() {
            due.extend(self.copy_for_acceptance());
        }
        due
    }

    fn due_points(&self) -> Vec<&UsablePoint> {
        let mut points = Vec::from_iter(self.due_recommended());
        points.extend(self.due_newest());
        points.dedup_by_key(|point| point.slot);
        points
    }

    /// Returns whether a scheduled run will try a failed copy again, if the source stays as it is.
    pub(super) fn will_retry(&self, failed: &ManagedSnapshot) -> bool {
        let requested = self.requested(failed).unwrap_or(self.now);
        let next_attempt = Replication {
            untrusted: self.untrusted.clone(),
            is_manual: false,
            now: self.now.max(requested + RETRY_INTERVAL),
            ..*self
        };
        let due = next_attempt.due_points();
        self.attempts(failed).len() < MAX_ATTEMPTS && due.iter().any(|it| it.slot == failed.slot)
    }

    /// Returns the points that have copies in any state, newest first.
    pub(super) fn attempted(&self) -> &[RecoveryPoint] {
        self.history.map_or(&[], |history| &history.raw_points)
    }

    /// Returns the points whose first copy was requested in the current interval.
    pub(super) fn begun_in_this_interval(&self) -> impl Iterator<Item = &RecoveryPoint> {
        self.attempted().iter().filter(|point| {
            self.first_request(point)
                .is_some_and(|time| self.shares_interval(Slot::at(time), Slot::at(self.now)))
        })
    }

    /// Returns the usable copies, newest first, whatever data they have.
    pub(super) fn usable(&self) -> &[UsablePoint] {
        self.history.map_or(&[], |history| &history.usable)
    }

    /// Returns the source's newest point, so that the standby sees whatever has happened there.
    fn due_newest(&self) -> Option<&UsablePoint> {
        if !self.is_manual
            && let Some(last) = self.attempted().first().filter(|it| self.is_recent(it))
        {
            let is_pending = |copy: &ManagedSnapshot| copy.state == SnapshotState::Pending;
            match self.source.usable(last.slot) {
                Some(point) if !self.is_copied(point) && !self.has_untrusted_copy(point) => {
                    return Some(point);
                }
                None if last.snapshots.iter().any(is_pending) => return None,
                _ => {}
            }
        }
        let newest = self.source.newest()?;
        // A quorum of copies is usable, but the others are still worth their retries.
        let is_newer = self.usable().first().is_none_or(|it| {
            newest.slot > it.slot || (newest.slot == it.slot && self.has_failed_copy(newest))
        });
        let is_wanted = !self.source.is_deleted || self.lacks_acceptance(newest.slot);
        let has_room = !self.has_untrusted_copy(newest)
            && (self.is_last(newest) || !self.is_interval_filled(newest.slot));
        (is_newer && is_wanted && (self.is_manual || has_room)).then_some(newest)
    }

    /// Returns the source's recommended point, if a later one has other data or would not start.
    fn due_recommended(&self) -> Option<&UsablePoint> {
        let best = self
            .source
            .recommended()
            .filter(|_| !self.source.is_deleted)?;
        let mut newest = self
            .source
            .newest()
            .into_iter()
            .chain(self.usable().first());
        let is_begun = self.attempted().iter().any(|point| point.slot == best.slot);
        let has_room = !self.has_untrusted_copy(best)
            && (is_begun || self.begun_in_this_interval().count() < MAX_POINTS_PER_INTERVAL);
        (newest.any(|newest| newest.slot > best.slot) && (self.is_manual || has_room))
            .then_some(best)
    }

    /// Returns one more copy of the last point, if only that can record what an operator has
    /// confirmed in the source. A description cannot be changed.
    fn copy_for_acceptance(&self) -> Option<DueCopy> {
        let last = self.source.newest()?;
        let original = *self.source.originals(last).first()?;
        let is_due = self.is_last(last)
            && self.lacks_acceptance(last.slot)
            && !self.has_untrusted_copy(last)
            && self.attempts(original).len() < MAX_ATTEMPTS;
        is_due.then(|| self.copy_of(original))
    }

    /// Returns whether the source has stopped, so that no later interval would bring these writes.
    fn is_last(&self, newest: &UsablePoint) -> bool {
        let next = self.source.points.iter().rfind(|it| it.slot > newest.slot);
        let awaited = next.filter(|next| next.state() == PointState::Pending);
        let since = awaited.map_or(newest.slot, |awaited| awaited.slot);
        self.source.is_deleted || self.now.duration_since(since.time()) >= self.interval.length()
    }

    fn is_recent(&self, point: &RecoveryPoint) -> bool {
        self.first_request(point)
            .is_some_and(|time| self.now.duration_since(time) < self.interval.length())
    }

    fn first_request(&self, point: &RecoveryPoint) -> Option<Timestamp> {
        let copies = point.snapshots.iter();
        copies.filter_map(|copy| self.requested(copy)).min()
    }

    fn is_copied(&self, point: &UsablePoint) -> bool {
        self.source.originals(point).into_iter().all(|original| {
            let mut attempts = self.attempts(original).into_iter();
            attempts.any(|copy| copy.state == SnapshotState::Completed)
        })
    }

    fn has_failed_copy(&self, point: &UsablePoint) -> bool {
        self.source.originals(point).into_iter().any(|original| {
            let attempts = self.attempts(original);
            !attempts.is_empty() && all_failed(&attempts)
        })
    }

    fn is_interval_filled(&self, slot: Slot) -> bool {
        let is_other = |other: &Slot| *other != slot && self.shares_interval(*other, slot);
        let attempted = self.attempted().iter().map(|point| point.slot);
        self.usable().iter().any(|point| is_other(&point.slot))
            || attempted.filter(is_other).count() >= MAX_POINTS_PER_INTERVAL
    }

    /// Returns whether the point or its interval has an untrusted copy. Whatever changed that one
    /// would change its replacement too.
    fn has_untrusted_copy(&self, point: &UsablePoint) -> bool {
        self.untrusted.iter().any(|copy| {
            let mut originals = self.source.originals(point).into_iter();
            self.shares_interval(Slot::at(copy.taken), point.slot)
                || originals.any(|original| original.id == copy.original)
        })
    }

    pub(super) fn shares_interval(&self, first: Slot, second: Slot) -> bool {
        self.interval.slot(first.time()) == self.interval.slot(second.time())
    }

    fn needs_attempt(&self, original: &ManagedSnapshot) -> bool {
        let attempts = self.attempts(original);
        if !all_failed(&attempts) {
            return false;
        }
        let last = attempts
            .iter()
            .filter_map(|copy| self.requested(copy))
            .max();
        let has_waited = last.is_none_or(|last| self.now.duration_since(last) >= RETRY_AFTER);
        self.is_manual || (attempts.len() < MAX_ATTEMPTS && has_waited)
    }

    /// Returns the copies of the same volume in the same recovery point as `snapshot`.
    pub(super) fn attempts(&self, snapshot: &ManagedSnapshot) -> Vec<&ManagedSnapshot> {
        let points = self.attempted().iter();
        points
            .filter(|point| point.slot == snapshot.slot)
            .flat_map(|point| &point.snapshots)
            .filter(|copy| copy.volume.id == snapshot.volume.id)
            .collect()
    }

    /// Returns when EC2 was asked for this copy.
    pub(super) fn requested(&self, copy: &ManagedSnapshot) -> Option<Timestamp> {
        Some(self.history?.listed(copy).started)
    }

    fn copy_of(&self, original: &ManagedSnapshot) -> DueCopy {
        DueCopy {
            original: original.clone(),
            acceptances: self.acceptances(original.slot),
        }
    }

    /// Returns whether a copy of this point would record a confirmation that no other has.
    fn lacks_acceptance(&self, slot: Slot) -> bool {
        let wanted = self.acceptances(slot);
        let copies = self.attempted().iter().flat_map(|point| &point.snapshots);
        let mut recorded = copies.filter_map(|copy| self.history?.listed(copy).copy_description());
        let has_both = |it: CopyDescription| {
            it.acceptances.data >= wanted.data && it.acceptances.deletion >= wanted.deletion
        };
        wanted.data.or(wanted.deletion).is_some() && !recorded.any(has_both)
    }

    fn acceptances(&self, slot: Slot) -> Acceptances {
        // The last points of a deleted cluster may be unusable.
        let points = self.source.points.iter();
        let mut earlier = points.filter(|point| point.slot < slot || self.source.is_deleted);
        let deleted = earlier.find(|point| accepted_at(point).is_some());
        // The point that accepted the removal may be pruned by now, but without it the source would
        // not count this one as usable.
        let copied = self
            .history
            .and_then(|it| it.point(it.usable.first()?.slot));
        let has_fewer_members =
            self.source
                .point(slot)
                .zip(copied)
                .is_some_and(|(point, copied)| {
                    point.leftover.is_empty()
                        && point.expected_members().len() < copied.expected_members().len()
                });
        Acceptances {
            members: has_fewer_members,
            data: self.source.accepted_data,
            deletion: deleted.map(|point| point.slot),
        }
    }
}

pub(super) fn all_failed(attempts: &[&ManagedSnapshot]) -> bool {
    attempts
        .iter()
        .all(|copy| copy.state == SnapshotState::Error)
}
