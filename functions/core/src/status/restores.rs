//! The restores of an etcd cluster that the operator can still continue or undo.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::restore::Event;

use crate::model::ec2::ids::{EtcdClusterId, Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::kops::discovery::volume_etcd_cluster;
use crate::model::recovery::finished::FinishedRecovery;
use crate::model::restores::finished::{FinishedRestore, finished_restores, trusted_volumes};
use crate::model::restores::in_progress::{InProgressRestore, NextEvents, restores_in_progress};
use crate::model::snapshot::ManagedSnapshot;

/// A restore that is not finished.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnfinishedRestore {
    /// The restore ID from the volume tags. Untrusted, since anyone who can write tags can set it.
    pub id: String,
    /// The recovery point being restored, if its snapshots still exist.
    pub point: Option<Slot>,
    /// The new volumes awaiting cutover, by member.
    pub waiting: BTreeMap<Member, VolumeId>,
    /// The events that resume or undo the restore.
    pub next: NextEvents,
}

/// The restores of all etcd clusters.
pub(super) struct RestoreIndex<'a> {
    /// The volumes whose tags are [trusted](trusted_volumes).
    volumes: Vec<Volume>,
    listed_volumes: &'a [Volume],
    in_progress: Vec<InProgressRestore>,
    managed: &'a [ManagedSnapshot],
}

impl<'a> RestoreIndex<'a> {
    pub(super) fn from_listing(listing: &'a Ec2Listing) -> Self {
        let managed = &listing.snapshots.trusted;
        let volumes = trusted_volumes(&listing.volumes, managed);
        Self {
            in_progress: restores_in_progress(&volumes),
            volumes,
            listed_volumes: &listing.volumes,
            managed,
        }
    }

    /// Returns the etcd cluster's unfinished restores, excluding the one that belongs to its
    /// recovery.
    pub(super) fn unfinished(&self, state: &EtcdClusterState<'_>) -> Vec<UnfinishedRestore> {
        let recovery = state.recovery.as_ref().map(|recovery| &recovery.id);
        self.in_progress
            .iter()
            .filter(|restore| {
                restore.etcd_cluster == state.etcd_cluster && Some(&restore.id) != recovery
            })
            .map(|restore| self.with_other_parts(restore))
            .collect()
    }

    /// The etcd cluster's finished restores that can still be undone. None during a recovery.
    pub(super) fn finished(
        &self,
        state: &EtcdClusterState<'_>,
        last_recovery: Option<&FinishedRecovery>,
    ) -> Vec<FinishedRestore> {
        if state.recovery.is_some() {
            return Vec::new();
        }
        let mut restores = finished_restores(&state.etcd_cluster, &self.volumes);
        if let Some(recovery) = last_recovery {
            // Omit the restore that the last recovery made, because it is undone through `recover`.
            // Keep it if a manual undo has started, because that undo must also be finished
            // manually.
            restores.retain(|restore| restore.id != recovery.id || restore.is_undo_started);
        }
        for restore in &mut restores {
            let others = self.other_undo_events(&state.etcd_cluster, &restore.id);
            restore.undo = restore.undo.clone().with_parts(others);
        }
        restores
    }

    /// Describes a restore with events that also cover the other etcd clusters of a joint one.
    fn with_other_parts(&self, restore: &InProgressRestore) -> UnfinishedRestore {
        let mut joint = self.describe(restore);
        let others = self.other_parts_in_progress(&restore.etcd_cluster, &restore.id);
        let second_stages = others.filter_map(|other| self.describe(other).next.second_stage);
        joint.next = NextEvents {
            second_stage: joint
                .next
                .second_stage
                .map(|own| own.with_parts(second_stages)),
            undo: joint
                .next
                .undo
                .with_parts(self.other_undo_events(&restore.etcd_cluster, &restore.id)),
        };
        joint
    }

    fn other_parts_in_progress(
        &self,
        own: &EtcdClusterId,
        id: &str,
    ) -> impl Iterator<Item = &InProgressRestore> {
        self.in_progress.iter().filter(move |other| {
            other.id == id
                && other.etcd_cluster.cluster == own.cluster
                && other.etcd_cluster != *own
        })
    }

    /// Returns the events that undo the restore with this ID in the cluster's other etcd clusters.
    fn other_undo_events(&self, own: &EtcdClusterId, id: &str) -> Vec<Event> {
        let mut events = BTreeMap::new();
        let live = self.volumes.iter().filter_map(volume_etcd_cluster);
        let others: BTreeSet<_> = live
            .filter(|it| it.cluster == own.cluster && it != own)
            .collect();
        for other in others {
            let mut finished = finished_restores(&other, &self.volumes).into_iter();
            events.extend(finished.find(|it| it.id == id).map(|it| (other, it.undo)));
        }
        for other in self.other_parts_in_progress(own, id) {
            events.insert(other.etcd_cluster.clone(), self.describe(other).next.undo);
        }
        events.into_values().collect()
    }

    fn describe(&self, restore: &InProgressRestore) -> UnfinishedRestore {
        let source = self
            .managed
            .iter()
            .find(|snapshot| restore.source_snapshots().any(|id| *id == snapshot.id));
        let mut next = restore.next_events(&self.volumes, self.managed);
        if next.undo != restore.next_events(self.listed_volumes, self.managed).undo {
            // No backup confirms a retired volume, such as a blank one. Without the list, the undo
            // asks the operator to check it.
            next.undo.old_volumes = None;
        }
        UnfinishedRestore {
            id: restore.id.clone(),
            point: source.map(|snapshot| snapshot.slot),
            waiting: restore
                .waiting
                .iter()
                .map(|(member, (volume, _))| (member.clone(), volume.clone()))
                .collect(),
            next,
        }
    }
}
