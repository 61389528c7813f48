//! Results of inspecting the etcd data on a member's volume.

use std::num::ParseIntError;

use serde::{Deserialize, Serialize};

use crate::advice::serialize_stored;
use crate::point::Verdict;

/// The results of verifying a snapshot. Regardless of the verdict, a field is `null` if its value
/// could not be read.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each bool is an independent finding"
)]
pub struct Findings {
    /// The verdict.
    pub verdict: Verdict,
    /// The problem found, if the verdict is not `ok`.
    #[serde(serialize_with = "serialize_stored")]
    pub reason: Option<String>,
    /// The version of etcd that wrote the data, as precisely as it is known, such as `3.5`.
    pub etcd_version: Option<String>,
    /// The etcd minor version that etcd-manager would start on this volume, according to its
    /// `state` file. Omitted unless it differs from `etcd_version`, as during an upgrade.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version_to_start: Option<String>,
    /// The cluster ID assigned by etcd, in hexadecimal as etcd prints it.
    pub cluster_id: Option<EtcdId>,
    /// The member ID assigned by etcd, in hexadecimal.
    pub member_id: Option<EtcdId>,
    /// etcd's revision in the database. Entries that are only in the log do not count.
    pub revision: Option<i64>,
    /// The raft index up to which the database has applied the log.
    pub consistent_index: Option<u64>,
    /// The raft index of the log's last entry.
    pub wal_last_index: Option<u64>,
    /// The raft term of the log's last entry.
    pub wal_last_term: Option<u64>,
    /// The latest raft term that the member knew.
    pub term: Option<u64>,
    /// The highest Raft index that the member knew to be committed.
    pub commit: Option<u64>,
    /// The hexadecimal IDs of the voting members, including this one.
    pub voters: Option<Vec<EtcdId>>,
    /// The Raft term in which the member learned that the entry at index `commit` was committed.
    pub commit_term: Option<u64>,
    /// Size of the database file.
    pub db_bytes: Option<u64>,
    /// Whether the volume is too full for etcd's startup writes. etcd can start from the same data
    /// on a larger volume.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub full: bool,
    /// Whether etcd's NOSPACE alarm is set, which means that the database has reached its size
    /// limit and etcd rejects writes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub database_full: bool,
    /// Whether etcd-manager would fail to start etcd on this volume, because its `state` file or
    /// keys are empty or damaged.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unstartable: bool,
    // The remaining fields are omitted from responses. `core::recover::function::CachedReads`
    // carries them between steps.
    /// Whether etcd-manager had blocked client access to etcd, as it does during an upgrade or
    /// restore.
    #[serde(skip)]
    pub quarantined: bool,
    /// Whether any etcd alarm is set.
    #[serde(skip)]
    pub has_alarm: bool,
    /// Whether etcd lists a non-voting member.
    #[serde(skip)]
    pub has_learner: bool,
    /// The index of the Raft snapshot from which etcd would start, or 0.
    #[serde(skip)]
    pub snapshot_index: u64,
    /// The layout of the volume's data directory, if it has one.
    #[serde(skip)]
    pub layout: Option<Layout>,
}

/// The program that ran etcd on a volume, inferred from the data directory path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Layout {
    /// `var/etcd/data*`
    Protokube,
    /// `data/<token>`
    EtcdManager,
}

/// A member or cluster ID assigned by etcd. Serialized in hexadecimal, as etcd prints it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(inline, description = ""))]
#[serde(into = "String", try_from = "String")]
pub struct EtcdId(pub u64);

impl From<EtcdId> for String {
    fn from(id: EtcdId) -> Self {
        format!("{:x}", id.0)
    }
}

impl TryFrom<String> for EtcdId {
    type Error = ParseIntError;

    fn try_from(text: String) -> Result<Self, ParseIntError> {
        u64::from_str_radix(&text, 16).map(Self)
    }
}
