//! Chooses the point to verify, where the verdicts do not show which etcd a point holds.

use super::Tracer;
use crate::model::ec2::slot::Slot;
use crate::model::lineage::switches::VolumeOrigin;
use crate::model::lineage::{Continuity, Origin, TracedPoint};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::raft::quorum;

impl Tracer<'_> {
    /// The data may have been replaced at any time since these volumes were last verified. A point
    /// that is old enough to make the new etcd count as accepted is verified first. Otherwise the
    /// middle one halves the range.
    pub(super) fn doubt_predecessors(&mut self, point: &RecoveryPoint) {
        let doubted = self.unverified_predecessors(point);
        let middle = doubted.get(doubted.len().saturating_sub(1) / 2).copied();
        let Some(next) = self.newest_accepted_by_age(point, &doubted).or(middle) else {
            return;
        };
        for slot in doubted {
            if let Some(earlier) = self.lineage.points.get_mut(&slot) {
                earlier.link = Continuity::Unproven(next);
            }
        }
    }

    /// Returns the newest of the `earlier` points that is old enough for its etcd to count as
    /// accepted, unless `point` is too.
    fn newest_accepted_by_age(&self, point: &RecoveryPoint, earlier: &[Slot]) -> Option<Slot> {
        let old = earlier
            .iter()
            .find(|slot| self.is_accepted_by_age(**slot))?;
        (!self.is_accepted_by_age(point.slot)).then_some(*old)
    }

    /// Returns the point whose verdict would show whether etcd was wiped before `first`, its line's
    /// first verified point, in the last 30 days: one of the same volumes, or else the one they
    /// were restored from.
    pub(super) fn point_to_compare_with(&self, first: &RecoveryPoint) -> Option<Slot> {
        // An acceptance tag does not count, because a forged one must not prevent an alarm.
        if self.is_accepted_by_age(first.slot) {
            return None;
        }
        let earlier = self.unverified_predecessors(first);
        if let Some(&oldest) = earlier.last() {
            return Some(
                self.newest_accepted_by_age(first, &earlier)
                    .unwrap_or(oldest),
            );
        }
        let volumes: Vec<_> = first.snapshots.iter().map(VolumeOrigin::from).collect();
        let source = self.source_point(&volumes)?;
        let is_fork = matches!(
            self.lineage.lines[self.lineage.current_line()].origin,
            Origin::Fork { .. }
        );
        (is_fork && self.awaits_reading(source)).then_some(source.slot)
    }

    fn awaits_reading(&self, point: &RecoveryPoint) -> bool {
        let snapshots = point.selected_snapshots();
        self.lineage.points[&point.slot].has_quorum
            && point.needs_verdict()
            && snapshots.len() >= quorum(point.expected_members().len())
            && snapshots.values().all(|snapshot| !snapshot.archived)
    }

    /// Returns the points of the same volumes that `verify` could read, since the last one on the
    /// current line that it has read. The newest comes first.
    fn unverified_predecessors(&self, point: &RecoveryPoint) -> Vec<Slot> {
        let (line, volumes) = (self.lineage.current_line(), point.source_volumes());
        let mut slots = Vec::new();
        let earlier = self.points.partition_point(|it| it.slot >= point.slot);
        for earlier in &self.points[earlier..] {
            let traced = self.lineage.points.get(&earlier.slot);
            let Some(traced) = traced.filter(|traced| traced.line == line) else {
                continue;
            };
            if traced.position.is_some() {
                break;
            }
            if self.awaits_reading(earlier) && !earlier.source_volumes().is_disjoint(&volumes) {
                slots.push(earlier.slot);
            }
        }
        slots
    }

    /// Judges a point in which a quorum is on blank volumes, and no verdict links them to the line.
    pub(super) fn link_of_blank_volumes(
        &self,
        point: &RecoveryPoint,
        traced: &TracedPoint,
    ) -> Continuity {
        if traced.needs_verdict {
            return Continuity::Unproven(point.slot);
        }
        let branch = self.lineage.branch(None);
        let mut earlier = branch.points_before(point.slot);
        match earlier.find(|(_, point)| point.may_have_wanted_data()) {
            Some((slot, last)) if last.needs_verdict => Continuity::Unproven(slot),
            _ => Continuity::Replaced,
        }
    }
}
