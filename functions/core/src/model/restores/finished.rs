//! Restores that are finished, and can still be undone.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::restore::Event;

use super::volumes::{find_restored_volumes, undo_event};
use crate::model::ec2::ids::{EtcdClusterId, Member, MemberRef, SnapshotId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::claims_member;
use crate::model::restore_tags::retirement::{decode_saved_tags, was_retired_from};
use crate::model::restore_tags::role::VolumeRole;
use crate::model::snapshot::ManagedSnapshot;

/// A restore whose volumes are in use by the members, while the old volumes still exist.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FinishedRestore {
    /// The restore ID, from the old volumes' tags.
    pub(crate) id: String,
    /// When the restore retired the old volumes.
    pub retired_at: Slot,
    /// Whether an undo is in progress: a restored volume has been retired, but the old volumes do
    /// not have their tags back yet.
    pub is_undo_started: bool,
    /// The event that undoes the restore.
    pub undo: Event,
}

impl FinishedRestore {
    /// Returns when an unfinished undo retired the first restored volume.
    pub(crate) fn undo_started_at(&self, volumes: &[Volume]) -> Option<Slot> {
        let restored = self.undo.volumes.as_ref()?;
        let is_restored = |volume: &&Volume| restored.values().any(|id| id == volume.id.as_str());
        volumes
            .iter()
            .filter(is_restored)
            .filter_map(Volume::retired_at)
            .min()
    }
}

/// Returns an etcd cluster's finished restores, latest first. A restore that replaced no volume
/// cannot be detected.
#[must_use]
pub fn finished_restores(etcd_cluster: &EtcdClusterId, volumes: &[Volume]) -> Vec<FinishedRestore> {
    let mut finished = Vec::new();
    // IDs sort by planning time.
    for (restore, retired_at) in retirement_times(etcd_cluster, volumes).into_iter().rev() {
        let created = find_restored_volumes(volumes, etcd_cluster, restore);
        let all_are_live = !created.is_empty()
            && created
                .iter()
                .all(|(member, volume)| is_live(etcd_cluster, member, volume, volumes));
        let is_undo_started = created.values().any(|volume| is_withdrawn(volume, volumes));
        if all_are_live || is_undo_started {
            finished.push(FinishedRestore {
                id: restore.to_owned(),
                retired_at,
                is_undo_started,
                undo: undo_event(etcd_cluster, &created, volumes),
            });
        }
    }
    finished
}

/// Returns the time at which each restore retired a volume of the etcd cluster, keyed by restore
/// ID.
fn retirement_times<'v>(
    etcd_cluster: &EtcdClusterId,
    volumes: &'v [Volume],
) -> BTreeMap<&'v str, Slot> {
    let mut times = BTreeMap::new();
    for old in volumes {
        if let Some(restore_tags) = old.role().as_replaced()
            && let Some(restore) = restore_tags.restore
            && let Some(retired_at) = restore_tags.retired_at
            && was_retired_from(old, etcd_cluster)
            && !old.is_deleting_or_deleted()
        {
            times.insert(restore, retired_at);
        }
    }
    times
}

/// Returns whether the volume with this ID is the member's live volume.
fn is_live(etcd_cluster: &EtcdClusterId, member: &str, id: &str, volumes: &[Volume]) -> bool {
    let Ok(member) = Member::parse(member) else {
        return false;
    };
    let member_ref = MemberRef {
        etcd_cluster: etcd_cluster.clone(),
        member,
    };
    volumes.iter().any(|volume| {
        volume.id.as_str() == id && !volume.is_retired() && claims_member(&volume.tags, &member_ref)
    })
}

/// Returns whether an undo has retired the restored volume with this ID. Such a volume is tagged as
/// retired, but its tags name no replacement.
fn is_withdrawn(id: &str, volumes: &[Volume]) -> bool {
    let volume = volumes
        .iter()
        .find(|volume| volume.id.as_str() == id && !volume.is_deleting_or_deleted());
    volume.is_some_and(|volume| matches!(volume.role(), VolumeRole::Withdrawn(_)))
}

/// Filters out volumes that are tagged as replaced, but were neither backed up nor restored from a
/// backup of the member that their saved tags name. Otherwise anyone who can write tags could trick
/// an undo into giving their own volume to a member. EC2 records the source of each snapshot and
/// volume, and nobody can change that.
pub(crate) fn trusted_volumes(volumes: &[Volume], managed: &[ManagedSnapshot]) -> Vec<Volume> {
    let snapshotted: BTreeSet<&VolumeId> =
        managed.iter().map(|snapshot| &snapshot.volume.id).collect();
    let backups: BTreeMap<&SnapshotId, &MemberRef> = managed
        .iter()
        .map(|snapshot| (&snapshot.id, &*snapshot.member_ref))
        .collect();
    let is_restored_for_member = |volume: &Volume| {
        let member = volume.snapshot.as_ref().and_then(|id| backups.get(id));
        let saved = decode_saved_tags(&volume.tags);
        member
            .zip(saved)
            .is_some_and(|(member, saved)| claims_member(&saved, member))
    };
    let has_members_data =
        |volume: &Volume| snapshotted.contains(&volume.id) || is_restored_for_member(volume);
    volumes
        .iter()
        .filter(|volume| volume.role().as_replaced().is_none() || has_members_data(volume))
        .cloned()
        .collect()
}
