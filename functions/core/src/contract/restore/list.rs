//! The answer to `list`.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::contract::point::{PointState, SetReport, Verdict};
use crate::contract::status::EtcdClusterStatus;
use crate::contract::warning::Warning;

names! {
    /// How a run ended.
    pub enum ListOutcome {
        /// The recovery points were listed.
        Listed = "listed",
    }
}

/// The recovery points.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ListResult {
    /// How the run ended.
    pub outcome: ListOutcome,
    /// Per etcd cluster, newest first.
    pub recovery_points: Vec<ListedPoint>,
    /// The state of each etcd cluster, the most urgent first. Empty if the volumes could not be listed.
    #[serde(default)]
    pub etcd_clusters: Vec<EtcdClusterStatus>,
    /// What the operator should know.
    pub warnings: Vec<Warning>,
}

/// A recovery point.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ListedPoint {
    /// The kops cluster.
    pub cluster: String,
    /// The etcd cluster.
    pub etcd_cluster: String,
    /// Its time.
    pub recovery_point: Timestamp,
    /// When EC2 began the last of the snapshots that a restore would use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub taken: Option<Timestamp>,
    /// Its state.
    pub state: PointState,
    /// The reason why it does not count, and is never `latest`, although it is complete.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub flaw: Option<String>,
    /// In seconds.
    pub age_seconds: i64,
    /// In milliseconds; `null` without a completed snapshot.
    pub skew_ms: Option<i64>,
    /// Whether that is more than `MAX_SKEW`.
    pub skewed: bool,
    /// Whether it is pinned.
    pub pinned: bool,
    /// The worst verdict of its members. It is `null` while one member has none, unless another member's is worse than
    /// `ok`.
    pub verified: Option<Verdict>,
    /// How the members can start together, or why that is not known.
    #[serde(flatten)]
    pub set: SetReport,
    /// All members that it should have.
    pub members: Vec<ListedMember>,
}

/// A member of a recovery point.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ListedMember {
    /// The member.
    pub member: String,
    /// The snapshot that a restore would use, or else any that exists.
    pub snapshot: Option<String>,
    /// The volume that it was taken of.
    pub volume: Option<String>,
    /// That volume's zone.
    pub zone: Option<String>,
    /// That volume's size.
    pub size_gib: Option<u32>,
    /// The snapshot's state.
    pub state: ListedState,
    /// What `verify` wrote.
    pub verified: Option<String>,
}

names! {
    /// The state of a member's snapshot.
    pub enum ListedState {
        /// EBS has copied all blocks.
        Completed = "completed",
        /// It is taken, and EBS still copies its blocks.
        Pending = "pending",
        /// It failed.
        Error = "error",
        /// It is in the Recycle Bin, or in a state that this version does not know.
        Other = "other",
        /// There is none.
        Missing = "missing",
    }
}
