//! Plans which snapshots to prune, and records why the rest are kept.

use std::collections::BTreeSet;

use super::deletion::SnapshotDeletion;
use super::expired::{expired_snapshots, latest_failures};
use super::keep::{PruneProtections, keep_if_expired, keep_reasons, newest_valid};
use super::lag::split_at_lag;
use crate::model::ec2::slot::Slot;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::retention::{KeepReason, RetentionPolicy};

/// One recovery point, and why its remaining snapshots are kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PointRetention {
    /// The point's time.
    pub slot: Slot,
    /// The point's current number of completed or pending snapshots.
    pub snapshots: usize,
    /// The reasons for keeping the point. Empty if it is deleted.
    pub reasons: BTreeSet<KeepReason>,
}

/// The pruning plan for one etcd cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PrunePlan {
    /// The snapshots to delete, oldest point first.
    pub deletions: Vec<SnapshotDeletion>,
    /// The number of expired snapshots kept because of `MAX_PRUNE`, untrusted snapshots or unknown
    /// locks.
    pub backlog: usize,
    /// All points, newest first.
    pub points: Vec<PointRetention>,
    /// An explanation, if pruning cannot make progress.
    pub stuck_reason: Option<String>,
}

/// Plans pruning for one etcd cluster. `points` must be sorted newest first and include leftover
/// volumes' snapshots. `current_slot` is the current run's slot.
pub(crate) fn plan_prune(
    points: &[RecoveryPoint],
    current_slot: Slot,
    policy: &RetentionPolicy,
    max_prune: usize,
    protections: &PruneProtections<'_>,
) -> PrunePlan {
    let newest_complete = newest_valid(points);
    let mut kept = keep_reasons(points, current_slot, policy, protections);
    if protections.lacks_attached_quorum && protections.paused.is_none() {
        let (recent, earlier) = split_at_lag(points, current_slot);
        let mut kept_earlier = keep_reasons(earlier, current_slot, policy, protections);
        kept_earlier.retain(|_, reasons| !reasons.is_empty());
        let recent = recent.iter().map(|point| point.slot);
        let lagging = recent.chain(kept_earlier.into_keys());
        keep_if_expired(&mut kept, lagging, KeepReason::ClusterStopped);
    }
    let latest_failures = latest_failures(points);

    let mut plan = PrunePlan::default();
    let mut candidates = Vec::new();
    for point in points {
        let mut reasons = kept.remove(&point.slot).unwrap_or_default();
        let mut expired =
            expired_snapshots(point, points, &reasons, newest_complete, &latest_failures);
        if let Some(paused) = protections.paused
            && !expired.is_empty()
        {
            // An attacker could have caused this pause. Count the expired snapshots toward the
            // backlog, which has an alarm, so that the pause does not go unnoticed.
            if matches!(
                paused,
                KeepReason::DoubtfulSnapshots | KeepReason::LocksUnknown
            ) {
                plan.backlog += expired.len();
            }
            expired.clear();
            reasons.insert(paused);
        }
        if expired.is_empty() && reasons.is_empty() {
            reasons.insert(KeepReason::NotDeletable);
        }
        let good = point
            .snapshots
            .iter()
            .filter(|snapshot| snapshot.state.is_pending_or_completed());
        let point = PointRetention {
            slot: point.slot,
            snapshots: good.count(),
            reasons,
        };
        candidates.push(PruneCandidate { point, expired });
    }
    plan.delete_unconditional(&mut candidates, max_prune);
    plan.delete_oldest_first(&mut candidates, max_prune);
    plan.deletions.sort_by_key(|deletion| deletion.slot);
    plan.points = candidates
        .into_iter()
        .map(|candidate| candidate.point)
        .collect();
    plan
}

/// A recovery point and the snapshots that would be deleted from it without `MAX_PRUNE`.
struct PruneCandidate {
    point: PointRetention,
    expired: Vec<SnapshotDeletion>,
}

impl PrunePlan {
    /// Schedules the unconditional deletions. They come first, because the others would use up
    /// `MAX_PRUNE` in every run, without being executed while backups fail.
    fn delete_unconditional(&mut self, newest_first: &mut [PruneCandidate], max_prune: usize) {
        for PruneCandidate { expired, .. } in newest_first.iter_mut().rev() {
            let remaining = max_prune - self.deletions.len();
            let unconditional = expired.extract_if(.., |deletion| deletion.is_unconditional);
            self.deletions.extend(unconditional.take(remaining));
        }
    }

    /// Schedules deletions one whole point at a time, oldest first, up to `MAX_PRUNE`. Stops at the
    /// first point that does not fit, so that older points are always deleted first.
    fn delete_oldest_first(&mut self, newest_first: &mut [PruneCandidate], max_prune: usize) {
        for PruneCandidate { point, expired } in newest_first.iter_mut().rev() {
            if expired.is_empty() {
                continue;
            }
            let has_reached_limit = self.backlog > 0;
            if !has_reached_limit && self.deletions.len() + expired.len() <= max_prune {
                self.deletions.append(expired);
                continue;
            }
            if !has_reached_limit && self.deletions.is_empty() {
                self.stuck_reason = Some(format!(
                    "recovery point {} alone has {} snapshots to delete, more than \
                     MAX_PRUNE={max_prune}. Raise MAX_PRUNE",
                    point.slot,
                    expired.len()
                ));
            }
            self.backlog += expired.len();
            point.reasons.insert(KeepReason::MaxPrune);
        }
    }
}
