//! Finds the points that may be the last good point before a data loss. `verify` does not read
//! every point, so it may have skipped the last good one. The candidates are protected from pruning
//! until a periodic `verify` run has read them.

use std::collections::BTreeSet;

use jiff::SignedDuration;

use super::recovery_point::{PointState, RecoveryPoint};
use super::removal;
use crate::model::ec2::slot::Slot;

/// The longest interval between points that `verify` reads.
const MAX_VERIFY_INTERVAL: SignedDuration = SignedDuration::from_hours(24);

/// Returns the unverified points between a good point and one that shows damage. `points` must
/// be sorted newest first.
pub(crate) fn candidates(points: &[RecoveryPoint]) -> BTreeSet<Slot> {
    let mut candidates = find_damage_onsets(points).unverified_before;
    // Also keep the point that can show whether etcd removed members. Until that point is verified,
    // no point taken since the control plane shrank can be restored.
    candidates.extend(removal::point_to_verify(points).map(|point| point.slot));
    candidates
}

/// Returns the points that `verify` has read from the day before the last undamaged one.
pub(crate) fn inspected_before_damage(points: &[RecoveryPoint]) -> Vec<Slot> {
    let mut inspected = Vec::new();
    for fault in PointFault::ALL {
        if let Some(verified) = points.iter().position(|point| fault.is_ruled_out_in(point))
            && points[..verified].iter().any(|point| fault.affects(point))
        {
            inspected.extend(verified_in_day_before(points[verified].slot, points));
        }
    }
    inspected
}

/// Returns the points that `verify` has read from the day before the last good point. One of them
/// counted as the last good point until `verify` read later ones. It is kept as a fallback, because
/// whoever caused the loss may have written the data in the later points.
pub(crate) fn verified_in_day_before(last_good: Slot, points: &[RecoveryPoint]) -> Vec<Slot> {
    points
        .iter()
        .filter(|point| {
            point.slot < last_good && last_good.since(point.slot) <= MAX_VERIFY_INTERVAL
        })
        .filter(|point| point.is_valid() && !point.lacks_verdict())
        .map(|point| point.slot)
        .collect()
}

/// Returns the points whose verdicts show where damage began. They must be kept, or the next run
/// would see no reason to keep the points before them.
pub(crate) fn damage_evidence(points: &[RecoveryPoint]) -> BTreeSet<Slot> {
    find_damage_onsets(points).evidence
}

/// A fault that makes a complete point unrestorable. Each kind is traced separately, so that one
/// cannot hide the onset of the other.
#[derive(Clone, Copy)]
enum PointFault {
    DamagedFiles,
    MissingVoters,
}

impl PointFault {
    const ALL: [Self; 2] = [Self::DamagedFiles, Self::MissingVoters];

    fn affects(self, point: &RecoveryPoint) -> bool {
        let has_fault = match self {
            Self::DamagedFiles => {
                point.is_corrupt() || point.assess_startup().contradiction().is_some()
            }
            Self::MissingVoters => point.assess_startup().no_majority().is_some(),
        };
        has_fault && point.state() == PointState::Complete
    }

    fn is_ruled_out_in(self, point: &RecoveryPoint) -> bool {
        match self {
            Self::DamagedFiles => point.has_verified_files(),
            Self::MissingVoters => point.is_verified(),
        }
    }
}

/// The points around each onset of damage. An onset is the first unrestorable point taken from a
/// given set of volumes.
#[derive(Default)]
struct DamageOnsets {
    unverified_before: BTreeSet<Slot>,
    /// Each point at which damage began, and the last inspected point before it.
    evidence: BTreeSet<Slot>,
}

fn find_damage_onsets(points: &[RecoveryPoint]) -> DamageOnsets {
    let mut damage = DamageOnsets::default();
    for fault in PointFault::ALL {
        trace_fault(fault, points, &mut damage);
    }
    damage
}

/// Records each onset of `fault` after the latest point in which `verify` ruled that fault out.
/// Damage before that point no longer matters.
fn trace_fault(fault: PointFault, points: &[RecoveryPoint], damage: &mut DamageOnsets) {
    let verified = points
        .iter()
        .position(|point| fault.is_ruled_out_in(point))
        .unwrap_or(points.len());
    let mut last_read = None;
    let mut unverified = Vec::new();
    let mut last_damaged = None;
    // Sort by start time, since a delayed scheduled backup can follow a manual one with a later
    // slot.
    let mut chronological: Vec<&RecoveryPoint> = points[..verified].iter().collect();
    chronological.sort_by_key(|point| {
        point
            .snapshots
            .iter()
            .map(|snapshot| snapshot.started)
            .max()
    });
    for point in chronological {
        if fault.affects(point) {
            if last_damaged != Some(point.source_volumes()) {
                damage.unverified_before.extend(&unverified);
                damage.evidence.insert(point.slot);
                damage.evidence.extend(last_read);
            }
            last_damaged = Some(point.source_volumes());
            last_read = Some(point.slot);
            unverified.clear();
        } else if point.is_valid() && point.lacks_verdict() {
            unverified.push(point.slot);
        } else if point.is_valid() {
            last_damaged = None;
            last_read = Some(point.slot);
            unverified.clear();
        }
    }
}
