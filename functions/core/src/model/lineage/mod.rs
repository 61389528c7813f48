//! Where each recovery point's data came from, and which of it the operator still wants.
//!
//! A backup of an empty etcd looks as healthy as any other, and the newest point may have data that
//! a restore has discarded. So the points are arranged in lines, along which each has all writes of
//! the one before. A restore forks a line. A new etcd cuts one. Plans, recoveries, alarms, the
//! status, retention and `copy` all ask this model.

mod baseline;
mod branch;
pub(crate) mod last_writes;
pub(crate) mod late_undo;
pub(crate) mod regions;
pub mod replacement;
mod retention;
mod sources;
pub(crate) mod switches;
#[cfg(test)]
mod tests;
mod trace;
pub(crate) mod usable;

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};

pub(crate) use self::branch::{Branch, MAX_IGNORED_RUN};
use self::late_undo::SparedRun;
use self::regions::RestoredCopy;
pub(crate) use self::sources::LineageSources;
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::retention::REPLACEMENT_RETENTION;
use crate::model::raft::RaftPosition;

/// The history of one etcd cluster's data. [`Lineage::trace`] builds it.
#[derive(Debug, Clone)]
pub(crate) struct Lineage {
    lines: Vec<Line>,
    points: BTreeMap<Slot, TracedPoint>,
    /// Each time at which etcd moved to another line, in order.
    moves: Vec<(Timestamp, LineId)>,
    /// Whether a quorum of the members' volumes still holds the last of those lines, undamaged.
    is_intact: bool,
    /// Whether a node has one of those volumes.
    is_attached: bool,
    /// When each point reached the standby, if this is the lineage of copies.
    copy_times: BTreeMap<Slot, Timestamp>,
    spared_run: Option<SparedRun>,
}

/// An index into [`Lineage::lines`]. Lines are only appended, so each has a higher index than its
/// ancestors.
type LineId = usize;

#[derive(Debug, Clone)]
struct Line {
    origin: Origin,
    first_point: Option<Slot>,
    /// Whether `accept_data` has tagged one of its points. A node could forge that tag, so it must
    /// not prevent an alarm or shorten retention.
    is_accepted: bool,
    /// Whether etcd's current data was restored from it, which is as good as accepting it.
    is_chosen: bool,
    /// The copy whose place the line holds. Such a line has no points in this region.
    copy: Option<RestoredCopy>,
}

impl Line {
    fn new(origin: Origin) -> Self {
        Self {
            origin,
            first_point: None,
            is_accepted: false,
            is_chosen: false,
            copy: None,
        }
    }
}

/// How a line began.
#[derive(Debug, Clone, Copy)]
enum Origin {
    /// The cluster was created, or came from another region.
    Start,
    /// A restore took the data that `parent` had at `until`, while etcd was on `replaced`.
    Fork {
        parent: LineId,
        until: Timestamp,
        replaced: LineId,
    },
    /// etcd lost the data of `parent` without a restore.
    Cut {
        parent: LineId,
        is_on_new_volumes: bool,
    },
}

#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "the bools are independent")]
struct TracedPoint {
    line: LineId,
    started: Timestamp,
    /// How firmly the verdicts tie the point to its line.
    link: Continuity,
    /// The members that run another etcd than the quorum.
    strays: Vec<Member>,
    /// Whether a quorum of its snapshots may be intact.
    has_quorum: bool,
    /// Whether etcd may have been running on it: a quorum has joined its line, and is not known to
    /// be damaged.
    may_have_run: bool,
    /// Whether a member had several volumes, so that no plan recommends the point.
    has_duplicates: bool,
    /// The most advanced member's position, if `verify` has read a quorum.
    position: Option<Box<RaftPosition>>,
    /// Whether `verify` could tell more about it.
    needs_verdict: bool,
    /// Whether an operator has confirmed that the cluster was deleted after it.
    ends_cluster: bool,
}

impl TracedPoint {
    fn may_have_wanted_data(&self) -> bool {
        self.has_quorum && self.link.is_wanted()
    }

    /// Returns whether the point may be usable, and verifying it would tell which etcd it holds.
    fn awaits_verdict(&self) -> bool {
        self.has_quorum && self.position.is_none() && self.needs_verdict
    }
}

/// How a point relates to the data that the operator wants.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Continuity {
    Continues,
    /// Nothing suggests a new etcd, but only verifying this earlier slot could reveal one.
    Assumed(Slot),
    /// The point may hold a new etcd. Verifying this slot would tell, or narrow it down.
    Unproven(Slot),
    /// It holds a new etcd that nobody has accepted, or nothing can link its blank volumes to the
    /// old ones.
    Replaced,
    /// A restore, an undo, an accepted etcd or a recreated cluster has left its data behind.
    Discarded,
}

impl Continuity {
    /// Returns whether nothing suggests that the point has other data than the wanted.
    pub(crate) fn is_wanted(self) -> bool {
        matches!(self, Self::Continues | Self::Assumed(_))
    }

    /// Like [`Self::is_wanted`], but also true while a verdict could still decide.
    pub(crate) fn may_be_wanted(self) -> bool {
        !matches!(self, Self::Replaced | Self::Discarded)
    }
}

impl Lineage {
    /// Returns the lines that lead to etcd's data as of this time, or else now. A point's exact
    /// time means that point.
    pub(crate) fn branch(&self, as_of: Option<Timestamp>) -> Branch<'_> {
        let line = as_of.map_or(self.current_line(), |time| self.line_at(time));
        Branch::new(self, line, as_of)
    }

    /// Returns whether the member runs another etcd than the quorum in this point.
    pub(crate) fn is_stray(&self, slot: Slot, member: &Member) -> bool {
        let point = self.points.get(&slot);
        point.is_some_and(|point| point.strays.contains(member))
    }

    /// Returns whether `verify` has found etcd on a quorum of the point's members.
    pub(crate) fn is_verified(&self, slot: Slot) -> bool {
        let point = self.points.get(&slot);
        point.is_some_and(|point| point.position.is_some())
    }

    /// Returns whether the point is of an etcd that nobody has accepted, even if a restore has
    /// discarded it since.
    pub(crate) fn has_new_etcd_in(&self, slot: Slot) -> bool {
        self.branch(Some(slot.time())).continuity(slot) == Continuity::Replaced
    }

    /// Returns whether the last backup of these volumes is of an etcd that nobody has accepted.
    pub(crate) fn has_new_etcd_on(
        &self,
        points: &[RecoveryPoint],
        volumes: &BTreeSet<&VolumeId>,
    ) -> bool {
        let mut newest_first = points.iter();
        let last = newest_first.find(|point| !point.source_volumes().is_disjoint(volumes));
        last.is_some_and(|last| self.branch(Some(last.slot.time())).ends_in_new_etcd())
    }

    /// Returns whether a quorum of the volumes holds etcd's current data, undamaged.
    pub(crate) fn is_intact(&self) -> bool {
        self.is_intact
    }

    /// Returns whether a quorum still holds a new etcd that only the operator may roll back.
    pub(crate) fn has_intact_rival(&self) -> bool {
        self.intact_new_etcd().is_some() && self.has_run_long(self.current_line())
    }

    /// Returns the first point of the new etcd that a quorum still holds, unless it was accepted.
    pub(crate) fn intact_new_etcd(&self) -> Option<Slot> {
        let newest = self.branch(None).new_etcds().next()?;
        let is_in_use = self.is_intact && newest.root() == self.current_line();
        newest.first_of_new_etcd().filter(|_| is_in_use)
    }

    /// Returns whether etcd's current data has the writes that were made at this time.
    pub(crate) fn has_writes_from(&self, time: Timestamp) -> bool {
        self.branch(None).includes(self.line_at(time), time)
    }

    fn current_line(&self) -> LineId {
        self.moves.last().map_or(0, |(_, line)| *line)
    }

    fn line_at(&self, time: Timestamp) -> LineId {
        let slot = Slot::at(time);
        if slot.time() == time
            && let Some(point) = self.points.get(&slot)
        {
            return point.line;
        }
        self.line_in_use(time)
    }

    fn line_in_use(&self, time: Timestamp) -> LineId {
        let last_move = self.moves.iter().rfind(|(moved, _)| *moved <= time);
        last_move.map_or(0, |(_, line)| *line)
    }

    /// Returns whether the new etcd of a cut has become the wanted one: it was accepted, was
    /// restored, or the newest point is 30 days after its first.
    fn has_taken_over(&self, line: LineId) -> bool {
        let line = &self.lines[line];
        let newest = self.points.keys().next_back();
        let is_old = newest
            .zip(line.first_point)
            .is_some_and(|(newest, first)| newest.since(first) >= REPLACEMENT_RETENTION);
        line.is_accepted || line.is_chosen || is_old
    }

    /// Returns whether a line's points span more than a day. A retired volume does not run, so the
    /// time that etcd spent on other lines in between does not count.
    fn has_run_long(&self, line: LineId) -> bool {
        let mut points: Vec<_> = self.points.iter().collect();
        points.retain(|(_, point)| point.may_have_run);
        let mut running_time = SignedDuration::ZERO;
        for ((from, earlier), (to, later)) in points.iter().zip(points.iter().skip(1)) {
            if earlier.line == line && later.line == line {
                running_time += to.since(**from);
            }
        }
        running_time > MAX_IGNORED_RUN
    }

    /// Returns a line's points, oldest first.
    fn points_on(&self, line: LineId) -> impl DoubleEndedIterator<Item = (Slot, &TracedPoint)> {
        let points = self.points.iter();
        points
            .filter(move |(_, point)| point.line == line)
            .map(|(slot, point)| (*slot, point))
    }
}
