//! Decides which complete recovery points to keep, and why.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::backup::KeepReason;
use jiff::SignedDuration;

use super::policy::{COUNT_RULES, RetentionPolicy, is_rule};
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::slot::Slot;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::snapshot::ManagedSnapshot;

/// How long to keep the last recovery point from before a volume or etcd's data was replaced. That
/// point matters because the replacement may be empty: kops creates a blank volume for a member
/// that has no volume (`EBSVolume.Find`, kops-volumes).
pub(crate) const REPLACEMENT_RETENTION: SignedDuration = SignedDuration::from_hours(30 * 24);

const MANUAL_POINT_RETENTION: SignedDuration = SignedDuration::from_hours(24);

/// The retention decision for one complete recovery point. The point is deleted if there is no
/// reason to keep it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RetentionDecision {
    /// The recovery point's slot.
    pub slot: Slot,
    /// The reasons to keep the point.
    pub reasons: BTreeSet<KeepReason>,
}

/// Applies the retention policy to complete points, which must be sorted newest first.
///
/// If some points are corrupt or have a [defect](crate::model::point::recovery_point::PointDefect),
/// the policy runs in three passes:
/// - Over valid points only. Invalid points do not use up a rule's count, do not count as the
///   latest point, and are not used to measure a time window or to tell when a replacement
///   happened. Only this pass uses the `verify` results.
/// - Over all points, as if no problem had been found.
/// - Over the points without a defect, as if no point had been verified. Defects are visible
///   without verification.
///
/// A point is kept if any pass keeps it. A `verify` finding therefore never causes a point to be
/// deleted sooner, even if some points also have defects.
#[must_use]
pub fn apply_retention(
    complete: &[&RecoveryPoint],
    policy: &RetentionPolicy,
) -> Vec<RetentionDecision> {
    let mut candidates = run_all_passes(complete, policy);
    if complete.iter().any(|point| point.is_manual()) {
        keep_scheduled(&mut candidates, policy);
        keep_manual(&mut candidates, policy);
    }
    candidates
        .into_iter()
        .map(|candidate| RetentionDecision {
            slot: candidate.point.slot,
            reasons: candidate.reasons,
        })
        .collect()
}

/// Returns what the policy's rules, and the replacements of volumes, would keep if these were the
/// only points, whatever their state. They must be sorted newest first.
pub(crate) fn apply_rules(
    points: &[&RecoveryPoint],
    policy: &RetentionPolicy,
) -> Vec<(Slot, KeepReason)> {
    let mut scheduled = points.to_vec();
    scheduled.retain(|point| !point.is_manual());
    let mut kept = Vec::new();
    for points in [points, &scheduled] {
        for candidate in run_pass(points, policy, VerdictMode::Ignored) {
            let reasons = candidate.reasons.into_iter();
            kept.extend(reasons.map(|reason| (candidate.point.slot, reason)));
        }
    }
    kept.retain(|(_, reason)| *reason != KeepReason::NewestComplete);
    kept
}

/// Also keeps the points that the policy would keep if there were no manual backups. Otherwise a
/// manual backup taken after an incident would displace the last scheduled point from before the
/// incident.
fn keep_scheduled(candidates: &mut [RetentionCandidate<'_>], policy: &RetentionPolicy) {
    let mut scheduled: Vec<&RecoveryPoint> =
        candidates.iter().map(|candidate| candidate.point).collect();
    scheduled.retain(|point| !point.is_manual());
    let mut scheduled_only = run_all_passes(&scheduled, policy);
    for candidate in &mut scheduled_only {
        candidate
            .reasons
            .retain(|reason| is_rule(*reason) || *reason == KeepReason::WouldStayIfSound);
    }
    merge_reasons(candidates, scheduled_only);
}

/// Keeps recent manual backups. They often precede a risky change, and `keep-hourly` keeps only the
/// last point of each hour.
fn keep_manual(candidates: &mut [RetentionCandidate<'_>], policy: &RetentionPolicy) {
    let newest = candidates
        .iter()
        .find(|candidate| candidate.point.is_valid())
        .map(|newest| newest.point.slot);
    for RetentionCandidate { point, reasons, .. } in candidates {
        let is_recent =
            newest.is_none_or(|newest| newest.since(point.slot) < MANUAL_POINT_RETENTION);
        if policy.keeps_hourly() && point.is_manual() && is_recent {
            reasons.insert(KeepReason::ByHand);
        }
    }
}

/// A recovery point with the keep reasons collected so far.
struct RetentionCandidate<'a> {
    point: &'a RecoveryPoint,
    volumes: BTreeMap<&'a Member, &'a RecordedVolume>,
    reasons: BTreeSet<KeepReason>,
}

/// Whether a retention pass uses the `verify` results.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum VerdictMode {
    Used,
    Ignored,
}

impl<'a> RetentionCandidate<'a> {
    /// Creates a candidate with no keep reasons yet.
    fn new(point: &'a RecoveryPoint) -> Self {
        let volumes = point
            .selected_snapshots()
            .into_iter()
            .map(|(member, snapshot)| (member, &*snapshot.volume))
            .collect();
        Self {
            point,
            volumes,
            reasons: BTreeSet::new(),
        }
    }
}

/// Runs the three passes described in [`apply_retention`] and merges their reasons.
fn run_all_passes<'a>(
    complete: &[&'a RecoveryPoint],
    policy: &RetentionPolicy,
) -> Vec<RetentionCandidate<'a>> {
    let mut candidates = run_pass(complete, policy, VerdictMode::Ignored);
    let valid: Vec<&RecoveryPoint> = complete
        .iter()
        .copied()
        .filter(|point| point.is_valid())
        .collect();
    let has_verdicts = valid
        .iter()
        .flat_map(|point| &point.snapshots)
        .any(|snapshot| snapshot.verified.is_some());
    if valid.len() == complete.len() && !has_verdicts {
        // The other two passes would give the same result.
        return candidates;
    }
    let without_defects: Vec<&RecoveryPoint> = complete
        .iter()
        .copied()
        .filter(|point| point.defect().is_none())
        .collect();
    merge_reasons(
        &mut candidates,
        run_pass(&without_defects, policy, VerdictMode::Ignored),
    );
    merge_reasons(&mut candidates, run_pass(&valid, policy, VerdictMode::Used));
    for candidate in candidates
        .iter_mut()
        .filter(|candidate| !candidate.point.is_valid())
    {
        candidate.reasons = invalid_point_reasons(&candidate.reasons);
    }
    candidates
}

/// Adds the reasons from a pass over a subset of the points. Both lists must be sorted newest
/// first.
fn merge_reasons(candidates: &mut [RetentionCandidate<'_>], subset: Vec<RetentionCandidate<'_>>) {
    // Both lists have the same order, so each search resumes where the last one stopped.
    let mut remaining = candidates.iter_mut();
    for other in subset {
        if let Some(same) = remaining.find(|candidate| candidate.point.slot == other.point.slot) {
            same.reasons.extend(other.reasons);
        }
    }
}

/// Replaces all of an invalid point's keep reasons, except `Pinned`, with `WouldStayIfSound`. The
/// original reasons do not apply, because an invalid point neither counts toward a rule nor counts
/// as the latest point.
fn invalid_point_reasons(reasons: &BTreeSet<KeepReason>) -> BTreeSet<KeepReason> {
    reasons
        .iter()
        .map(|reason| match reason {
            KeepReason::Pinned => KeepReason::Pinned,
            _ => KeepReason::WouldStayIfSound,
        })
        .collect()
}

/// Runs one retention pass, treating valid and invalid points alike. The points must be complete
/// and sorted newest first.
fn run_pass<'a>(
    complete: &[&'a RecoveryPoint],
    policy: &RetentionPolicy,
    verdict_mode: VerdictMode,
) -> Vec<RetentionCandidate<'a>> {
    let mut candidates: Vec<RetentionCandidate<'a>> = complete
        .iter()
        .map(|point| RetentionCandidate::new(point))
        .collect();
    apply_counts(&mut candidates, policy);
    apply_within(&mut candidates, policy);
    if let Some(newest) = candidates.first_mut() {
        newest.reasons.insert(KeepReason::NewestComplete);
    }
    if verdict_mode == VerdictMode::Used {
        keep_newest_verified(&mut candidates);
    }
    for candidate in candidates
        .iter_mut()
        .filter(|candidate| candidate.point.is_pinned())
    {
        candidate.reasons.insert(KeepReason::Pinned);
    }
    keep_last_before_replacement(&mut candidates);
    // This must run last, because it depends on which points the other rules keep.
    keep_first_after_replacement(&mut candidates);
    candidates
}

fn keep_newest_verified(candidates: &mut [RetentionCandidate<'_>]) {
    if let Some(verified) = candidates
        .iter_mut()
        .find(|candidate| candidate.point.is_verified())
    {
        verified.reasons.insert(KeepReason::NewestVerified);
    }
    if let Some(newest) = candidates
        .iter_mut()
        .find(|candidate| candidate.point.has_verified_files())
        && !newest.point.is_verified()
    {
        newest.reasons.insert(KeepReason::WouldStayIfSound);
    }
}

/// Applies restic's count-based rules. Each rule keeps the latest point per calendar unit until its
/// count is used up. A rule that has some of its count left over also keeps the oldest point.
fn apply_counts(candidates: &mut [RetentionCandidate<'_>], policy: &RetentionPolicy) {
    let oldest = candidates.len().saturating_sub(1);
    for ((reason, unit), mut count) in COUNT_RULES.into_iter().zip(policy.counts) {
        let mut last_kept = None;
        for (index, candidate) in candidates.iter_mut().enumerate() {
            let bucket = unit.bucket(candidate.point.slot.time());
            let is_newest_of_unit = last_kept != Some(bucket);
            if count > 0 && (is_newest_of_unit || index == oldest) {
                candidate.reasons.insert(reason);
                last_kept = Some(bucket);
                count -= 1;
            }
        }
    }
}

/// Applies restic's `keep-within`, which keeps every point within the span before the latest one.
fn apply_within(candidates: &mut [RetentionCandidate<'_>], policy: &RetentionPolicy) {
    let Some(newest) = candidates.first().map(|candidate| candidate.point.slot) else {
        return;
    };
    if policy.within.is_zero() {
        return;
    }
    let cutoff = policy.within.cutoff(newest.time());
    for candidate in candidates
        .iter_mut()
        .filter(|candidate| candidate.point.slot.time() > cutoff)
    {
        candidate.reasons.insert(KeepReason::KeepWithin);
    }
}

/// For thirty days after a member's volume was replaced, keeps the last point of the old volume, and
/// the point whose data the new one continues.
fn keep_last_before_replacement(candidates: &mut [RetentionCandidate<'_>]) {
    let Some(newest) = candidates.first().map(|candidate| candidate.point.slot) else {
        return;
    };
    // Each member's previous volume, with the index of its point. The loop runs oldest first.
    let mut previous = BTreeMap::new();
    for index in (0..candidates.len()).rev() {
        let is_recent = newest.since(candidates[index].point.slot) < REPLACEMENT_RETENTION;
        for (member, volume) in candidates[index].volumes.clone() {
            let Some((old, before)) = previous.insert(member, (&volume.id, index)) else {
                continue;
            };
            if *old == volume.id || !is_recent {
                continue;
            }
            candidates[before]
                .reasons
                .insert(KeepReason::VolumeReplaced);
            // An old volume's last point is certain to exist only for thirty days.
            let slot = candidates[index].point.slot;
            let is_parent = |snapshot: &ManagedSnapshot| {
                let has_returned = snapshot.volume.id == volume.id
                    && slot.since(snapshot.slot) < REPLACEMENT_RETENTION;
                has_returned || volume.source.as_ref() == Some(&snapshot.id)
            };
            let mut earlier = candidates[before..].iter_mut();
            if let Some(parent) = earlier.find(|it| it.point.snapshots.iter().any(is_parent)) {
                parent.reasons.insert(KeepReason::VolumeReplaced);
            }
        }
    }
}

/// Keeps the first point of a member's new volume for as long as any point of the old one is kept.
///
/// That first point shows when the replacement happened. If it were pruned, the replacement would
/// look more recent after each run, and would never become 30 days old. Points are visited oldest
/// first and compared with the last kept point, because the next run will see only kept points.
fn keep_first_after_replacement(candidates: &mut [RetentionCandidate<'_>]) {
    let mut last_kept: BTreeMap<&Member, &VolumeId> = BTreeMap::new();
    for candidate in candidates.iter_mut().rev() {
        let volumes = || {
            candidate
                .volumes
                .iter()
                .map(|(member, it)| (*member, &it.id))
        };
        if volumes().any(|(member, new)| last_kept.get(member).is_some_and(|old| *old != new)) {
            candidate.reasons.insert(KeepReason::ReplacementVolume);
        }
        if !candidate.reasons.is_empty() {
            last_kept.extend(volumes());
        }
    }
}
