//! Settings shared by several features.

use etcd_backup_contract::advice::Part;
use jiff::SignedDuration;

use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::slot::SlotInterval;
use crate::model::ec2::tags::Tags;
use crate::model::point::retention::RetentionPolicy;

/// Settings for creating volumes from snapshots, in a manual restore or a recovery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoreSettings {
    /// `CLUSTERS`: the clusters that may be restored.
    pub clusters: ClusterSet,
    /// `MAX_SKEW`: a larger skew causes a warning.
    pub max_skew: SignedDuration,
    /// `FOREIGN_SNAPSHOTS`: which foreign snapshots may be restored.
    pub foreign: ForeignSnapshots,
    /// `VOLUME_TAGS`: the tags that policies require on every new volume.
    pub required_tags: Tags,
    /// `COPY_LABELS`: whether custom tags are set when a volume is created, instead of at the end
    /// of the restore.
    pub copy_custom_tags: bool,
}

/// The policy for restoring snapshots other than those that this tool took in this account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum ForeignSnapshots {
    /// No foreign snapshots are allowed.
    #[default]
    Off,
    /// Any snapshot owned by this account is allowed.
    Account,
    /// Any snapshot that this account can access is allowed.
    Any,
}

impl ForeignSnapshots {
    /// Returns the value as it is written in the configuration.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Account => "account",
            Self::Any => "any",
        }
    }

    /// Returns the advice fragment that sets `FOREIGN_SNAPSHOTS` to this value.
    pub(crate) fn setting(self) -> Part {
        Part::Setting {
            name: "FOREIGN_SNAPSHOTS".to_owned(),
            value: self.as_str().to_owned(),
        }
    }
}

/// Settings for taking and pruning snapshots. `recover` and `status` also use them.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a setting of its own"
)]
pub struct BackupSettings {
    /// `RETENTION`: the retention policy.
    pub policy: RetentionPolicy,
    /// `PRUNE`: whether expired snapshots are deleted.
    pub prune: bool,
    /// Whether `prune` is off only because an invalid setting was ignored.
    pub has_invalid_setting: bool,
    /// `SLOT`: the backup interval.
    pub interval: SlotInterval,
    /// `MAX_PRUNE`: the maximum number of deletions per etcd cluster in one run.
    pub max_prune: usize,
    /// `MAX_SKEW`: a larger skew causes a warning.
    pub max_skew: SignedDuration,
    /// `SNAPSHOT_TAGS`: the tags that policies require on every snapshot.
    pub required_tags: Tags,
    /// `COPY_LABELS`: whether a volume's custom tags are copied to its snapshots.
    pub copy_custom_tags: bool,
    /// Whether `COPY_FROM_REGION` is set, so that the clusters may run in another region.
    pub is_standby: bool,
    /// `VERIFY`: how far the newest verified point may trail the newest point. `None` if it is off.
    pub verification_lag: Option<SignedDuration>,
}
