//! The result of inspecting a snapshot.

use std::time::Duration;

use etcd_backup_contract::findings::Findings;

/// The result of inspecting one snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum InspectionOutcome {
    /// The snapshot was read and has a verdict.
    Inspected {
        /// The verdict and the etcd state found in the snapshot.
        findings: Box<Findings>,
        /// The number of snapshot blocks read.
        blocks_read: u64,
        /// How long the inspection took.
        duration: Duration,
        /// The error, if the verdict tag could not be written. A later sweep then inspects the
        /// snapshot again.
        tag_error: Option<String>,
    },
    /// Reading was throttled, timed out or was cut off. There is no verdict, because the snapshot
    /// may be intact.
    Failed(String),
    /// Like [`Self::Failed`], but EBS reported an internal error, which can persist.
    Unavailable(String),
    /// Reading failed with an error that an operator must fix. There is no verdict.
    Refused(String),
    /// KMS refuses the snapshot's key, so the snapshot cannot be restored either.
    KeyUnusable(String),
    /// The inspection was not started, because the deadline was near.
    NotStarted,
}

impl InspectionOutcome {
    /// Returns the findings, if the snapshot was read.
    #[must_use]
    pub fn findings(&self) -> Option<&Findings> {
        match self {
            Self::Inspected { findings, .. } => Some(findings),
            Self::Failed(_)
            | Self::Unavailable(_)
            | Self::Refused(_)
            | Self::KeyUnusable(_)
            | Self::NotStarted => None,
        }
    }
}
