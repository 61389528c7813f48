//! How a new volume is encrypted, and how the old one was.

use super::source::{Source, Sources};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::members;
use crate::model::snapshot::Snapshot;

/// EBS's default for encryption in this account and region.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DefaultEncryption {
    /// Whether EBS encrypts every new volume.
    pub is_on: bool,
    /// The KMS key for these volumes, and for volumes made from another account's encrypted
    /// snapshot.
    pub key: Option<String>,
}

/// How a volume is encrypted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Encryption {
    /// Whether it is encrypted.
    pub is_encrypted: bool,
    /// Its KMS key, if that is known.
    pub key: Option<String>,
}

impl Encryption {
    /// How EC2 encrypts a volume made from this snapshot: with the key that the event names;
    /// otherwise with the snapshot's own, if this account owns the snapshot; otherwise with the
    /// account's default key (EBS user guide, `Encryption outcomes`).
    pub(crate) fn after_restore(
        snapshot: &Snapshot,
        named_key: Option<&String>,
        default: Option<&DefaultEncryption>,
    ) -> Self {
        let key = if named_key.is_some() {
            named_key
        } else if snapshot.encrypted && snapshot.is_of_account {
            snapshot.kms_key.as_ref()
        } else if snapshot.encrypted || default.is_some_and(|default| default.is_on) {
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

    /// How the member's volume is encrypted, or was. kops compares a volume with the cluster's
    /// spec, which may have changed since the snapshot. So the volume that is `replaced` shows it
    /// best, then the other members' (kops treats all alike), and last what was recorded with the
    /// snapshot.
    pub(crate) fn before_restore(
        replaced: Option<&Volume>,
        volumes: &[Volume],
        sources: &Sources<'_>,
        source: &Source<'_>,
    ) -> Option<Self> {
        let present = replaced.or_else(|| {
            volumes
                .iter()
                .find(|volume| shows_the_spec(volume, sources))
        });
        if let Some(volume) = present {
            return Some(Self {
                is_encrypted: volume.encrypted,
                key: volume.kms_key.clone(),
            });
        }
        let recorded = source.recorded.as_ref()?;
        Some(Self {
            is_encrypted: recorded.encrypted,
            key: recorded.kms_key.clone(),
        })
    }
}

/// Whether the volume is that of a member of the etcd cluster. Volumes of this restore say nothing
/// about the spec.
fn shows_the_spec(volume: &Volume, sources: &Sources<'_>) -> bool {
    let has_a_member = members(&volume.tags, &sources.etcd_cluster)
        .next()
        .is_some();
    let is_restored = sources
        .members
        .iter()
        .any(|source| volume.snapshot.as_ref() == Some(&source.snapshot.id));
    has_a_member && !is_restored
}

/// The key, if it can be compared with that of a volume. EC2 names a volume's key by its ARN, but
/// its default key by an alias (`alias/aws/ebs`), and an event may do so too.
pub(crate) fn comparable(key: Option<&String>) -> Option<&String> {
    key.filter(|key| !key.contains("alias/"))
}
