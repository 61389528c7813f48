//! The result of a snapshot's examination.

use std::time::Duration;

use etcd_backup_contract::findings::Findings;

/// The result of one examination.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExaminationOutcome {
    /// It was read and judged.
    Found {
        /// What was found.
        findings: Box<Findings>,
        /// Blocks of the snapshot that were read.
        blocks_read: u64,
        /// How long it took.
        took: Duration,
        /// Why the tag could not be written, if it could not. A sweep then examines the snapshot
        /// again.
        unwritten: Option<String>,
    },
    /// It could not be read, for this reason. This is no verdict, because the snapshot may be
    /// sound.
    Failed(String),
    /// It cannot be read until somebody changes something, for this reason. This is no verdict
    /// either.
    Refused(String),
    /// It was not started, because the deadline was near.
    Left,
}

impl ExaminationOutcome {
    /// What was found, if the snapshot was read.
    #[must_use]
    pub fn findings(&self) -> Option<&Findings> {
        match self {
            Self::Found { findings, .. } => Some(findings),
            Self::Failed(_) | Self::Refused(_) | Self::Left => None,
        }
    }
}
