//! The response to `list`.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::advice::Text;
use crate::copy::CopyStatus;
use crate::left_out::{ClusterParameter, LeftOutCluster};
use crate::point::{PointState, SetReport, Verdict};
use crate::status::{EtcdClusterStatus, Need};
use crate::warning::Warning;

names! {
    /// How a run ended.
    pub enum ListOutcome {
        /// The recovery points were listed.
        Listed = "listed",
    }
}

/// The response to `list`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ListResult {
    /// How the run ended.
    pub outcome: ListOutcome,
    /// The recovery points, grouped by etcd cluster, newest first.
    pub recovery_points: Vec<ListedPoint>,
    /// The state of each etcd cluster, the most urgent first. Empty if the volumes could not be
    /// listed.
    #[serde(default)]
    pub etcd_clusters: Vec<EtcdClusterStatus>,
    /// The scheduled copies from other regions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<CopyStatus>,
    /// The clusters that have etcd volumes, but get no scheduled backups.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<LeftOutCluster>,
    /// How to start a manual restore of the most urgent etcd cluster, unless it needs a repair instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suggestion: Option<Text>,
    /// `true` if `suggestion` is about the copies from another region.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suggests_copies: bool,
    /// Warnings for the operator.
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
    /// The time that identifies the recovery point.
    pub recovery_point: Timestamp,
    /// The latest start time among the snapshots that a restore would use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub taken: Option<Timestamp>,
    /// The recovery point's state.
    pub state: PointState,
    /// Why the point does not count as a backup although it is complete. Such a point is never
    /// chosen as `latest`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub flaw: Option<String>,
    /// The age of the point in seconds.
    pub age_seconds: i64,
    /// The milliseconds between the point's first and last snapshot, or `null` if it has no
    /// completed snapshot.
    pub skew_ms: Option<i64>,
    /// Whether `skew_ms` is more than `MAX_SKEW`.
    pub skewed: bool,
    /// Whether the recovery point is pinned.
    pub pinned: bool,
    /// The worst verdict among the point's members. It is `null` while a member has no verdict yet,
    /// unless another member's verdict is already worse than `ok`.
    pub verified: Option<Verdict>,
    /// The members' safe start order, or why it is unknown.
    #[serde(flatten)]
    pub set: SetReport,
    /// All members that the point should have, including those without a snapshot.
    pub members: Vec<ListedMember>,
}

/// A member of a recovery point.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ListedMember {
    /// The member.
    pub member: String,
    /// The snapshot that a restore would use. If none is usable, any snapshot that the member has
    /// in this point.
    pub snapshot: Option<String>,
    /// The volume from which the snapshot was taken.
    pub volume: Option<String>,
    /// The source volume's Availability Zone.
    pub zone: Option<String>,
    /// The source volume's size in GiB.
    pub size_gib: Option<u32>,
    /// The snapshot's state.
    pub state: ListedState,
    /// The value of the snapshot's verdict tag, written by `verify`.
    pub verified: Option<String>,
}

names! {
    /// The state of a member's snapshot.
    pub enum ListedState {
        /// EBS has copied all blocks.
        Completed = "completed",
        /// EBS is still copying the snapshot's blocks.
        Pending = "pending",
        /// The snapshot failed.
        Error = "error",
        /// The snapshot is in the Recycle Bin, or in a state unknown to this version.
        Other = "other",
        /// The member has no snapshot in this point.
        Missing = "missing",
    }
}

impl ListResult {
    /// Returns the suggestion, if it is to verify or restore scheduled copies, or to choose between
    /// them and this region's data.
    #[must_use]
    pub fn copies_suggestion(&self) -> Option<&Text> {
        self.suggestion.as_ref().filter(|_| self.suggests_copies)
    }

    /// Puts the copies from `region` in the place of this region's etcd clusters, if it has any.
    pub fn select_copies(&mut self, region: &str) {
        let is_selected = |copies: &CopyStatus| copies.source_region == region;
        if self.copies.iter().any(is_selected) {
            self.copies.retain(is_selected);
            let copies = self.copies.iter();
            let points = copies.flat_map(|copies| &copies.recovery_points);
            self.recovery_points = points.cloned().collect();
            self.etcd_clusters.clear();
        }
    }

    /// Returns the sorted names of the clusters that have volumes, recovery points or copies.
    #[must_use]
    pub fn clusters(&self) -> Vec<String> {
        let statuses = self.etcd_clusters.iter();
        let alive = statuses
            .clone()
            .filter(|status| status.need != Need::Deleted);
        let mut names: BTreeSet<&String> = alive.map(|status| &status.cluster).collect();
        // Include deleted and copied clusters only if there are no other clusters.
        if names.is_empty() {
            names.extend(self.recovery_points.iter().map(|point| &point.cluster));
            names.extend(statuses.map(|status| &status.cluster));
            names.extend(self.copies.iter().map(|copies| &copies.cluster));
        }
        // The operator may mean an excluded cluster, so no other one is then the obvious choice.
        let left_out = self.left_out.iter();
        let excluded = left_out.filter(|it| it.parameter == ClusterParameter::ExcludeClusters);
        names.extend(excluded.map(|it| &it.cluster));
        names.into_iter().cloned().collect()
    }
}
