//! Finds the other parts of a joint restore. Only the restore ID in the volumes' tags links them, so
//! a finished part that replaced no volume can only be guessed from its volumes' age.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::restore::Event;
use jiff::Timestamp;

use super::finished::{finished_restores, trusted_volumes};
use super::volumes::{find_restored_volumes, member_from_tags, old_volumes, undo_event};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::volume_etcd_cluster;
use crate::model::recovery::record::RecoveryRecord;
use crate::model::restore_tags::id::MAX_PLAN_AGE;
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

    let undo = |other: &EtcdClusterId| {
        let created = find_restored_volumes(volumes, other, restore);
        checked_undo_event(other, &created, volumes, managed)
    };
    others.iter().map(undo).collect()
}

/// Returns the events that take the cluster's other etcd clusters off the volumes that they got by a
/// manual restore around this time, whether or not a tag links them to `own`.
pub(crate) fn undo_events_around(
    own: &EtcdClusterId,
    time: Timestamp,
    volumes: &[Volume],
    managed: &[ManagedSnapshot],
    recoveries: &[RecoveryRecord],
) -> Vec<Event> {
    let is_restored = |volume: &&Volume| {
        let mut recovered = recoveries.iter().flat_map(RecoveryRecord::new_volumes);
        volume.snapshot.is_some()
            // A restore creates all its volumes before its plan expires.
            && volume.created.duration_since(time).abs() <= MAX_PLAN_AGE
            && !volume.is_retired()
            && !volume.is_deleting_or_deleted()
            && recovered.all(|id| *id != volume.id)
    };
    let mut restored: BTreeMap<EtcdClusterId, BTreeMap<String, String>> = BTreeMap::new();
    for volume in volumes.iter().filter(is_restored) {
        let waiting = volume.target_member().map(|(it, _)| it.etcd_cluster);
        if let Some(other) = waiting.or_else(|| volume_etcd_cluster(volume))
            && other.cluster == own.cluster
            && other != *own
            && let Some(member) = member_from_tags(&volume.tags, &other)
        {
            let created = restored.entry(other).or_default();
            created.insert(member, volume.id.to_string());
        }
    }
    let undo = |(other, created)| checked_undo_event(other, created, volumes, managed);
    restored.iter().map(undo).collect()
}

fn checked_undo_event(
    etcd_cluster: &EtcdClusterId,
    created: &BTreeMap<String, String>,
    volumes: &[Volume],
    managed: &[ManagedSnapshot],
) -> Event {
    let mut undo = undo_event(etcd_cluster, created, volumes);
    let trusted = trusted_volumes(volumes, managed);
    if old_volumes(created, &trusted) != old_volumes(created, volumes) {
        // Without the list, the undo asks the operator to check what no backup confirms.
        undo.old_volumes = None;
    }
    undo
}
