//! What volumes and recovery records show about the members' moves between volumes. Snapshots show
//! such a move only after the next backup, and only if its volumes last until then.

use std::collections::BTreeMap;

use etcd_backup_contract::recover::Way;
use jiff::Timestamp;

use super::LineageSources;
use crate::model::ec2::ids::{EtcdClusterId, SnapshotId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::recovery::record::{Milestone, RecoveryRecord};
use crate::model::restore_tags::retirement::was_retired_from;
use crate::model::restore_tags::role::VolumeRole;
use crate::model::snapshot::ManagedSnapshot;

/// A member's volume, and where its data came from.
#[derive(Clone, Copy)]
pub(super) struct VolumeOrigin<'a> {
    pub id: &'a VolumeId,
    pub is_blank: bool,
    /// `None` if the volume was created blank, or if a snapshot from before 0.11 describes it.
    pub source: Option<&'a SnapshotId>,
}

impl<'a> From<&'a ManagedSnapshot> for VolumeOrigin<'a> {
    fn from(snapshot: &'a ManagedSnapshot) -> Self {
        Self {
            id: &snapshot.volume.id,
            is_blank: snapshot.volume.created_blank,
            source: snapshot.volume.source.as_ref(),
        }
    }
}

impl<'a> From<&'a Volume> for VolumeOrigin<'a> {
    fn from(volume: &'a Volume) -> Self {
        Self {
            id: &volume.id,
            is_blank: volume.snapshot.is_none(),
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
    let is_from_manual_restore = |volume: &Volume| {
        volume.snapshot.is_some() && !records.iter().any(|it| it.is_new_volume(&volume.id))
    };
    let mut switches = Vec::new();
    for record in records {
        if record.cluster == id.cluster && record.restores(&id.name) {
            switches.extend(recorded_switches(record, id, volumes));
        }
    }
    // The volumes of manual restores, by the later restore or the undo that retired them.
    let mut superseded: BTreeMap<&str, Vec<&Volume>> = BTreeMap::new();
    let mut undone: BTreeMap<Slot, Vec<&Volume>> = BTreeMap::new();
    let retired = volumes.iter().filter(|volume| volume.is_retired());
    for volume in retired.filter(|volume| was_retired_from(volume, id)) {
        let is_manual = is_from_manual_restore(volume);
        match (volume.role(), volume.retired_at()) {
            // One that still has the tags of its restore was never in use.
            (VolumeRole::Withdrawn(None), Some(retired_at)) => {
                switches.push((retired_at.time(), Switch::Undo(&volume.id)));
                if is_manual {
                    undone.entry(retired_at).or_default().push(volume);
                }
            }
            (VolumeRole::Replaced(replaced), _) if is_manual => {
                if let Some(restore) = replaced.restore {
                    superseded.entry(restore).or_default().push(volume);
                }
            }
            _ => {}
        }
    }
    // A restore that was undone since may have followed the one that made the live volumes.
    let is_restored = live.iter().copied().all(is_from_manual_restore);
    let current = (is_restored && !has_survivor(live, points)).then(|| live.to_vec());
    let restores = superseded
        .into_values()
        .chain(undone.into_values())
        .chain(current);
    for restored in restores.filter(|it| it.len() >= quorum) {
        let created = restored.iter().map(|volume| volume.created).max();
        let origins = restored.into_iter().map(VolumeOrigin::from).collect();
        switches.extend(created.map(|time| (time, Switch::Restore(origins))));
    }
    // Tags record whole seconds, and within one, a restore comes before its undo.
    switches.sort_by_key(|(time, switch)| (time.as_second(), matches!(switch, Switch::Undo(_))));
    switches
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
) -> Vec<(Timestamp, Switch<'a>)> {
    let Some(started) = record.reached_at(Way::Forward, Milestone::Started) else {
        return Vec::new();
    };
    let mut restored = Vec::new();
    for member in record.etcd_cluster_members(&id.name) {
        restored.extend(member.new.map(|id| VolumeOrigin {
            id,
            is_blank: false,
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
    let restore = (started, Switch::Restore(restored));
    [restore].into_iter().chain(undo).collect()
}
