//! Finds when a branch's data last changed, so that two regions can be compared.
//!
//! Hourly snapshots of a stopped etcd are new points with old data. For example:
//!
//! | point | revision | change |
//! |---|---|---|
//! | 09:00 | 100 | advanced |
//! | 10:00 | 80, on new volumes | restored |
//! | 11:00 | 90 | advanced: the last proven writes |
//! | 12:00 | 90 | unchanged |
//! | 13:00 | unverified | unchanged, but it may have the last writes |

use jiff::Timestamp;

use super::{Branch, TracedPoint};
use crate::model::ec2::slot::Slot;
use crate::model::raft::RaftPosition;

/// The last point that may have writes which the point before it lacks.
#[derive(Clone, Copy)]
pub(crate) struct LastWrites {
    pub slot: Slot,
    /// The last verified revision, with the first point that has it.
    pub revision: Option<(i64, Slot)>,
    /// The time after which etcd made these writes.
    pub(super) after: Timestamp,
    pub(super) until: Timestamp,
}

/// How a point differs from those before it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Change {
    /// It follows a restore or an undo, so earlier positions no longer compare.
    Restored,
    /// It has more writes.
    Advanced,
    /// It has the same writes, or is unverified.
    Unchanged,
}

struct PointWithChange<'a> {
    slot: Slot,
    point: &'a TracedPoint,
    change: Change,
}

impl<'a> Branch<'a> {
    /// Returns `None` if no point has more than the copy that the branch descends from. The writes
    /// of a new etcd that nobody has accepted do not count.
    pub(crate) fn last_writes(&self) -> Option<LastWrites> {
        let points = self.points_with_changes();
        if points.last()?.point.position.is_none() {
            return writes_of_last(&points);
        }
        proven_writes(&points)
    }

    /// Like [`Self::last_writes`], but only those that a verdict or a restore shows.
    pub(super) fn last_proven_writes(&self) -> Option<LastWrites> {
        proven_writes(&self.points_with_changes())
    }

    /// Returns the points that may have wanted data, oldest first, each with how it differs from
    /// those before it.
    fn points_with_changes(&self) -> Vec<PointWithChange<'a>> {
        let progress = |position: &RaftPosition| (position.revision, position.commit);
        let mut last_position = self.restored_copy().and_then(|copy| copy.position.as_ref());
        let mut furthest = last_position.map(progress);
        let mut points: Vec<PointWithChange<'a>> = Vec::new();
        for (&slot, point) in &self.lineage.points {
            let may_be_wanted = point.has_quorum && self.continuity(slot).may_be_wanted();
            if !may_be_wanted || !self.is_by_then(slot) {
                continue;
            }
            let position = point.position.as_deref();
            let is_on_other_line = points.last().is_some_and(|it| it.point.line != point.line);
            let is_restored = match position.zip(last_position) {
                // Lost data also shows a restore, because the points that began its line may have
                // been pruned.
                Some((new, old)) => {
                    new.has_lost_data_since(old) || (is_on_other_line && new != old)
                }
                None => is_on_other_line,
            };
            let change = if is_restored {
                Change::Restored
            } else if position.map(progress) > furthest {
                Change::Advanced
            } else {
                Change::Unchanged
            };
            if change != Change::Unchanged {
                furthest = position.map(progress);
            }
            last_position = position.or(last_position);
            points.push(PointWithChange {
                slot,
                point,
                change,
            });
        }
        points
    }
}

fn proven_writes(points: &[PointWithChange<'_>]) -> Option<LastWrites> {
    let last_changed = points
        .iter()
        .rposition(|it| it.change != Change::Unchanged)?;
    writes_of_last(&points[..=last_changed])
}

/// Describes the writes that the last of these points has added.
fn writes_of_last(points: &[PointWithChange<'_>]) -> Option<LastWrites> {
    let (last, earlier) = points.split_last()?;
    let changed = points.iter().filter(|it| it.change != Change::Unchanged);
    let revision = changed
        .rev()
        .find_map(|it| Some((it.point.position.as_ref()?.revision?, it.slot)));
    let restore = points.iter().rposition(|it| it.change == Change::Restored);
    let since_restore = &earlier[restore.unwrap_or(0)..];
    let last_verified = since_restore.iter().rfind(|it| it.point.position.is_some());
    Some(LastWrites {
        slot: last.slot,
        revision,
        after: last_verified.unwrap_or(last).point.started,
        until: last.point.started,
    })
}
