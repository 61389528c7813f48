//! Finds the volumes that a restore has made and replaced. Only tags show them.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::printable;
use etcd_backup_contract::restore::Event;
use jiff::SignedDuration;

use crate::model::ec2::ids::{EtcdClusterId, VolumeId};
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::restore_marks::id::RestoreId;
use crate::model::restore_marks::retirement::originals;
use crate::model::restore_marks::role::{Made, Role};
use crate::model::restores::events::undo_of;

/// The volumes that a restore has made, by member, as far as their marks and those of the replaced
/// volumes show it.
pub(crate) fn volumes_of_restore(
    volumes: &[Volume],
    etcd_cluster: &EtcdClusterId,
    restore: &str,
) -> BTreeMap<String, String> {
    let member_of_id = |id: &str| {
        let volume = volumes.iter().find(|volume| volume.id.as_str() == id)?;
        member_of(&volume.tags, etcd_cluster)
    };
    let mut made = BTreeMap::new();

    // A volume that still has its marks names the others, also those that have lost theirs.
    for volume in volumes {
        let Some(marks) = marks_of(volume, restore) else {
            continue;
        };
        for id in marks.all() {
            if let Some(member) = member_of_id(id) {
                made.insert(member, id.to_owned());
            }
        }
    }

    // An old volume names the one that replaced it, and a new one has marks of its own.
    for volume in volumes {
        if let Some(replaced) = volume.role().replaced_in(restore) {
            // The old volume of a member that joins empty names another member's new volume. So the
            // new volume's own tags say whose it is, if it still exists.
            let member =
                member_of_id(replaced.by).or_else(|| member_of(&volume.tags, etcd_cluster));
            if let Some(member) = member {
                made.insert(member, replaced.by.to_owned());
            }
        } else if marks_of(volume, restore).is_some()
            && let Some(member) = member_of(&volume.tags, etcd_cluster)
        {
            made.insert(member, volume.id.to_string());
        }
    }

    // These are only inferred, so they come last, and replace none that a mark names.
    for volume in made_without_marks(volumes, etcd_cluster, restore) {
        if let Some(member) = member_of(&volume.tags, etcd_cluster) {
            made.entry(member).or_insert_with(|| volume.id.to_string());
        }
    }
    made
}

/// The volume's marks, if they say that this restore has made it.
fn marks_of<'v>(volume: &'v Volume, restore: &str) -> Option<Made<'v>> {
    volume.role().made().filter(|made| made.restore == restore)
}

/// The volumes that a finished restore gave to members without an old volume. Nothing names them.
/// But kops makes no volume from a snapshot, and a restore makes all its volumes before it retires
/// the first old one.
fn made_without_marks<'v>(
    volumes: &'v [Volume],
    etcd_cluster: &EtcdClusterId,
    restore: &str,
) -> Vec<&'v Volume> {
    /// The time in the marks of a retired volume has no fractions of a second.
    const PRECISION: SignedDuration = SignedDuration::from_secs(1);

    let Ok(id) = RestoreId::parse(restore) else {
        return Vec::new();
    };
    let retirements = volumes
        .iter()
        .filter_map(|volume| volume.role().replaced_in(restore)?.at);
    let Some(last_retirement) = retirements.max() else {
        return Vec::new();
    };
    let planned = id.planned();

    let mut made = Vec::new();
    for volume in volumes {
        let is_restored_for_cluster = volume.snapshot.is_some()
            && tags::is(&volume.tags, tags::CLUSTER, etcd_cluster.cluster.as_str())
            && volume.role() == Role::Live;
        let is_made_meanwhile = volume.created >= planned
            && volume.created.duration_since(last_retirement.time()) < PRECISION;
        if is_restored_for_cluster && is_made_meanwhile && !is_of_another(volumes, volume, restore)
        {
            made.push(volume);
        }
    }
    made
}

/// The member to which a volume belongs, or belonged before it was retired, by its tags.
pub(crate) fn member_of(tags: &Tags, etcd_cluster: &EtcdClusterId) -> Option<String> {
    if let Some(marks) = Role::of(tags).made() {
        if marks.etcd_cluster != etcd_cluster.name.as_str() {
            return None;
        }
        return Some(marks.member.to_owned());
    }
    let key = etcd_cluster.etcd_key();
    let saved = originals(tags).unwrap_or_default();
    // The etcd tag is `<member>/<all members>`.
    let value = tags.get(&key).or_else(|| saved.get(&key))?;
    Some(value.split('/').next()?.to_owned())
}

/// The volumes that were retired in favour of these, according to their marks.
pub(crate) fn old_volumes(
    made: &BTreeMap<String, String>,
    volumes: &[Volume],
) -> BTreeSet<VolumeId> {
    let mut old = BTreeSet::new();
    for volume in volumes {
        if let Some(replacement) = volume.replacement()
            && made.values().any(|new| new == replacement)
        {
            old.insert(volume.id.clone());
        }
    }
    old
}

/// The event that undoes these volumes. Everybody who may tag volumes can have written their names,
/// and messages show them. So the names are made printable.
pub(crate) fn undo_event(
    etcd_cluster: &EtcdClusterId,
    made: &BTreeMap<String, String>,
    volumes: &[Volume],
) -> Event {
    let mut shown = BTreeMap::new();
    for (member, volume) in made {
        shown.insert(
            printable::value(member).to_string(),
            printable::value(volume).to_string(),
        );
    }
    undo_of(etcd_cluster, shown, &old_volumes(made, volumes))
}

/// Whether an old volume shows that another restore than this one made the volume.
pub(crate) fn is_of_another(volumes: &[Volume], volume: &Volume, restore: &str) -> bool {
    volumes
        .iter()
        .filter_map(|old| old.role().replaced())
        .filter(|marks| marks.by == volume.id.as_str())
        .any(|marks| marks.restore.is_some_and(|other| other != restore))
}
