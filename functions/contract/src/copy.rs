//! Event and response types of the `copy` function, and the state of its copies.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::backup::PrunedReport;
use crate::humanize::count;
use crate::restore::ListedPoint;
use crate::warning::Warning;

event! {
    /// A manual event. Unknown fields are refused, because a misspelled `dry_run` must not start a
    /// copy.
    pub struct Event {
        /// Copies and prunes only this kops cluster.
        cluster: String = Described("all that are not excluded"),
        /// Copies and prunes only this etcd cluster, such as `main`.
        etcd_cluster: String = Described("all"),
        /// Reports what would be copied and deleted. Changes nothing, and sends no metrics.
        dry_run: bool = Switch(false),
    }
}

names! {
    /// How a run ended.
    pub enum Outcome {
        /// Every due copy has started, or waits for EC2's quota.
        Succeeded = "succeeded",
        /// A dry run.
        Planned = "planned",
        /// There is a problem. The invocation fails, and its message contains this result.
        Incomplete = "incomplete",
    }
}

/// The response of the `copy` function.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Response {
    /// How the run ended.
    pub outcome: Outcome,
    /// The region of the originals.
    pub source_region: String,
    /// The copies that were due in this run.
    pub copies: Vec<CopyReport>,
    /// The copies that were deleted. In a dry run: the copies that would be deleted.
    pub pruned: Vec<PrunedReport>,
    /// Warnings for the operator.
    pub warnings: Vec<Warning>,
}

impl Response {
    /// Counts the copies for which `action` was taken.
    #[must_use]
    pub fn count_copies(&self, action: Action) -> usize {
        let copies = self.copies.iter();
        copies.filter(|copy| copy.action == action).count()
    }
}

/// One member's copy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct CopyReport {
    /// The kops cluster.
    pub cluster: String,
    /// The etcd cluster.
    pub etcd_cluster: String,
    /// The recovery point's time.
    pub recovery_point: Timestamp,
    /// The member.
    pub member: String,
    /// The snapshot in the source region.
    pub original: String,
    /// The copy, if it has started.
    pub snapshot: Option<String>,
    /// The action taken for this member.
    pub action: Action,
    /// Why the copy did not start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

names! {
    /// The action that a run took for a due copy.
    pub enum Action {
        /// EC2 has begun the copy. It can still fail.
        Started = "started",
        /// This is a dry run. A real run would start the copy.
        Planned = "planned",
        /// EC2's quota was full until the run ended. The next run continues.
        Waiting = "waiting",
        /// The call failed. The field `error` says why.
        Failed = "failed",
    }
}

/// One etcd cluster's scheduled copies from another region.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct CopyStatus {
    /// The kops cluster.
    pub cluster: String,
    /// The etcd cluster.
    pub etcd_cluster: String,
    /// The region of the originals.
    pub source_region: String,
    /// How many recovery points have copies.
    pub points: usize,
    /// The copied recovery point that a failover would try first.
    pub newest: Option<Timestamp>,
    /// The best copied recovery point that `verify` found restorable.
    pub verified: Option<Timestamp>,
    /// Whether a failover would get no data from the last three copy intervals. A pending first
    /// copy has that long to finish. Never true for a deleted cluster, or a former source region.
    pub stale: bool,
    /// The copied recovery points, newest first. Only in a list.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recovery_points: Vec<ListedPoint>,
}

/// Summarizes the copies in one sentence, or returns `None` if there are none.
#[must_use]
pub fn headline(copies: &[CopyStatus]) -> Option<String> {
    let mut regions: Vec<&str> = copies
        .iter()
        .map(|copy| copy.source_region.as_str())
        .collect();
    regions.sort_unstable();
    regions.dedup();
    if regions.is_empty() {
        return None;
    }
    let all = count(copies.len(), "etcd cluster");
    let found = format!(
        "This region has copies of {all} from {}",
        regions.join(", ")
    );
    Some(match copies.iter().filter(|copy| copy.stale).count() {
        0 => format!("{found}."),
        stale => format!("{found}. The copies of {stale} are stale."),
    })
}
