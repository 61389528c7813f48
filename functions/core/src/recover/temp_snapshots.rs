//! Temporary snapshots, which show where a member's log ends or which etcd version wrote it. They
//! have no backup tags, so no version of this tool counts them, reports them as untrusted or prunes
//! them.

use std::collections::BTreeSet;

use etcd_backup_contract::recover::Way;
use jiff::{SignedDuration, Timestamp};

use super::action::{AwsCall, CreateSnapshotParams, RecoveryAction, StepStatus, try_calls};
use super::observed::{ObservedCluster, RecoverySettings};
use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::ec2::required_tags::compatible_custom_tags;
use crate::model::ec2::tags::{self, Tags};
use crate::model::members::fresh;
use crate::model::recovery::record::RecoveryRecord;
use crate::model::snapshot::Snapshot;

/// How far a record's timestamps may be ahead of EC2's clock. They are estimated from EC2's last
/// response.
pub(super) const MAX_RECORD_CLOCK_SKEW: SignedDuration = SignedDuration::from_mins(1);

/// The purpose of a temporary snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TempSnapshotKind {
    /// Taken while etcd is stopped, to find the term that a new leader must exceed.
    BeforeStart,
    /// Taken after the nodes have started, to check whether a new leader has written to the log.
    AfterStart,
    /// Taken at any time before the nodes start, to find the etcd version.
    Version,
    /// Taken after the old nodes have terminated, to check whether a damaged member is ahead of the
    /// survivors.
    AfterStop,
}

/// The temporary snapshots of one kind that belong to a recovery or to its undo.
#[derive(Debug, Clone, Copy)]
pub(super) struct TempSnapshots<'a> {
    pub observed: &'a ObservedCluster,
    pub record: &'a RecoveryRecord,
    pub direction: Way,
    pub kind: TempSnapshotKind,
}

impl<'a> TempSnapshots<'a> {
    /// Selects the temporary snapshots of the record's current operation: the recovery or its undo.
    pub(super) fn new(
        observed: &'a ObservedCluster,
        record: &'a RecoveryRecord,
        kind: TempSnapshotKind,
    ) -> Self {
        Self {
            observed,
            record,
            direction: record.direction(),
            kind,
        }
    }

    /// Returns the description that identifies these snapshots. Descriptions are immutable, so a
    /// forged tag cannot get a recovery point deleted as a temporary snapshot.
    fn description(&self) -> String {
        let kind = match self.kind {
            TempSnapshotKind::BeforeStart => "before",
            TempSnapshotKind::AfterStart => "after",
            TempSnapshotKind::Version => "version",
            TempSnapshotKind::AfterStop => "stopped",
        };
        format!(
            "etcd-volume-backup probe={} {kind}={}",
            self.record.id, self.direction
        )
    }

    /// Builds the request for a new temporary snapshot of the volume.
    pub(super) fn new_snapshot(
        &self,
        volume: &VolumeId,
        settings: &RecoverySettings,
    ) -> CreateSnapshotParams {
        build_request(
            self.observed,
            volume,
            self.description(),
            self.record.id.as_str(),
            settings,
        )
    }

    /// Returns the volume's temporary snapshots, oldest first.
    pub(super) fn for_volume(&self, volume: &VolumeId) -> Vec<&'a Snapshot> {
        self.taken_since(volume, self.record.id.planned_at())
    }

    /// Returns the volume's temporary snapshots taken since the given time, oldest first.
    pub(super) fn taken_since(&self, volume: &VolumeId, since: Timestamp) -> Vec<&'a Snapshot> {
        let description = self.description();
        let is_match = |snapshot: &&Snapshot| {
            snapshot.volume == *volume
                && since.duration_since(snapshot.started) <= MAX_RECORD_CLOCK_SKEW
                && is_temp_snapshot(snapshot, &description)
        };
        let mut temp_snapshots: Vec<&Snapshot> =
            self.observed.snapshots.iter().filter(is_match).collect();
        temp_snapshots.sort_by_key(|temp_snapshot| (temp_snapshot.started, &temp_snapshot.id));
        temp_snapshots
    }
}

/// Builds the request for a temporary snapshot, tagged with its owner. The snapshot gets the same
/// required and custom tags as a backup, so that any policy that allows backups also allows it.
pub(super) fn build_request(
    observed: &ObservedCluster,
    volume: &VolumeId,
    description: String,
    owner: &str,
    settings: &RecoverySettings,
) -> CreateSnapshotParams {
    let required = &settings.backup.required_tags;
    let mut volume_tags = observed
        .volume(volume)
        .map(|volume| tags::original_tags(&volume.tags))
        .unwrap_or_default();
    let mut tags = required.clone();
    tags.insert(tags::TEMP_SNAPSHOT.to_owned(), owner.to_owned());
    tags.insert(
        tags::SNAPSHOT_CLUSTER.to_owned(),
        observed.cluster.to_string(),
    );
    tags.extend(volume_tags.remove_entry(tags::NAME));
    let custom_tags = if settings.backup.copy_custom_tags {
        compatible_custom_tags(required, volume_tags)
    } else {
        Tags::new()
    };
    CreateSnapshotParams {
        volume: volume.clone(),
        description,
        tags,
        custom_tags,
    }
}

/// Returns whether this is a temporary snapshot with the given description. A control-plane node
/// cannot forge such a snapshot. Only EC2 sets a snapshot's owner, volume and time, and any
/// snapshot that a node creates must have a kops tag, which this check rejects.
pub(super) fn is_temp_snapshot(snapshot: &Snapshot, description: &str) -> bool {
    snapshot.is_owned_by_account
        && snapshot.description == description
        && !snapshot
            .tags
            .keys()
            .any(|key| tags::grants_node_access(key))
}

/// Returns the temporary snapshots of all plans and runs of member replacements.
pub(super) fn of_replacements(observed: &ObservedCluster) -> impl Iterator<Item = &Snapshot> {
    observed.snapshots.iter().filter(|snapshot| {
        snapshot.description.starts_with(fresh::DESCRIPTION_PREFIX)
            && is_temp_snapshot(snapshot, &snapshot.description)
            && !observed.attempted_deletions.contains(&snapshot.id)
    })
}

/// Returns all temporary snapshots of one recovery, or of its undo, depending on the given
/// direction.
pub(super) fn for_recovery(
    observed: &ObservedCluster,
    record: &RecoveryRecord,
    direction: Way,
) -> Vec<SnapshotId> {
    let volumes = all_known_volumes(observed);
    let mut ids = Vec::new();
    for kind in [
        TempSnapshotKind::BeforeStart,
        TempSnapshotKind::AfterStart,
        TempSnapshotKind::Version,
        TempSnapshotKind::AfterStop,
    ] {
        let temp_snapshots = TempSnapshots {
            observed,
            record,
            direction,
            kind,
        };
        for volume in &volumes {
            ids.extend(
                temp_snapshots
                    .for_volume(volume)
                    .into_iter()
                    .map(|temp_snapshot| temp_snapshot.id.clone()),
            );
        }
    }
    ids
}

/// Returns the IDs of all the cluster's known etcd volumes, including deleted ones.
pub(super) fn all_known_volumes(observed: &ObservedCluster) -> BTreeSet<VolumeId> {
    let mut volumes = BTreeSet::new();
    for record in observed.records() {
        volumes.extend(record.volumes().chain(record.survivor_volumes()).cloned());
    }
    for volume in observed.all_live_volumes() {
        volumes.insert(volume.id.clone());
    }
    for snapshot in observed.snapshots.trusted() {
        volumes.insert(snapshot.volume.id.clone());
    }
    volumes
}

/// Requests a read of the given snapshots that are completed and unread. Does not wait for pending
/// ones.
pub(super) fn read<'s>(
    observed: &ObservedCluster,
    snapshots: impl IntoIterator<Item = &'s Snapshot>,
) -> StepStatus {
    let unread = observed.unread(snapshots);
    if unread.is_empty() {
        return Ok(());
    }
    Err(RecoveryAction::Read(unread))
}

/// Requests deletion of these temporary snapshots. A failed deletion only costs money, so it does
/// not stop the run.
///
/// Each deletion is attempted only once, even if a stale listing still shows the snapshot. Under a
/// policy with tag conditions, EC2 may deny a second call, because the snapshot no longer exists.
pub(super) fn delete(observed: &ObservedCluster, temp_snapshots: Vec<SnapshotId>) -> StepStatus {
    let remaining = temp_snapshots
        .into_iter()
        .filter(|temp_snapshot| !observed.attempted_deletions.contains(temp_snapshot));
    try_calls(remaining.map(AwsCall::DeleteSnapshot))
}
