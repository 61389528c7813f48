//! What EC2 lists and says, as far as a restore needs it.

use super::selection::source::Sources;
use crate::contract::warning::Warning;
use crate::model::ec2::ids::{InstanceId, Zone};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::members;
use crate::model::restoration::encryption::{DefaultEncryption, OldEncryption};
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

/// How the member's volume is encrypted, or was. kops compares a volume with the cluster's spec,
/// which may have changed since the snapshot. So the member's present volumes show it best, then
/// the other members' (kops treats all alike), and last what was recorded with the snapshot.
/// `of_member`: the volumes that this restore replaces.
pub(crate) fn of_old_volume<'v>(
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
