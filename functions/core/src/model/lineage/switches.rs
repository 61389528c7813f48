//! What volumes and recovery records show about the members' moves between volumes. Snapshots show
//! such a move only after the next backup, and only if its volumes last until then.
//!
//! No tag says when the members moved: each time is recorded before the old volumes lose their tags.
//! A backup in between still snapshots those, and must not look like a move back to them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use etcd_backup_contract::recover::Way;
use jiff::{SignedDuration, Timestamp};

use super::LineageSources;
use crate::model::ec2::ids::{EtcdClusterId, SnapshotId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::recovery::record::{Milestone, RecoveryRecord};
use crate::model::restore_tags::retirement::was_retired_from;
use crate::model::restore_tags::role::VolumeRole;
use crate::model::snapshot::ManagedSnapshot;

/// How long a backup can run after it has listed the volumes, which is Lambda's longest timeout.
const MAX_BACKUP_DURATION: SignedDuration = SignedDuration::from_mins(15);

/// A member's volume, and where its data came from.
#[derive(Clone, Copy)]
pub(super) struct VolumeOrigin<'a> {
    pub id: &'a VolumeId,
    /// Whether the volume was created from a snapshot.
    pub is_restored: bool,
    /// `None` if the volume was not restored, or if a snapshot from before 0.11 describes it.
    pub source: Option<&'a SnapshotId>,
}

impl<'a> From<&'a ManagedSnapshot> for VolumeOrigin<'a> {
    fn from(snapshot: &'a ManagedSnapshot) -> Self {
        Self {
            id: &snapshot.volume.id,
            is_restored: snapshot.volume.is_restored(),
            source: snapshot.volume.source.as_ref(),
        }
    }
}

impl<'a> From<&'a Volume> for VolumeOrigin<'a> {
    fn from(volume: &'a Volume) -> Self {
        Self {
            id: &volume.id,
            is_restored: volume.snapshot.is_some(),
            source: volume.snapshot.as_ref(),
        }
    }
}

pub(super) enum Switch<'a> {
    /// A rollback put these volumes in use.
    Restore(Vec<VolumeOrigin<'a>>),
    /// A recovery restored volumes beside the survivors, whose data they then received.
    Rebuild {
        restored: Vec<VolumeOrigin<'a>>,
        /// Those that still exist.
        survivors: Vec<VolumeOrigin<'a>>,
    },
    /// An undo took this restored volume out of use.
    Undo(&'a VolumeId),
}

/// Returns the switches with their times, oldest first. `live` are the volumes in use.
pub(super) fn find_switches<'a>(
    id: &EtcdClusterId,
    points: &[RecoveryPoint],
    LineageSources {
        volumes, records, ..
    }: LineageSources<'a>,
    live: &[&'a Volume],
    quorum: usize,
) -> Vec<(Timestamp, Switch<'a>)> {
    let mut switches = Vec::new();
    for record in records {
        if record.cluster == id.cluster && record.restores(&id.name) {
            switches.extend(recorded_switches(record, id, volumes, points));
        }
    }
    let is_retired = |volume: &&Volume| volume.is_retired() && was_retired_from(volume, id);
    let retired: Vec<&Volume> = volumes.iter().filter(is_retired).collect();
    for volume in &retired {
        if let Some(undone_at) = undone_at(volume) {
            switches.push((undone_at.time(), Switch::Undo(&volume.id)));
        }
    }
    for restored in manual_restores(&retired, live, points, records) {
        let last_created = restored.iter().map(|volume| volume.created).max();
        // Fewer volumes only join the other members.
        if restored.len() >= quorum
            && let Some(created) = last_created
        {
            let retired_at = restored.iter().filter_map(|it| it.retired_at()).min();
            let latest = retired_at.map_or(Timestamp::MAX, Slot::time);
            let origins: Vec<_> = restored.into_iter().map(VolumeOrigin::from).collect();
            let time = estimate_cutover_time(&origins, created..=latest, points, volumes);
            switches.push((time, Switch::Restore(origins)));
        }
    }
    // Tags record whole seconds, and within one, a restore comes before its undo.
    switches.sort_by_key(|(time, switch)| (time.as_second(), matches!(switch, Switch::Undo(_))));
    switches
}

/// Returns when restored volumes came into use, within `possible`: no earlier than the last snapshot
/// of older volumes before their own first snapshot.
pub(super) fn estimate_cutover_time(
    restored: &[VolumeOrigin<'_>],
    possible: RangeInclusive<Timestamp>,
    points: &[RecoveryPoint],
    volumes: &[Volume],
) -> Timestamp {
    let earliest = *possible.start();
    let is_restored =
        |snapshot: &ManagedSnapshot| restored.iter().any(|it| *it.id == snapshot.volume.id);
    // A retried backup can add them to a point that began before the restore.
    let snapshots = points.iter().flat_map(|point| &point.snapshots);
    let own = snapshots.clone().filter(|it| is_restored(it));
    let first_own = own.map(|it| it.started).min();

    // Newer volumes belong to a later restore, which has been undone since.
    let backed_up = snapshots.clone().filter(|it| it.started < earliest);
    let listed = volumes.iter().filter(|it| it.created < earliest);
    let mut older: BTreeSet<&VolumeId> = backed_up.map(|it| &it.volume.id).collect();
    older.extend(listed.map(|it| &it.id));

    let last_of_older = snapshots
        .filter(|snapshot| older.contains(&snapshot.volume.id))
        .map(|snapshot| snapshot.started)
        .filter(|started| possible.contains(started) && first_own.is_none_or(|own| *started < own))
        .max();
    last_of_older.unwrap_or(earliest)
}

/// Returns when an undo took a restored volume out of use. One that still has the tags of its
/// restore was never in use.
pub(crate) fn undone_at(volume: &Volume) -> Option<Slot> {
    match volume.role() {
        VolumeRole::Withdrawn(None) => volume.retired_at(),
        _ => None,
    }
}

/// Returns the volumes of each restore that has no recovery record.
///
/// A finished volume has no tag that names its restore. So volumes belong together if they ended
/// together: one later restore replaced them, one undo withdrew them, or they are still in use.
fn manual_restores<'a>(
    retired: &[&'a Volume],
    live: &[&'a Volume],
    points: &[RecoveryPoint],
    records: &[RecoveryRecord],
) -> Vec<Vec<&'a Volume>> {
    let is_manually_restored = |volume: &Volume| {
        volume.snapshot.is_some() && !records.iter().any(|it| it.is_new_volume(&volume.id))
    };
    let mut replaced: BTreeMap<&str, Vec<&Volume>> = BTreeMap::new();
    let mut undone: BTreeMap<Slot, Vec<&Volume>> = BTreeMap::new();
    for &volume in retired {
        if !is_manually_restored(volume) {
            continue;
        }
        if let Some(undone_at) = undone_at(volume) {
            undone.entry(undone_at).or_default().push(volume);
        } else if let VolumeRole::Replaced(replacement) = volume.role()
            && let Some(later_restore) = replacement.restore
        {
            replaced.entry(later_restore).or_default().push(volume);
        }
    }
    let mut restores: Vec<_> = replaced.into_values().chain(undone.into_values()).collect();
    if live.iter().copied().all(is_manually_restored) && !has_survivor(live, points) {
        restores.push(live.to_vec());
    }
    restores
}

/// Returns whether one of the volumes was backed up before another was created.
fn has_survivor(volumes: &[&Volume], points: &[RecoveryPoint]) -> bool {
    let last_created = volumes.iter().map(|volume| volume.created).max();
    let mut snapshots = points.iter().flat_map(|point| &point.snapshots);
    snapshots.any(|snapshot| {
        Some(snapshot.started) < last_created
            && volumes.iter().any(|it| it.id == snapshot.volume.id)
    })
}

fn recorded_switches<'a>(
    record: &'a RecoveryRecord,
    id: &EtcdClusterId,
    volumes: &'a [Volume],
    points: &[RecoveryPoint],
) -> Vec<(Timestamp, Switch<'a>)> {
    let Some(started) = record.reached_at(Way::Forward, Milestone::Started) else {
        return Vec::new();
    };
    let mut restored = Vec::new();
    for member in record.etcd_cluster_members(&id.name) {
        restored.extend(member.new.map(|id| VolumeOrigin {
            id,
            is_restored: true,
            source: Some(member.snapshot),
        }));
    }
    if !record.rolls_back(&id.name) {
        let surviving = record.intent.etcd[&id.name].surviving_members();
        let listed =
            surviving.filter_map(|(_, kept)| volumes.iter().find(|it| it.id == kept.volume));
        let survivors = listed.map(VolumeOrigin::from).collect();
        return vec![(
            started,
            Switch::Rebuild {
                restored,
                survivors,
            },
        )];
    }
    let undone = record.reached_at(Way::Back, Milestone::Cutover);
    let undo = undone.zip(restored.first().map(|volume| Switch::Undo(volume.id)));
    // The old volumes have no tags by then, so only a backup that was running can still snapshot them.
    let latest = undone.map_or(Timestamp::MAX, |undone| undone.max(started));
    let latest = latest.min(started + MAX_BACKUP_DURATION);
    let time = estimate_cutover_time(&restored, started..=latest, points, volumes);
    let restore = (time, Switch::Restore(restored));
    [restore].into_iter().chain(undo).collect()
}
