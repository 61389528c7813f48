//! Plans which of an etcd cluster's copies to delete. What the source has deleted plays no part.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::backup::KeepReason;

use super::due::Replication;
use super::request::CopySettings;
use crate::model::ec2::ids::SnapshotId;
use crate::model::ec2::slot::Slot;
use crate::model::inventory::copies::CopyHistory;
use crate::model::inventory::prune::{PrunePlan, PruneProtections, plan_prune};
use crate::model::point::recovery_point::PointState;

/// The copies that must not be deleted, whatever the retention policy says.
pub(super) struct InUse<'a> {
    pub locked: &'a BTreeSet<SnapshotId>,
    /// The sources of unfinished restores.
    pub restored_from: BTreeSet<&'a SnapshotId>,
}

pub(super) fn plan(
    replication: &Replication<'_>,
    history: &CopyHistory<'_>,
    in_use: &InUse<'_>,
    settings: &CopySettings,
) -> PrunePlan {
    let protections = PruneProtections {
        restored_from: in_use.restored_from.clone(),
        locked: in_use.locked.iter().collect(),
        needed: needed_points(replication, history),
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
    if let Some(verified) = history.newest_verified() {
        needed.insert(verified.slot, KeepReason::NewestVerified);
    }
    // An interval that can still get copies keeps its failures. Without them, the attempts would
    // start again from zero.
    let open = [points.first(), replication.newest_original()];
    for point in points.iter().filter(|point| !point.is_valid()) {
        let mut open = open.iter().flatten();
        if open.any(|open| replication.shares_interval(open.slot, point.slot)) {
            needed.insert(point.slot, KeepReason::ThisRun);
        }
    }
    needed
}
