//! Runs the passes that give each recovery point its reasons to stay.

use std::collections::{BTreeMap, BTreeSet};

use jiff::SignedDuration;

use super::blank_volumes::{ListedVolumes, held_points};
use super::restorable::{RestorablePoints, complete_points};
use crate::model::ec2::ids::SnapshotId;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::lineage::LineageSources;
use crate::model::point::deletion::{ASSUME_DELETED_AFTER, accepted_at};
use crate::model::point::divergence::Divergences;
use crate::model::point::fresh::history_slots;
use crate::model::point::grouping::exclude_leftovers;
use crate::model::point::recovery_point::{MEMBER_REMOVAL_GRACE_PERIOD, PointState, RecoveryPoint};
use crate::model::point::retention::{
    KeepReason, REPLACEMENT_RETENTION, RetentionPolicy, apply_retention,
};
use crate::model::point::survivor::last_points_of_survivors;

/// A partial point is deleted once it is this much older than the latest valid point.
const PARTIAL_POINT_RETENTION: SignedDuration = SignedDuration::from_hours(24);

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
    /// Whether a scheduled run finds too few volumes attached for a quorum, so that pruning lags.
    pub lacks_attached_quorum: bool,
}

pub(super) fn newest_valid(newest_first: &[RecoveryPoint]) -> Option<Slot> {
    Some(newest_first.iter().find(|point| point.is_valid())?.slot)
}

/// Returns why each point is kept.
pub(super) fn keep_reasons(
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
pub(super) fn keep_if_expired(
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
