//! An EBS volume, as EC2 lists it.

use std::fmt;
use std::ops::RangeInclusive;

use jiff::Timestamp;

use super::ids::{InstanceId, SnapshotId, VolumeId, Zone};
use super::recorded_volume::RecordedVolume;
use super::tags::Tags;

/// The rates at which EBS can load the blocks of a new volume, in MiB/s (EC2's API reference,
/// `CreateVolume`).
pub const INITIALIZATION_RATES: RangeInclusive<u32> = 100..=300;

/// An EBS volume's state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VolumeState {
    /// The volume is being created, so there is nothing to snapshot yet.
    Creating,
    /// Not attached to any instance.
    Available,
    /// Attached to an instance.
    InUse,
    /// The volume is being deleted.
    Deleting,
    /// The volume is deleted, but EC2 still lists it.
    Deleted,
    /// The volume failed, for example because its KMS key was unusable.
    Error,
}

impl VolumeState {
    /// Returns whether a snapshot taken in this state would contain the member's data.
    #[must_use]
    pub fn can_be_snapshotted(self) -> bool {
        matches!(self, Self::Available | Self::InUse)
    }
}

impl fmt::Display for VolumeState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Creating => "creating",
            Self::Available => "available",
            Self::InUse => "in-use",
            Self::Deleting => "deleting",
            Self::Deleted => "deleted",
            Self::Error => "error",
        })
    }
}

/// An EBS volume, as returned by `DescribeVolumes`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Volume {
    /// The volume ID.
    pub id: VolumeId,
    /// The volume's lifecycle state.
    pub state: VolumeState,
    /// The volume's Availability Zone.
    pub zone: Zone,
    /// Size in GiB.
    pub size_gib: u32,
    /// Type, e.g. `gp3`.
    pub volume_type: String,
    /// IOPS as reported by EC2. EC2 reports a value even for burstable volume types.
    pub iops: Option<u32>,
    /// Throughput in MiB/s.
    pub throughput: Option<u32>,
    /// Whether the volume is encrypted.
    pub encrypted: bool,
    /// The KMS key's ARN.
    pub kms_key: Option<String>,
    /// The creation time.
    pub created: Timestamp,
    /// The source snapshot, if any. kops never creates volumes from snapshots. A clone has none.
    pub snapshot: Option<SnapshotId>,
    /// The source volume, if EC2's `CopyVolumes` created this one.
    pub cloned_from: Option<VolumeId>,
    /// The instances that the volume is attached to or detaching from.
    pub attached_to: Vec<InstanceId>,
    /// The attachment time, or `None` unless the volume is fully attached.
    pub attached_since: Option<Timestamp>,
    /// All of the volume's tags.
    pub tags: Tags,
}

impl Volume {
    /// Returns whether the volume is attached or still detaching. EC2 reports `in-use` until the
    /// detach completes.
    #[must_use]
    pub fn is_attached(&self) -> bool {
        self.state == VolumeState::InUse || !self.attached_to.is_empty()
    }

    /// Returns whether the volume is being deleted, or is deleted but still listed by EC2.
    #[must_use]
    pub fn is_deleting_or_deleted(&self) -> bool {
        matches!(self.state, VolumeState::Deleting | VolumeState::Deleted)
    }

    /// Returns whether the volume had no data when it was created, as kops creates them.
    #[must_use]
    pub fn was_created_blank(&self) -> bool {
        self.snapshot.is_none() && self.cloned_from.is_none()
    }

    /// Returns the settings that a restore needs to recreate this volume, omitting values that do
    /// not apply. For example, EC2 reports IOPS for gp2 but accepts them only for provisioned
    /// types.
    #[must_use]
    pub fn to_recorded(&self) -> RecordedVolume {
        let iops = if supports_iops(&self.volume_type) {
            self.iops
        } else {
            None
        };
        let throughput = if supports_throughput(&self.volume_type) {
            self.throughput
        } else {
            None
        };
        let kms_key = if self.encrypted {
            self.kms_key.clone()
        } else {
            None
        };
        RecordedVolume {
            id: self.id.clone(),
            volume_type: self.volume_type.clone(),
            size_gib: self.size_gib,
            iops,
            throughput,
            zone: self.zone.clone(),
            encrypted: self.encrypted,
            kms_key,
            created_blank: self.was_created_blank(),
            is_clone: self.cloned_from.is_some(),
            source: self.snapshot.clone(),
        }
    }
}

/// Returns whether the volume was created blank later than `after`. kops creates such a volume when
/// it finds none for a member.
pub(crate) fn is_blank(volume: &Volume, after: Timestamp) -> bool {
    volume.was_created_blank() && volume.created > after
}

/// Returns whether EC2 accepts an IOPS setting for this volume type.
pub(crate) fn supports_iops(volume_type: &str) -> bool {
    matches!(volume_type, "gp3" | "gp3a" | "io1" | "io2" | "io2a")
}

/// Returns whether EC2 accepts a throughput setting for this volume type.
pub(crate) fn supports_throughput(volume_type: &str) -> bool {
    matches!(volume_type, "gp3" | "gp3a")
}

/// Returns the minimum and maximum size in GiB for this volume type (EC2 API reference,
/// `CreateVolume`).
pub(crate) fn size_limits(volume_type: &str) -> (u32, u32) {
    match volume_type {
        "gp2" => (1, 16_384),
        "io1" => (4, 16_384),
        "io2" | "io2a" => (4, 65_536),
        "st1" | "sc1" => (125, 16_384),
        "standard" => (1, 1024),
        _ => (1, 65_536),
    }
}

/// Returns the valid IOPS range for a type that supports IOPS (EC2 API reference, `CreateVolume`;
/// IOPS-per-GiB ratios from the EBS user guide, volume types). A gp3 volume can have the minimum
/// IOPS even if it is too small for them by that ratio.
pub(crate) fn iops_range(volume_type: &str, size_gib: u32) -> RangeInclusive<u32> {
    let (min, max, per_gib) = match volume_type {
        "io1" => (100, 64_000, 50),
        "io2" => (100, 256_000, 1000),
        // The API reference gives no per-GiB ratio for these types, so leave that check to EC2.
        "gp3a" => return 1000..=80_000,
        "io2a" => return 100..=256_000,
        _ => (3000, 80_000, 500),
    };
    min..=size_gib.saturating_mul(per_gib).clamp(min, max)
}

/// Returns the valid throughput range in MiB/s for a type that supports it. For gp3, the limit is a
/// quarter of the IOPS.
pub(crate) fn throughput_range(volume_type: &str, iops: u32) -> RangeInclusive<u32> {
    const MIN_THROUGHPUT: u32 = 125;
    const MAX_THROUGHPUT: u32 = 2000;
    if volume_type != "gp3" {
        return MIN_THROUGHPUT..=MAX_THROUGHPUT;
    }
    MIN_THROUGHPUT..=(iops / 4).clamp(MIN_THROUGHPUT, MAX_THROUGHPUT)
}

/// Describes a failed volume, with the likely cause if it has a KMS key.
pub(crate) fn describe_failure(volume: &Volume) -> String {
    let state = format!("its volume {} is `{}`", volume.id, volume.state);
    match &volume.kms_key {
        Some(key) => format!(
            "{state} (the KMS key {key} may be disabled, or the function's role or EC2 may lack \
             access to it)"
        ),
        None => state,
    }
}
