//! Finds the volumes that a restore has made and replaced. Only tags show them.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};

use crate::contract::restore::Event;
use crate::model::ec2::ids::{EtcdClusterId, VolumeId};
use crate::model::ec2::printable;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::restore_marks::id::RestoreId;
use crate::model::restore_marks::parking::originals;
use crate::model::restore_marks::role::{Made, Replaced, Role};
use crate::model::restores::events::undo_of;

/// The volumes that a restore has made, by member, as far as their marks and those of the replaced
/// volumes show it.
pub(crate) fn volumes_of_restore(
    volumes: &[Volume],
    etcd_cluster: &EtcdClusterId,
    restore: &str,
) -> BTreeMap<String, String> {
    let marks = volumes
        .iter()
        .filter_map(|volume| volume.role().made())
        .filter(|made| made.restore == restore);
    let beside = marks.flat_map(Made::all);
    let beside = beside.filter_map(|id| {
        let volume = volumes.iter().find(|volume| volume.id.as_str() == id)?;
        Some((member_of(&volume.tags, etcd_cluster)?, id.to_owned()))
    });
    let made = volumes.iter().filter_map(|volume| {
        let Some(Replaced { by: new, .. }) = volume.role().replaced_in(restore) else {
            volume
                .role()
                .made()
                .filter(|made| made.restore == restore)?;
            return Some((
                member_of(&volume.tags, etcd_cluster)?,
                volume.id.to_string(),
            ));
        };
        // The old volume of a member that joins empty names another member's new volume. The new
        // volume's own tags say whose it is.
        let by_itself = volumes.iter().find(|volume| volume.id.as_str() == new);
        let by_itself = by_itself.and_then(|volume| member_of(&volume.tags, etcd_cluster));
        Some((
            by_itself.or_else(|| member_of(&volume.tags, etcd_cluster))?,
            new.to_owned(),
        ))
    });
    let mut made: BTreeMap<String, String> = beside.chain(made).collect();
    for (member, volume) in without_marks(volumes, etcd_cluster, restore) {
        made.entry(member).or_insert(volume);
    }
    made
}

/// The volumes that a finished restore gave to members without an old volume. Nothing names them.
/// But kops makes no volume from a snapshot, and a restore makes all its volumes before it retires
/// the first old one.
fn without_marks<'a>(
    volumes: &'a [Volume],
    etcd_cluster: &'a EtcdClusterId,
    restore: &'a str,
) -> impl Iterator<Item = (String, String)> + 'a {
    let retired = volumes
        .iter()
        .filter_map(|volume| volume.role().replaced_in(restore)?.at)
        .max();
    let made = RestoreId::parse(restore)
        .ok()
        .map(|id| id.planned())
        .zip(retired);
    let is_made = move |volume: &&Volume| {
        let in_time = |(from, until): (Timestamp, Slot)| {
            // The mark has no fractions of a second.
            volume.created >= from
                && volume.created.duration_since(until.time()) < SignedDuration::from_secs(1)
        };
        let is_live = tags::is(&volume.tags, tags::CLUSTER, etcd_cluster.cluster.as_str())
            && volume.role() == Role::Live;
        volume.snapshot.is_some()
            && is_live
            && made.is_some_and(in_time)
            && !is_of_another(volumes, volume, restore)
    };
    let name = |volume: &Volume| {
        Some((
            member_of(&volume.tags, etcd_cluster)?,
            volume.id.to_string(),
        ))
    };
    volumes.iter().filter(is_made).filter_map(name)
}

/// The member to which a volume belongs, or belonged before it was retired, by its tags.
pub(crate) fn member_of(tags: &Tags, etcd_cluster: &EtcdClusterId) -> Option<String> {
    if let Some(Made {
        etcd_cluster: name,
        member,
        ..
    }) = Role::of(tags).made()
    {
        return (name == etcd_cluster.name.as_str()).then(|| member.to_owned());
    }
    let was = originals(tags);
    let value = tags
        .get(&etcd_cluster.etcd_key())
        .or_else(|| was.as_ref()?.get(&etcd_cluster.etcd_key()))?;
    Some(value.split('/').next()?.to_owned())
}

/// The volumes that were retired in favour of these, according to their marks.
pub(crate) fn old_volumes(
    made: &BTreeMap<String, String>,
    volumes: &[Volume],
) -> BTreeSet<VolumeId> {
    let is_old = |volume: &&Volume| {
        volume
            .replacement()
            .is_some_and(|by| made.values().any(|new| new == by))
    };
    volumes
        .iter()
        .filter(is_old)
        .map(|volume| volume.id.clone())
        .collect()
}

/// The event that undoes these volumes. Everybody who may tag volumes can have written their names,
/// and messages show them.
pub(crate) fn undo_event(
    etcd_cluster: &EtcdClusterId,
    made: &BTreeMap<String, String>,
    volumes: &[Volume],
) -> Event {
    let shown = |(member, volume): (&String, &String)| {
        (
            printable::value(member).to_string(),
            printable::value(volume).to_string(),
        )
    };
    undo_of(
        etcd_cluster,
        made.iter().map(shown).collect(),
        &old_volumes(made, volumes),
    )
}

/// Whether an old volume shows that another restore than this one made the volume.
pub(crate) fn is_of_another(volumes: &[Volume], volume: &Volume, restore: &str) -> bool {
    let mut replaced = volumes.iter().filter_map(|old| old.role().replaced());
    replaced.any(|old| old.by == volume.id.as_str() && old.restore.is_some_and(|of| of != restore))
}
