//! Judges which complete recovery points are kept, and why.

use std::collections::{BTreeMap, BTreeSet};

use super::policy::{COUNTED, Policy};
use crate::contract::backup::KeepReason;
use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::replaced_data::{Contents, KEPT_FOR};

/// The policy's judgement of one complete recovery point. The point is deleted if there is no
/// reason to keep it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Judgement {
    /// The point.
    pub slot: Slot,
    /// The reasons to keep it.
    pub reasons: BTreeSet<KeepReason>,
}

/// Judges complete points, which must be sorted newest first.
///
/// If some points were found corrupt or have a [flaw](crate::model::point::recovery_point::Flaw), there
/// are three judgements. The first one is over the sound points alone: the others take no place
/// from them, are not the newest point, and neither limit a window nor date a replacement. Only
/// this one uses what `verify` found. The second one is as if nobody had noticed anything. The
/// third one is over the points without a flaw, as if nobody had read a snapshot; a flaw shows
/// without reading. A point stays if any judgement keeps it. So no finding causes an earlier
/// deletion, even if there are flaws as well.
#[must_use]
pub fn judge(complete: &[&RecoveryPoint], policy: &Policy) -> Vec<Judgement> {
    let judged = judge_with_verdicts(complete, policy);
    judged
        .into_iter()
        .map(|one| Judgement {
            slot: one.point.slot,
            reasons: one.reasons,
        })
        .collect()
}

/// A point while it is judged.
struct Judged<'a> {
    point: &'a RecoveryPoint,
    volumes: BTreeMap<&'a Member, &'a VolumeId>,
    /// What `verify` found, as far as it counts.
    data: Option<Contents<'a>>,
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
    /// Why the last point before the replacement and the first one after it are kept.
    fn reasons(self) -> (KeepReason, KeepReason) {
        match self {
            Self::Volume(_) => (KeepReason::VolumeReplaced, KeepReason::ReplacementVolume),
            Self::Data => (KeepReason::DataReplaced, KeepReason::ReplacementData),
        }
    }
}

impl<'a> Judged<'a> {
    /// What the point has of the things that can be replaced, as far as it is known.
    fn has(&self) -> Vec<Replaceable<'a>> {
        let volumes = self
            .volumes
            .keys()
            .map(|member| Replaceable::Volume(member));
        volumes
            .chain(self.data.as_ref().map(|_| Replaceable::Data))
            .collect()
    }

    /// Whether `what` was replaced since `before`. Both points have it.
    fn replaced(&self, what: Replaceable<'_>, before: &Self) -> bool {
        match what {
            Replaceable::Volume(member) => self.volumes.get(member) != before.volumes.get(member),
            Replaceable::Data => self
                .data
                .as_ref()
                .zip(before.data.as_ref())
                .is_some_and(|(now, old)| now.replaced(old)),
        }
    }
}

fn judge_with_verdicts<'a>(complete: &[&'a RecoveryPoint], policy: &Policy) -> Vec<Judged<'a>> {
    let mut judged = judge_alike(complete, policy, false);
    let sound: Vec<&RecoveryPoint> = complete
        .iter()
        .copied()
        .filter(|point| point.counts())
        .collect();
    let is_read = sound
        .iter()
        .flat_map(|point| &point.snapshots)
        .any(|snapshot| snapshot.verified.is_some());
    if sound.len() == complete.len() && !is_read {
        return judged;
    }
    let unread: Vec<&RecoveryPoint> = complete
        .iter()
        .copied()
        .filter(|point| point.flaw().is_none())
        .collect();
    merge(&mut judged, judge_alike(&unread, policy, false));
    merge(&mut judged, judge_alike(&sound, policy, true));
    for one in judged.iter_mut().filter(|one| !one.point.counts()) {
        one.reasons = as_flawed(&one.reasons);
    }
    judged
}

/// Adds the reasons of a judgement that covers only some of the points. Both lists are sorted
/// newest first.
fn merge(judged: &mut [Judged<'_>], of_some: Vec<Judged<'_>>) {
    let mut all = judged.iter_mut();
    for some in of_some {
        if let Some(one) = all.find(|one| one.point.slot == some.point.slot) {
            one.reasons.extend(some.reasons);
        }
    }
}

/// The reasons of a point that does not count. They become one reason, except for a pin, because
/// the point takes no place in the policy and is not the newest.
fn as_flawed(reasons: &BTreeSet<KeepReason>) -> BTreeSet<KeepReason> {
    let own = |reason: &KeepReason| {
        if *reason == KeepReason::Pinned {
            *reason
        } else {
            KeepReason::WouldStayIfSound
        }
    };
    reasons.iter().map(own).collect()
}

/// Judges complete points by the same rules, whether they are sound or not. They must be sorted
/// newest first. `is_read`: what `verify` found in them counts.
fn judge_alike<'a>(
    complete: &[&'a RecoveryPoint],
    policy: &Policy,
    is_read: bool,
) -> Vec<Judged<'a>> {
    let unjudged = |point: &&'a RecoveryPoint| Judged {
        point,
        volumes: point
            .chosen()
            .into_iter()
            .map(|(member, snapshot)| (member, &snapshot.volume.id))
            .collect(),
        data: is_read.then(|| Contents::of(point)).flatten(),
        reasons: BTreeSet::new(),
    };
    let mut judged: Vec<Judged<'a>> = complete.iter().map(unjudged).collect();
    apply_counts(&mut judged, policy);
    apply_within(&mut judged, policy);
    if let Some(newest) = judged.first_mut() {
        newest.reasons.insert(KeepReason::NewestComplete);
    }
    if is_read && let Some(verified) = judged.iter_mut().find(|one| one.point.is_verified()) {
        verified.reasons.insert(KeepReason::NewestVerified);
    }
    for one in judged.iter_mut().filter(|one| one.point.is_pinned()) {
        one.reasons.insert(KeepReason::Pinned);
    }
    keep_last_of_replaced(&mut judged);
    keep_first_of_replacement(&mut judged);
    judged
}

/// restic's counted rules: they keep the newest point of each unit until the count is used up. If
/// it is never used up, they also keep the oldest point.
fn apply_counts(judged: &mut [Judged<'_>], policy: &Policy) {
    let oldest = judged.len().saturating_sub(1);
    for ((reason, unit), mut count) in COUNTED.into_iter().zip(policy.counts) {
        let mut last = None;
        for (n, one) in judged.iter_mut().enumerate() {
            let bucket = unit.bucket(one.point.slot.time());
            if count > 0 && (last != Some(bucket) || n == oldest) {
                one.reasons.insert(reason);
                last = Some(bucket);
                count -= 1;
            }
        }
    }
}

fn apply_within(judged: &mut [Judged<'_>], policy: &Policy) {
    let Some(newest) = judged.first().map(|one| one.point.slot) else {
        return;
    };
    if policy.within.is_zero() {
        return;
    }
    let cutoff = policy.within.before(newest.time());
    for one in judged
        .iter_mut()
        .filter(|one| one.point.slot.time() > cutoff)
    {
        one.reasons.insert(KeepReason::KeepWithin);
    }
}

/// Keeps the last point before a replacement for thirty days.
fn keep_last_of_replaced(judged: &mut [Judged<'_>]) {
    let Some(newest) = judged.first().map(|one| one.point.slot) else {
        return;
    };
    let mut last = BTreeMap::new();
    for n in (0..judged.len()).rev() {
        for what in judged[n].has() {
            if let Some(before) = last.insert(what, n)
                && judged[n].replaced(what, &judged[before])
                && newest.since(judged[n].point.slot) < KEPT_FOR
            {
                judged[before].reasons.insert(what.reasons().0);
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
    let mut last = BTreeMap::new();
    for n in (0..judged.len()).rev() {
        let has = judged[n].has();
        for what in &has {
            if last
                .get(what)
                .is_some_and(|before: &usize| judged[n].replaced(*what, &judged[*before]))
            {
                judged[n].reasons.insert(what.reasons().1);
            }
        }
        if !judged[n].reasons.is_empty() {
            last.extend(has.into_iter().map(|what| (what, n)));
        }
    }
}
