//! Detects clusters whose etcd is run by protokube. They have no backup store, and so need no
//! marker.
//!
//! Their volume tags are the same as with etcd-manager. A wrong guess would let etcd-manager
//! discard the restored data, so any trace of etcd-manager rules out protokube.

use etcd_backup_contract::export::Maker;
use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::point::Verdict;

use crate::model::ec2::ids::{EtcdCluster, SnapshotId};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::recovery::record::RecoveryRecord;
use crate::model::snapshot::SnapshotState;
use crate::recover::observed::ObservedCluster;

/// A recovery point's evidence that protokube runs etcd, given that no trace of etcd-manager was
/// found.
enum LayoutEvidence<'a> {
    Protokube,
    /// These snapshots must be read to determine the layout.
    Unread(Vec<SnapshotId>),
    /// This snapshot will show the layout once it completes.
    Pending(&'a SnapshotId),
    /// The point's snapshots cannot be read.
    Unknown,
}

/// Returns whether protokube runs every etcd cluster that will start.
///
/// Snapshots that are [unread](snapshots_to_read) or [pending](pending_snapshot) are ignored, so
/// that recovery points created during a recovery do not stop it. Before starting a recovery, the
/// caller must therefore ensure that there are no such snapshots.
pub(crate) fn runs_etcd(observed: &ObservedCluster, record: &RecoveryRecord) -> bool {
    if may_have_etcd_manager(observed) {
        return false;
    }
    observed.starting_etcd_clusters(record).iter().all(|name| {
        let newest_read = evidence(observed, name).find(|evidence| {
            matches!(
                evidence,
                LayoutEvidence::Protokube | LayoutEvidence::Unknown
            )
        });
        matches!(newest_read, Some(LayoutEvidence::Protokube))
    })
}

/// Returns the unread snapshots of each etcd cluster's newest point. They matter even when an older
/// point is restored, because the cluster may have migrated to etcd-manager since.
pub(crate) fn snapshots_to_read(
    observed: &ObservedCluster,
    record: &RecoveryRecord,
) -> Vec<SnapshotId> {
    if may_have_etcd_manager(observed) {
        return Vec::new();
    }
    let mut to_read = Vec::new();
    for name in observed.starting_etcd_clusters(record) {
        let newest_completed = evidence(observed, &name)
            .find(|evidence| !matches!(evidence, LayoutEvidence::Pending(_)));
        if let Some(LayoutEvidence::Unread(snapshots)) = newest_completed {
            to_read.extend(snapshots);
        }
    }
    to_read
}

/// Returns a pending snapshot that is newer than all evidence of protokube, if any.
pub(crate) fn pending_snapshot<'a>(
    observed: &'a ObservedCluster,
    record: &RecoveryRecord,
) -> Option<&'a SnapshotId> {
    for name in observed.starting_etcd_clusters(record) {
        if let Some(LayoutEvidence::Pending(snapshot)) = evidence(observed, &name).next() {
            return Some(snapshot);
        }
    }
    None
}

/// Returns the evidence from each of the etcd cluster's recovery points, newest first.
fn evidence<'a>(
    observed: &'a ObservedCluster,
    name: &EtcdCluster,
) -> impl Iterator<Item = LayoutEvidence<'a>> {
    let points = observed.snapshots.points(&observed.etcd_cluster_id(name));
    points
        .iter()
        .filter_map(|point| point_evidence(observed, point))
}

/// Returns one point's evidence, or `None` if it has no etcd data, as with blank volumes.
fn point_evidence<'a>(
    observed: &'a ObservedCluster,
    point: &RecoveryPoint,
) -> Option<LayoutEvidence<'a>> {
    let snapshots = || {
        point
            .snapshots
            .iter()
            .filter_map(|managed| observed.snapshot(&managed.id))
    };
    let findings = || snapshots().filter_map(|snapshot| observed.findings.get(&snapshot.id));

    let unread = observed.unread(snapshots().filter(|snapshot| !snapshot.archived));
    if !unread.is_empty() {
        return Some(LayoutEvidence::Unread(unread));
    }
    if findings().any(|found| found.layout == Some(Layout::Protokube)) {
        return Some(LayoutEvidence::Protokube);
    }
    if let Some(pending) = snapshots().find(|snapshot| snapshot.state == SnapshotState::Pending) {
        return Some(LayoutEvidence::Pending(&pending.id));
    }
    let is_unreadable = snapshots().any(|snapshot| snapshot.archived)
        || findings().any(|found| found.verdict == Verdict::Unsupported);
    is_unreadable.then_some(LayoutEvidence::Unknown)
}

fn may_have_etcd_manager(observed: &ObservedCluster) -> bool {
    let mut findings = observed.findings.values();
    findings.any(|found| found.layout == Some(Layout::EtcdManager))
        || observed
            .stores
            .keys()
            .any(|name| !is_unused(observed, name))
}

/// Whether the store was read, and has nothing but this tool's exports.
fn is_unused(observed: &ObservedCluster, name: &EtcdCluster) -> bool {
    let (Some(Ok(files)), Some(Ok(store))) =
        (observed.stores.get(name), observed.backups.get(name))
    else {
        return false;
    };
    let mut backups = store.backups.iter();
    files.is_empty() && backups.all(|backup| backup.creator == Maker::EtcdVolumeBackup)
}
