//! Decides what `verify` writes into a snapshot's tag, before and after it reads the snapshot.
//!
//! Reading a snapshot can crash the function. So the tag is written before the reading too, with
//! what must stay there after a crash:
//!
//! | the tag has | before the reading | after a failure that is no crash | after the reading |
//! |---|---|---|---|
//! | nothing | begun | unchanged | the verdict |
//! | begun, from an earlier run | `unsupported` | begun | the verdict |
//! | a verdict | unchanged | unchanged | the verdict, but only a deep look replaces `corrupt` |
//!
//! So a snapshot gets a second try after one crash, because a function can crash for other reasons
//! too. After the second crash it has a verdict, and no sweep reads it again.

use etcd_backup_contract::findings::Findings;
use jiff::Timestamp;

use super::plan::{Examination, Observed};
use crate::model::ec2::ids::SnapshotId;
use crate::model::raft::findings::verified;
use crate::model::raft::verdict::{self, Verdict, Verified};

/// The reason why a snapshot is not read again automatically. It can still be read by hand.
const DIED: &str = "the function ran out of memory or time twice while reading it, so it is \
                    skipped now. To try once more, have `verify` read it by its id";

/// Why the tag of a snapshot must not be written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Untaggable {
    /// EC2 does not list it.
    #[error("{0} no longer exists")]
    Gone(SnapshotId),
    /// Somebody has changed its other tags.
    #[error("{0} is no longer recognised as taken by `backup`")]
    NotOurs(SnapshotId),
}

impl Examination {
    /// The tag's value while the snapshot is read. `None` if the tag stays as it is.
    #[must_use]
    pub fn tag_before_reading(&self, now: Timestamp) -> Option<String> {
        if self.earlier_verdict.is_some() {
            return None;
        }
        if !self.is_retry {
            return Some(verdict::begun(now));
        }
        let after_second_crash = Verified::new(Verdict::Unsupported, now).because(DIED);
        Some(after_second_crash.to_string())
    }

    /// The tag's value after the reading has failed without a crash. It takes back the verdict that
    /// was written for a crash. `None` if the tag stays as it is.
    #[must_use]
    pub fn tag_after_failure(&self, now: Timestamp) -> Option<String> {
        if self.is_retry && self.earlier_verdict == Some(Verdict::Unsupported) {
            Some(verdict::begun(now))
        } else {
            None
        }
    }

    /// The tag's value after the snapshot was read. `None` if the tag stays as it is.
    #[must_use]
    pub fn tag_after_reading(&self, findings: &Findings, now: Timestamp) -> Option<Verified> {
        if self.keeps_corrupt(findings) {
            return None;
        }
        Some(verified(findings, now))
    }

    /// Whether the tag says `corrupt`, and these findings must not replace that.
    pub(super) fn keeps_corrupt(&self, findings: &Findings) -> bool {
        self.earlier_verdict == Some(Verdict::Corrupt) && !self.may_replace_corrupt(findings)
    }

    /// Whether these findings may replace a `corrupt` in the tag. A quick look cannot clear a
    /// snapshot, because a deep look may have found damage in a place that it does not read.
    #[must_use]
    pub fn may_replace_corrupt(&self, findings: &Findings) -> bool {
        self.deep || findings.verdict == Verdict::Corrupt
    }

    /// Takes over the verdict that the tag has now. Another run may have written it meanwhile.
    pub fn update_earlier_verdict(&mut self, observed: &Observed) -> Result<(), Untaggable> {
        let Some(snapshot) = observed.find(&self.snapshot) else {
            return Err(Untaggable::Gone(self.snapshot.clone()));
        };
        let Some(ours) = snapshot.ours() else {
            return Err(Untaggable::NotOurs(self.snapshot.clone()));
        };
        self.earlier_verdict = ours.verdict();
        Ok(())
    }
}
