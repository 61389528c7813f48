//! The settings in which new volumes differ from the recorded ones on purpose.

/// Settings other than the recorded ones.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Overrides {
    /// `volume_type`
    pub volume_type: Option<String>,
    /// `size`, in GiB
    pub size: Option<u32>,
    /// `iops`
    pub iops: Option<u32>,
    /// `throughput`, in MiB/s
    pub throughput: Option<u32>,
    /// `kms_key`
    pub kms_key: Option<String>,
    /// `initialization_rate`, in MiB/s
    pub initialization_rate: Option<u32>,
}
