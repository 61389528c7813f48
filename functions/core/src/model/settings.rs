//! The settings that more than one feature follows.

use etcd_backup_contract::advice::Part;
use jiff::SignedDuration;

use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::slot::Period;
use crate::model::ec2::tags::Tags;
use crate::model::point::retention::Policy;

/// How volumes are made from snapshots, by a restore or by a recovery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoreSettings {
    /// `CLUSTERS`.
    pub clusters: ClusterSet,
    /// `MAX_SKEW`.
    pub max_skew: SignedDuration,
    /// `FOREIGN_SNAPSHOTS`.
    pub foreign: ForeignSnapshots,
    /// `VOLUME_TAGS`: the tags that policies require on every new volume.
    pub required_tags: Tags,
    /// `COPY_LABELS`: whether the volumes get their custom tags when they are made, or only at the
    /// end.
    pub copy_labels: bool,
}

/// Which snapshots may be restored that this tool did not take in this account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum ForeignSnapshots {
    /// None.
    #[default]
    Off,
    /// Any of this account.
    Account,
    /// Any that this account may use.
    Any,
}

impl ForeignSnapshots {
    /// Its name in the configuration.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Account => "account",
            Self::Any => "any",
        }
    }

    /// The advice to choose it.
    pub(crate) fn setting(self) -> Part {
        Part::Setting {
            name: "FOREIGN_SNAPSHOTS".to_owned(),
            value: self.word().to_owned(),
        }
    }
}

/// How snapshots are taken and pruned. A recovery and the status follow them too.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupSettings {
    /// `RETENTION`.
    pub policy: Policy,
    /// `PRUNE`.
    pub prune: bool,
    /// `SLOT`.
    pub period: Period,
    /// `MAX_PRUNE`: the limit of deletions per etcd cluster and run.
    pub max_prune: usize,
    /// `MAX_SKEW`: a larger skew causes a warning.
    pub max_skew: SignedDuration,
    /// `SNAPSHOT_TAGS`: the tags that policies require on every snapshot.
    pub required_tags: Tags,
    /// `COPY_LABELS`: whether a volume's custom tags are tags of its snapshots too.
    pub copy_labels: bool,
}
