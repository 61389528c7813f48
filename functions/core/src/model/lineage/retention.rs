//! Finds the points that must outlive the retention policy, because the lineage needs them or
//! because the operator may. These rules only ever keep more, so forged evidence deletes nothing.

use std::collections::BTreeSet;

use etcd_backup_contract::backup::KeepReason;

use super::branch::long_run;
use super::{Branch, Lineage, Origin, TracedPoint};
use crate::model::ec2::slot::Slot;
use crate::model::point::last_good::verified_in_day_before;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::retention::REPLACEMENT_RETENTION;

/// Points in the order of their slots.
type Series<'a> = Vec<(Slot, &'a TracedPoint)>;

impl TracedPoint {
    /// Returns whether the point has another cluster ID or a lower position. That is a loss, unless
    /// a restore explains it.
    fn is_setback_from(&self, earlier: &Self) -> bool {
        let positions = self.position.as_ref().zip(earlier.position.as_ref());
        positions.is_some_and(|(new, old)| new.has_lost_data_since(old))
    }
}

impl Lineage {
    /// Returns the last verified ancestor, and the last verified point left behind, at each move of
    /// the last 30 days.
    pub(crate) fn points_before_moves(&self, points: &[RecoveryPoint]) -> Vec<(Slot, KeepReason)> {
        let mut kept = Vec::new();
        for series in self.verified_series(points) {
            for index in recent_moves(&series, points) {
                let (_, first) = series[index];
                let reason = if self.is_cut(first) {
                    KeepReason::DataReplaced
                } else {
                    KeepReason::VolumeReplaced
                };
                let branch = Branch::new(self, first.line, None);
                let mut earlier = series[..index].iter();
                let parent = earlier.rfind(|(slot, it)| branch.includes(it.line, slot.time()));
                let parent = parent.map(|(slot, _)| *slot);
                kept.extend(parent.map(|slot| (slot, reason)));
                // A cut ends its parent line, even once it is accepted. Only a restore or an undo
                // leaves any other line behind.
                let (left_behind, last) = series[index - 1];
                let origin = self.lines[first.line].origin;
                if matches!(origin, Origin::Cut { parent, .. } if parent == last.line) {
                    kept.push((left_behind, KeepReason::DataReplaced));
                } else if parent != Some(left_behind) {
                    kept.push((left_behind, KeepReason::VolumeReplaced));
                }
                // A late undo is known by both ends of what it has left behind.
                let earlier = series[..index].iter().rev();
                let left = earlier.take_while(|(_, it)| it.line > first.line).count();
                if let Some(run) = long_run(series[index - left..index].iter().copied()) {
                    kept.push((run.first, KeepReason::VolumeReplaced));
                }
            }
        }
        kept
    }

    /// Returns the first verified point since the last restore, until the points that are kept anyway
    /// span more than a day. An undo would otherwise look earlier than it is.
    pub(crate) fn start_of_restored_run(
        &self,
        points: &[RecoveryPoint],
        is_kept: impl Fn(Slot) -> bool,
    ) -> Option<Slot> {
        let [series, _] = self.verified_series(points);
        let index = recent_moves(&series, points).pop()?;
        let ((_, old), (first, new)) = (series[index - 1], series[index]);
        let kept = series[index..]
            .iter()
            .copied()
            .filter(|(slot, _)| is_kept(*slot));
        let is_needed = self.is_restore(old, new) && !is_kept(first) && long_run(kept).is_none();
        is_needed.then_some(first)
    }

    /// Returns the points around each recent setback that was no restore: the unverified ones,
    /// which may be the last with the old data, and the verified ones from the day before.
    pub(crate) fn points_around_setbacks(&self, points: &[RecoveryPoint]) -> BTreeSet<Slot> {
        let mut kept = BTreeSet::new();
        for series in self.verified_series(points) {
            for index in recent_moves(&series, points) {
                let ((before, old), (after, new)) = (series[index - 1], series[index]);
                if new.is_setback_from(old) && !self.is_restore(old, new) {
                    let between = self.points.range(before..after);
                    let unverified = between.filter(|(_, it)| it.awaits_verdict());
                    kept.extend(unverified.map(|(slot, _)| *slot));
                    kept.extend(verified_in_day_before(before, points));
                }
            }
        }
        kept.extend(
            self.replacement(None)
                .into_iter()
                .flat_map(|it| it.unverified),
        );
        kept
    }

    /// Returns the first point after each setback from a point that is kept.
    ///
    /// It shows when the setback happened. If it were pruned, a cut would look more recent after
    /// each run, and would never become 30 days old.
    pub(crate) fn points_after_setbacks(
        &self,
        points: &[RecoveryPoint],
        is_kept: impl Fn(Slot) -> bool,
    ) -> Vec<(Slot, KeepReason)> {
        let mut kept = Vec::new();
        // The earlier point may be the copy that a failover restored.
        let first_verified = self.points.iter().find(|(_, point)| {
            let Origin::Cut { parent, .. } = self.lines[point.line].origin else {
                return false;
            };
            point.position.is_some() && Branch::new(self, parent, None).restored_copy().is_some()
        });
        let first_verified = first_verified.map(|(slot, _)| *slot);
        kept.extend(first_verified.map(|slot| (slot, KeepReason::ReplacementData)));
        for series in self.verified_series(points) {
            let mut last_kept = None;
            for (slot, point) in series {
                if last_kept.is_some_and(|earlier| point.is_setback_from(earlier)) {
                    let reason = if self.is_cut(point) {
                        KeepReason::ReplacementData
                    } else {
                        KeepReason::ReplacementVolume
                    };
                    kept.push((slot, reason));
                } else if !is_kept(slot) && Some(slot) != first_verified {
                    continue;
                }
                last_kept = Some(point);
            }
        }
        kept
    }

    /// Returns the points with a verified quorum, and those of them that are valid as a whole.
    fn verified_series(&self, points: &[RecoveryPoint]) -> [Series<'_>; 2] {
        let (mut verified, mut whole) = (Series::new(), Series::new());
        // Most etcd clusters have never moved. Positions with and without a revision cannot be
        // compared, so a line that has both may hide a setback.
        let traced = || self.points.values();
        let positions = traced().filter_map(|it| it.position.as_ref());
        let kinds: BTreeSet<bool> = positions.map(|it| it.revision.is_some()).collect();
        if kinds.len() < 2 && traced().all(|it| it.line == self.current_line()) {
            return [verified, whole];
        }
        for point in points.iter().rev() {
            let traced = &self.points[&point.slot];
            if traced.position.is_some() {
                verified.push((point.slot, traced));
                whole.extend(point.is_valid().then_some((point.slot, traced)));
            }
        }
        [verified, whole]
    }

    fn is_restore(&self, old: &TracedPoint, new: &TracedPoint) -> bool {
        matches!(self.lines[new.line].origin, Origin::Fork { .. }) && new.line > old.line
    }

    fn is_cut(&self, point: &TracedPoint) -> bool {
        matches!(self.lines[point.line].origin, Origin::Cut { .. })
    }
}

/// Returns the index of each point that is on another line than the one before it, and is less than
/// 30 days older than the newest valid point.
fn recent_moves(series: &Series<'_>, points: &[RecoveryPoint]) -> Vec<usize> {
    let newest = points.iter().find(|point| point.is_valid());
    let is_recent_move = |index: &usize| {
        let ((_, previous), (slot, point)) = (series[index - 1], series[*index]);
        point.line != previous.line
            && newest.is_none_or(|newest| newest.slot.since(slot) < REPLACEMENT_RETENTION)
    };
    (1..series.len()).filter(is_recent_move).collect()
}
