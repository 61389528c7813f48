//! How a new volume is encrypted, and how the old one was.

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

/// How a volume that kops made is encrypted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OldEncryption {
    /// Whether it is encrypted.
    pub is_encrypted: bool,
    /// Its KMS key.
    pub key: Option<String>,
}

/// The key, if it can be compared with that of a volume. EC2 names a volume's key by its ARN, but
/// its default key by an alias (`alias/aws/ebs`), and an event may do so too.
pub(crate) fn comparable(key: Option<&String>) -> Option<&String> {
    key.filter(|key| !key.contains("alias/"))
}

/// Whether a volume made from this snapshot is encrypted, and with which key: the key that the
/// event names; otherwise the snapshot's own, if this account owns the snapshot; otherwise the
/// account's default key (EBS user guide, `Encryption outcomes`).
pub(crate) fn of_new_volume(
    snapshot: &Snapshot,
    named: Option<&String>,
    default: Option<&DefaultEncryption>,
) -> (bool, Option<String>) {
    let default_key = || default.and_then(|default| default.key.clone());
    match (named, snapshot.encrypted) {
        (Some(key), _) => (true, Some(key.clone())),
        (None, true) if snapshot.is_of_account => (true, snapshot.kms_key.clone()),
        (None, true) => (true, default_key()),
        (None, false) if default.is_some_and(|default| default.is_on) => (true, default_key()),
        (None, false) => (false, None),
    }
}
