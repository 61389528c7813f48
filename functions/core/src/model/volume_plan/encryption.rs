//! Encryption settings of old and new volumes.

use super::source::{RestoreSource, RestoreSources};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::claimed_members;
use crate::model::snapshot::Snapshot;

/// The key with which EBS encrypts a volume if the account has chosen no other.
pub(crate) const AWS_MANAGED_KEY: &str = "alias/aws/ebs";

/// Ignores the AWS managed key, which every role in the account can use
/// (kubernetes/kubernetes#62171).
pub(super) fn customer_key(key: Option<&str>) -> Option<&str> {
    key.filter(|key| !key.ends_with(AWS_MANAGED_KEY))
}

/// The EBS default encryption settings of this account and region.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct EbsDefaultEncryption {
    /// Whether EBS encrypts every new volume.
    pub is_enabled: bool,
    /// The default KMS key, which also encrypts volumes created from another account's encrypted
    /// snapshot.
    pub key: Option<String>,
}

/// The parts of [`EbsDefaultEncryption`] that can affect some new volumes. An encrypted snapshot of
/// this account needs neither.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct NeededDefaults {
    /// Whether it matters if encryption by default is enabled. If it is, the key matters too.
    pub is_enabled: bool,
    /// Whether the default key matters in any case.
    pub key: bool,
}

impl NeededDefaults {
    /// Returns what is needed to predict the encryption of volumes created from these snapshots.
    pub fn for_snapshots<'a>(snapshots: impl IntoIterator<Item = &'a Snapshot>) -> Self {
        let mut needed = Self::default();
        for snapshot in snapshots {
            needed.is_enabled |= !snapshot.encrypted;
            needed.key |= snapshot.encrypted && !snapshot.is_owned_by_account;
        }
        needed
    }
}

/// A volume's encryption settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Encryption {
    /// Whether the volume is encrypted.
    pub is_encrypted: bool,
    /// The volume's KMS key, if known.
    pub key: Option<String>,
}

impl Encryption {
    /// Predicts how EC2 encrypts a volume created from this snapshot. EC2 uses the requested key,
    /// or else the snapshot's key if this account owns the snapshot, or else the account's default
    /// key (EBS user guide, `Encryption outcomes`).
    pub(crate) fn after_restore(
        snapshot: &Snapshot,
        requested_key: Option<&String>,
        default: Option<&EbsDefaultEncryption>,
    ) -> Self {
        let key = if requested_key.is_some() {
            requested_key
        } else if snapshot.encrypted && snapshot.is_owned_by_account {
            snapshot.kms_key.as_ref()
        } else if snapshot.encrypted || default.is_some_and(|default| default.is_enabled) {
            default.and_then(|default| default.key.as_ref())
        } else {
            return Self {
                is_encrypted: false,
                key: None,
            };
        };
        Self {
            is_encrypted: true,
            key: key.cloned(),
        }
    }

    /// Returns the member's encryption settings before the restore. The result should match the
    /// cluster spec, because kops compares volumes with the spec, and the spec may have changed
    /// since the snapshot. The best source is therefore the volume being replaced, then another
    /// member's volume (kops configures them all alike), and finally the settings recorded with the
    /// member's newest snapshot.
    pub(crate) fn before_restore(
        replaced: Option<&Volume>,
        volumes: &[Volume],
        sources: &RestoreSources<'_>,
        source: &RestoreSource<'_>,
    ) -> Option<Self> {
        let current = replaced.or_else(|| {
            volumes
                .iter()
                .find(|volume| reflects_cluster_spec(volume, sources))
        });
        if let Some(volume) = current {
            return Some(Self {
                is_encrypted: volume.encrypted,
                key: volume.kms_key.clone(),
            });
        }
        let newest = sources.last_backups.volume(source.member());
        let recorded = newest.or(source.recorded.as_ref())?;
        // A key of another region says nothing about the spec in this one.
        let is_local = source.snapshot.copied_from.is_none();
        Some(Self {
            is_encrypted: recorded.encrypted,
            key: recorded.kms_key.clone().filter(|_| is_local),
        })
    }
}

/// Returns whether the volume belongs to a member of the etcd cluster. Volumes created by this
/// restore are excluded, because they do not reflect the cluster spec.
fn reflects_cluster_spec(volume: &Volume, sources: &RestoreSources<'_>) -> bool {
    let has_member = claimed_members(&volume.tags, &sources.etcd_cluster)
        .next()
        .is_some();
    let is_restored = sources
        .members
        .iter()
        .any(|source| volume.snapshot.as_ref() == Some(&source.snapshot.id));
    has_member && !is_restored
}

/// Returns the key unless it is an alias, which cannot be compared with a volume's key. EC2 reports
/// a volume's key as an ARN but the default key as an alias (`alias/aws/ebs`), and a request may
/// also use an alias.
pub(crate) fn comparable_key(key: Option<&String>) -> Option<&String> {
    key.filter(|key| !key.contains("alias/"))
}
