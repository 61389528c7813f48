//! Restores that are finished, and can still be undone.

use std::collections::BTreeMap;

use super::made::{undo_event, volumes_of_restore};
use crate::contract::restore::Event;
use crate::model::ec2::ids::{EtcdClusterId, Lineage, Member};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::claims;
use crate::model::restore_marks::parking::originals;
use crate::model::restore_marks::role::Role;

/// A restore whose volumes are in use by the members, while the old volumes still exist.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finished {
    /// When it retired the old volumes.
    pub at: Slot,
    /// Whether its volumes have been retired since. An undo has then begun, and the old volumes do
    /// not have their tags yet.
    pub is_undo_begun: bool,
    /// The event that undoes it.
    pub undo: Event,
}

/// The finished restores of an etcd cluster, newest first. A restore that replaced no volume leaves
/// no trace.
#[must_use]
pub fn finished(etcd_cluster: &EtcdClusterId, volumes: &[Volume]) -> Vec<Finished> {
    let mut restores: BTreeMap<&str, Slot> = BTreeMap::new();
    for old in volumes
        .iter()
        .filter(|volume| was_of(volume, etcd_cluster) && !volume.is_leaving())
    {
        restores.extend(
            old.role()
                .replaced()
                .and_then(|replaced| replaced.restore.zip(replaced.at)),
        );
    }
    let finished = restores.into_iter().rev().filter_map(|(id, at)| {
        let made = volumes_of_restore(volumes, etcd_cluster, id);
        let is_whole = !made.is_empty()
            && made
                .iter()
                .all(|(member, volume)| is_live(etcd_cluster, member, volume, volumes));
        let is_undo_begun = made.values().any(|volume| is_taken_back(volume, volumes));
        (is_whole || is_undo_begun).then(|| Finished {
            at,
            is_undo_begun,
            undo: undo_event(etcd_cluster, &made, volumes),
        })
    });
    finished.collect()
}

/// Whether a retired volume was one of the etcd cluster's.
fn was_of(volume: &Volume, etcd_cluster: &EtcdClusterId) -> bool {
    let is_of_cluster = |was: &Tags| tags::is(was, tags::CLUSTER, etcd_cluster.cluster.as_str());
    volume.role().replaced().is_some()
        && originals(&volume.tags)
            .is_some_and(|was| was.contains_key(&etcd_cluster.etcd_key()) && is_of_cluster(&was))
}

fn is_live(etcd_cluster: &EtcdClusterId, member: &str, id: &str, volumes: &[Volume]) -> bool {
    let Ok(member) = Member::parse(member) else {
        return false;
    };
    let lineage = Lineage {
        etcd_cluster: etcd_cluster.clone(),
        member,
    };
    volumes.iter().any(|volume| {
        volume.id.as_str() == id && !volume.is_retired() && claims(&volume.tags, &lineage)
    })
}

/// Whether an undo has retired a restored volume: then the volume names no replacement.
fn is_taken_back(id: &str, volumes: &[Volume]) -> bool {
    let is_it = |volume: &&Volume| volume.id.as_str() == id && !volume.is_leaving();
    volumes
        .iter()
        .find(is_it)
        .is_some_and(|volume| matches!(volume.role(), Role::Withdrawn(_)))
}
