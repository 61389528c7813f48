//! The snapshots of members that have survived a loss. Their data are newer than the recovery
//! point.

use jiff::Timestamp;

use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::discovery::{FoundMember, discover};
use crate::model::inventory::new_snapshot::{NewSnapshot, Occasion, Trigger};
use crate::model::restore_marks::id::RestoreId;
use crate::model::settings::BackupSettings;

/// The snapshots to take of these volumes. They are like those of a backup by hand, so that they
/// count, and their descriptions name the recovery. A volume that a backup could not snapshot gets
/// none.
pub(super) fn snapshots(
    volumes: &[Volume],
    recovery: &RestoreId,
    clusters: &ClusterSet,
    settings: &BackupSettings,
    now: Timestamp,
) -> Vec<NewSnapshot> {
    let scope = Scope {
        clusters: clusters.clone(),
        etcd_cluster: None,
    };
    let occasion = Occasion {
        id: recovery.as_str(),
        slot: Slot::at(now),
        trigger: Trigger::Manual,
        keep: false,
        accepts_members: false,
    };
    let mut snapshots = Vec::new();
    for (etcd_cluster, found) in discover(volumes, &scope).etcd_clusters {
        for source in found.members.iter().filter_map(FoundMember::to_snapshot) {
            if let Ok(prepared) = occasion.prepare(&etcd_cluster, &source, settings, now) {
                snapshots.push(prepared.snapshot);
            }
        }
    }
    snapshots
}
