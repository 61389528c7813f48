//! Lists all of an etcd cluster's saved data, and recommends what to restore.
//!
//! `plan`, its errors, the list of recovery points and `recover` all get their advice here. Volumes
//! that still hold data are newer than any entry, so [`crate::model::members`] is asked first.

mod copies;
mod entry;
pub(crate) mod failover;
mod points;
mod recommend;
#[cfg(test)]
mod tests;
pub(crate) mod timeline;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use jiff::Timestamp;

use self::copies::LocalHistory;
pub(crate) use self::copies::{CopiedHistory, HistoryChoice};
pub(crate) use self::entry::{DataEntry, DataNeed};
pub(crate) use self::recommend::{DataRequest, Recommendation};
use self::timeline::DataTimeline;
use crate::model::ec2::ids::{EtcdClusterId, SnapshotId, VolumeId, Zone};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::inventory::ignored_backup::IgnoredBackup;
use crate::model::members::data::is_blank;
use crate::model::members::{MemberList, TagCorrections};
use crate::model::point::continuity::Continuity;
use crate::model::point::deletion::split_by_cluster;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::replaced_data::REPLACEMENT_RETENTION;
use crate::model::raft::quorum;

/// An etcd cluster's recovery points, copies and other tools' snapshots.
#[derive(Clone)]
pub(crate) struct DataCatalog {
    /// Newest first, by when the data was captured.
    entries: Vec<DataEntry>,
    /// The last point of a deleted cluster that had the same name.
    pub earlier_cluster: Option<Slot>,
    pub live_data: LiveData,
    /// The scheduled copies, by region. [`Self::choose_history`] decides whether they come first.
    pub copies: Vec<CopiedHistory>,
}

/// How the members' current volumes relate to the saved data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LiveData {
    /// Nothing shows that they lack it.
    Continues,
    /// They are missing or were created blank, and no verdict shows that they have received it.
    Unproven,
    /// They hold another etcd.
    Replaced,
}

impl DataCatalog {
    /// `points` are the etcd cluster's, newest first. The other arguments may cover others too.
    pub(crate) fn new(
        id: &EtcdClusterId,
        points: &[RecoveryPoint],
        snapshots: &ClassifiedSnapshots,
        volumes: &[Volume],
        now: Timestamp,
    ) -> Self {
        let members = MemberList::from_volumes(id, volumes, &TagCorrections::from_points(points));
        let (own, deleted) = points.split_at(members.own_points(points).len());

        let timeline = DataTimeline::new(id, own, volumes, &snapshots.recoveries);
        let mut entries = points::entries(own, volumes, now, |point| timeline.discarded_at(point));
        let live_volumes = members.volumes.iter().map(|(_, volume)| volume.created);
        let recreated = live_volumes
            .chain(own.last().map(RecoveryPoint::started))
            .min();
        for cluster_points in split_by_cluster(deleted) {
            entries.extend(points::entries(cluster_points, volumes, now, |_| recreated));
        }

        let backups = points.iter().flat_map(RecoveryPoint::all_snapshots);
        let zones: BTreeMap<&VolumeId, &Zone> = backups
            .map(|snapshot| (&snapshot.volume.id, &snapshot.volume.zone))
            .chain(volumes.iter().map(|volume| (&volume.id, &volume.zone)))
            .collect();
        let ignored = IgnoredBackup::find(snapshots, id);
        let mut untrusted = Vec::new();
        for (index, backup) in ignored.iter().enumerate() {
            let mut entry = DataEntry::from_ignored(backup, &zones);
            let is_original = |point: &&DataEntry| point.point == backup.0[0].slot;
            if let Some(original) = entries.iter().find(is_original) {
                (entry.continuity, entry.discarded_at) =
                    (original.continuity, original.discarded_at);
            } else if follows_blank_volumes(backup, &ignored[index + 1..], volumes, now) {
                entry.continuity = Continuity::Replaced;
            }
            untrusted.push(entry);
        }
        entries.extend(untrusted);
        entries.sort_by_key(|entry| Reverse(entry.time));

        let mut catalog = Self {
            entries,
            earlier_cluster: deleted.first().map(|point| point.slot),
            live_data: LiveData::Continues,
            copies: Vec::new(),
        };
        catalog.live_data = catalog.assess_live_data(&members, own);
        let local = LocalHistory {
            id,
            points,
            catalog: &catalog,
            volumes,
        };
        catalog.copies = local.copied_histories(&snapshots.copies, now);
        catalog
    }

    fn assess_live_data(&self, members: &MemberList<'_>, points: &[RecoveryPoint]) -> LiveData {
        let Some(Recommendation { entry, .. }) =
            self.recommend(&DataRequest::without_verification())
        else {
            return LiveData::Continues;
        };
        let newest = points.iter().find(|point| {
            point.selected_snapshots().len() >= quorum(point.expected_members().len())
        });
        if let Some(newest) = newest
            && !members.is_restored_since(newest)
            && self
                .point(newest.slot)
                .is_some_and(|entry| entry.continuity == Continuity::Replaced)
        {
            return LiveData::Replaced;
        }
        let mut volumes = members.volumes.iter();
        if volumes.all(|(_, volume)| is_blank(volume, entry.last_start)) {
            return LiveData::Unproven;
        }
        LiveData::Continues
    }

    /// If a restore or an undo discarded this point's data, returns the time of the earlier point
    /// that is recommended instead.
    pub(crate) fn kept_instead_of(&self, slot: Slot) -> Option<Timestamp> {
        self.point(slot)?.discarded_at?;
        let best = self.recommend(&DataRequest::default())?.entry.point?;
        (best < slot).then(|| best.time())
    }

    /// Returns the time of the newest data, whatever its state.
    pub(crate) fn newest(&self) -> Option<Timestamp> {
        Some(self.entries.first()?.time)
    }

    pub(crate) fn point(&self, slot: Slot) -> Option<&DataEntry> {
        self.entries.iter().find(|entry| entry.point == Some(slot))
    }

    pub(crate) fn containing(&self, snapshot: &SnapshotId) -> Option<&DataEntry> {
        self.entries
            .iter()
            .find(|entry| entry.snapshots.contains(snapshot))
    }

    /// Returns the entries that are newer than `time`, newest first.
    pub(crate) fn newer_than(&self, time: Timestamp) -> impl Iterator<Item = &DataEntry> + Clone {
        self.entries
            .iter()
            .take_while(move |entry| entry.time > time)
    }

    /// Returns the newest data that a restore to `time` skips, and that is not known to be corrupt.
    /// Data within the limit comes first.
    pub(crate) fn newest_skipped(
        &self,
        time: Timestamp,
        limit: Option<Timestamp>,
    ) -> Option<&DataEntry> {
        let mut skipped = self
            .newer_than(time)
            .filter(|entry| entry.need != DataNeed::Corrupt);
        skipped
            .clone()
            .find(|entry| entry.is_within(limit))
            .or_else(|| skipped.next())
    }
}

/// Returns whether a quorum of the backup's volumes were recently created blank, since the last of
/// the `earlier` backups before that. Nothing can verify another tool's snapshots to link the two.
fn follows_blank_volumes(
    backup: &IgnoredBackup<'_>,
    earlier: &[IgnoredBackup<'_>],
    volumes: &[Volume],
    now: Timestamp,
) -> bool {
    let is_recent = |volume: &&Volume| now.duration_since(volume.created) < REPLACEMENT_RETENTION;
    let is_in_backup = |volume: &&Volume| {
        backup
            .0
            .iter()
            .any(|entry| entry.source.volume == volume.id)
    };
    let recent: Vec<&Volume> = volumes
        .iter()
        .filter(is_recent)
        .filter(is_in_backup)
        .collect();
    let Some(last_created) = recent.iter().map(|volume| volume.created).max() else {
        return false;
    };
    let index = earlier.partition_point(|earlier| earlier.captured() >= last_created);
    earlier.get(index).is_some_and(|before| {
        let blank = recent
            .iter()
            .filter(|volume| is_blank(volume, before.captured()));
        blank.count() >= quorum(backup.member_count())
    })
}
