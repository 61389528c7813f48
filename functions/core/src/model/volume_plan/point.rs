//! Builds restore sources from one of this tool's recovery points.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::restore::Mode;
use etcd_backup_contract::text;

use super::last_backups::LastBackups;
use super::source::{RestoreSource, RestoreSources};
use crate::model::ec2::ids::{EtcdClusterId, Member, SnapshotId};
use crate::model::ec2::slot::Slot;
use crate::model::inventory::snapshot_listing::SnapshotListing;
use crate::model::members::TagCorrections;
use crate::model::members::data::latest_point_with_data;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::raft::verdict::VerdictTag;
use crate::model::snapshot::{ManagedSnapshot, Snapshot, SnapshotState};

/// The recovery points of one etcd cluster.
pub(crate) struct RecoveryPoints<'a> {
    pub etcd_cluster: EtcdClusterId,
    pub newest_first: &'a [RecoveryPoint],
    /// The snapshots as EC2 listed them.
    listed: &'a [Snapshot],
}

impl<'a> RecoveryPoints<'a> {
    pub(crate) fn new(etcd_cluster: &EtcdClusterId, listed: &'a SnapshotListing) -> Self {
        Self {
            etcd_cluster: etcd_cluster.clone(),
            newest_first: listed.points(etcd_cluster),
            listed,
        }
    }

    /// Returns the recovery point for a slot, or a refusal that gives the range of available
    /// points.
    pub(crate) fn at(&self, slot: Slot) -> Result<&RecoveryPoint, Refusal> {
        let points = self.newest_first;
        if let Some(point) = points.iter().find(|point| point.slot == slot) {
            return Ok(point);
        }
        let existing = match (points.first(), points.last()) {
            (Some(newest), Some(oldest)) => {
                let (oldest, newest) = (oldest.slot.readable(), newest.slot.readable());
                format!("there are points from {oldest} to {newest}")
            }
            _ => "there are none in this account and region".to_owned(),
        };
        let (etcd_cluster, time) = (&self.etcd_cluster, slot.readable());
        let message = text![
            "{etcd_cluster} has no recovery point {time}; {existing}. To see them, ",
            Remedy::send(etcd_cluster.event(Mode::List)),
        ];
        Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message))
    }

    /// Returns the recovery point that contains this snapshot.
    pub(crate) fn containing(&self, id: &SnapshotId) -> Option<&RecoveryPoint> {
        self.newest_first
            .iter()
            .find(|point| point.all_snapshots().any(|snapshot| snapshot.id == *id))
    }

    /// Returns the restore sources for the selected snapshots of a point. No member is set to
    /// rejoin empty.
    pub(crate) fn sources(
        &self,
        point: &RecoveryPoint,
        selected: &[&ManagedSnapshot],
    ) -> RestoreSources<'a> {
        let expected = point.expected_members().into_iter().cloned().collect();
        let members = selected
            .iter()
            .filter_map(|managed| RestoreSource::from_managed(managed, self.listed))
            .collect();
        let sources = RestoreSources::new(self.etcd_cluster.clone(), expected, members);
        self.with_history(sources, selected)
    }

    /// Adds what the other recovery points show. `selected` holds the sources' trusted snapshots.
    pub(crate) fn with_history(
        &self,
        sources: RestoreSources<'a>,
        selected: &[&ManagedSnapshot],
    ) -> RestoreSources<'a> {
        let mut last_backups = LastBackups::from_points(self.newest_first);
        // Another tool's snapshot can be newer than every point.
        for source in &sources.members {
            if let Some(recorded) = &source.recorded
                && !source.snapshot.is_copy()
            {
                last_backups.add(source.member(), source.snapshot.started, recorded);
            }
        }
        RestoreSources {
            snapshots_with_data: self.snapshots_with_data(),
            corrections: TagCorrections::from_points(self.newest_first),
            last_backups,
            full_volume_snapshot: selected
                .iter()
                .find_map(|managed| self.find_full_volume_snapshot(managed)),
            ..sources
        }
    }

    /// See [`RestoreSources::snapshots_with_data`].
    fn snapshots_with_data(&self) -> BTreeMap<Member, ManagedSnapshot> {
        let Some(point) = latest_point_with_data(self.newest_first) else {
            return BTreeMap::new();
        };
        point
            .selected_snapshots()
            .into_iter()
            .map(|(member, snapshot)| (member.clone(), snapshot.clone()))
            .collect()
    }

    /// If the selected snapshot is unverified, returns the latest verified snapshot of the same
    /// volume, provided that it shows the volume as full.
    fn find_full_volume_snapshot(&self, selected: &ManagedSnapshot) -> Option<SnapshotId> {
        if parse_verification(selected).is_some() {
            return None;
        }
        let latest_verified = self
            .newest_first
            .iter()
            .flat_map(|point| &point.snapshots)
            .find(|other| {
                other.volume.id == selected.volume.id && parse_verification(other).is_some()
            })?;
        latest_verified
            .was_full()
            .then(|| latest_verified.id.clone())
    }
}

fn parse_verification(snapshot: &ManagedSnapshot) -> Option<VerdictTag> {
    snapshot.verified.as_ref()?.verdict().cloned()
}

/// Returns the snapshot selected earlier for a member, falling back to `best`. A point can gain a
/// better snapshot later, but a started restore keeps its original one as long as the point
/// contains it.
pub(crate) fn previous_or_best_snapshot<'p>(
    point: &'p RecoveryPoint,
    previous: Option<&SnapshotId>,
    best: &'p ManagedSnapshot,
) -> &'p ManagedSnapshot {
    let Some(previous) = previous else {
        return best;
    };
    let still_usable = point.snapshots.iter().find(|snapshot| {
        snapshot.id == *previous
            && snapshot.member_ref == best.member_ref
            && snapshot.state == SnapshotState::Completed
    });
    still_usable.unwrap_or(best)
}
