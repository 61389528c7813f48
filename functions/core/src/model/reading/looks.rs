//! What a reader has found out about snapshots so far.

use std::collections::BTreeMap;

use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::position::DbPosition;

use crate::model::ec2::ids::SnapshotId;

/// The looks of one run. They add to the tags that `verify` has written.
pub type Looks = BTreeMap<SnapshotId, Look>;

/// What a reader has found in a snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Look {
    /// A few blocks have shown how far its database has come.
    At(DbPosition),
    /// They have not shown that, for this reason. Only a whole read can refuse the snapshot.
    Unclear(String),
    /// The reader has tried to use it, and cannot.
    Refused(Refusal),
}
