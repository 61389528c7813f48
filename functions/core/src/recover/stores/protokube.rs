//! Recognises a cluster whose etcd protokube runs. It has no store, and so needs no marker.
//!
//! The tags of its volumes are the same as with etcd-manager. A wrong guess would let etcd-manager
//! discard the restored data, so any trace of that program decides against protokube.

use etcd_backup_contract::export::Maker;
use etcd_backup_contract::findings::Layout;

use crate::model::ec2::ids::{EtcdCluster, SnapshotId};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::recovery::record::Record;
use crate::recover::observed::Observed;
use crate::recover::points::Points;

/// Whether protokube runs every etcd cluster that will start. The snapshots [to
/// read](snapshots_to_read) must be read.
pub(crate) fn runs_etcd(observed: &Observed, record: &Record) -> bool {
    if may_have_etcd_manager(observed) {
        return false;
    }
    observed.starting_etcd_clusters(record).iter().all(|name| {
        let points = Points::of(observed, &observed.snapshots, name);
        points
            .all
            .iter()
            .any(|point| shows_protokube(observed, point))
    })
}

/// The unread snapshots of each etcd cluster's newest point. They matter also if an older point is
/// restored, because the cluster may have moved to etcd-manager since. Blank volumes show no
/// layout, so then the point before is read.
pub(crate) fn snapshots_to_read(observed: &Observed, record: &Record) -> Vec<SnapshotId> {
    if may_have_etcd_manager(observed) {
        return Vec::new();
    }
    let mut to_read = Vec::new();
    for name in observed.starting_etcd_clusters(record) {
        for point in Points::of(observed, &observed.snapshots, &name).all {
            let listed = point
                .snapshots
                .iter()
                .filter_map(|ours| observed.snapshot(&ours.id));
            let unread = observed.unread(listed.filter(|snapshot| !snapshot.archived));
            if !unread.is_empty() || shows_protokube(observed, &point) {
                to_read.extend(unread);
                break;
            }
        }
    }
    to_read
}

fn shows_protokube(observed: &Observed, point: &RecoveryPoint) -> bool {
    point
        .snapshots
        .iter()
        .filter_map(|snapshot| observed.found.get(&snapshot.id))
        .any(|found| found.layout == Some(Layout::Protokube))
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
