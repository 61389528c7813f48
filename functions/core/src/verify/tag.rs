//! Decides what `verify` writes to a snapshot's verdict tag before and after reading it.
//!
//! Reading a snapshot can crash the function, so the tag is first set to the value that must remain
//! after a crash:
//!
//! | current tag | before the read | after an error other than a crash | after the read |
//! |---|---|---|---|
//! | none | started | unchanged | the verdict |
//! | started, by an earlier run | `unsupported` | started | the verdict |
//! | a verdict | unchanged | unchanged | the verdict, but only a deep read replaces `corrupt` |
//!
//! A snapshot is therefore retried after one crash, which may have had another cause. After a
//! second crash it has a verdict, and sweeps skip it.

use etcd_backup_contract::findings::Findings;
use jiff::Timestamp;

use super::plan::{ObservedSnapshots, SnapshotInspection};
use crate::model::ec2::ids::SnapshotId;
use crate::model::raft::findings::verdict_tag;
use crate::model::raft::verdict::{self, Verdict, VerdictTag};

/// The verdict reason for a snapshot that crashed the function twice. It can still be verified
/// manually.
const CRASH_REASON: &str = "the function ran out of memory or time twice while reading it, so it is \
                    skipped now. To try once more, have `verify` read it by its id";

/// The reason a snapshot's verdict tag must not be written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UntaggableSnapshot {
    /// EC2 no longer lists the snapshot.
    #[error("{0} no longer exists")]
    Gone(SnapshotId),
    /// The snapshot's other tags were modified, so it is no longer trusted.
    #[error("{0} is no longer recognised as taken by `backup`")]
    Unmanaged(SnapshotId),
}

impl SnapshotInspection {
    /// The tag's value while the snapshot is read. `None` if the tag stays as it is.
    #[must_use]
    pub fn tag_before_reading(&self, now: Timestamp) -> Option<String> {
        if self.earlier_verdict.is_some() {
            return None;
        }
        if !self.is_retry {
            return Some(verdict::in_progress_tag(now));
        }
        let after_second_crash =
            VerdictTag::new(Verdict::Unsupported, now).with_reason(CRASH_REASON);
        Some(after_second_crash.to_string())
    }

    /// Returns the tag value after a read error other than a crash. A retry writes `unsupported`
    /// before reading, in case the function crashes, and this value reverts that verdict. Returns
    /// `None` if the tag stays unchanged.
    #[must_use]
    pub fn tag_after_failure(&self, now: Timestamp) -> Option<String> {
        if self.is_retry && self.earlier_verdict == Some(Verdict::Unsupported) {
            Some(verdict::in_progress_tag(now))
        } else {
            None
        }
    }

    /// The tag's value after the snapshot was read. `None` if the tag stays as it is.
    #[must_use]
    pub fn tag_after_reading(&self, findings: &Findings, now: Timestamp) -> Option<VerdictTag> {
        if self.keeps_corrupt(findings) {
            return None;
        }
        Some(verdict_tag(findings, now))
    }

    /// Whether the tag says `corrupt`, and these findings must not replace that.
    pub(super) fn keeps_corrupt(&self, findings: &Findings) -> bool {
        self.earlier_verdict == Some(Verdict::Corrupt) && !self.may_replace_corrupt(findings)
    }

    /// Returns whether these findings may replace a `corrupt` verdict. A quick inspection cannot
    /// clear that verdict, because a deep inspection may have found damage in data that a quick
    /// inspection skips.
    #[must_use]
    pub fn may_replace_corrupt(&self, findings: &Findings) -> bool {
        self.deep || findings.verdict == Verdict::Corrupt
    }

    /// Refreshes the earlier verdict from the snapshot's current tag, which another run may have
    /// written in the meantime.
    pub fn update_earlier_verdict(
        &mut self,
        observed: &ObservedSnapshots,
    ) -> Result<(), UntaggableSnapshot> {
        let Some(snapshot) = observed.find(&self.snapshot) else {
            return Err(UntaggableSnapshot::Gone(self.snapshot.clone()));
        };
        let Some(managed) = snapshot.to_managed_or_copy() else {
            return Err(UntaggableSnapshot::Unmanaged(self.snapshot.clone()));
        };
        self.earlier_verdict = managed.verdict();
        Ok(())
    }
}
