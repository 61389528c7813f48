//! Restores in progress, and the events that resume or undo them.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{humanize, printable, text};

use super::volumes::{find_restored_volumes, old_volumes, undo_event};
use crate::model::ec2::ids::{EtcdClusterId, Member, MemberRef, SnapshotId, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::{claiming_volumes, listed_members};
use crate::model::raft::quorum;
use crate::model::recovery::unfinished::UnfinishedRecovery;
use crate::model::restore_tags::id::RestoreId;
use crate::model::restores::events::{stage_member_names, volume_id_strings};
use crate::model::restores::finished::trusted_volumes;
use crate::model::restores::joint::other_undo_events;
use crate::model::snapshot::ManagedSnapshot;

/// kops would tag the waiting volumes too.
pub(crate) const WAITING_VOLUMES_CAUTION: &str = "Keep kops paused, and do not tag the waiting \
    volumes yourself: a member that starts too early can make another hang";

/// A restore whose new volumes are waiting for the next stage, or for an operator to resume it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InProgressRestore {
    /// The etcd cluster being restored.
    pub etcd_cluster: EtcdClusterId,
    /// The restore ID.
    pub id: String,
    /// The volumes awaiting cutover and their source snapshots, keyed by member.
    pub waiting: BTreeMap<Member, (VolumeId, Option<SnapshotId>)>,
    /// Whether the first stage is complete, so that only second-stage volumes are waiting.
    pub is_between_stages: bool,
}

/// The events that continue or undo an unfinished restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NextEvents {
    /// The event for the second stage, if the first is complete. Otherwise the operator must resend
    /// the original `apply` event, which cannot be rebuilt from the volume tags.
    pub second_stage: Option<Event>,
    /// The event that undoes the restore.
    pub undo: Event,
}

impl NextEvents {
    /// Explains how to resume or undo the restore. `waiting` lists the members awaiting cutover, and
    /// `before` the steps that lead up to a second stage.
    pub(crate) fn advice<'m>(
        self,
        waiting: impl Iterator<Item = &'m Member>,
        before: Vec<Text>,
    ) -> Text {
        let waiting = humanize::members(waiting);
        let undo = Remedy::send(self.undo);
        let Some(second_stage) = self.second_stage else {
            return text![
                "if it was interrupted, apply its plan again. Or, to undo it, ",
                undo
            ];
        };
        let state = text!["its first stage is applied, and the second is for {waiting}"];
        let choices = [
            text!["Only to undo it, stop the control-plane nodes and ", undo],
            text![
                "To continue once the first-stage members are healthy, ",
                Remedy::send(second_stage),
            ],
        ];
        Text::from_steps([state].into_iter().chain(before).chain(choices))
    }
}

/// Returns the unfinished restores that these volumes belong to, ignoring inspection volumes.
#[must_use]
pub fn restores_in_progress(volumes: &[Volume]) -> Vec<InProgressRestore> {
    let mut restores: BTreeMap<(EtcdClusterId, &str), InProgressRestore> = BTreeMap::new();
    for volume in volumes {
        let Some((member_ref, restore_tags)) = volume.target_member() else {
            continue;
        };
        let MemberRef {
            etcd_cluster,
            member,
        } = member_ref;
        let restore = restores
            .entry((etcd_cluster.clone(), restore_tags.restore))
            .or_insert_with(|| InProgressRestore {
                etcd_cluster,
                id: restore_tags.restore.to_owned(),
                waiting: BTreeMap::new(),
                is_between_stages: true,
            });
        // The first stage is incomplete as long as one of its volumes is waiting.
        if !restore_tags.is_last_stage {
            restore.is_between_stages = false;
        }
        restore
            .waiting
            .insert(member, (volume.id.clone(), volume.snapshot.clone()));
    }
    restores.into_values().collect()
}

impl InProgressRestore {
    /// Returns a warning about the restore, with the events that resume or undo it.
    #[must_use]
    pub fn warning(&self, volumes: &[Volume], managed: &[ManagedSnapshot]) -> Warning {
        let message = text![
            format!(
                "{}: restore {} is not finished: ",
                self.etcd_cluster,
                printable::value(&self.id)
            ),
            self.advice(volumes, managed),
        ];
        self.etcd_cluster
            .warning(WarningType::RestoreUnderWay, message)
    }

    /// Returns whether this is a manual restore, as opposed to part of one of these recoveries. A
    /// recovery needs different advice, because `apply` does not start nodes.
    pub(crate) fn is_manual(
        &self,
        recoveries: &BTreeMap<EtcdClusterId, UnfinishedRecovery>,
    ) -> bool {
        recoveries
            .get(&self.etcd_cluster)
            .is_none_or(|recovery| recovery.id != self.id)
    }

    /// Returns the source snapshots of the waiting volumes.
    pub fn source_snapshots(&self) -> impl Iterator<Item = &SnapshotId> {
        self.waiting
            .values()
            .filter_map(|(_, snapshot)| snapshot.as_ref())
    }

    /// Returns user-facing advice on how to resume or undo the restore.
    pub(crate) fn advice(&self, volumes: &[Volume], managed: &[ManagedSnapshot]) -> Text {
        self.next_events(volumes, managed)
            .advice(self.waiting.keys(), Vec::new())
    }

    /// Returns the events that resume or undo the restore, with the other parts of a joint one.
    #[must_use]
    pub fn next_events(&self, volumes: &[Volume], managed: &[ManagedSnapshot]) -> NextEvents {
        self.with_other_parts(self.own_events(volumes, managed), volumes, managed)
    }

    pub(crate) fn with_other_parts(
        &self,
        own: NextEvents,
        volumes: &[Volume],
        managed: &[ManagedSnapshot],
    ) -> NextEvents {
        // A second stage passes its old volumes on to the undo, so a backup must confirm them.
        let trusted = trusted_volumes(volumes, managed);
        let others = self.other_parts(&trusted).into_iter();
        let second_stages = others.filter_map(|it| it.own_events(&trusted, managed).second_stage);
        let undos = other_undo_events(&self.etcd_cluster, &self.id, volumes, managed);
        NextEvents {
            second_stage: own.second_stage.map(|own| own.with_parts(second_stages)),
            undo: own.undo.with_parts(undos),
        }
    }

    /// Returns the unfinished parts of the same restore in the cluster's other etcd clusters.
    pub(crate) fn other_parts(&self, volumes: &[Volume]) -> Vec<Self> {
        let mut others = restores_in_progress(volumes);
        others.retain(|other| {
            other.id == self.id
                && other.etcd_cluster.cluster == self.etcd_cluster.cluster
                && other.etcd_cluster != self.etcd_cluster
        });
        others
    }

    /// Returns the events for this etcd cluster alone.
    pub(crate) fn own_events(&self, volumes: &[Volume], managed: &[ManagedSnapshot]) -> NextEvents {
        let created = find_restored_volumes(volumes, &self.etcd_cluster, &self.id);
        let source = managed
            .iter()
            .find(|snapshot| self.source_snapshots().any(|id| *id == snapshot.id));
        let second_stage = self
            .second_stage_event(&created, volumes)
            .and_then(|by_ids| {
                if let Some(source) = source {
                    return Some(Event {
                        recovery_point: Some(source.slot.to_string()),
                        zones: None,
                        ..by_ids
                    });
                }
                // Copies and other tools' snapshots are selected by their IDs. But if the first stage
                // came from a recovery point, the second stage's snapshot is gone.
                let mut ids = by_ids.snapshots.as_ref()?.values();
                let is_point =
                    ids.any(|id| managed.iter().any(|snapshot| snapshot.id.as_str() == id));
                (!is_point).then_some(by_ids)
            });
        NextEvents {
            second_stage,
            undo: undo_event(&self.etcd_cluster, &created, volumes),
        }
    }

    /// Builds the event for the second stage. Returns `None` if the first stage is incomplete, or
    /// if the second can no longer be applied.
    fn second_stage_event(
        &self,
        created: &BTreeMap<String, String>,
        volumes: &[Volume],
    ) -> Option<Event> {
        if !self.is_between_stages {
            return None;
        }
        let members = volumes
            .iter()
            .filter(|volume| created.values().any(|id| id == volume.id.as_str()))
            .find_map(|volume| listed_members(&volume.tags, &self.etcd_cluster))?;

        let mut first_stage: BTreeMap<&Member, &Volume> = BTreeMap::new();
        for member in &members {
            if let Some(volume) = self.live_volume(member, created, volumes) {
                first_stage.insert(member, volume);
            }
        }
        // If a first-stage volume is gone, the remaining first-stage members cannot form a quorum,
        // so the second-stage members must not join them.
        if first_stage.len() < quorum(members.len()) {
            return None;
        }

        let stages = [
            first_stage.keys().copied().cloned().collect(),
            self.waiting.keys().cloned().collect(),
        ];
        let restored = volumes.iter().filter_map(|volume| {
            let (member, _) = created.iter().find(|(_, id)| *id == volume.id.as_str())?;
            Some((member.clone(), volume.zone.to_string()))
        });
        Some(Event {
            mode: Some(Mode::Apply),
            zones: Some(restored.collect()),
            cluster: Some(self.etcd_cluster.cluster.to_string()),
            etcd_cluster: Some(self.etcd_cluster.name.to_string()),
            snapshots: Some(self.snapshots_by_member(&first_stage)),
            retire: Some(volume_id_strings(&old_volumes(created, volumes))),
            stages: Some(stage_member_names(&stages)),
            stage: Some(2),
            id: Some(self.id.clone()),
            ..Event::default()
        })
    }

    /// Returns each member's source snapshot across both stages, as the strings used in events.
    fn snapshots_by_member(
        &self,
        first_stage: &BTreeMap<&Member, &Volume>,
    ) -> BTreeMap<String, String> {
        let mut snapshots = BTreeMap::new();
        for (member, volume) in first_stage {
            if let Some(snapshot) = &volume.snapshot {
                snapshots.insert(member.to_string(), snapshot.to_string());
            }
        }
        for (member, (_, snapshot)) in &self.waiting {
            if let Some(snapshot) = snapshot {
                snapshots.insert(member.to_string(), snapshot.to_string());
            }
        }
        snapshots
    }

    /// Returns the member's restored volume, if it has already been cut over.
    fn live_volume<'v>(
        &self,
        member: &Member,
        created: &BTreeMap<String, String>,
        volumes: &'v [Volume],
    ) -> Option<&'v Volume> {
        if self.waiting.contains_key(member) {
            return None;
        }
        let id = created.get(member.as_str())?;
        let member_ref = MemberRef {
            etcd_cluster: self.etcd_cluster.clone(),
            member: member.clone(),
        };
        claiming_volumes(volumes, &member_ref).find(|volume| volume.id.as_str() == id)
    }
}

/// Returns the volumes that restores other than `id` are creating for the member, each with its
/// restore ID. If `id` is `None`, all restores are included.
pub(crate) fn concurrent_restore_volumes<'a>(
    volumes: &'a [Volume],
    member_ref: &MemberRef,
    id: Option<&RestoreId>,
) -> impl Iterator<Item = (&'a str, &'a Volume)> {
    volumes.iter().filter_map(move |volume| {
        let (target, restore_tags) = volume.target_member()?;
        let is_own = id.is_some_and(|id| restore_tags.restore == id.as_str());
        if target != *member_ref || is_own {
            return None;
        }
        Some((restore_tags.restore, volume))
    })
}
