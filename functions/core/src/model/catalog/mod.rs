//! Lists all of an etcd cluster's saved data, and recommends what to restore.
//!
//! `plan`, its errors, the list of recovery points and `recover` all get their advice here. Volumes
//! that still hold data are newer than any entry, so [`crate::model::members`] is asked first.

mod copies;
mod entry;
pub(crate) mod failover;
mod points;
pub(crate) mod question;
mod recommend;
#[cfg(test)]
mod tests;
mod typed_minute;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use etcd_backup_contract::restore::NewerData;
use jiff::Timestamp;

pub(crate) use self::copies::{CopiedHistory, HistoryChoice};
use self::copies::{LocalHistory, own_copies};
pub(crate) use self::entry::DataEntry;
pub(crate) use self::recommend::{Answer, AnswerKind, DataRequest, Recommendation};
pub(crate) use self::typed_minute::{late_start, minute_question};
use crate::model::ec2::ids::{EtcdClusterId, SnapshotId, VolumeId, Zone};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::{Volume, is_blank};
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::inventory::ignored_backup::IgnoredBackup;
use crate::model::lineage::regions::CopiedPoints;
pub(crate) use crate::model::lineage::usable::DataNeed;
use crate::model::lineage::{Branch, Continuity, Lineage, LineageSources};
use crate::model::members::{MemberList, TagCorrections};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::retention::REPLACEMENT_RETENTION;
use crate::model::raft::quorum;
use crate::model::snapshot::Snapshot;

/// An etcd cluster's recovery points, copies and other tools' snapshots.
#[derive(Clone)]
pub(crate) struct DataCatalog {
    /// Newest first, by when the data was captured.
    entries: Vec<DataEntry>,
    pub lineage: Lineage,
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
        let copies = own_copies(id, &snapshots.copies);
        let catalog = Self::of_one_region(id, points, snapshots, volumes, &copies, now);
        let local = LocalHistory {
            id,
            points,
            catalog: &catalog,
            volumes,
        };
        Self {
            copies: local.copied_histories(&copies, now),
            ..catalog
        }
    }

    /// Lists one region's own data, without other regions' histories. The scheduled `copies` only
    /// show the lineage where a failover's volumes came from.
    fn of_one_region(
        id: &EtcdClusterId,
        points: &[RecoveryPoint],
        snapshots: &ClassifiedSnapshots,
        volumes: &[Volume],
        copies: &[Snapshot],
        now: Timestamp,
    ) -> Self {
        let members = MemberList::from_volumes(id, volumes, &TagCorrections::from_points(points));
        let deleted = &points[members.own_points(points).len()..];
        let copied_points = CopiedPoints::of(id, copies);
        let sources = LineageSources::new(volumes, &snapshots.recoveries, &copied_points);
        let lineage = members.lineage(points, sources);
        let mut entries = points::entries(points, volumes, &lineage, now);
        entries.extend(untrusted_entries(id, points, snapshots, volumes, now));
        entries.sort_by_key(|entry| Reverse(entry.time));

        let mut catalog = Self {
            entries,
            lineage,
            earlier_cluster: deleted.first().map(|point| point.slot),
            live_data: LiveData::Continues,
            copies: Vec::new(),
        };
        // This needs a recommendation, which reads only the entries and the lineage.
        catalog.live_data = catalog.assess_live_data(&members);
        catalog
    }

    fn assess_live_data(&self, members: &MemberList<'_>) -> LiveData {
        let branch = self.lineage.branch(None);
        let best = self.recommend(&DataRequest::without_verification());
        let copied = branch.restored_copy().map(|copy| copy.slot.time());
        let Some(saved_at) = best.map(|best| best.entry.last_start).or(copied) else {
            return LiveData::Continues;
        };
        if branch.ends_in_new_etcd() {
            return LiveData::Replaced;
        }
        let mut volumes = members.volumes.iter();
        if volumes.all(|(_, volume)| is_blank(volume, saved_at)) {
            return LiveData::Unproven;
        }
        LiveData::Continues
    }

    /// Returns whether the point's data had been discarded by then, other than with a whole cluster.
    pub(crate) fn is_discarded(&self, slot: Slot, as_of: Option<Timestamp>) -> bool {
        Some(slot) > self.earlier_cluster
            && self.lineage.branch(as_of).continuity(slot) == Continuity::Discarded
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
    pub(crate) fn newer_data(&self, time: Timestamp, request: &DataRequest) -> Option<NewerData> {
        let skipped = self.newest_skipped(time, request.limit)?;
        Some(skipped.as_newer(&self.branch_for(skipped, request)))
    }

    /// Returns the branch on which to judge an entry. As of a time before it, any entry would look
    /// discarded, so it is then judged as of now.
    pub(crate) fn branch_for(&self, entry: &DataEntry, request: &DataRequest) -> Branch<'_> {
        let as_of = request.as_of();
        self.lineage
            .branch(as_of.filter(|_| entry.is_within(as_of)))
    }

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

/// Returns the entries for the backups that are no recovery points, such as other tools' snapshots.
fn untrusted_entries(
    id: &EtcdClusterId,
    points: &[RecoveryPoint],
    snapshots: &ClassifiedSnapshots,
    volumes: &[Volume],
    now: Timestamp,
) -> Vec<DataEntry> {
    let backups = points.iter().flat_map(RecoveryPoint::all_snapshots);
    let zones: BTreeMap<&VolumeId, &Zone> = backups
        .map(|snapshot| (&snapshot.volume.id, &snapshot.volume.zone))
        .chain(volumes.iter().map(|volume| (&volume.id, &volume.zone)))
        .collect();
    let ignored = IgnoredBackup::find(snapshots, id);
    let mut entries = Vec::new();
    for (index, backup) in ignored.iter().enumerate() {
        let mut entry = DataEntry::from_ignored(backup, &zones);
        entry.original = backup.0[0]
            .slot
            .filter(|slot| points.iter().any(|it| it.slot == *slot));
        entry.follows_blank_volumes =
            follows_blank_volumes(backup, &ignored[index + 1..], volumes, now);
        entries.push(entry);
    }
    entries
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
