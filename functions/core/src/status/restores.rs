//! The restores of an etcd cluster that the operator can still continue or undo.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::Step;
use etcd_backup_contract::restore::Event;
use jiff::Timestamp;

use crate::model::ec2::ids::{EtcdClusterId, Member, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::recovery::finished::FinishedRecovery;
use crate::model::restore_tags::id::RestoreId;
use crate::model::restores::closing_steps::recently_restored;
use crate::model::restores::finished::{FinishedRestore, finished_restores, trusted_volumes};
use crate::model::restores::in_progress::{InProgressRestore, NextEvents, restores_in_progress};
use crate::model::restores::joint::other_undo_events;
use crate::model::restores::started::StartedRestore;
use crate::model::snapshot::ManagedSnapshot;

/// A restore that is not finished.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnfinishedRestore {
    /// The restore ID from the volume tags. Untrusted, since anyone who can write tags can set it.
    pub id: String,
    /// The event that plans the restore again, with the other unfinished parts of a joint one.
    /// `None` unless it restores a recovery point that still exists, and can still get its volumes.
    pub plan_again: Option<Event>,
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
    now: Timestamp,
}

impl<'a> RestoreIndex<'a> {
    pub(super) fn from_listing(listing: &'a Ec2Listing, now: Timestamp) -> Self {
        let managed = &listing.snapshots.trusted;
        let volumes = trusted_volumes(&listing.volumes, managed);
        Self {
            in_progress: restores_in_progress(&volumes),
            volumes,
            listed_volumes: &listing.volumes,
            managed,
            now,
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
            .map(|restore| self.describe(restore))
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
            let others = other_undo_events(
                &state.etcd_cluster,
                &restore.id,
                self.listed_volumes,
                self.managed,
            );
            restore.undo = restore.undo.clone().with_parts(others);
        }
        restores
    }

    fn started<'s>(
        &'s self,
        etcd_cluster: &'s EtcdClusterId,
        id: &'s RestoreId,
    ) -> StartedRestore<'s> {
        StartedRestore {
            etcd_cluster,
            id,
            volumes: &self.volumes,
            managed: self.managed,
        }
    }

    /// Builds a plan event with the restore's ID, which shows its progress and allows resuming it.
    fn plan_again(&self, restore: &InProgressRestore) -> Option<Event> {
        let id = RestoreId::parse(&restore.id).ok()?;
        let started = self.started(&restore.etcd_cluster, &id);
        let new = started.new_volumes(&restore.etcd_cluster);
        let plan = started.plan_event(&new)?;
        (started.has_all_volumes(&new) || !id.is_expired(self.now)).then(|| Event {
            id: Some(id.to_string()),
            ..plan
        })
    }

    /// Returns the step that takes the place of a second stage, if one of the `replaced` etcd clusters
    /// belongs to that restore.
    pub(super) fn start_over_step<'r>(
        &self,
        state: &EtcdClusterState<'_>,
        replaced: impl IntoIterator<Item = &'r EtcdClusterId>,
    ) -> Option<Step> {
        let mut unfinished = self.unfinished(state).into_iter();
        let restore = unfinished.find(|restore| restore.next.second_stage.is_some())?;
        let id = RestoreId::parse(&restore.id).ok()?;
        let started = self.started(&state.etcd_cluster, &id);
        started.start_over_step(&restore.next.undo, replaced)
    }

    /// Returns the step that names the `others` that this etcd cluster's latest restore has no
    /// volume for, until etcd may have run on one of its volumes.
    pub(super) fn left_out_step<'o>(
        &self,
        state: &EtcdClusterState<'_>,
        others: impl IntoIterator<Item = &'o EtcdClusterId>,
    ) -> Option<Step> {
        let id = match self.unfinished(state).pop() {
            Some(unfinished) => unfinished.id,
            None if recently_restored(&state.health.member_list, self.now).is_empty() => {
                return None;
            }
            None => {
                let finished = self.finished(state, None).into_iter().next();
                finished.filter(|it| !it.is_undo_started)?.id
            }
        };
        let id = RestoreId::parse(&id).ok()?;
        let restore = self.started(&state.etcd_cluster, &id);
        let is_in_use =
            |volume: &Volume| restore.may_have_run(volume) || state.is_from_recovery(&volume.id);
        let mut new_volumes = restore.new_volumes(&state.etcd_cluster).into_iter();
        if new_volumes.any(is_in_use) {
            return None;
        }
        restore.left_out_step(others)
    }

    fn describe(&self, restore: &InProgressRestore) -> UnfinishedRestore {
        let mut next = restore.own_events(&self.volumes, self.managed);
        if next.undo != restore.own_events(self.listed_volumes, self.managed).undo {
            // No backup confirms a retired volume, such as a blank one. Without the list, the undo
            // asks the operator to check it.
            next.undo.old_volumes = None;
        }
        let others = restore.other_parts(&self.volumes);
        let others = others.iter().filter_map(|other| self.plan_again(other));
        UnfinishedRestore {
            id: restore.id.clone(),
            plan_again: self.plan_again(restore).map(|own| own.with_parts(others)),
            waiting: restore
                .waiting
                .iter()
                .map(|(member, (volume, _))| (member.clone(), volume.clone()))
                .collect(),
            next: restore.with_other_parts(next, self.listed_volumes, self.managed),
        }
    }
}
