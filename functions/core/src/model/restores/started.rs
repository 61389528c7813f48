//! Works out from a restore's volumes what its event must have said.

use std::collections::BTreeMap;

use etcd_backup_contract::restore::{Event, Mode};

use super::volumes::find_restored_volumes;
use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::{claiming_volumes, live_member_volumes};
use crate::model::raft::quorum;
use crate::model::restore_tags::id::RestoreId;
use crate::model::snapshot::ManagedSnapshot;

/// A restore of one etcd cluster, with the listing that shows it.
#[derive(Clone, Copy)]
pub(crate) struct StartedRestore<'a> {
    pub etcd_cluster: &'a EtcdClusterId,
    pub id: &'a RestoreId,
    pub volumes: &'a [Volume],
    pub managed: &'a [ManagedSnapshot],
}

impl StartedRestore<'_> {
    /// Returns the volumes that the restore has created for this etcd cluster.
    pub(crate) fn new_volumes(&self, etcd_cluster: &EtcdClusterId) -> Vec<&Volume> {
        let created = find_restored_volumes(self.volumes, etcd_cluster, self.id.as_str());
        self.listed(&created)
    }

    pub(super) fn listed(&self, created: &BTreeMap<String, String>) -> Vec<&Volume> {
        let is_new = |volume: &&Volume| created.values().any(|id| id == volume.id.as_str());
        self.volumes.iter().filter(is_new).collect()
    }

    pub(super) fn source(&self, volume: &Volume) -> Option<&ManagedSnapshot> {
        let source = volume.snapshot.as_ref()?;
        self.managed.iter().find(|backup| backup.id == *source)
    }

    /// Returns the event that plans these new volumes again, unless they come from no recovery point
    /// that still exists.
    pub(crate) fn plan_event(&self, new: &[&Volume]) -> Option<Event> {
        let sources: Vec<_> = new.iter().filter_map(|it| self.source(it)).collect();
        let first = sources.first()?;
        let is_quorum = new.len() < first.members.len() && self.has_left_out_members(new, first);
        let restored = sources.iter().map(|it| it.member_ref.member.to_string());
        let plan = Event {
            recovery_point: Some(first.slot.to_string()),
            members: is_quorum.then(|| restored.collect()),
            others: is_quorum.then(|| "empty".to_owned()),
            replace: (self.has_all_volumes(new) || self.has_volume_from_before_plan())
                .then_some(true),
            ..first.member_ref.etcd_cluster.event(Mode::Plan)
        };
        let settings = new.iter().filter_map(|volume| self.chosen_settings(volume));
        Some(settings.fold(plan.or(self.placement(new)), Event::or))
    }

    /// Returns whether no member still lacks its new volume.
    pub(crate) fn has_all_volumes(&self, new: &[&Volume]) -> bool {
        let first = new.iter().find_map(|volume| self.source(volume));
        first.is_some_and(|first| {
            new.len() >= first.members.len() || self.has_left_out_members(new, first)
        })
    }

    /// The restore could not have begun beside such a volume without `replace`.
    fn has_volume_from_before_plan(&self) -> bool {
        let mut current = live_member_volumes(self.volumes, self.etcd_cluster);
        current.any(|(volume, _)| volume.created < self.id.planned_at())
    }

    /// Returns whether the members without a new volume were never meant to get one: the cutover has
    /// begun, they have nothing to restore, or their nodes are out of reach.
    fn has_left_out_members(&self, new: &[&Volume], source: &ManagedSnapshot) -> bool {
        let is_replacement =
            |it: &&Volume| self.volumes.iter().any(|old| old.is_replaced_by(&it.id));
        let has_begun_cutover = new
            .iter()
            .any(|it| it.target_member().is_none() || is_replacement(it));
        let is_restored = |backup: &ManagedSnapshot| {
            new.iter()
                .any(|it| it.snapshot.as_ref() == Some(&backup.id))
        };
        let is_held = |backup: &ManagedSnapshot| {
            claiming_volumes(self.volumes, &backup.member_ref)
                .any(|old| stayed_attached_during_restore(old, new[0]))
        };
        let restorable = self.managed.iter().filter(|other| {
            other.member_ref.etcd_cluster == source.member_ref.etcd_cluster
                && other.slot == source.slot
                && !other.is_corrupt()
                && (is_restored(other) || !is_held(other))
        });
        new.len() >= quorum(source.members.len())
            && (has_begun_cutover || restorable.count() <= new.len())
    }

    /// Returns the fields with which the restore has moved members to other zones, and away from
    /// nodes that still have their old volumes.
    pub(super) fn placement(&self, new: &[&Volume]) -> Event {
        let mut zones: BTreeMap<&Member, String> = BTreeMap::new();
        let mut allows_attached = false;
        for volume in new {
            let Some(source) = self.source(volume) else {
                continue;
            };
            if source.volume.zone != volume.zone {
                zones.insert(&source.member_ref.member, volume.zone.to_string());
            }
            let current = live_member_volumes(self.volumes, &source.member_ref.etcd_cluster);
            let replaced = self
                .volumes
                .iter()
                .filter(|it| it.is_replaced_by(&volume.id));
            let current = current.map(|(it, _)| it).filter(|it| !new.contains(it));
            let mut old = current.chain(replaced);
            allows_attached |= old.any(|old| stayed_attached_during_restore(old, volume));
        }
        let has_moved = !zones.is_empty();
        let zones = zones
            .into_iter()
            .map(|(member, zone)| (member.to_string(), zone));
        Event {
            zones: has_moved.then(|| zones.collect()),
            allow_attached: allows_attached.then_some(true),
            ..Event::default()
        }
    }

    /// Returns the fields for the settings in which a new volume differs from the backed-up one. A
    /// plan without them could not continue with that volume.
    fn chosen_settings(&self, volume: &Volume) -> Option<Event> {
        let (new, old) = (volume.to_recorded(), &self.source(volume)?.volume);
        let has_other_type = new.volume_type != old.volume_type;
        Some(Event {
            size: Some(new.size_gib).filter(|size| *size != old.size_gib),
            iops: new.iops.filter(|_| has_other_type || new.iops != old.iops),
            throughput: new
                .throughput
                .filter(|_| has_other_type || new.throughput != old.throughput),
            volume_type: has_other_type.then_some(new.volume_type),
            kms_key: new.kms_key.filter(|key| Some(key) != old.kms_key.as_ref()),
            ..Event::default()
        })
    }
}

/// Returns whether a node has had `old` since before `new` was created. A restore replaces such a
/// volume only with `allow_attached`.
fn stayed_attached_during_restore(old: &Volume, new: &Volume) -> bool {
    old.attached_since.is_some_and(|since| since < new.created)
}
