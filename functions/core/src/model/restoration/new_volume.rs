//! The call that makes a volume from a snapshot.

use etcd_backup_contract::restore::VolumeSettings;

use crate::model::ec2::ids::{SnapshotId, Zone};
use crate::model::ec2::tags::{self, Tags};

/// The keys of the tags that mark a volume as one that a restore is making. They are removed when
/// the member gets the volume.
pub(crate) const PRIVATE: [&str; 4] = [
    tags::RESTORE,
    tags::LINEAGE,
    tags::STAGE,
    tags::RESTORED_VOLUMES,
];

/// A volume to make. It must be exactly the same whenever the same restore makes it for the same
/// member; otherwise EC2 refuses the client token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewVolume {
    /// The snapshot that it is made from.
    pub snapshot: SnapshotId,
    /// Its zone.
    pub zone: Zone,
    /// Its settings.
    pub settings: VolumeSettings,
    /// A KMS key, if it is not the snapshot's own.
    pub kms_key: Option<String>,
    /// The token by which EC2 recognises a repeated call, so that it makes only one volume.
    pub client_token: String,
    /// The tags of the create call. Because of `Name` and `KubernetesCluster`, kops sees two
    /// volumes and stops, instead of making a blank one. protokube and etcd-manager do not find the
    /// volume yet.
    pub tags: Tags,
    /// The custom tags of the member's volume, for costs and the like. They are in the create call
    /// too, because a policy of the organisation may require them there. Custom tags are left out
    /// if IAM could mistake them for tags of kops or of this tool, or for required tags.
    pub custom_tags: Tags,
    /// The tags that policies require in the create call (`VOLUME_TAGS`). They are removed when the
    /// member gets the volume, because `kops update cluster` would remove them too.
    pub required: Tags,
}

impl NewVolume {
    /// All tags of the create call.
    #[must_use]
    pub fn all_tags(&self) -> Tags {
        let all = self
            .custom_tags
            .iter()
            .chain(&self.required)
            .chain(&self.tags);
        all.map(|(key, value)| (key.clone(), value.clone()))
            .collect()
    }

    /// The same volume without custom tags, for a policy that refuses one of them. This is another
    /// call, so it has another token.
    #[must_use]
    pub fn without_custom_tags(&self) -> Self {
        Self {
            custom_tags: Tags::new(),
            client_token: format!("{}-b", self.client_token),
            ..self.clone()
        }
    }
}
