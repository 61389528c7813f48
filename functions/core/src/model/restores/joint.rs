//! Finds the other parts of a joint restore. Only the restore ID in the volumes' tags links them, so
//! a finished part that replaced no volume cannot be found.

use std::collections::BTreeSet;

use etcd_backup_contract::restore::Event;

use super::finished::{finished_restores, trusted_volumes};
use super::volumes::{find_restored_volumes, old_volumes, undo_event};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::volume_etcd_cluster;
use crate::model::snapshot::ManagedSnapshot;

/// Returns the events that undo a restore in the cluster's other etcd clusters.
pub(crate) fn other_undo_events(
    own: &EtcdClusterId,
    restore: &str,
    volumes: &[Volume],
    managed: &[ManagedSnapshot],
) -> Vec<Event> {
    let mut others: BTreeSet<_> = volumes.iter().filter_map(volume_etcd_cluster).collect();
    others.retain(|other| {
        let mut finished = finished_restores(other, volumes).into_iter();
        other.cluster == own.cluster && finished.any(|finished| finished.id == restore)
    });
    for (member_ref, tags) in volumes.iter().filter_map(Volume::target_member) {
        if tags.restore == restore && member_ref.etcd_cluster.cluster == own.cluster {
            others.insert(member_ref.etcd_cluster);
        }
    }
    others.remove(own);

    let mut events = Vec::new();
    for other in others {
        let created = find_restored_volumes(volumes, &other, restore);
        let mut undo = undo_event(&other, &created, volumes);
        let trusted = trusted_volumes(volumes, managed);
        if old_volumes(&created, &trusted) != old_volumes(&created, volumes) {
            // Without the list, the undo asks the operator to check what no backup confirms.
            undo.old_volumes = None;
        }
        events.push(undo);
    }
    events
}
