//! Describes the volume that another tool's snapshot was taken of.

use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::tags::{self, Tags};
use crate::model::restore_tags::retirement::decode_saved_tags;
use crate::model::snapshot::Snapshot;
use crate::model::volume_plan::source::saved_volume_tags;
use crate::restore::observed::RestoreObservation;

/// The settings and tags of a snapshot's volume.
pub(crate) struct SourceVolume {
    pub recorded: RecordedVolume,
    pub tags: Tags,
    /// The trusted snapshot that they come from. `None` if they come from the volume itself.
    pub backup: Option<SnapshotId>,
}

impl SourceVolume {
    /// Uses the trusted snapshot of the same volume that is closest in time, or else the volume.
    pub(crate) fn find(snapshot: &Snapshot, observed: &RestoreObservation) -> Option<Self> {
        let id = source_volume_id(snapshot)?;
        let backups = observed.snapshots.trusted().iter();
        let closest = backups
            .filter(|backup| backup.volume.id == *id)
            .min_by_key(|backup| backup.started.duration_since(snapshot.started).abs());
        if let Some(managed) = closest {
            let mut listed = observed.snapshots.iter();
            let backup = listed.find(|listed| listed.id == managed.id)?;
            return Some(Self {
                recorded: (*managed.volume).clone(),
                tags: saved_volume_tags(backup),
                backup: Some(managed.id.clone()),
            });
        }
        let mut volumes = observed.source_volumes.iter().chain(&observed.volumes);
        let volume = volumes.find(|volume| volume.id == *id)?;
        let mut tags = tags::original_tags(&volume.tags);
        // A restore, possibly this one, may have retired the volume.
        tags.extend(decode_saved_tags(&volume.tags).unwrap_or_default());
        Some(Self {
            recorded: volume.to_recorded(),
            tags,
            backup: None,
        })
    }
}

/// Returns the ID of the snapshot's volume, if it refers to a volume in this account. A copy's
/// volume ID is arbitrary.
pub(super) fn source_volume_id(snapshot: &Snapshot) -> Option<&VolumeId> {
    let is_original = snapshot.is_owned_by_account && !snapshot.is_copy();
    is_original.then_some(&snapshot.volume)
}
