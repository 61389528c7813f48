//! The function `verify`.

mod event;

pub use event::Event;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::findings::Findings;
use crate::nothing::NothingResult;
use crate::point::{SetReport, Verdict};
use crate::warning::Warning;

/// Messages of an SQS queue, as Lambda delivers them. Source: the Lambda developer guide, "Using Lambda with Amazon
/// SQS".
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
pub struct Delivery {
    /// The messages.
    #[serde(rename = "Records")]
    pub records: Vec<Record>,
}

/// One message.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    /// Its id in the queue.
    pub message_id: String,
    /// What EventBridge sent: a [`Notification`] as JSON.
    pub body: String,
}

/// An EventBridge event of `source` `aws.ec2` and `detail-type` `EBS Snapshot Notification`. Its other envelope fields
/// are not used. Source: the EBS user guide, "Amazon EventBridge events for Amazon EBS".
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
pub struct Notification {
    /// What happened.
    pub detail: NotificationDetail,
}

/// What happened to a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
pub struct NotificationDetail {
    /// `createSnapshot`, `copySnapshot`, `shareSnapshot`, ...
    pub event: String,
    /// `succeeded` or `failed`.
    pub result: String,
    /// The snapshot's ARN, whose account is empty: `arn:aws:ec2::us-west-2:snapshot/snap-0123456789abcdef0`. It is
    /// missing if an event is about several snapshots.
    #[serde(default)]
    pub snapshot_id: Option<String>,
    /// The reason for a failure; otherwise empty.
    #[serde(default)]
    pub cause: Option<String>,
}

names! {
    /// How a run ended.
    pub enum Outcome {
        /// Everything was examined that should have been.
        Verified = "verified",
        /// Something is missing; the warnings say what.
        Incomplete = "incomplete",
    }
}

/// The response, except to notifications of EC2: those have the response that Lambda expects for a queue.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged)]
pub enum Response {
    /// The response to an event that was sent manually.
    Point(VerifyResult),
    /// The response to a scheduled event.
    Sweep(SweepResult),
    /// There was nothing to do.
    Nothing(NothingResult),
}

impl Response {
    /// Nothing was done, for this reason.
    #[must_use]
    pub fn nothing(reason: String) -> Self {
        Self::Nothing(NothingResult::new(reason))
    }

    /// The points that are announced, with one notification each.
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

/// What was found in one recovery point.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct VerifyResult {
    /// How the run ended.
    pub outcome: Outcome,
    /// The kops cluster.
    pub cluster: String,
    /// The etcd cluster.
    pub etcd_cluster: String,
    /// The point.
    pub recovery_point: Timestamp,
    /// The members that were examined.
    pub members: Vec<MemberReport>,
    /// In which order the members can start together, or why that is not known.
    #[serde(flatten)]
    pub set: SetReport,
    /// How far apart the members' data really are. `null` unless at least two members are restorable and of one etcd
    /// cluster.
    pub spread: Option<Spread>,
    /// The member from which to rebuild the etcd cluster: the restorable one with the most recent database. `null` if
    /// there is none, or if it could not be compared with others.
    pub best_member: Option<String>,
    /// What the operator should know.
    pub warnings: Vec<Warning>,
}

impl VerifyResult {
    /// The worst verdict of the examined members.
    #[must_use]
    pub fn worst_verdict(&self) -> Verdict {
        let verdicts = self.members.iter().map(|member| member.found.verdict);
        verdicts.max().unwrap_or_default()
    }

    /// Whether the members must not be started together.
    #[must_use]
    pub fn members_contradict(&self) -> bool {
        self.set.set.as_ref().is_some_and(|set| set.contradicts)
    }
}

/// What was found in one member's snapshot. What could not be read is `null`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct MemberReport {
    /// The member.
    pub member: String,
    /// Its snapshot.
    pub snapshot: String,
    /// What was found in it.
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
    /// In revisions of etcd.
    pub revisions: u64,
    /// In raft indexes of the logs' last entries.
    pub indexes: u64,
}

/// The response to a sweep.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct SweepResult {
    /// How the sweep ended. A sweep that ran out of time does not count as incomplete, because the
    /// next sweep continues its work.
    pub outcome: Outcome,
    /// The points of which a member was examined, newest first.
    pub recovery_points: Vec<VerifyResult>,
    /// How many snapshots without a verdict are left to the next sweep.
    pub left: usize,
    /// What the operator should know.
    pub warnings: Vec<Warning>,
}
