//! The notifications that the functions send to EventBridge.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::advice::{Text, as_words};
use crate::backup::BackupResult;
use crate::restore::RestoreResult;
use crate::verify::VerifyResult;

/// The `source` of every notification.
pub const SOURCE: &str = "etcd-volume-backup";

/// Makes the notifications, and the list of their names.
macro_rules! notifications {
    ($($(#[$doc:meta])* $value:ident($detail:ty) = $name:literal,)+) => {
        names! {
            /// The `detail-type` of a notification.
            pub enum DetailType {
                $($(#[$doc])* $value = $name,)+
            }
        }

        /// The fields of a notification that the functions write. EventBridge adds its usual other
        /// fields.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[cfg_attr(test, derive(schemars::JsonSchema))]
        #[serde(tag = "detail-type", content = "detail")]
        pub enum Notification {
            $($(#[$doc])* #[serde(rename = $name)] $value($detail),)+
        }
    };
}

notifications! {
    /// `backup` took every snapshot that it should take.
    BackupTaken(BackupResult) = "Etcd Backup Taken",
    /// A member got no usable snapshot. This event is also sent if a snapshot fails after the run
    /// of `backup` has ended.
    BackupFailed(BackupFailed) = "Etcd Backup Failed",
    /// A restore, or one of its stages, was applied.
    RestoreApplied(RestoreResult) = "Etcd Restore Applied",
    /// A restore was undone.
    RestoreUndone(RestoreResult) = "Etcd Restore Undone",
    /// `verify` found a restorable etcd in a recovery point, and nothing corrupt.
    SnapshotVerified(VerifyResult) = "Etcd Snapshot Verified",
    /// `verify` found a corrupt snapshot.
    SnapshotCorrupt(VerifyResult) = "Etcd Snapshot Corrupt",
    /// `verify` found that an etcd cluster's volumes hold other data than before. They may be blank.
    DataReplaced(DataReplaced) = "Etcd Data Replaced",
}

/// A failed backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct BackupFailed {
    /// What the run did.
    #[serde(flatten)]
    pub result: BackupResult,
    /// What failed, in one sentence for people. It is suitable for a mail.
    pub failure: String,
}

/// The data of an etcd cluster were replaced, but no restore made new volumes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct DataReplaced {
    /// The kops cluster.
    pub cluster: String,
    /// The etcd cluster.
    pub etcd_cluster: String,
    /// The first recovery point with the new data, among the points that `verify` has read.
    pub recovery_point: Timestamp,
    /// The last recovery point with the old data, among the points that `verify` has read.
    pub last_before: Timestamp,
    /// For people: what happened and what to do.
    #[serde(with = "as_words")]
    #[cfg_attr(test, schemars(with = "String"))]
    pub message: Text,
}
