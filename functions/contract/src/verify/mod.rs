//! Event and response types of the `verify` function.

mod event;

pub use event::Event;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::findings::Findings;
use crate::nothing::NothingResult;
use crate::point::{SetReport, Verdict};
use crate::warning::Warning;

/// A batch of SQS messages, as delivered by Lambda. Source: the Lambda developer guide, "Using
/// Lambda with Amazon SQS".
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
pub struct Delivery {
    /// The messages.
    #[serde(rename = "Records")]
    pub records: Vec<Record>,
}

/// A single SQS message.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    /// The SQS message ID.
    pub message_id: String,
    /// The EventBridge event: a [`Notification`] as JSON.
    pub body: String,
}

/// An EventBridge event of `source` `aws.ec2` and `detail-type` `EBS Snapshot Notification`. Its
/// other envelope fields are not used. Source: the EBS user guide, "Amazon EventBridge events for
/// Amazon EBS".
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
pub struct Notification {
    /// The event's payload.
    pub detail: NotificationDetail,
}

/// The `detail` field of an EBS snapshot notification.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
pub struct NotificationDetail {
    /// `createSnapshot`, `copySnapshot`, `shareSnapshot`, ...
    pub event: String,
    /// `succeeded` or `failed`.
    pub result: String,
    /// The snapshot's ARN, which has no account ID:
    /// `arn:aws:ec2::us-west-2:snapshot/snap-0123456789abcdef0`. Absent in events about several
    /// snapshots.
    #[serde(default)]
    pub snapshot_id: Option<String>,
    /// The reason for a failure; otherwise empty.
    #[serde(default)]
    pub cause: Option<String>,
}

names! {
    /// How a run ended.
    pub enum Outcome {
        /// All selected snapshots were inspected.
        Verified = "verified",
        /// Verification is incomplete. See the warnings for details.
        Incomplete = "incomplete",
    }
}

/// The response of the `verify` function. EC2 notifications instead get the response that Lambda
/// expects for an SQS batch.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged)]
#[expect(clippy::large_enum_variant, reason = "a run has only one response")]
pub enum Response {
    /// The response to an event that was sent manually.
    Point(VerifyResult),
    /// The response to a scheduled event.
    Sweep(SweepResult),
    /// There was nothing to do.
    Nothing(NothingResult),
}

impl Response {
    /// Creates a `nothing-to-do` response with the given reason.
    #[must_use]
    pub fn nothing_to_do(reason: String) -> Self {
        Self::Nothing(NothingResult::new(reason))
    }

    /// Returns the results per recovery point, each of which gets its own notification.
    #[must_use]
    pub fn points(&self) -> &[VerifyResult] {
        match self {
            Self::Point(point) => std::slice::from_ref(point),
            Self::Sweep(sweep) => &sweep.recovery_points,
            Self::Nothing(_) => &[],
        }
    }

    /// Adds a warning for the operator.
    pub fn warn(&mut self, warning: Warning) {
        match self {
            Self::Point(point) => point.warnings.push(warning),
            Self::Sweep(sweep) => sweep.warnings.push(warning),
            Self::Nothing(nothing) => nothing.warnings.push(warning),
        }
    }
}

/// The verification result for one recovery point.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct VerifyResult {
    /// How the run ended.
    pub outcome: Outcome,
    /// The kops cluster.
    pub cluster: String,
    /// The etcd cluster.
    pub etcd_cluster: String,
    /// The recovery point's time.
    pub recovery_point: Timestamp,
    /// The region of the originals, if these are scheduled copies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_region: Option<String>,
    /// The members that were examined.
    pub members: Vec<MemberReport>,
    /// The members' safe start order, or why it is unknown.
    #[serde(flatten)]
    pub set: SetReport,
    /// How far apart the members' data is, or `null` unless at least two members are restorable and
    /// belong to the same etcd cluster.
    pub spread: Option<Spread>,
    /// The member from which to rebuild the etcd cluster: the restorable one with the most recent
    /// database. `null` if there is none, or if it could not be compared with others.
    pub best_member: Option<String>,
    /// Warnings for the operator.
    pub warnings: Vec<Warning>,
}

impl VerifyResult {
    /// Returns the worst verdict among the inspected members.
    #[must_use]
    pub fn worst_verdict(&self) -> Verdict {
        let verdicts = self.members.iter().map(|member| member.found.verdict);
        verdicts.max().unwrap_or_default()
    }

    /// Returns whether the members are inconsistent and must not be started together.
    #[must_use]
    pub fn members_contradict(&self) -> bool {
        self.set.set.as_ref().is_some_and(|set| set.contradicts)
    }
}

/// The verification result for one member's snapshot. Values that could not be read are `null`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct MemberReport {
    /// The member.
    pub member: String,
    /// The member's snapshot ID.
    pub snapshot: String,
    /// The findings from the snapshot.
    #[serde(flatten)]
    pub found: Findings,
    /// Blocks of the snapshot that were read, 512 KiB each.
    pub blocks_read: u64,
    /// How many seconds it took to read the snapshot, to a tenth of a second.
    pub seconds: f64,
}

/// How far the member with the newest data is ahead of the member with the oldest data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Spread {
    /// The difference in etcd revisions.
    pub revisions: u64,
    /// The difference in last Raft log index.
    pub indexes: u64,
}

/// The response to a scheduled `verify` run (a sweep).
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct SweepResult {
    /// How the sweep ended. A sweep that ran out of time does not count as incomplete, because the
    /// next sweep continues its work.
    pub outcome: Outcome,
    /// The recovery points with at least one inspected member, newest first.
    pub recovery_points: Vec<VerifyResult>,
    /// The number of unverified snapshots left for the next sweep.
    pub left: usize,
    /// Warnings for the operator.
    pub warnings: Vec<Warning>,
}
