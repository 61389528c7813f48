//! The readiness check of `restore` and `recover`: a dry run of a rollback for every etcd cluster.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::advice::Text;
use crate::error::RefusalKind;
use crate::humanize::count;
use crate::left_out::LeftOutCluster;
use crate::warning::{Warning, WarningType};

event! {
    /// Asks `restore` or `recover` whether a restore would work. Nothing is changed.
    pub struct Event {
        /// Must be `true`.
        check: bool,
        /// Checks only this kops cluster.
        cluster: String = Described("all"),
    }
}

names! {
    /// The result of a check.
    pub enum Outcome {
        /// No problem was found.
        Ready = "ready",
        /// A problem was found, or the check ran out of time.
        NotReady = "not_ready",
    }
}

/// The response to a check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Response {
    /// Whether a restore would work, as far as a dry run can tell.
    pub outcome: Outcome,
    /// The check's detailed findings.
    #[serde(flatten)]
    pub report: Report,
}

/// The findings of a readiness check, for one cluster or all.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Report {
    /// Problems that would block a restore.
    pub problems: Vec<Problem>,
    /// The clusters whose check did not finish in time.
    pub missed: Vec<String>,
    /// The etcd clusters for which a rollback was planned.
    pub checked: Vec<Checked>,
    /// The etcd clusters that need no check at present.
    pub skipped: Vec<Skipped>,
    /// The clusters that have etcd volumes, but get no scheduled backups.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<LeftOutCluster>,
    /// Conditions that this check cannot verify.
    pub unchecked: Vec<Unchecked>,
    /// Issues that would not block a restore, but are worth fixing first.
    pub warnings: Vec<Warning>,
}

/// Something that would block a restore.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Problem {
    /// The type, as listed in docs/reference/errors.md or warnings.md.
    #[serde(rename = "type")]
    pub kind: ProblemKind,
    /// The kops cluster, unless the whole check failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
    /// A description of the problem and its remedy.
    #[serde(flatten)]
    pub message: Text,
}

/// How a real plan would report a problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged)]
pub enum ProblemKind {
    /// A real plan would be refused.
    Refusal(RefusalKind),
    /// A real plan would include a warning.
    Warning(WarningType),
}

/// An etcd cluster for which a rollback was planned.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Checked {
    /// The kops cluster.
    pub cluster: String,
    /// The etcd cluster.
    pub etcd_cluster: String,
    /// The etcd cluster's latest restorable point.
    pub recovery_point: Timestamp,
    /// The region of the originals, if the point consists of scheduled copies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_region: Option<String>,
}

/// An etcd cluster that was not checked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Skipped {
    /// The kops cluster.
    pub cluster: String,
    /// The etcd cluster.
    pub etcd_cluster: String,
    /// The reason for skipping the check.
    pub reason: SkipReason,
}

names! {
    /// Why an etcd cluster was not checked.
    pub enum SkipReason {
        /// The etcd cluster was deleted.
        Deleted = "deleted",
        /// A restore or recovery of its cluster started less than six hours ago, and is unfinished.
        BeingRestored = "being-restored",
        /// The etcd cluster is too new to have a restorable point for its current members.
        TooNew = "too-new",
    }
}

/// Something that the check cannot prove.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Unchecked {
    /// The user-facing explanation.
    pub message: String,
    /// The IAM actions that were not tried.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub actions: Vec<String>,
}

impl Unchecked {
    /// Creates an entry that lists any IAM actions that were not tested.
    pub fn new(message: impl Into<String>, actions: &[&str]) -> Self {
        Self {
            message: message.into(),
            actions: actions.iter().map(ToString::to_string).collect(),
        }
    }
}

impl Report {
    /// Creates the report for a check that could not run. `cluster` is `None` if the entire check
    /// failed.
    #[must_use]
    pub fn failed(cluster: Option<String>, message: Text) -> Self {
        let kind = ProblemKind::Warning(WarningType::AnswerIncomplete);
        Self {
            problems: vec![Problem {
                kind,
                cluster,
                message,
            }],
            ..Self::default()
        }
    }

    /// Returns one warning for each etcd cluster that a default restore would refuse only because
    /// none of its recovery points is verified.
    pub fn unverified(&self) -> impl Iterator<Item = &Warning> {
        self.warnings
            .iter()
            .filter(|warning| warning.kind == WarningType::NotExamined)
    }

    /// Merges another report into this one. Duplicate findings are dropped, since etcd clusters
    /// share nodes and often report the same thing.
    pub fn merge(&mut self, other: Self) {
        extend_unique(&mut self.problems, other.problems);
        extend_unique(&mut self.unchecked, other.unchecked);
        extend_unique(&mut self.warnings, other.warnings);
        self.missed.extend(other.missed);
        self.checked.extend(other.checked);
        self.skipped.extend(other.skipped);
        self.left_out.extend(other.left_out);
    }
}

fn extend_unique<T: PartialEq>(list: &mut Vec<T>, entries: Vec<T>) {
    for entry in entries {
        if !list.contains(&entry) {
            list.push(entry);
        }
    }
}

impl From<Report> for Response {
    fn from(report: Report) -> Self {
        let outcome = if report.problems.is_empty() && report.missed.is_empty() {
            Outcome::Ready
        } else {
            Outcome::NotReady
        };
        Self { outcome, report }
    }
}

impl Response {
    /// Returns a one-sentence summary of the result.
    #[must_use]
    pub fn headline(&self) -> String {
        let Report {
            problems,
            missed,
            checked,
            ..
        } = &self.report;
        let unverified = self.report.unverified().count();
        if !problems.is_empty() {
            format!(
                "Not ready: the check found {}.",
                count(problems.len(), "problem")
            )
        } else if !missed.is_empty() {
            format!(
                "Not ready: the check ran out of time for {}.",
                count(missed.len(), "cluster")
            )
        } else if checked.is_empty() {
            "No etcd cluster could be checked: none was found, or all were skipped.".to_owned()
        } else if unverified > 0 {
            format!(
                "Not verified: a default restore of {} would fail until a recovery point is \
                 verified, but a dry run found no other problem.",
                count(unverified, "etcd cluster")
            )
        } else {
            format!(
                "Ready: a dry run found nothing that blocks a restore of {}.",
                count(checked.len(), "etcd cluster")
            )
        }
    }
}
