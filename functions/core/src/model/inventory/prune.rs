//! Plans which snapshots to prune, and records why the rest are kept.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use etcd_backup_contract::backup::PrunedReport;
use jiff::SignedDuration;

use super::blank_volumes::{ListedVolumes, held_points};
use super::restorable::{RestorablePoints, complete_points};
use super::stopped::split_at_lag;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::ids::{Member, SnapshotId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::lineage::LineageSources;
use crate::model::point::deletion::{ASSUME_DELETED_AFTER, accepted_at};
use crate::model::point::divergence::Divergences;
use crate::model::point::fresh::history_slots;
use crate::model::point::grouping::exclude_leftovers;
use crate::model::point::recovery_point::{MEMBER_REMOVAL_GRACE_PERIOD, PointState, RecoveryPoint};
use crate::model::point::retention::RetentionPolicy;
use crate::model::point::retention::{KeepReason, REPLACEMENT_RETENTION, apply_retention};
use crate::model::point::survivor::last_points_of_survivors;
use crate::model::snapshot::{ManagedSnapshot, SnapshotState};

/// A partial point is deleted once it is this much older than the latest valid point.
const PARTIAL_POINT_RETENTION: SignedDuration = SignedDuration::from_hours(24);

/// Why a snapshot is deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PruneReason {
    /// The snapshot's point is complete, but no retention rule keeps it.
    Expired,
    /// The recovery point has a better snapshot of the same member.
    Surplus,
    /// The snapshot failed, and a newer valid point or a later failure of its volume exists.
    Failed,
    /// The snapshot's recovery point never completed.
    Partial,
}

impl fmt::Display for PruneReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Expired => "no rule keeps it",
            Self::Surplus => {
                "surplus: its recovery point has another set of snapshots, which were taken \
                 closer together"
            }
            Self::Failed => "the snapshot failed, and a newer one exists",
            Self::Partial => {
                "its recovery point never became complete, and is a day older than a complete one"
            }
        })
    }
}

/// One snapshot to delete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SnapshotDeletion {
    /// The ID of the snapshot to delete.
    pub snapshot: SnapshotId,
    /// The slot of the snapshot's recovery point.
    pub slot: Slot,
    /// The member that the snapshot belongs to.
    pub member: Member,
    /// The reason for the deletion.
    pub reason: PruneReason,
    /// Whether the snapshot can be deleted whatever happens to this run's snapshots and to the rest
    /// of its point. Failed snapshots hold no data, but count toward EC2's limit of five unfinished
    /// snapshots per volume, so they could otherwise prevent every later backup.
    pub is_unconditional: bool,
}

impl SnapshotDeletion {
    /// Returns the deletion's entry in a response.
    pub(crate) fn report(&self, etcd_cluster: &EtcdClusterId) -> PrunedReport {
        PrunedReport {
            snapshot: self.snapshot.to_string(),
            recovery_point: self.slot.time(),
            cluster: etcd_cluster.cluster.to_string(),
            etcd_cluster: etcd_cluster.name.to_string(),
            member: self.member.to_string(),
            reason: self.reason.to_string(),
        }
    }
}

/// The outcome of one deletion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeletionOutcome {
    /// The snapshot is gone.
    Deleted,
    /// The deletion failed, for the given reason.
    Refused(String),
    /// The deletion was skipped because a member failed, the deadline was near, or this is a dry
    /// run.
    Skipped,
}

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

/// Conditions that protect snapshots from pruning.
#[derive(Default)]
pub(crate) struct PruneProtections<'a> {
    /// The reason why all pruning is paused, if it is.
    pub paused: Option<KeepReason>,
    /// The source snapshots of unfinished restores. Their points are kept in full.
    pub restored_from: BTreeSet<&'a SnapshotId>,
    /// The points that a recovery has used.
    pub recovered: BTreeSet<Slot>,
    /// The points that show whether a member has diverged.
    pub evidence: BTreeSet<Slot>,
    pub divergences: Divergences<'a>,
    /// What shows where the members' current data came from.
    pub lineage: LineageSources<'a>,
    /// Further points that the caller needs, with the reason.
    pub needed: BTreeMap<Slot, KeepReason>,
    /// The newest point with a usable quorum, if partial points expire behind it as they do behind
    /// a complete one. A region's own do not, because its alarms report the missing member.
    pub newest_quorum: Option<Slot>,
    /// Locked snapshots. Their points are kept in full.
    pub locked: BTreeSet<&'a SnapshotId>,
    /// The volumes that restores have retired from this etcd cluster.
    pub retired: Vec<&'a Volume>,
    /// Whether pruning lags, because the cluster may have been stopped for a restore.
    pub is_stopped: bool,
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
    if protections.is_stopped && protections.paused.is_none() {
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

fn newest_valid(newest_first: &[RecoveryPoint]) -> Option<Slot> {
    Some(newest_first.iter().find(|point| point.is_valid())?.slot)
}

/// Returns why each point is kept.
fn keep_reasons(
    points: &[RecoveryPoint],
    current_slot: Slot,
    policy: &RetentionPolicy,
    protections: &PruneProtections<'_>,
) -> BTreeMap<Slot, BTreeSet<KeepReason>> {
    let newest_complete = newest_valid(points);
    let decisions = apply_retention(&complete_points(points), policy).into_iter();
    let mut kept: BTreeMap<_, _> = decisions.map(|it| (it.slot, it.reasons)).collect();
    let for_history = history_slots(points);
    let newest_usable = newest_complete.max(protections.newest_quorum);
    for point in points {
        let reasons = kept
            .entry(point.slot)
            .or_insert_with(|| BTreeSet::from_iter(incomplete_keep_reason(point, newest_usable)));
        if records_recent_deletion(point, newest_complete) {
            reasons.insert(KeepReason::AcceptsDeletion);
        }
        if point.slot == current_slot {
            reasons.insert(KeepReason::ThisRun);
        }
        if for_history.contains(&point.slot) {
            reasons.insert(KeepReason::History);
        }
        if confirms_member_removal(point, points) {
            reasons.insert(KeepReason::AcceptsMembers);
        }
        protections.add_reasons(point, reasons);
    }

    let corrected = exclude_leftovers(points);
    if let Some(corrected) = &corrected {
        for decision in apply_retention(&complete_points(corrected), policy) {
            kept.entry(decision.slot)
                .or_default()
                .extend(decision.reasons);
        }
    }
    let restorable = RestorablePoints {
        points: corrected.as_deref().unwrap_or(points),
        sources: protections.lineage,
        divergences: &protections.divergences,
        now: current_slot.time(),
    };
    restorable.add_keep_reasons(policy, &mut kept);
    // These come last, so that no other rule relies on a point that is only held for a while.
    let survivors = last_points_of_survivors(restorable.points, newest_usable);
    keep_if_expired(&mut kept, survivors, KeepReason::VolumeReplaced);
    let volumes = ListedVolumes {
        live: protections.lineage.members,
        retired: &protections.retired,
    };
    let held = held_points(restorable.points, &volumes, current_slot, newest_usable);
    keep_if_expired(&mut kept, held, KeepReason::BeforeBlankVolumes);
    kept
}

/// Gives this reason to those of the points that have no other.
fn keep_if_expired(
    kept: &mut BTreeMap<Slot, BTreeSet<KeepReason>>,
    slots: impl IntoIterator<Item = Slot>,
    reason: KeepReason,
) {
    for slot in slots {
        let reasons = kept.entry(slot).or_default();
        if reasons.is_empty() {
            reasons.insert(reason);
        }
    }
}

/// Returns whether the point records an operator's confirmation that the cluster was deleted
/// intentionally, and is still recent. If such a point were pruned, a new cluster of the same name
/// would be reported as having had its data replaced.
fn records_recent_deletion(point: &RecoveryPoint, newest_complete: Option<Slot>) -> bool {
    let is_recent = newest_complete.is_none_or(|newest| {
        newest.since(point.slot) < ASSUME_DELETED_AFTER + REPLACEMENT_RETENTION
    });
    is_recent && accepted_at(point).is_some()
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
            let has_stopped = self.backlog > 0;
            if !has_stopped && self.deletions.len() + expired.len() <= max_prune {
                self.deletions.append(expired);
                continue;
            }
            if !has_stopped && self.deletions.is_empty() {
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

impl PruneProtections<'_> {
    /// Adds the reasons that protect this point regardless of the retention policy.
    fn add_reasons(&self, point: &RecoveryPoint, reasons: &mut BTreeSet<KeepReason>) {
        if point.is_pinned() {
            reasons.insert(KeepReason::Pinned);
        }
        reasons.extend(self.needed.get(&point.slot));
        if self.evidence.contains(&point.slot) {
            reasons.insert(KeepReason::ShowsDamage);
        }
        if self.recovered.contains(&point.slot) {
            reasons.insert(KeepReason::Recovery);
        }
        for snapshot in &point.snapshots {
            if self.restored_from.contains(&snapshot.id) {
                reasons.insert(KeepReason::RestoreUnderWay);
            }
            if self.locked.contains(&snapshot.id) {
                reasons.insert(KeepReason::Locked);
            }
        }
    }
}

/// Returns whether this point proves that members were removed intentionally. If such a point were
/// pruned, later points would count as [shrunk](RecoveryPoint::shrunk) for seven days.
fn confirms_member_removal(point: &RecoveryPoint, points: &[RecoveryPoint]) -> bool {
    let accepts = point
        .snapshots
        .iter()
        .any(|snapshot| snapshot.accepts_members);
    if !accepts || point.state() != PointState::Complete {
        return false;
    }
    let members = point.expected_members().len();
    points
        .iter()
        .filter(|other| {
            other.slot < point.slot && point.slot.since(other.slot) < MEMBER_REMOVAL_GRACE_PERIOD
        })
        .any(|earlier| earlier.expected_members().len() > members)
}

fn incomplete_keep_reason(
    point: &RecoveryPoint,
    newest_complete: Option<Slot>,
) -> Option<KeepReason> {
    if point.state() == PointState::Pending {
        return Some(KeepReason::Pending);
    }
    match newest_complete {
        None => Some(KeepReason::NoCompletePoint),
        Some(newest) if newest.since(point.slot) < PARTIAL_POINT_RETENTION => {
            Some(KeepReason::RecentPartial)
        }
        Some(_) => None,
    }
}

/// The reasons that keep all of a point's snapshots, including surplus and failed ones.
const KEEP_ALL_REASONS: [KeepReason; 6] = [
    KeepReason::Pinned,
    KeepReason::Locked,
    KeepReason::ThisRun,
    KeepReason::RestoreUnderWay,
    KeepReason::Recovery,
    KeepReason::AcceptsMembers,
];

/// Returns each volume's latest failed snapshot, which shows the operator why its backups fail.
fn latest_failures(points: &[RecoveryPoint]) -> BTreeSet<&SnapshotId> {
    let mut failed: Vec<&ManagedSnapshot> = points
        .iter()
        .flat_map(|point| &point.snapshots)
        .filter(|snapshot| snapshot.state == SnapshotState::Error)
        .collect();
    failed.sort_by_key(|snapshot| (snapshot.started, &snapshot.id));
    let mut latest: BTreeMap<&VolumeId, &SnapshotId> = BTreeMap::new();
    for snapshot in failed {
        latest.insert(&snapshot.volume.id, &snapshot.id);
    }
    latest.into_values().collect()
}

/// Returns the point's snapshots to delete, given its keep `reasons`. Pending snapshots are never
/// deleted.
fn expired_snapshots(
    point: &RecoveryPoint,
    points: &[RecoveryPoint],
    reasons: &BTreeSet<KeepReason>,
    newest_complete: Option<Slot>,
    latest_failures: &BTreeSet<&SnapshotId>,
) -> Vec<SnapshotDeletion> {
    if KEEP_ALL_REASONS
        .iter()
        .any(|reason| reasons.contains(reason))
    {
        return Vec::new();
    }
    let is_kept = !reasons.is_empty();
    let is_complete = point.state() == PointState::Complete;
    let is_superseded = newest_complete.is_some_and(|newest| newest > point.slot);
    let depends_on_failed = state_depends_on_failed_snapshots(point, points);
    let keeps_failed = is_kept && depends_on_failed;
    let can_prune_surplus = can_prune_surplus(point);
    let selected: BTreeSet<&SnapshotId> = point
        .selected_snapshots()
        .values()
        .map(|snapshot| &snapshot.id)
        .collect();

    let mut expired = Vec::new();
    for snapshot in &point.snapshots {
        let is_surplus = can_prune_surplus && !selected.contains(&snapshot.id);
        let is_outdated = is_superseded || !latest_failures.contains(&snapshot.id);
        let reason = match snapshot.state {
            SnapshotState::Error if is_outdated && !keeps_failed => PruneReason::Failed,
            SnapshotState::Completed if is_kept && is_surplus => PruneReason::Surplus,
            SnapshotState::Completed if is_kept => continue,
            SnapshotState::Completed if is_complete => PruneReason::Expired,
            SnapshotState::Completed => PruneReason::Partial,
            SnapshotState::Error | SnapshotState::Pending | SnapshotState::Other => continue,
        };
        expired.push(SnapshotDeletion {
            snapshot: snapshot.id.clone(),
            slot: point.slot,
            member: snapshot.member_ref.member.clone(),
            reason,
            is_unconditional: reason == PruneReason::Failed && !depends_on_failed,
        });
    }
    expired
}

/// Returns whether the point's surplus snapshots, which a restore would not select, can be deleted.
/// They must stay while a snapshot is pending, because once it completes, a different selection may
/// have less skew. They must also stay if a selected snapshot is corrupt or a member has several
/// volumes, because the surplus snapshots may then be the good ones.
fn can_prune_surplus(point: &RecoveryPoint) -> bool {
    point.is_valid()
        && point
            .snapshots
            .iter()
            .all(|snapshot| snapshot.state != SnapshotState::Pending)
}

/// Returns whether deleting the failed snapshots would make the point look better than it is. If some
/// members are listed only in the failed snapshots' tags, it would look complete, unless a recent
/// point shows that it has [shrunk](RecoveryPoint::shrunk).
fn state_depends_on_failed_snapshots(point: &RecoveryPoint, points: &[RecoveryPoint]) -> bool {
    let mut without_failed = point.clone();
    without_failed
        .snapshots
        .retain(|snapshot| snapshot.state != SnapshotState::Error);
    if without_failed.snapshots.is_empty() || without_failed.state() == point.state() {
        return false;
    }
    let mut earlier = points.iter().filter(|earlier| earlier.slot < point.slot);
    let last_whole = earlier
        .find(|earlier| earlier.state() == PointState::Complete && earlier.defect().is_none());
    let would_have_shrunk = last_whole.is_some_and(|whole| {
        whole.expected_members().len() > without_failed.expected_members().len()
            && point.slot.since(whole.slot) < MEMBER_REMOVAL_GRACE_PERIOD
    });
    !would_have_shrunk
        || point
            .snapshots
            .iter()
            .any(|snapshot| snapshot.accepts_members)
}
