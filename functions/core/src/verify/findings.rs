//! The result of a snapshot's examination, and what is written to the snapshot's tag.

use std::time::Duration;

use jiff::Timestamp;

use super::plan::{Examination, Observed};
use crate::contract::findings::Findings;
use crate::model::raft::verdict::{self, Verdict, Verified};

/// The reason why a snapshot is not read again automatically. It can still be read by hand.
const DIED: &str = "the function ran out of memory or time twice while reading it, so it is \
                    skipped now. To try once more, have `verify` read it by its id";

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

impl Examination {
    /// The value of the snapshot's tag while it is read. It stays if the reading ends the function.
    /// `None` if the snapshot keeps its verdict.
    ///
    /// After the first such end, the tag says that the snapshot was tried. It is read once more,
    /// because a function can end for other reasons too. After the second one, the tag contains a
    /// verdict, and no sweep reads the snapshot again.
    #[must_use]
    pub fn beforehand(&self, now: Timestamp) -> Option<String> {
        if self.earlier_verdict.is_some() {
            return None;
        }
        if self.is_retry {
            Some(
                Verified::new(Verdict::Unsupported, now)
                    .because(DIED)
                    .to_string(),
            )
        } else {
            Some(verdict::begun(now))
        }
    }

    /// The value that replaces [this verdict](Self::beforehand) if the function survived and can
    /// say why it could not read the snapshot.
    #[must_use]
    pub fn afterwards(&self, now: Timestamp) -> Option<String> {
        if self.is_retry && self.earlier_verdict == Some(Verdict::Unsupported) {
            Some(verdict::begun(now))
        } else {
            None
        }
    }

    /// The value to write to the snapshot's tag. `None` if the tag stays as it is. A quick look
    /// does not replace `corrupt`, because a deep look may have found damage in a place that a
    /// quick look does not read.
    #[must_use]
    pub fn tag(&self, findings: &Findings, now: Timestamp) -> Option<Verified> {
        if self.keeps_corrupt(findings) {
            return None;
        }
        Some(findings.verified(now))
    }

    /// Whether a `corrupt` in the snapshot's tag has priority over these findings. Another run may
    /// have written it during the reading, so the tag is [read again](Self::see_again) before it is
    /// written.
    #[must_use]
    pub fn gives_way(&self, findings: &Findings) -> bool {
        findings.verdict != Verdict::Corrupt && !self.deep
    }

    /// Takes over the verdict that the snapshot has now. An error if it could not be read: then it
    /// must not be overwritten.
    pub fn see_again(&mut self, observed: &Observed) -> Result<(), String> {
        let id = &self.snapshot;
        let Some(snapshot) = observed.find(id) else {
            return Err(format!("{id} is not there any more"));
        };
        let Some(ours) = snapshot.ours() else {
            return Err(format!("{id} no longer counts as taken by `backup`"));
        };
        self.earlier_verdict = ours.verdict();
        Ok(())
    }

    /// Whether the tag says `corrupt`, and these findings must not replace that.
    pub(super) fn keeps_corrupt(&self, findings: &Findings) -> bool {
        self.earlier_verdict == Some(Verdict::Corrupt) && self.gives_way(findings)
    }
}
