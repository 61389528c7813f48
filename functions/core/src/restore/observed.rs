//! What EC2 lists and says, as far as a restore needs it.

use super::kops::members;
use super::source::Sources;
use crate::contract::warning::Warning;
use crate::model::ec2::ids::{InstanceId, Zone};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::volume::Volume;
use crate::model::snapshot::Snapshot;

/// What EC2 listed.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Observed {
    /// The etcd cluster's volumes: those that have its etcd tag, a `Name` that kops would give
    /// them, or a tag of this tool.
    pub volumes: Vec<Volume>,
    /// The cluster's marked snapshots, or the one that the event names.
    pub snapshots: Vec<Snapshot>,
    /// The cluster's masters.
    pub masters: Vec<Master>,
    /// EBS's default for encryption; `None` if it could not be read.
    pub encryption: Option<DefaultEncryption>,
    /// What could not be listed or read.
    pub warnings: Vec<Warning>,
}

/// A master of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Master {
    /// The instance.
    pub instance: InstanceId,
    /// Its zone.
    pub zone: Zone,
    /// The Auto Scaling group that would replace it.
    pub group: Option<String>,
    /// Whether it is terminated, though EC2 still lists it. Its group is still the one to set back.
    pub is_terminated: bool,
}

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
pub(super) fn comparable(key: Option<&String>) -> Option<&String> {
    key.filter(|key| !key.contains("alias/"))
}

/// Whether a volume made from this snapshot is encrypted, and with which key: the key that the
/// event names; otherwise the snapshot's own, if this account owns the snapshot; otherwise the
/// account's default key (EBS user guide, `Encryption outcomes`).
pub(super) fn of_new_volume(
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

/// How the member's volume is encrypted, or was. kops compares a volume with the cluster's spec,
/// which may have changed since the snapshot. So the member's present volumes show it best, then
/// the other members' (kops treats all alike), and last what was recorded with the snapshot.
/// `of_member`: the volumes that this restore replaces.
pub(super) fn of_old_volume<'v>(
    mut of_member: impl Iterator<Item = &'v Volume>,
    volumes: &'v [Volume],
    sources: &Sources<'_>,
    recorded: Option<&RecordedVolume>,
) -> Option<OldEncryption> {
    // Volumes of this restore say nothing about the spec.
    let is_new = |volume: &Volume| {
        sources
            .members
            .iter()
            .any(|one| volume.snapshot.as_ref() == Some(&one.snapshot.id))
    };
    let is_of_cluster = |volume: &&Volume| {
        members(&volume.tags, &sources.etcd_cluster)
            .next()
            .is_some()
            && !is_new(volume)
    };
    let present = of_member
        .next()
        .or_else(|| volumes.iter().find(is_of_cluster));
    let present = present.map(|volume| (volume.encrypted, &volume.kms_key));
    let (is_encrypted, key) =
        present.or(recorded.map(|recorded| (recorded.encrypted, &recorded.kms_key)))?;
    Some(OldEncryption {
        is_encrypted,
        key: key.clone(),
    })
}
