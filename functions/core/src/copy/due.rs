//! Decides which of an etcd cluster's snapshots to copy now. Copies cost money, so every repetition
//! is bounded: a UTC interval gets two points at most, and each snapshot four attempts.

use jiff::{SignedDuration, Timestamp};

use super::new_copy::DueCopy;
use crate::model::ec2::slot::{Slot, SlotInterval};
use crate::model::inventory::copies::CopyHistory;
use crate::model::point::deletion::accepted_at;
use crate::model::point::recovery_point::{PointState, RecoveryPoint};
use crate::model::snapshot::scheduled_copy::{Acceptances, CopyDescription};
use crate::model::snapshot::{ManagedSnapshot, SnapshotState};

/// A point that turns out corrupt or cannot be finished leaves room for one more.
const MAX_POINTS_PER_INTERVAL: usize = 2;
/// The first attempt and three retries.
pub(super) const MAX_ATTEMPTS: usize = 4;
/// An hour, less the time by which a run can start early or late.
const RETRY_AFTER: SignedDuration = SignedDuration::from_mins(55);

/// One etcd cluster in both regions.
pub(super) struct Replication<'a> {
    /// The source's points, newest first. Empty if the source could not be listed.
    pub source: &'a [RecoveryPoint],
    pub history: Option<&'a CopyHistory<'a>>,
    /// The descriptions of the etcd cluster's untrusted copies.
    pub untrusted: Vec<CopyDescription>,
    pub interval: SlotInterval,
    pub is_manual: bool,
    pub now: Timestamp,
}

impl Replication<'_> {
    /// Returns the copies to start, all of one recovery point.
    pub(super) fn due_copies(&self) -> Vec<DueCopy> {
        let Some(point) = self.due_point() else {
            return Vec::new();
        };
        // Leftover volumes are copied too, because only verification shows that they are leftovers.
        let leftovers = point.leftover.iter();
        let originals = leftovers
            .filter(|snapshot| is_copyable(snapshot))
            .chain(point.selected_snapshots().into_values());
        let acceptances = self.acceptances(point);
        originals
            .filter(|original| self.needs_attempt(original))
            .map(|original| DueCopy {
                original: original.clone(),
                acceptances,
            })
            .collect()
    }

    /// Returns the source's newest point that can be copied.
    pub(super) fn newest_original(&self) -> Option<&RecoveryPoint> {
        self.source.iter().find(|point| is_whole(point))
    }

    /// Returns the points that have copies in any state, newest first.
    pub(super) fn attempted(&self) -> &[RecoveryPoint] {
        self.history.map_or(&[], |history| &history.raw_points)
    }

    pub(super) fn newest_usable(&self) -> Option<&RecoveryPoint> {
        self.history?.newest_usable()
    }

    fn due_point(&self) -> Option<&RecoveryPoint> {
        if !self.is_manual
            && let Some(unfinished) = self.unfinished()
        {
            let mut source = self.source.iter();
            match source.find(|point| point.slot == unfinished.slot && is_whole(point)) {
                Some(point) if !self.has_untrusted_copy(point) => return Some(point),
                None if unfinished.state() == PointState::Pending => return None,
                _ => {}
            }
        }
        let newest = self.newest_original()?;
        let usable = self.newest_usable();
        let is_newer = usable.is_none_or(|usable| newest.slot > usable.slot);
        (is_newer && (self.is_manual || !self.is_interval_filled(newest))).then_some(newest)
    }

    /// Returns the last point attempted, if it is not whole and began less than an interval ago.
    fn unfinished(&self) -> Option<&RecoveryPoint> {
        let last = self.attempted().first()?;
        let requests = last
            .snapshots
            .iter()
            .filter_map(|copy| self.requested(copy));
        let is_recent = self.now.duration_since(requests.min()?) < self.interval.length();
        (is_recent && last.state() != PointState::Complete).then_some(last)
    }

    fn is_interval_filled(&self, point: &RecoveryPoint) -> bool {
        let others: Vec<&RecoveryPoint> = self
            .attempted()
            .iter()
            .filter(|other| {
                other.slot != point.slot && self.shares_interval(other.slot, point.slot)
            })
            .collect();
        let is_good =
            |other: &&RecoveryPoint| other.state() == PointState::Complete && !other.is_corrupt();
        others.iter().any(is_good)
            || others.len() >= MAX_POINTS_PER_INTERVAL
            || self.has_untrusted_copy(point)
    }

    /// Returns whether the point or its interval has an untrusted copy. Whatever changed that one
    /// would change its replacement too.
    fn has_untrusted_copy(&self, point: &RecoveryPoint) -> bool {
        self.untrusted.iter().any(|copy| {
            self.shares_interval(Slot::at(copy.taken), point.slot)
                || point
                    .all_snapshots()
                    .any(|original| original.id == copy.original)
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

    fn acceptances(&self, point: &RecoveryPoint) -> Acceptances {
        let latest = |is_accepted: fn(&RecoveryPoint) -> bool| {
            let mut earlier = self.source.iter().filter(|other| other.slot <= point.slot);
            earlier
                .find(|other| is_accepted(other))
                .map(|other| other.slot)
        };
        // The point that accepted the removal may be pruned by now, but without it the source would
        // not count this one as valid.
        let has_fewer_members = self
            .newest_usable()
            .is_some_and(|usable| point.expected_members().len() < usable.expected_members().len());
        Acceptances {
            members: has_fewer_members && point.leftover.is_empty(),
            data: latest(|point| point.all_snapshots().any(|snapshot| snapshot.data_accepted)),
            deletion: latest(|point| accepted_at(point).is_some()),
        }
    }
}

pub(super) fn all_failed(attempts: &[&ManagedSnapshot]) -> bool {
    attempts
        .iter()
        .all(|copy| copy.state == SnapshotState::Error)
}

fn is_whole(point: &RecoveryPoint) -> bool {
    point.is_valid() && point.selected_snapshots().into_values().all(is_copyable)
}

fn is_copyable(snapshot: &ManagedSnapshot) -> bool {
    snapshot.state == SnapshotState::Completed && !snapshot.archived
}
