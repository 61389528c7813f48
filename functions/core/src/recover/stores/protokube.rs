//! Recognises a cluster whose etcd protokube runs. It has no store, and so needs no marker.
//!
//! The tags of its volumes are the same as with etcd-manager. A wrong guess would let etcd-manager
//! discard the restored data, so any trace of that program decides against protokube.

use etcd_backup_contract::export::Maker;
use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::point::Verdict;

use crate::model::ec2::ids::{EtcdCluster, SnapshotId};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::recovery::record::Record;
use crate::model::snapshot::SnapshotState;
use crate::recover::observed::Observed;
use crate::recover::points::Points;

/// What a recovery point shows of its etcd cluster, while nothing has shown etcd-manager.
enum Evidence<'a> {
    Protokube,
    /// These snapshots would show it.
    Unread(Vec<SnapshotId>),
    /// This snapshot will show it.
    Pending(&'a SnapshotId),
    /// Its snapshots cannot be read.
    Unknown,
}

/// Whether protokube runs every etcd cluster that will start. Before a recovery begins, nothing
/// must be left [to read](snapshots_to_read), and nothing [pending](pending_snapshot). The points
/// that are taken during the recovery then do not stop it.
pub(crate) fn runs_etcd(observed: &Observed, record: &Record) -> bool {
    if may_have_etcd_manager(observed) {
        return false;
    }
    observed.starting_etcd_clusters(record).iter().all(|name| {
        let newest_read = evidence(observed, name)
            .find(|evidence| matches!(evidence, Evidence::Protokube | Evidence::Unknown));
        matches!(newest_read, Some(Evidence::Protokube))
    })
}

/// The unread snapshots of each etcd cluster's newest point. They matter also if an older point is
/// restored, because the cluster may have moved to etcd-manager since.
pub(crate) fn snapshots_to_read(observed: &Observed, record: &Record) -> Vec<SnapshotId> {
    if may_have_etcd_manager(observed) {
        return Vec::new();
    }
    let mut to_read = Vec::new();
    for name in observed.starting_etcd_clusters(record) {
        let newest_completed =
            evidence(observed, &name).find(|evidence| !matches!(evidence, Evidence::Pending(_)));
        if let Some(Evidence::Unread(snapshots)) = newest_completed {
            to_read.extend(snapshots);
        }
    }
    to_read
}

/// A snapshot that EBS is still copying, and that is newer than all which show protokube.
pub(crate) fn pending_snapshot<'a>(
    observed: &'a Observed,
    record: &Record,
) -> Option<&'a SnapshotId> {
    for name in observed.starting_etcd_clusters(record) {
        if let Some(Evidence::Pending(snapshot)) = evidence(observed, &name).next() {
            return Some(snapshot);
        }
    }
    None
}

/// What the etcd cluster's points show, the newest first.
fn evidence<'a>(observed: &'a Observed, name: &EtcdCluster) -> impl Iterator<Item = Evidence<'a>> {
    let points = Points::of(observed, &observed.snapshots, name).all;
    points
        .into_iter()
        .filter_map(|point| evidence_of(observed, &point))
}

/// `None` if the point has no etcd, as on blank volumes.
fn evidence_of<'a>(observed: &'a Observed, point: &RecoveryPoint) -> Option<Evidence<'a>> {
    let snapshots = || {
        point
            .snapshots
            .iter()
            .filter_map(|ours| observed.snapshot(&ours.id))
    };
    let findings = || snapshots().filter_map(|snapshot| observed.found.get(&snapshot.id));

    let unread = observed.unread(snapshots().filter(|snapshot| !snapshot.archived));
    if !unread.is_empty() {
        return Some(Evidence::Unread(unread));
    }
    if findings().any(|found| found.layout == Some(Layout::Protokube)) {
        return Some(Evidence::Protokube);
    }
    if let Some(pending) = snapshots().find(|snapshot| snapshot.state == SnapshotState::Pending) {
        return Some(Evidence::Pending(&pending.id));
    }
    let is_unreadable = snapshots().any(|snapshot| snapshot.archived)
        || findings().any(|found| found.verdict == Verdict::Unsupported);
    is_unreadable.then_some(Evidence::Unknown)
}

fn may_have_etcd_manager(observed: &Observed) -> bool {
    let mut findings = observed.found.values();
    findings.any(|found| found.layout == Some(Layout::EtcdManager))
        || observed
            .stores
            .keys()
            .any(|name| !is_unused(observed, name))
}

/// Whether the store was read, and has nothing but this tool's exports.
fn is_unused(observed: &Observed, name: &EtcdCluster) -> bool {
    let (Some(Ok(files)), Some(Ok(store))) =
        (observed.stores.get(name), observed.backups.get(name))
    else {
        return false;
    };
    let mut backups = store.backups.iter();
    files.is_empty() && backups.all(|backup| backup.maker == Maker::EtcdVolumeBackup)
}
