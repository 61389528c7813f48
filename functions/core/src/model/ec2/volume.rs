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
    /// It is being made, so there is nothing to snapshot yet.
    Creating,
    /// Attached to nothing.
    Available,
    /// Attached to an instance.
    InUse,
    /// It is being deleted.
    Deleting,
    /// It is deleted, and EC2 still lists it.
    Deleted,
    /// It failed, e.g. because its KMS key could not be used.
    Error,
}

impl VolumeState {
    /// Whether a snapshot of a volume in this state contains what the member wrote.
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

/// An EBS volume, as `DescribeVolumes` gives it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Volume {
    /// Its id.
    pub id: VolumeId,
    /// Its state.
    pub state: VolumeState,
    /// Its zone.
    pub zone: Zone,
    /// Size in GiB.
    pub size_gib: u32,
    /// Type, e.g. `gp3`.
    pub volume_type: String,
    /// IOPS as EC2 reports them, for burstable types too.
    pub iops: Option<u32>,
    /// Throughput in MiB/s.
    pub throughput: Option<u32>,
    /// Whether it is encrypted.
    pub encrypted: bool,
    /// The KMS key's ARN.
    pub kms_key: Option<String>,
    /// When it was made.
    pub created: Timestamp,
    /// The snapshot that it was made from. kops makes no volume from a snapshot.
    pub snapshot: Option<SnapshotId>,
    /// The instances to which it is attached, including one from which it is being detached.
    pub attached_to: Vec<InstanceId>,
    /// Since when it is attached. `None` while it is being attached or detached.
    pub attached_since: Option<Timestamp>,
    /// All its tags.
    pub tags: Tags,
}

impl Volume {
    /// Whether it is attached to an instance, or was until a moment ago: EC2 shows `in-use` until
    /// it is completely detached.
    #[must_use]
    pub fn is_attached(&self) -> bool {
        self.state == VolumeState::InUse || !self.attached_to.is_empty()
    }

    /// Whether it is being deleted or is gone, though EC2 still lists it.
    #[must_use]
    pub fn is_leaving(&self) -> bool {
        matches!(self.state, VolumeState::Deleting | VolumeState::Deleted)
    }

    /// The settings that a restore needs to make an equal volume. EC2 reports IOPS for gp2 too, but
    /// accepts them only for provisioned types. Values that do not apply are left out.
    #[must_use]
    pub fn recorded(&self) -> RecordedVolume {
        let iops = if takes_iops(&self.volume_type) {
            self.iops
        } else {
            None
        };
        let throughput = if takes_throughput(&self.volume_type) {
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
            made_blank: self.snapshot.is_none(),
        }
    }
}

/// Whether EC2 accepts a number of IOPS for volumes of this type.
pub(crate) fn takes_iops(volume_type: &str) -> bool {
    matches!(volume_type, "gp3" | "gp3a" | "io1" | "io2" | "io2a")
}

/// Whether EC2 accepts a throughput for volumes of this type.
pub(crate) fn takes_throughput(volume_type: &str) -> bool {
    matches!(volume_type, "gp3" | "gp3a")
}

/// The least and the most GiB of a volume of this type (EC2's API reference, `CreateVolume`).
pub(crate) fn sizes(volume_type: &str) -> (u32, u32) {
    match volume_type {
        "gp2" => (1, 16_384),
        "io1" => (4, 16_384),
        "io2" | "io2a" => (4, 65_536),
        "st1" | "sc1" => (125, 16_384),
        "standard" => (1, 1024),
        _ => (1, 65_536),
    }
}

/// The IOPS that EC2 accepts for a volume that takes any (EC2's API reference, `CreateVolume`; the
/// ratios are in the EBS user guide, volume types). A gp3 volume of any size can have the least.
pub(crate) fn iops_range(volume_type: &str, size_gib: u32) -> RangeInclusive<u32> {
    let (least, most, per_gib) = match volume_type {
        "io1" => (100, 64_000, 50),
        "io2" => (100, 256_000, 1000),
        // The API reference gives no ratio for these, so EC2 itself has to judge it.
        "gp3a" => return 1000..=80_000,
        "io2a" => return 100..=256_000,
        _ => (3000, 80_000, 500),
    };
    least..=size_gib.saturating_mul(per_gib).clamp(least, most)
}

/// The MiB/s that EC2 accepts for a volume that takes any. For gp3, that is at most a quarter of its
/// IOPS.
pub(crate) fn throughput_range(volume_type: &str, iops: u32) -> RangeInclusive<u32> {
    const LEAST: u32 = 125;
    const MOST: u32 = 2000;
    if volume_type != "gp3" {
        return LEAST..=MOST;
    }
    LEAST..=(iops / 4).clamp(LEAST, MOST)
}

/// Why a volume failed, as far as that is known.
pub(crate) fn failed(volume: &Volume) -> String {
    let state = format!("its volume {} is `{}`", volume.id, volume.state);
    match &volume.kms_key {
        Some(key) => format!(
            "{state} (the KMS key {key} may be disabled, or the function's role or EC2 may lack \
             access to it)"
        ),
        None => state,
    }
}
