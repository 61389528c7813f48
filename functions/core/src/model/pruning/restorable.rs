//! The retention pass that sees the points as a restore does: a quorum is usable, and the lineage
//! says which data is wanted. It can keep more points, but never causes a deletion.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::model::ec2::slot::Slot;
use crate::model::lineage::usable::{DataNeed, Suitability, is_awaited};
use crate::model::lineage::{Continuity, Lineage, LineageSources};
use crate::model::point::deletion::{has_only_new_blank_volumes, was_deleted};
use crate::model::point::divergence::Divergences;
use crate::model::point::last_good;
use crate::model::point::recovery_point::{PointState, RecoveryPoint};
use crate::model::point::retention::{KeepReason, RetentionPolicy, apply_rules};
use crate::model::raft::quorum;

pub(super) struct RestorablePoints<'a> {
    /// Newest first, without the volumes left over from removed members.
    pub points: &'a [RecoveryPoint],
    pub sources: LineageSources<'a>,
    pub divergences: &'a Divergences<'a>,
    pub now: Timestamp,
}

impl RestorablePoints<'_> {
    pub(super) fn add_keep_reasons(
        &self,
        policy: &RetentionPolicy,
        kept: &mut BTreeMap<Slot, BTreeSet<KeepReason>>,
    ) {
        let points = self.points;
        let lineage = Lineage::trace(points, self.sources);
        let needs: Vec<DataNeed> = points
            .iter()
            .map(|point| {
                lineage
                    .usable_snapshots(point, self.divergences, self.now)
                    .0
            })
            .collect();

        let mut may_be_last_good = last_good::candidates(points);
        may_be_last_good.extend(last_good::inspected_before_damage(points));
        may_be_last_good.extend(lineage.points_around_setbacks(points));
        for slot in may_be_last_good {
            kept.entry(slot)
                .or_default()
                .insert(KeepReason::MayBeLastGood);
        }
        for slot in last_good::damage_evidence(points) {
            kept.entry(slot)
                .or_default()
                .insert(KeepReason::ShowsDamage);
        }

        let mut more = lineage.points_before_moves(points);
        more.extend(self.kept_quorums(&needs, policy));
        for (slot, reason) in more {
            let index = points.partition_point(|point| point.slot > slot);
            let is_unusable = matches!(
                needs[index],
                DataNeed::Corrupt | DataNeed::Quorum | DataNeed::Waiting
            );
            let reason = if is_unusable && !points[index].is_valid() {
                KeepReason::WouldStayIfSound
            } else {
                reason
            };
            kept.entry(slot).or_default().insert(reason);
        }
        for slot in self.restore_candidates(&lineage, &needs) {
            let reasons = kept.entry(slot).or_default();
            if reasons.is_empty() {
                reasons.insert(KeepReason::MayBeLastGood);
            }
        }
        // This must run last, because it depends on which points are kept.
        let is_kept = |slot| kept.get(&slot).is_some_and(|reasons| !reasons.is_empty());
        let mut later = lineage.points_after_setbacks(points, is_kept);
        let mut starts = starts_of_outages(points, is_kept);
        starts.extend(lineage.start_of_restored_run(points, is_kept));
        later.extend(
            starts
                .into_iter()
                .map(|slot| (slot, KeepReason::ReplacementVolume)),
        );
        for (slot, reason) in later {
            kept.entry(slot).or_default().insert(reason);
        }
    }

    /// Applies the policy to the points with a usable quorum. It also applies it as if no defect
    /// had been found and nothing were verified, so that no finding causes an earlier deletion.
    fn kept_quorums(
        &self,
        needs: &[DataNeed],
        policy: &RetentionPolicy,
    ) -> Vec<(Slot, KeepReason)> {
        let (mut with_quorum, mut usable) = (Vec::new(), Vec::new());
        let mut has_flawed_quorum = false;
        for (point, need) in self.points.iter().zip(needs) {
            let members = point.expected_members().len();
            if is_awaited(point, self.now) || point.selected_snapshots().len() < quorum(members) {
                continue;
            }
            // The policy also keeps discarded data, so the point's continuity does not matter.
            let is_usable =
                Suitability::of(*need, Continuity::Continues) == Suitability::Recommendable;
            has_flawed_quorum |= !is_usable || !point.is_valid();
            with_quorum.push(point);
            usable.extend(is_usable.then_some(point));
        }
        // Otherwise, the pass over the complete points has done the same.
        if !has_flawed_quorum {
            return Vec::new();
        }
        let mut without_defects = with_quorum.clone();
        without_defects.retain(|point| point.defect().is_none());
        let passes = [with_quorum, without_defects, usable];
        passes
            .iter()
            .flat_map(|points| apply_rules(points, policy))
            .collect()
    }

    /// Returns the points that a plan would try, for the wanted data and for each new etcd that the
    /// operator could choose instead. These are the newest suitable point, even if it is a last
    /// resort, the newest verified point, and the newest unverified point after that.
    fn restore_candidates(&self, lineage: &Lineage, needs: &[DataNeed]) -> Vec<Slot> {
        let wanted = lineage.branch(None);
        let mut slots = Vec::new();
        for branch in wanted.new_etcds().chain([wanted.clone()]) {
            let mut suitable = Vec::new();
            for (point, &need) in self.points.iter().zip(needs) {
                let suitability = Suitability::of(need, branch.continuity(point.slot));
                if suitability != Suitability::Unsuitable {
                    suitable.push((point.slot, need));
                }
            }
            let newest_with = |wanted: DataNeed| {
                let found = suitable.iter().find(|(_, need)| *need == wanted);
                found.map(|(slot, _)| *slot)
            };
            let verified = newest_with(DataNeed::Nothing);
            slots.extend(suitable.first().map(|(slot, _)| *slot));
            slots.extend(newest_with(DataNeed::Verification).filter(|it| Some(*it) > verified));
            slots.extend(verified);
        }
        slots
    }
}

/// Returns each first point of blank volumes on which no etcd ran, if it closely follows a kept
/// point. Without it, an outage of a week would later look like a deleted and recreated cluster.
fn starts_of_outages(newest_first: &[RecoveryPoint], is_kept: impl Fn(Slot) -> bool) -> Vec<Slot> {
    let mut starts = Vec::new();
    for (point, previous) in newest_first.iter().zip(newest_first.iter().skip(1)) {
        if point.is_corrupt()
            && is_kept(previous.slot)
            && !is_kept(point.slot)
            && has_only_new_blank_volumes(point, previous)
            && !was_deleted(previous, point.slot.time())
        {
            starts.push(point.slot);
        }
    }
    starts
}

pub(super) fn complete_points(points: &[RecoveryPoint]) -> Vec<&RecoveryPoint> {
    points
        .iter()
        .filter(|point| point.state() == PointState::Complete)
        .collect()
}
