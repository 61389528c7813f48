//! Plans which of an etcd cluster's copies to delete.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::backup::KeepReason;

use super::due::Replication;
use super::request::CopySettings;
use crate::model::ec2::ids::{EtcdClusterId, SnapshotId};
use crate::model::ec2::slot::Slot;
use crate::model::inventory::copies::CopyHistory;
use crate::model::lineage::Continuity;
use crate::model::lineage::usable::DataNeed;
use crate::model::point::recovery_point::PointState;
use crate::model::pruning::{PrunePlan, PruneProtections, plan_prune};

/// The copies that must not be deleted, whatever the retention policy says.
pub(super) struct InUse<'a> {
    pub locked: &'a BTreeSet<SnapshotId>,
    /// The sources of unfinished restores.
    pub restored_from: BTreeSet<&'a SnapshotId>,
    /// The copied point from which each etcd cluster in this region descends.
    pub failovers: BTreeMap<EtcdClusterId, Slot>,
}

pub(super) fn plan(
    replication: &Replication<'_>,
    history: &CopyHistory<'_>,
    in_use: &InUse<'_>,
    settings: &CopySettings,
) -> PrunePlan {
    let mut needed = needed_points(replication, history);
    if let Some(&restored) = in_use.failovers.get(&history.etcd_cluster) {
        needed.entry(restored).or_insert(KeepReason::VolumeReplaced);
    }
    let protections = PruneProtections {
        restored_from: in_use.restored_from.clone(),
        locked: in_use.locked.iter().collect(),
        needed,
        newest_quorum: history.usable.first().map(|point| point.slot),
        ..PruneProtections::default()
    };
    plan_prune(
        &history.raw_points,
        Slot::at(replication.now),
        &settings.policy,
        settings.max_prune,
        &protections,
    )
}

fn needed_points(
    replication: &Replication<'_>,
    history: &CopyHistory<'_>,
) -> BTreeMap<Slot, KeepReason> {
    let points = &history.raw_points;
    let mut needed = BTreeMap::new();
    // The next copy is incremental only while the last one exists, even a corrupt one.
    if let Some(whole) = points
        .iter()
        .find(|point| point.state() == PointState::Complete)
    {
        needed.insert(whole.slot, KeepReason::NewestComplete);
    }
    if let Some(verified) = history.recommended_verified() {
        needed.insert(verified.slot, KeepReason::NewestVerified);
    }
    // The copies do not show a rollback in the source until its next point is copied.
    let still_wanted = history.usable.iter().find(|copy| {
        copy.need == DataNeed::Nothing
            && copy.continuity != Continuity::Replaced
            && replication.source.has_writes_from(copy.slot)
    });
    if let Some(copy) = still_wanted {
        needed.entry(copy.slot).or_insert(KeepReason::MayBeLastGood);
    }
    // The copies themselves record what has been attempted. Without them, the attempts would start
    // again from zero.
    let wanted = [
        replication.source.newest(),
        replication.source.recommended(),
    ];
    let wanted: Vec<Slot> = wanted.into_iter().flatten().map(|it| it.slot).collect();
    let last = points.first().map(|point| point.slot);
    let mut attempts: Vec<Slot> = wanted.iter().chain(&last).copied().collect();
    if replication.source.has_unwanted_points() {
        attempts.extend(replication.begun_in_this_interval().map(|point| point.slot));
    }
    for slot in attempts {
        needed.entry(slot).or_insert(KeepReason::MayBeLastGood);
    }
    // Failed and surplus snapshots stay only for this reason. A surplus one may record an acceptance.
    let has_acceptance = history.has_ended() || replication.source.accepted_data.is_some();
    for point in points {
        let mut open = wanted.iter().chain(&last);
        let is_open_failure =
            !point.is_valid() && open.any(|open| replication.shares_interval(*open, point.slot));
        if is_open_failure || (has_acceptance && Some(point.slot) == last) {
            needed.insert(point.slot, KeepReason::ThisRun);
        }
    }
    needed
}
