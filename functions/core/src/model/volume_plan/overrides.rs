//! Requested overrides for the recorded volume settings.

use etcd_backup_contract::error::InvalidInput;

/// The value of `kms_key` that keeps the snapshot's encryption.
pub const SNAPSHOT_KEY: &str = "snapshot";

/// A key ID is a UUID.
const KEY_ID_LENGTH: usize = 36;

/// Volume settings that override those recorded with the snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct VolumeOverrides {
    /// The EBS volume type.
    pub volume_type: Option<String>,
    /// The size, in GiB.
    pub size: Option<u32>,
    /// The provisioned IOPS.
    pub iops: Option<u32>,
    /// The throughput, in MiB/s.
    pub throughput: Option<u32>,
    /// The KMS key to encrypt with.
    pub kms_key: Option<String>,
    /// Whether the operator wants the snapshot's encryption instead of the member's current one.
    pub keeps_snapshot_key: bool,
    /// The volume initialization rate, in MiB/s.
    pub initialization_rate: Option<u32>,
}

impl VolumeOverrides {
    /// Sets the encryption from the value of a `kms_key` field.
    #[must_use]
    pub fn with_key_field(self, value: Option<String>) -> Self {
        let keeps_snapshot_key = value.as_deref() == Some(SNAPSHOT_KEY);
        Self {
            kms_key: value.filter(|_| !keeps_snapshot_key),
            keeps_snapshot_key,
            ..self
        }
    }

    /// Returns the value of the `kms_key` field that asks for this encryption.
    #[must_use]
    pub fn key_field(&self) -> Option<String> {
        if self.keeps_snapshot_key {
            return Some(SNAPSHOT_KEY.to_owned());
        }
        self.kms_key.clone()
    }
}

/// Parses a KMS key, or [`SNAPSHOT_KEY`].
pub fn parse_kms_key(input: &str) -> Result<String, InvalidInput> {
    let key = input.trim();
    if key.eq_ignore_ascii_case(SNAPSHOT_KEY) {
        return Ok(SNAPSHOT_KEY.to_owned());
    }
    // The characters of an alias (KMS API reference, `CreateAlias`) also cover ARNs and IDs.
    let is_valid = |it: char| it.is_ascii_alphanumeric() || ":/_-".contains(it);
    let is_id =
        key.len() == KEY_ID_LENGTH && key.chars().all(|it| it.is_ascii_hexdigit() || it == '-');
    let has_prefix = ["arn:", "alias/", "mrk-"]
        .iter()
        .any(|prefix| key.starts_with(prefix));
    if !(is_id || has_prefix) || !key.chars().all(is_valid) {
        return Err(format!("it is not a KMS key's ARN, ID or alias, or `{SNAPSHOT_KEY}`").into());
    }
    Ok(key.to_owned())
}
