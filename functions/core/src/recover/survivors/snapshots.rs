//! Snapshots that preserve the survivors' data. That data is usually newer than the recovery point,
//! unless the member stopped long before quorum was lost.

use std::collections::BTreeSet;

use jiff::Timestamp;

use crate::model::ec2::ids::SnapshotId;
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::discovery::{DiscoveredMember, discover};
use crate::model::inventory::new_snapshot::{BackupRun, BackupTrigger, PlannedSnapshot};
use crate::model::recovery::record::RecoveryRecord;
use crate::model::restore_tags::id::RestoreId;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::ManagedSnapshot;
use crate::recover::observed::ObservedCluster;

/// Builds the snapshot requests for these volumes. The snapshots look like those of a manual
/// backup, so this tool trusts them. Their descriptions contain the recovery ID. Volumes that a
/// backup could not snapshot are skipped.
pub(crate) fn plan_snapshots(
    volumes: &[Volume],
    recovery: &RestoreId,
    clusters: &ClusterSet,
    settings: &BackupSettings,
    now: Timestamp,
) -> Vec<PlannedSnapshot> {
    let scope = Scope {
        clusters: clusters.nameable(),
        etcd_cluster: None,
    };
    let backup_run = BackupRun {
        id: recovery.as_str(),
        slot: Slot::at(now),
        trigger: BackupTrigger::Manual,
        keep: false,
        accepts_members: false,
    };
    let mut snapshots = Vec::new();
    for (etcd_cluster, found) in discover(volumes, &scope).etcd_clusters {
        for source in found
            .members
            .iter()
            .filter_map(DiscoveredMember::snapshot_target)
        {
            if let Ok(prepared) = backup_run.prepare(&etcd_cluster, &source, settings, now) {
                snapshots.push(prepared.snapshot);
            }
        }
    }
    snapshots
}

/// The snapshots that a recovery has taken of survivors.
pub(crate) fn saved_snapshots(
    observed: &ObservedCluster,
    record: &RecoveryRecord,
) -> Vec<ManagedSnapshot> {
    let managed = observed.snapshots.trusted().iter();
    managed
        .filter(|snapshot| snapshot.request == record.id.as_str())
        .cloned()
        .collect()
}

/// Returns the survivor snapshots of etcd clusters that were rolled back instead of rebuilt.
pub(crate) fn unrestored_snapshots(
    observed: &ObservedCluster,
    record: &RecoveryRecord,
) -> Vec<ManagedSnapshot> {
    let mut snapshots = saved_snapshots(observed, record);
    snapshots.retain(|snapshot| record.rolls_back(&snapshot.member_ref.etcd_cluster.name));
    snapshots
}

/// Returns the unread snapshots needed to report whether a survivor had newer data than the
/// recovery point. Reading them is optional.
#[must_use]
pub fn snapshots_to_compare(
    observed: &ObservedCluster,
    record: &RecoveryRecord,
) -> Vec<SnapshotId> {
    let mut snapshots = BTreeSet::new();
    for survivor in unrestored_snapshots(observed, record) {
        snapshots.extend(source_snapshots(record, &survivor).cloned());
        snapshots.insert(survivor.id);
    }
    observed.unread(snapshots.iter().filter_map(|id| observed.snapshot(id)))
}

/// The revisions of a survivor's snapshot and of the recovery point that was restored.
pub(crate) struct RevisionComparison {
    pub survivor: i64,
    pub point: i64,
}

/// Returns the survivor's and the recovery point's revisions, if both were read and belong to the
/// same timeline.
pub(crate) fn revisions(
    observed: &ObservedCluster,
    record: &RecoveryRecord,
    survivor: &ManagedSnapshot,
) -> Option<RevisionComparison> {
    // If the survivor's volume differs from the one in the point, etcd may have been restored since
    // and reused revision numbers.
    let mut in_point = source_snapshots(record, survivor).filter_map(|id| observed.backup(id));
    if !in_point.any(|earlier| earlier.volume.id == survivor.volume.id) {
        return None;
    }
    let position = |id: &SnapshotId| observed.position(id)?.db_position();
    let survivor_position = position(&survivor.id)?;
    let point_positions: Option<Vec<_>> =
        source_snapshots(record, survivor).map(position).collect();
    let most_advanced = point_positions?
        .into_iter()
        .max_by_key(|member| member.revision)?;
    if survivor_position.is_different_cluster(most_advanced) {
        return None;
    }
    Some(RevisionComparison {
        survivor: survivor_position.revision,
        point: most_advanced.revision,
    })
}

/// The snapshots from which the survivor's etcd cluster is restored.
fn source_snapshots<'r>(
    record: &'r RecoveryRecord,
    survivor: &ManagedSnapshot,
) -> impl Iterator<Item = &'r SnapshotId> + use<'r> {
    let restored = record
        .intent
        .etcd
        .get(&survivor.member_ref.etcd_cluster.name);
    restored
        .into_iter()
        .flat_map(|restored| restored.members.values())
        .map(|member| &member.snapshot)
}
