//! Judges which complete recovery points are kept, and why.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::backup::KeepReason;
use jiff::SignedDuration;

use super::policy::{COUNTED, Policy, is_rule};
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::replaced_data::{KEPT_FOR, PointFindings};

const BY_HAND_KEPT_FOR: SignedDuration = SignedDuration::from_hours(24);

/// The policy's judgement of one complete recovery point. The point is deleted if there is no
/// reason to keep it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RetentionJudgement {
    /// The point.
    pub slot: Slot,
    /// The reasons to keep it.
    pub reasons: BTreeSet<KeepReason>,
}

/// Judges complete points, which must be sorted newest first.
///
/// If some points were found corrupt or have a [flaw](crate::model::point::recovery_point::Flaw),
/// there are three judgements. The first one is over the sound points alone: the others take no
/// place from them, are not the newest point, and neither limit a window nor date a replacement.
/// Only this one uses what `verify` found. The second one is as if nobody had noticed anything. The
/// third one is over the points without a flaw, as if nobody had read a snapshot; a flaw shows
/// without reading. A point stays if any judgement keeps it. So no finding causes an earlier
/// deletion, even if there are flaws as well.
#[must_use]
pub fn judge(complete: &[&RecoveryPoint], policy: &Policy) -> Vec<RetentionJudgement> {
    let mut judged = judge_with_verdicts(complete, policy);
    if complete.iter().any(|point| point.is_by_hand()) {
        keep_scheduled(&mut judged, policy);
        keep_by_hand(&mut judged, policy);
    }
    judged
        .into_iter()
        .map(|judged| RetentionJudgement {
            slot: judged.point.slot,
            reasons: judged.reasons,
        })
        .collect()
}

/// Also keeps what the policy would keep of the scheduled points alone. Otherwise a point that
/// somebody takes after an accident would take the place of the one before it.
fn keep_scheduled(judged: &mut [Judged<'_>], policy: &Policy) {
    let mut scheduled: Vec<&RecoveryPoint> =
        judged.iter().map(|candidate| candidate.point).collect();
    scheduled.retain(|point| !point.is_by_hand());
    let mut alone = judge_with_verdicts(&scheduled, policy);
    for candidate in &mut alone {
        candidate
            .reasons
            .retain(|reason| is_rule(*reason) || *reason == KeepReason::WouldStayIfSound);
    }
    merge(judged, alone);
}

/// `keep-hourly` keeps only the last point of an hour. But a person takes one before a risky change.
fn keep_by_hand(judged: &mut [Judged<'_>], policy: &Policy) {
    let newest = judged
        .iter()
        .find(|candidate| candidate.point.counts())
        .map(|newest| newest.point.slot);
    for Judged { point, reasons, .. } in judged {
        let is_recent = newest.is_none_or(|newest| newest.since(point.slot) < BY_HAND_KEPT_FOR);
        if policy.keeps_hourly() && point.is_by_hand() && is_recent {
            reasons.insert(KeepReason::ByHand);
        }
    }
}

/// A point while it is judged.
struct Judged<'a> {
    point: &'a RecoveryPoint,
    volumes: BTreeMap<&'a Member, &'a VolumeId>,
    /// What `verify` found, as far as it counts.
    data: Option<PointFindings<'a>>,
    reasons: BTreeSet<KeepReason>,
}

/// What can be replaced by something blank, whose snapshots look as good as any other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Replaceable<'a> {
    /// A member's volume.
    Volume(&'a Member),
    /// The etcd cluster's data, see [`crate::model::point::replaced_data`].
    Data,
}

impl Replaceable<'_> {
    /// Why the last point before the replacement is kept.
    fn reason_before(self) -> KeepReason {
        match self {
            Self::Volume(_) => KeepReason::VolumeReplaced,
            Self::Data => KeepReason::DataReplaced,
        }
    }

    /// Why the first point after the replacement is kept.
    fn reason_after(self) -> KeepReason {
        match self {
            Self::Volume(_) => KeepReason::ReplacementVolume,
            Self::Data => KeepReason::ReplacementData,
        }
    }
}

/// Whether a judgement uses what `verify` found in the points.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Findings {
    Used,
    Ignored,
}

impl<'a> Judged<'a> {
    /// A point that has no reason to be kept yet.
    fn new(point: &'a RecoveryPoint, findings: Findings) -> Self {
        let volumes = point
            .chosen()
            .into_iter()
            .map(|(member, snapshot)| (member, &snapshot.volume.id))
            .collect();
        let data = match findings {
            Findings::Used => PointFindings::of(point),
            Findings::Ignored => None,
        };
        Self {
            point,
            volumes,
            data,
            reasons: BTreeSet::new(),
        }
    }

    /// What the point has of the things that can be replaced, as far as it is known.
    fn replaceables(&self) -> Vec<Replaceable<'a>> {
        let mut replaceables = Vec::with_capacity(self.volumes.len() + 1);
        for member in self.volumes.keys() {
            replaceables.push(Replaceable::Volume(member));
        }
        if self.data.is_some() {
            replaceables.push(Replaceable::Data);
        }
        replaceables
    }

    /// Whether `what` was replaced since `before`. Both points have it.
    fn replaced(&self, what: Replaceable<'_>, before: &Self) -> bool {
        match what {
            Replaceable::Volume(member) => self.volumes.get(member) != before.volumes.get(member),
            Replaceable::Data => match (&self.data, &before.data) {
                (Some(new), Some(old)) => new.replaced(old),
                _ => false,
            },
        }
    }
}

/// Makes the three judgements that [`judge`] describes, and joins their reasons.
fn judge_with_verdicts<'a>(complete: &[&'a RecoveryPoint], policy: &Policy) -> Vec<Judged<'a>> {
    let mut judged = judge_alike(complete, policy, Findings::Ignored);
    let sound: Vec<&RecoveryPoint> = complete
        .iter()
        .copied()
        .filter(|point| point.counts())
        .collect();
    let is_any_read = sound
        .iter()
        .flat_map(|point| &point.snapshots)
        .any(|snapshot| snapshot.verified.is_some());
    if sound.len() == complete.len() && !is_any_read {
        // The other two judgements would be the same.
        return judged;
    }
    let flawless: Vec<&RecoveryPoint> = complete
        .iter()
        .copied()
        .filter(|point| point.flaw().is_none())
        .collect();
    merge(
        &mut judged,
        judge_alike(&flawless, policy, Findings::Ignored),
    );
    merge(&mut judged, judge_alike(&sound, policy, Findings::Used));
    for candidate in judged
        .iter_mut()
        .filter(|candidate| !candidate.point.counts())
    {
        candidate.reasons = as_flawed(&candidate.reasons);
    }
    judged
}

/// Adds the reasons of a judgement that covers only some of the points. Both lists are sorted
/// newest first.
fn merge(judged: &mut [Judged<'_>], subset: Vec<Judged<'_>>) {
    // Both have the same order, so each search goes on where the last one ended.
    let mut remaining = judged.iter_mut();
    for other in subset {
        if let Some(same) = remaining.find(|candidate| candidate.point.slot == other.point.slot) {
            same.reasons.extend(other.reasons);
        }
    }
}

/// The reasons of a point that does not count. They become one reason, except for a pin, because
/// the point takes no place in the policy and is not the newest.
fn as_flawed(reasons: &BTreeSet<KeepReason>) -> BTreeSet<KeepReason> {
    reasons
        .iter()
        .map(|reason| match reason {
            KeepReason::Pinned => KeepReason::Pinned,
            _ => KeepReason::WouldStayIfSound,
        })
        .collect()
}

/// Judges complete points by the same rules, whether they are sound or not. They must be sorted
/// newest first.
fn judge_alike<'a>(
    complete: &[&'a RecoveryPoint],
    policy: &Policy,
    findings: Findings,
) -> Vec<Judged<'a>> {
    let mut judged: Vec<Judged<'a>> = complete
        .iter()
        .map(|point| Judged::new(point, findings))
        .collect();
    apply_counts(&mut judged, policy);
    apply_within(&mut judged, policy);
    if let Some(newest) = judged.first_mut() {
        newest.reasons.insert(KeepReason::NewestComplete);
    }
    if findings == Findings::Used {
        keep_newest_verified(&mut judged);
    }
    for candidate in judged
        .iter_mut()
        .filter(|candidate| candidate.point.is_pinned())
    {
        candidate.reasons.insert(KeepReason::Pinned);
    }
    keep_last_of_replaced(&mut judged);
    // This comes last, because it looks at which points the other rules keep.
    keep_first_of_replacement(&mut judged);
    judged
}

fn keep_newest_verified(judged: &mut [Judged<'_>]) {
    if let Some(verified) = judged.iter_mut().find(|one| one.point.is_verified()) {
        verified.reasons.insert(KeepReason::NewestVerified);
    }
    if let Some(newest) = judged.iter_mut().find(|one| one.point.has_verified_files())
        && !newest.point.is_verified()
    {
        newest.reasons.insert(KeepReason::WouldStayIfSound);
    }
}

/// restic's counted rules: they keep the newest point of each unit until the count is used up. If
/// it is never used up, they also keep the oldest point.
fn apply_counts(judged: &mut [Judged<'_>], policy: &Policy) {
    let oldest = judged.len().saturating_sub(1);
    for ((reason, unit), mut count) in COUNTED.into_iter().zip(policy.counts) {
        let mut last_kept = None;
        for (index, candidate) in judged.iter_mut().enumerate() {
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

/// restic's `keep-within`: keeps every point within the span before the newest one.
fn apply_within(judged: &mut [Judged<'_>], policy: &Policy) {
    let Some(newest) = judged.first().map(|candidate| candidate.point.slot) else {
        return;
    };
    if policy.within.is_zero() {
        return;
    }
    let cutoff = policy.within.before(newest.time());
    for candidate in judged
        .iter_mut()
        .filter(|candidate| candidate.point.slot.time() > cutoff)
    {
        candidate.reasons.insert(KeepReason::KeepWithin);
    }
}

/// Keeps the last point before a replacement for thirty days.
fn keep_last_of_replaced(judged: &mut [Judged<'_>]) {
    let Some(newest) = judged.first().map(|candidate| candidate.point.slot) else {
        return;
    };
    // The index of the previous point that has each thing. The loop begins with the oldest point.
    let mut previous = BTreeMap::new();
    for index in (0..judged.len()).rev() {
        for what in judged[index].replaceables() {
            let Some(before) = previous.insert(what, index) else {
                continue;
            };
            let is_recent = newest.since(judged[index].point.slot) < KEPT_FOR;
            if is_recent && judged[index].replaced(what, &judged[before]) {
                judged[before].reasons.insert(what.reason_before());
            }
        }
    }
}

/// Keeps the first point after a replacement, while any point of what was replaced is kept. That
/// first point dates the replacement. Without it, the policy would thin out the later points, the
/// replacement would look younger and younger, and it would never become thirty days old. The
/// points are judged oldest first, and each is compared with the last one that stays, because the
/// next run will see no other.
fn keep_first_of_replacement(judged: &mut [Judged<'_>]) {
    let mut last_kept: BTreeMap<Replaceable<'_>, usize> = BTreeMap::new();
    for index in (0..judged.len()).rev() {
        let replaceables = judged[index].replaceables();
        for &what in &replaceables {
            if let Some(&before) = last_kept.get(&what)
                && judged[index].replaced(what, &judged[before])
            {
                judged[index].reasons.insert(what.reason_after());
            }
        }
        let is_kept = !judged[index].reasons.is_empty();
        if is_kept {
            for what in replaceables {
                last_kept.insert(what, index);
            }
        }
    }
}
