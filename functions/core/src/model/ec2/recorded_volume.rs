//! The snapshot tag that records the source volume's settings.

use std::collections::BTreeMap;
use std::fmt;

use super::ids::{SnapshotId, VolumeId, Zone};

/// The value of [`crate::model::ec2::tags::VOLUME`]: the volume's settings at the time of the
/// snapshot. EC2 does not store them in a snapshot, and `CreateVolume` would default to gp2.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordedVolume {
    /// The volume that was snapshotted.
    pub id: VolumeId,
    /// Volume type, e.g. `gp3`.
    pub volume_type: String,
    /// Size in GiB.
    pub size_gib: u32,
    /// Provisioned IOPS, if the volume type supports it.
    pub iops: Option<u32>,
    /// Provisioned throughput in MiB/s, if the volume type supports it.
    pub throughput: Option<u32>,
    /// The availability zone.
    pub zone: Zone,
    /// Whether the volume is encrypted.
    pub encrypted: bool,
    /// The KMS key's ARN, if encrypted.
    pub kms_key: Option<String>,
    /// Whether the volume was created without data, as kops creates them. Older versions of this
    /// tool did not record this.
    pub created_blank: bool,
    /// Whether the volume is a clone of another one.
    pub is_clone: bool,
    /// The snapshot that the volume was created from. Versions before 0.11 did not record this.
    pub source: Option<SnapshotId>,
}

impl RecordedVolume {
    /// Returns whether the volume may have been created from a snapshot, even an unrecorded one.
    pub(crate) fn is_restored(&self) -> bool {
        !self.created_blank && !self.is_clone
    }

    /// Parses the tag's value. Unknown keys are ignored for forward compatibility.
    #[must_use]
    pub fn parse(value: &str) -> Option<Self> {
        let pairs: BTreeMap<&str, &str> = value
            .split_whitespace()
            .filter_map(|word| word.split_once('='))
            .collect();
        // These keys are optional, but a non-numeric value makes the tag invalid.
        let optional_number = |key| pairs.get(key).map(|text| text.parse::<u32>()).transpose();
        Some(Self {
            id: VolumeId::parse(pairs.get("id")?).ok()?,
            volume_type: (*pairs.get("type")?).to_owned(),
            size_gib: pairs.get("size")?.parse().ok()?,
            iops: optional_number("iops").ok()?,
            throughput: optional_number("throughput").ok()?,
            zone: Zone::parse(pairs.get("zone")?).ok()?,
            encrypted: pairs.get("encrypted") == Some(&"true"),
            kms_key: pairs.get("kms").map(|&key| key.to_owned()),
            created_blank: pairs.get("made") == Some(&"blank"),
            is_clone: pairs.get("made") == Some(&"clone"),
            source: pairs.get("from").and_then(|id| SnapshotId::parse(id).ok()),
        })
    }
}

impl fmt::Display for RecordedVolume {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "id={} type={} size={}",
            self.id, self.volume_type, self.size_gib
        )?;
        if let Some(iops) = self.iops {
            write!(f, " iops={iops}")?;
        }
        if let Some(throughput) = self.throughput {
            write!(f, " throughput={throughput}")?;
        }
        write!(f, " zone={} encrypted={}", self.zone, self.encrypted)?;
        if let Some(key) = &self.kms_key {
            write!(f, " kms={key}")?;
        }
        if self.created_blank {
            f.write_str(" made=blank")?;
        } else if self.is_clone {
            f.write_str(" made=clone")?;
        }
        if let Some(source) = &self.source {
            write!(f, " from={source}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// No recording in `tests/released` has a clone.
    #[test]
    fn clone_from_version_0_15_is_recognized() {
        let stored = "id=vol-0a type=gp3 size=20 zone=eu-central-1a encrypted=false made=clone";
        assert!(RecordedVolume::parse(stored).is_some_and(|volume| volume.is_clone));
    }

    proptest! {
        #[test]
        fn recorded_settings_round_trip(
            size_gib: u32, iops: Option<u32>, throughput: Option<u32>, encrypted: bool,
            kms in prop::option::of("arn:aws:kms:[a-z0-9:/-]{1,60}"),
            (created_blank, is_clone) in prop::sample::select(vec![(true, false), (false, true), (false, false)]),
            source in prop::option::of("snap-[0-9a-f]{17}"),
        ) {
            let volume = RecordedVolume {
                id: VolumeId::parse("vol-0a").expect("valid"), volume_type: "gp3".to_owned(), size_gib, iops, throughput,
                zone: Zone::parse("eu-central-1a").expect("valid"), encrypted, kms_key: kms, created_blank, is_clone,
                source: source.map(|id| SnapshotId::parse(&id).expect("valid")),
            };
            prop_assert_eq!(RecordedVolume::parse(&volume.to_string()), Some(volume));
        }
    }
}
