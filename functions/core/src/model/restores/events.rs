//! The events that go on with a restore, or undo it.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::restore::{Event, Mode};

use crate::model::ec2::ids::{EtcdClusterId, Member, VolumeId};

/// The event that undoes a restore: `made` has the new volume of each member, and `old` the volumes
/// that were retired.
pub(crate) fn undo_of(
    etcd_cluster: &EtcdClusterId,
    made: BTreeMap<String, String>,
    old: &BTreeSet<VolumeId>,
) -> Event {
    Event {
        mode: Some(Mode::Undo),
        cluster: Some(etcd_cluster.cluster.to_string()),
        etcd_cluster: Some(etcd_cluster.name.to_string()),
        volumes: Some(made),
        old_volumes: Some(volume_names(old)),
        ..Event::default()
    }
}

/// The volume of each member, as an event names them.
pub(crate) fn volumes_by_member(volumes: &BTreeMap<Member, VolumeId>) -> BTreeMap<String, String> {
    volumes
        .iter()
        .map(|(member, volume)| (member.to_string(), volume.to_string()))
        .collect()
}

/// Volumes, as an event names them.
pub(crate) fn volume_names(ids: &BTreeSet<VolumeId>) -> Vec<String> {
    ids.iter().map(ToString::to_string).collect()
}

/// The members of each stage, as an event names them.
pub(crate) fn names(stages: &[Vec<Member>]) -> Vec<Vec<String>> {
    stages
        .iter()
        .map(|stage| stage.iter().map(ToString::to_string).collect())
        .collect()
}
