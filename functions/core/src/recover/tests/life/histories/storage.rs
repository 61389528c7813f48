//! What the volumes and snapshots really hold.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::findings::Findings;
use etcd_backup_contract::notification::DataReplaced;
use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::restore::Event;
use jiff::Timestamp;

use super::History;
use super::ledger::Writes;
use crate::model::ec2::ids::VolumeId;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::snapshot::{Snapshot, SnapshotState};
use crate::recover::tests::life::etcds::{WriteId, last_write};

/// What earlier steps have left for later ones.
#[derive(Clone, Default)]
pub(super) struct Leftovers {
    /// The data that each wiped volume has in etcd-manager's trashcan.
    pub trashcan: BTreeMap<VolumeId, Findings>,
    pub lost_tags: BTreeMap<VolumeId, Tags>,
    /// How many restores there had been when those tags were lost.
    pub restores_before_lost_tags: usize,
    /// The undo event of each restore that the ledger counts, or `None` for a recovery.
    pub undo_events: Vec<Option<Event>>,
    /// When each of those restores ended.
    pub restore_times: Vec<Timestamp>,
    /// Each time at which a restore, an undo or a retagging put other volumes in use.
    pub switches: Vec<Switch>,
    /// The last write in the oldest backup in etcd-manager's store.
    pub store_backup: Option<WriteId>,
    /// Whether this step has pruned the verified point that had the most wanted writes.
    pub has_pruned_wanted: bool,
    /// Every usable recovery point that was ever taken.
    pub taken: BTreeMap<Timestamp, UsablePoint>,
    /// Whether the region's stack copies from the other region.
    pub is_copying: bool,
    /// The `DataReplaced` alarms that the copies have raised.
    pub copy_alarms: Vec<DataReplaced>,
    /// Whether the region answers no call, and runs no function.
    pub is_dark: bool,
}

#[derive(Clone)]
pub(super) struct Switch {
    pub at: Timestamp,
    pub volumes: Vec<VolumeId>,
    /// The volumes that it retired, whose tags show it.
    pub retired: Vec<VolumeId>,
    /// Whether a recovery record shows it, or the region's own volumes did not change.
    pub is_recorded: bool,
    pub is_restore: bool,
    /// Whether it went back to volumes that were created blank, and have no snapshot left.
    pub has_forgotten_volumes: bool,
}

/// A recovery point in which a quorum of the members has the same etcd, intact.
#[derive(Clone)]
pub(super) struct UsablePoint {
    pub slot: Timestamp,
    pub started: Timestamp,
    /// The volume of the member with the last write.
    pub volume: VolumeId,
    pub disk: Findings,
    pub last_write: WriteId,
    pub is_verified: bool,
    pub is_pending: bool,
}

pub(super) fn slot(snapshot: &Snapshot) -> Option<Timestamp> {
    snapshot.tags.get(tags::RECOVERY_POINT)?.parse().ok()
}

pub(super) fn is_copy(snapshot: &Snapshot) -> bool {
    snapshot.tags.contains_key(tags::COPIED_FROM)
}

pub(super) fn is_tagged(volume: &Volume) -> bool {
    tags::etcd_tags(&volume.tags).next().is_some()
}

impl History {
    pub(super) fn log(&self, last: Option<WriteId>) -> Writes {
        let etcds = self.life.etcds();
        last.into_iter().flat_map(|last| etcds.log(last)).collect()
    }

    /// Returns the volumes that have kops' tags.
    pub(super) fn member_volumes(&self) -> Vec<VolumeId> {
        let tagged = self.life.sim.aws.volumes.iter().filter(|v| is_tagged(v));
        tagged.map(|volume| volume.id.clone()).collect()
    }

    /// Returns the writes on the most advanced of the members' volumes.
    pub(super) fn live_data(&self) -> Writes {
        let disks = &self.life.sim.disks;
        let volumes = self.member_volumes();
        self.log(volumes.iter().filter_map(|id| last_write(&disks[id])).max())
    }

    /// Returns whether a backup followed the switch before the next one.
    pub(super) fn is_backed_up(&self, switch: &Switch) -> bool {
        let taken = self.leftovers.taken.values();
        taken
            .filter(|point| point.started > switch.at)
            .any(|point| switch.volumes.contains(&point.volume))
    }

    pub(super) fn is_known_corrupt(&self, volume: &VolumeId) -> bool {
        let snapshots = self.life.sim.aws.snapshots.iter();
        let mut verdicts = snapshots
            .filter(|snapshot| snapshot.volume == *volume)
            .filter_map(|snapshot| snapshot.tags.get(tags::VERIFIED));
        verdicts
            .next_back()
            .is_some_and(|it| it.starts_with("corrupt"))
    }

    pub(super) fn is_quorum(&self, members: usize) -> bool {
        members * 2 > self.life.sim.members.len()
    }

    /// Returns whether etcd accepts writes on volumes that have kops' tags.
    pub(super) fn is_running(&self) -> bool {
        let mut serving = self.life.etcds().serving["main"].clone();
        serving.retain(|volume| self.member_volumes().contains(volume));
        self.is_quorum(serving.len())
    }

    /// Returns the snapshots that this region has taken itself, oldest first.
    pub(super) fn own_snapshots(&self) -> impl DoubleEndedIterator<Item = &Snapshot> {
        self.life.sim.aws.snapshots.iter().filter(|it| !is_copy(it))
    }

    /// Returns this region's own points that still exist, oldest first.
    pub(super) fn usable_points(&self) -> Vec<UsablePoint> {
        self.usable_among(self.own_snapshots())
    }

    /// Returns the copied points, oldest first.
    pub(super) fn usable_copies(&self) -> Vec<UsablePoint> {
        let mut originals = BTreeSet::new();
        let snapshots = self.life.sim.aws.snapshots.iter();
        self.usable_among(snapshots.filter(|snapshot| {
            let description = snapshot.copy_description();
            description.is_some_and(|it| originals.insert(it.original))
        }))
    }

    pub(super) fn usable_points_and_copies(&self) -> Vec<UsablePoint> {
        [self.usable_copies(), self.usable_points()].concat()
    }

    pub(super) fn usable_among<'s>(
        &self,
        snapshots: impl Iterator<Item = &'s Snapshot>,
    ) -> Vec<UsablePoint> {
        let mut by_slot: BTreeMap<Timestamp, Vec<&Snapshot>> = BTreeMap::new();
        for snapshot in snapshots {
            if let Some(slot) = slot(snapshot) {
                by_slot.entry(slot).or_default().push(snapshot);
            }
        }
        by_slot
            .into_iter()
            .filter_map(|(slot, snapshots)| self.usable_point(slot, snapshots))
            .collect()
    }

    fn usable_point(&self, slot: Timestamp, mut snapshots: Vec<&Snapshot>) -> Option<UsablePoint> {
        let members: BTreeSet<&String> = snapshots
            .iter()
            .map(|snapshot| &snapshot.tags[tags::SNAPSHOT_MEMBER])
            .collect();
        // With two volumes for a member, nothing records which one it used.
        if members.len() < snapshots.len() {
            return None;
        }
        let disk = |snapshot: &Snapshot| &self.life.sim.snapshot_contents[&snapshot.id];
        snapshots.retain(|snapshot| disk(snapshot).verdict == Verdict::Ok);
        let newest = *snapshots
            .iter()
            .max_by_key(|snapshot| last_write(disk(snapshot)))?;
        snapshots.retain(|snapshot| {
            (disk(snapshot).cluster_id, &disk(snapshot).voters)
                == (disk(newest).cluster_id, &disk(newest).voters)
        });
        self.is_quorum(snapshots.len()).then_some(UsablePoint {
            slot,
            started: newest
                .copy_description()
                .map_or(newest.started, |it| it.taken),
            volume: newest.volume.clone(),
            disk: disk(newest).clone(),
            last_write: last_write(disk(newest))?,
            is_verified: snapshots
                .iter()
                .all(|snapshot| snapshot.tags.contains_key(tags::VERIFIED)),
            is_pending: newest.state == SnapshotState::Pending,
        })
    }

    /// Returns the last wanted write in the log that ends with `last`.
    pub(super) fn last_wanted(&self, last: WriteId) -> Option<WriteId> {
        let mut log = self.life.etcds().log(last);
        log.find(|write| self.ledger.kept.wanted.contains(write))
    }

    /// Returns the verified point that has the most wanted writes, and no others.
    pub(super) fn last_verified_wanted(&self) -> Option<UsablePoint> {
        let mut points = self.usable_points_and_copies();
        points.retain(|point| {
            point.is_verified && self.ledger.kept.wanted.contains(&point.last_write)
        });
        points.into_iter().max_by_key(|point| point.last_write)
    }

    /// Returns the last wanted write that pruning must keep. A wipe that looks like progress may be
    /// accepted by the end of this step, and so be forgotten as an excuse.
    pub(super) fn best_verified_write(&self) -> Option<WriteId> {
        let best = self.last_verified_wanted()?;
        (!self.has_overtaken_old_revision()).then_some(best.last_write)
    }

    /// Returns whether `data` lacks a wanted write that any point has held, even a pruned one.
    pub(super) fn lacks_backed_up_writes(&self, data: &Writes) -> bool {
        let mut writes = self.leftovers.taken.values().map(|point| &point.last_write);
        writes.any(|write| self.ledger.kept.wanted.contains(write) && !data.contains(write))
    }

    /// Returns whether `data` lacks a wanted write that a verified point holds.
    pub(super) fn lacks_verified_writes(&self, data: &Writes) -> bool {
        self.last_verified_wanted()
            .is_some_and(|point| !data.contains(&point.last_write))
    }
}
