//! The lines that lead to etcd's data at some time.

use jiff::{SignedDuration, Timestamp};

use super::{Continuity, LineId, Lineage, Origin, TracedPoint};
use crate::model::ec2::slot::Slot;
use crate::model::point::recovery_point::RecoveryPoint;

/// Writes that span more than this are never left behind in silence.
pub(crate) const MAX_IGNORED_RUN: SignedDuration = SignedDuration::from_hours(24);

/// The ends of a series of points that spans more than a day.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LongRun {
    pub first: Slot,
    pub last: Slot,
}

/// `points` must be sorted oldest first. Those without a quorum do not count.
pub(super) fn long_run<'p>(
    points: impl DoubleEndedIterator<Item = (Slot, &'p TracedPoint)>,
) -> Option<LongRun> {
    let mut points = points.filter(|(_, point)| point.has_quorum);
    let ((first, _), (last, _)) = points.next().zip(points.next_back())?;
    (last.since(first) > MAX_IGNORED_RUN).then_some(LongRun { first, last })
}

/// A line with its ancestors, as far back as their data has not been discarded.
#[derive(Clone)]
pub(crate) struct Branch<'a> {
    pub(super) lineage: &'a Lineage,
    /// Newest first, and never empty.
    stretches: Vec<Stretch>,
    pub(super) as_of: Option<Timestamp>,
}

/// The part of a line that belongs to a branch.
#[derive(Clone, Copy)]
struct Stretch {
    line: LineId,
    /// The time of the point at which a restore forked the line.
    until: Option<Timestamp>,
    /// Whether the line holds a new etcd that nobody has accepted.
    is_unaccepted: bool,
}

impl Stretch {
    fn whole(line: LineId) -> Self {
        Self {
            line,
            until: None,
            is_unaccepted: false,
        }
    }
}

impl<'a> Branch<'a> {
    pub(super) fn new(lineage: &'a Lineage, line: LineId, as_of: Option<Timestamp>) -> Self {
        let mut stretches = Vec::new();
        let mut next = Some(Stretch::whole(line));
        // Whoever restores a new etcd's point has chosen that etcd.
        let mut is_restored = false;
        while let Some(mut stretch) = next.take() {
            match lineage.lines[stretch.line].origin {
                Origin::Fork { parent, until, .. } => {
                    is_restored = true;
                    next = Some(Stretch {
                        until: Some(until),
                        ..Stretch::whole(parent)
                    });
                }
                Origin::Cut { parent, .. }
                    if !is_restored && !lineage.has_taken_over(stretch.line) =>
                {
                    stretch.is_unaccepted = true;
                    let spared = lineage.spared_line(stretch.line, as_of);
                    next = Some(Stretch::whole(spared.unwrap_or(parent)));
                }
                Origin::Cut { .. } | Origin::Start => {}
            }
            stretches.push(stretch);
        }
        Self {
            lineage,
            stretches,
            as_of,
        }
    }

    pub(crate) fn continuity(&self, slot: Slot) -> Continuity {
        let Some(point) = self.lineage.points.get(&slot) else {
            return Continuity::Continues;
        };
        match self.stretch(point.line, slot.time()) {
            None => Continuity::Discarded,
            Some(stretch) if stretch.is_unaccepted => Continuity::Replaced,
            Some(_) => point.link,
        }
    }

    /// Returns those of the points that were not discarded, including unusable ones.
    pub(crate) fn undiscarded<'p>(
        self,
        points: &'p [RecoveryPoint],
    ) -> impl Iterator<Item = &'p RecoveryPoint> + use<'a, 'p> {
        let points = points.iter();
        points.filter(move |point| self.continuity(point.slot) != Continuity::Discarded)
    }

    /// Returns whether a restore has taken the branch off this point's volumes.
    pub(crate) fn is_before_restore(&self, slot: Slot) -> bool {
        let point = self.lineage.points.get(&slot);
        let stretch = point.and_then(|point| self.stretch(point.line, slot.time()));
        stretch.is_some_and(|stretch| stretch.until.is_some())
    }

    /// Returns whether the branch ends in an etcd that lacks the wanted data.
    pub(crate) fn ends_in_new_etcd(&self) -> bool {
        let last = self.stretches[0];
        let mut newest_first = self.lineage.points_on(last.line).rev();
        let newest = newest_first.find(|(_, point)| point.has_quorum);
        last.is_unaccepted || newest.is_some_and(|(_, point)| point.link == Continuity::Replaced)
    }

    /// Returns the branch of each etcd that nobody has accepted, newest first.
    pub(crate) fn new_etcds(&self) -> impl Iterator<Item = Self> {
        let unaccepted = self.stretches.iter().filter(|it| it.is_unaccepted);
        unaccepted.map(|new| Self {
            stretches: vec![Stretch::whole(new.line)],
            ..*self
        })
    }

    /// Returns those of them that the operator may want instead, because they ran for more than a
    /// day.
    pub(crate) fn rivals(&self) -> impl Iterator<Item = Self> {
        self.new_etcds()
            .filter(|new| self.lineage.has_run_long(new.root()))
    }

    /// Returns the newest rival.
    pub(crate) fn rival(&self) -> Option<Self> {
        self.rivals().next()
    }

    /// Returns whether the point existed at the time that the branch is for.
    pub(super) fn is_by_then(&self, slot: Slot) -> bool {
        self.as_of.is_none_or(|as_of| slot.time() <= as_of)
    }

    pub(super) fn includes(&self, line: LineId, time: Timestamp) -> bool {
        self.stretch(line, time).is_some()
    }

    fn stretch(&self, line: LineId, time: Timestamp) -> Option<&Stretch> {
        let mut stretches = self.stretches.iter();
        stretches.find(|it| it.line == line && it.until.is_none_or(|until| time <= until))
    }

    /// Returns the last line that is not an unaccepted etcd.
    pub(super) fn wanted_line(&self) -> LineId {
        let mut stretches = self.stretches.iter();
        stretches
            .find(|it| !it.is_unaccepted)
            .map_or(0, |it| it.line)
    }

    /// Returns the first point of the new etcd with which the branch begins: a rival, or one that an
    /// operator has accepted or restored.
    pub(crate) fn first_of_new_etcd(&self) -> Option<Slot> {
        let root = &self.lineage.lines[self.root()];
        root.first_point
            .filter(|_| matches!(root.origin, Origin::Cut { .. }))
    }

    pub(super) fn root(&self) -> LineId {
        self.stretches.last().map_or(0, |oldest| oldest.line)
    }

    /// Returns the oldest line, if a restore has forked it.
    pub(super) fn restored_root(&self) -> Option<LineId> {
        let root = self.stretches.last()?;
        root.until.map(|_| root.line)
    }

    /// Returns the branch's points before `end`, newest first.
    pub(super) fn points_before(
        &self,
        end: Slot,
    ) -> impl DoubleEndedIterator<Item = (Slot, &'a TracedPoint)> {
        let points = self.lineage.points.range(..end).rev();
        points
            .filter(|(slot, point)| self.includes(point.line, slot.time()))
            .map(|(slot, point)| (*slot, point))
    }
}
