//! Decides what is deleted, and why the rest is kept.

use std::collections::BTreeSet;
use std::fmt;

use jiff::SignedDuration;

use crate::model::ec2::ids::{Member, SnapshotId};
use crate::model::ec2::slot::Slot;
use crate::model::point::recovery_point::{PointState, RecoveryPoint, SHRUNK_FOR};
use crate::model::point::retention::{KeepReason, judge};
use crate::model::settings::BackupSettings;
use crate::model::snapshot::{OurSnapshot, SnapshotState};

/// A partial point is deleted when it is this much older than the newest point that counts.
const PARTIAL_GOES_AFTER: SignedDuration = SignedDuration::from_hours(24);

/// Why a snapshot is deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PruneReason {
    /// No rule keeps its complete point.
    NoRuleKeepsIt,
    /// Its point has a better snapshot of the same member.
    Surplus,
    /// It failed, and there is a newer point that counts.
    Failed,
    /// Its point never became complete.
    Partial,
}

impl fmt::Display for PruneReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoRuleKeepsIt => "no rule keeps it",
            Self::Surplus => "surplus: its recovery point has a set of snapshots with less skew",
            Self::Failed => "the snapshot failed, and a newer recovery point is complete",
            Self::Partial => {
                "its recovery point never became complete, and is a day older than a complete one"
            }
        })
    }
}

/// One snapshot to delete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Deletion {
    /// The snapshot.
    pub snapshot: SnapshotId,
    /// Its recovery point.
    pub slot: Slot,
    /// Its member.
    pub member: Member,
    /// Why it is deleted.
    pub reason: PruneReason,
}

/// One recovery point, and why its remaining snapshots are kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedPoint {
    /// The point's time.
    pub slot: Slot,
    /// How many good snapshots it has now.
    pub snapshots: usize,
    /// Why it is kept. Empty if it is deleted.
    pub reasons: BTreeSet<KeepReason>,
}

/// The pruning of one etcd cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PrunePlan {
    /// The snapshots to delete, oldest point first.
    pub deletions: Vec<Deletion>,
    /// How many due snapshots stay because of `MAX_PRUNE`, doubtful snapshots or unknown locks.
    pub backlog: usize,
    /// All points, newest first.
    pub points: Vec<PlannedPoint>,
    /// Why due snapshots cannot be deleted, if there is a reason.
    pub stuck: Option<String>,
}

/// What prevents deletions.
#[derive(Debug, Default)]
pub(super) struct Protections<'a> {
    /// The reason to delete nothing at all.
    pub(super) paused: Option<KeepReason>,
    /// The snapshots from which an unfinished restore has made volumes. Nothing of their points is
    /// deleted.
    pub(super) restored_from: BTreeSet<&'a SnapshotId>,
    /// The points that a recovery has used.
    pub(super) recovered: BTreeSet<Slot>,
    /// Locked snapshots. Nothing of their points is deleted.
    pub(super) locked: BTreeSet<&'a SnapshotId>,
}

/// Plans the pruning of one etcd cluster's points, sorted newest first. `this_run` is the slot that
/// the run works on.
pub(super) fn plan_prune(
    points: &[RecoveryPoint],
    this_run: Slot,
    settings: &BackupSettings,
    protections: &Protections<'_>,
) -> PrunePlan {
    let complete: Vec<&RecoveryPoint> = points
        .iter()
        .filter(|point| point.state() == PointState::Complete)
        .collect();
    let newest_complete = complete
        .iter()
        .find(|point| point.counts())
        .map(|point| point.slot);
    let judgements = judge(&complete, &settings.policy);
    let mut plan = PrunePlan::default();
    let mut planned: Vec<(PlannedPoint, Vec<Deletion>)> = Vec::new();
    for point in points {
        let mut reasons = judgements
            .iter()
            .find(|judgement| judgement.slot == point.slot)
            .map_or_else(
                || why_incomplete_stays(point, newest_complete),
                |judgement| judgement.reasons.clone(),
            );
        if point.is_pinned() {
            reasons.insert(KeepReason::Pinned);
        }
        if point.slot == this_run {
            reasons.insert(KeepReason::ThisRun);
        }
        if is_acceptance(point, points) {
            reasons.insert(KeepReason::AcceptsMembers);
        }
        if point
            .snapshots
            .iter()
            .any(|snapshot| protections.restored_from.contains(&snapshot.id))
        {
            reasons.insert(KeepReason::RestoreUnderWay);
        }
        if protections.recovered.contains(&point.slot) {
            reasons.insert(KeepReason::Recovery);
        }
        if point
            .snapshots
            .iter()
            .any(|snapshot| protections.locked.contains(&snapshot.id))
        {
            reasons.insert(KeepReason::Locked);
        }
        let mut deletions = deletions(point, &reasons, newest_complete);
        if let Some(paused) = protections.paused
            && !deletions.is_empty()
        {
            // Somebody may have caused this pause. It must not stay unnoticed, and the backlog has
            // an alarm.
            if matches!(
                paused,
                KeepReason::DoubtfulSnapshots | KeepReason::LocksUnknown
            ) {
                plan.backlog += deletions.len();
            }
            deletions.clear();
            reasons.insert(paused);
        }
        if deletions.is_empty() && reasons.is_empty() {
            reasons.insert(KeepReason::NotDeletable);
        }
        let snapshots = point
            .snapshots
            .iter()
            .filter(|snapshot| snapshot.state.is_good())
            .count();
        planned.push((
            PlannedPoint {
                slot: point.slot,
                snapshots,
                reasons,
            },
            deletions,
        ));
    }
    cap(&mut plan, &mut planned, settings.max_prune);
    plan.points = planned.into_iter().map(|(point, _)| point).collect();
    plan
}

/// Whether this point proves that the etcd cluster became smaller on purpose. Without it, later
/// points would count as [shrunk](RecoveryPoint::shrunk) for seven days.
fn is_acceptance(point: &RecoveryPoint, points: &[RecoveryPoint]) -> bool {
    let members = point.expected().len();
    let is_before =
        |one: &RecoveryPoint| one.slot < point.slot && point.slot.since(one.slot) < SHRUNK_FOR;
    point
        .snapshots
        .iter()
        .any(|snapshot| snapshot.accepts_members)
        && point.state() == PointState::Complete
        && points
            .iter()
            .any(|one| is_before(one) && one.expected().len() > members)
}

fn why_incomplete_stays(
    point: &RecoveryPoint,
    newest_complete: Option<Slot>,
) -> BTreeSet<KeepReason> {
    let reason = match newest_complete {
        _ if point.state() == PointState::Pending => Some(KeepReason::Pending),
        None => Some(KeepReason::NoCompletePoint),
        Some(newest) if newest.since(point.slot) < PARTIAL_GOES_AFTER => {
            Some(KeepReason::RecentPartial)
        }
        Some(_) => None,
    };
    reason.into_iter().collect()
}

/// The snapshots of one point to delete, never pending ones.
fn deletions(
    point: &RecoveryPoint,
    reasons: &BTreeSet<KeepReason>,
    newest_complete: Option<Slot>,
) -> Vec<Deletion> {
    const WHOLE: [KeepReason; 6] = [
        KeepReason::Pinned,
        KeepReason::Locked,
        KeepReason::ThisRun,
        KeepReason::RestoreUnderWay,
        KeepReason::Recovery,
        KeepReason::AcceptsMembers,
    ];
    if WHOLE.iter().any(|reason| reasons.contains(reason)) {
        return Vec::new();
    }
    let complete = point.state() == PointState::Complete;
    let chosen: BTreeSet<&SnapshotId> = point
        .chosen()
        .values()
        .map(|snapshot| &snapshot.id)
        .collect();
    // A pending snapshot may still become part of a closer set. If the set is corrupt, or of
    // several volumes, the surplus snapshots may be the sound ones.
    let settled = point.counts()
        && point
            .snapshots
            .iter()
            .all(|snapshot| snapshot.state != SnapshotState::Pending);
    let is_surplus = |snapshot: &OurSnapshot| settled && !chosen.contains(&snapshot.id);
    // Perhaps only the failed snapshots' tags list certain members. Without them, the point could
    // look complete.
    let mut not_failed = point.clone();
    not_failed
        .snapshots
        .retain(|snapshot| snapshot.state != SnapshotState::Error);
    let failed_tell = !not_failed.snapshots.is_empty() && not_failed.state() != point.state();
    let why = |snapshot: &OurSnapshot| match snapshot.state {
        SnapshotState::Pending | SnapshotState::Other => None,
        SnapshotState::Error if !reasons.is_empty() && failed_tell => None,
        SnapshotState::Error => newest_complete
            .filter(|newest| *newest > point.slot)
            .map(|_| PruneReason::Failed),
        SnapshotState::Completed if !reasons.is_empty() => {
            is_surplus(snapshot).then_some(PruneReason::Surplus)
        }
        SnapshotState::Completed if complete => Some(PruneReason::NoRuleKeepsIt),
        SnapshotState::Completed => Some(PruneReason::Partial),
    };
    let deletion = |snapshot: &OurSnapshot| {
        Some(Deletion {
            snapshot: snapshot.id.clone(),
            slot: point.slot,
            member: snapshot.lineage.member.clone(),
            reason: why(snapshot)?,
        })
    };
    point.snapshots.iter().filter_map(deletion).collect()
}

/// Takes whole points, oldest first, up to `MAX_PRUNE`. It stops at the first one that does not
/// fit, so that older points are always deleted first.
fn cap(plan: &mut PrunePlan, points: &mut [(PlannedPoint, Vec<Deletion>)], max_prune: usize) {
    for (planned, deletions) in points.iter_mut().rev() {
        if deletions.is_empty() {
            continue;
        }
        if plan.backlog == 0 && plan.deletions.len() + deletions.len() <= max_prune {
            plan.deletions.append(deletions);
            continue;
        }
        if plan.deletions.is_empty() && plan.backlog == 0 {
            plan.stuck = Some(format!(
                "the recovery point of {} alone has {} snapshots to delete, more than \
                 MAX_PRUNE={max_prune}. Raise MAX_PRUNE",
                planned.slot,
                deletions.len()
            ));
        }
        plan.backlog += deletions.len();
        planned.reasons.insert(KeepReason::MaxPrune);
    }
}
