//! Parameters for creating a volume.

use etcd_backup_contract::restore::VolumeSettings;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::model::ec2::ids::{SnapshotId, VolumeId, Zone};
use crate::model::ec2::tags::{self, Tags};

/// Keys of the tags that identify a volume as part of a restore in progress. They are removed at
/// cutover.
pub(crate) const RESTORE_TAG_KEYS: [&str; 4] = [
    tags::RESTORE,
    tags::LINEAGE,
    tags::STAGE,
    tags::RESTORED_VOLUMES,
];

/// The parameters of a `CreateVolume` call. They must be identical on every attempt for the same
/// restore and member, or EC2 rejects the client token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewVolume<Source = SnapshotId> {
    /// The source snapshot, or [`Blank`].
    pub snapshot: Source,
    /// The availability zone to create the volume in.
    pub zone: Zone,
    /// The volume's type, size and performance settings.
    pub settings: VolumeSettings,
    /// The KMS key to use instead of the snapshot's key.
    pub kms_key: Option<String>,
    /// The idempotency token, which ensures that retries create only one volume.
    pub client_token: String,
    /// The tags set at creation. Because of `Name` and `KubernetesCluster`, a kops run during the
    /// restore sees two volumes for the member and stops, instead of creating a blank volume. These
    /// tags are not enough for protokube and etcd-manager to find the volume, unless it is blank.
    pub tags: Tags,
    /// The member's custom tags, such as cost allocation tags. They are also set at creation,
    /// because an organization policy may require that. Tags that IAM could confuse with kops tags,
    /// this tool's tags or required tags are omitted.
    pub custom_tags: Tags,
    /// The tags that policies require at creation (`VOLUME_TAGS`). They are removed at cutover,
    /// because `kops update cluster` would remove them too.
    pub required_tags: Tags,
}

/// The volume that `CreateVolume` returned. An earlier call may have created it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReturnedVolume {
    /// The volume's ID.
    pub id: VolumeId,
    /// When EC2 created the volume.
    pub created: Timestamp,
}

/// The source of an empty volume. It is a separate type, so that no restore can create one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Blank;

/// What a new volume is created from.
pub trait VolumeSource: Clone {
    /// Returns the snapshot, if there is one.
    fn snapshot_id(&self) -> Option<&SnapshotId>;
}

impl VolumeSource for SnapshotId {
    fn snapshot_id(&self) -> Option<&SnapshotId> {
        Some(self)
    }
}

impl VolumeSource for Blank {
    fn snapshot_id(&self) -> Option<&SnapshotId> {
        None
    }
}

impl<Source: VolumeSource> NewVolume<Source> {
    /// Returns whether the call has to ask for encryption, which a snapshot passes on by itself.
    #[must_use]
    pub fn requests_encryption(&self) -> bool {
        self.kms_key.is_some() || (self.snapshot.snapshot_id().is_none() && self.settings.encrypted)
    }

    /// Returns all tags to set at creation.
    #[must_use]
    pub fn all_tags(&self) -> Tags {
        let all = self
            .custom_tags
            .iter()
            .chain(&self.required_tags)
            .chain(&self.tags);
        all.map(|(key, value)| (key.clone(), value.clone()))
            .collect()
    }

    /// Returns a copy without custom tags, for when a policy rejects one of them. The parameters
    /// differ, so the copy has its own client token.
    #[must_use]
    pub fn without_custom_tags(&self) -> Self {
        Self {
            custom_tags: Tags::new(),
            client_token: format!("{}-b", self.client_token),
            ..self.clone()
        }
    }
}
