//! The `verify` verdict for a snapshot. The `tag` module defines how it is stored.

mod outdated;
mod tag;
#[cfg(test)]
mod tests;
mod value;

use etcd_backup_contract::findings::Layout;
pub use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::printable;
use jiff::Timestamp;
pub use tag::{in_progress_since, in_progress_tag, is_in_progress, is_outdated};
pub use value::VerdictValue;

use super::position::RaftPosition;
use crate::model::ec2::slot::Slot;

/// Parses the verdict at the start of a tag value. `None` is treated like a missing tag. Any value
/// starting with `corrupt` counts as corrupt, so that a handwritten `corrupted!` works.
#[must_use]
pub fn parse_verdict(value: &str) -> Option<Verdict> {
    let value = value.trim_start();
    if value.starts_with(Verdict::Corrupt.name()) {
        return Some(Verdict::Corrupt);
    }
    let first = value.split_whitespace().next()?;
    [Verdict::Ok, Verdict::Degraded, Verdict::Unsupported]
        .into_iter()
        .find(|verdict| verdict.name() == first)
}

/// Returns the version if it is 3.0 to 3.2, whose `etcdctl` lacks `--cluster` and
/// `endpoint hashkv`.
pub(super) fn early_version(version: &str) -> Option<&'static str> {
    ["3.0", "3.1", "3.2"]
        .into_iter()
        .find(|early| *early == version)
}

/// The parsed value of the `etcd-backup/verified` tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerdictTag {
    /// The verdict.
    pub verdict: Verdict,
    /// When the snapshot was read, in whole seconds.
    pub at: Option<Timestamp>,
    /// Whether the volume was full, so that a restore needs a larger one.
    pub full: bool,
    /// Whether etcd's NOSPACE alarm was set.
    pub database_full: bool,
    /// The etcd version if it is 3.0, 3.1 or 3.2, which need different `etcdctl` commands.
    pub early_version: Option<&'static str>,
    /// The program that ran etcd. Verdicts from before version 0.9 lack it.
    pub layout: Option<Layout>,
    /// The member's position, if its etcd is restorable.
    pub position: Option<RaftPosition>,
    /// A one-line description of the problem.
    pub reason: Option<String>,
}

impl VerdictTag {
    /// Creates a tag value for a verdict reached at the given time.
    #[must_use]
    pub fn new(verdict: Verdict, at: Timestamp) -> Self {
        Self {
            verdict,
            at: Some(Slot::at(at).time()),
            full: false,
            database_full: false,
            early_version: None,
            layout: None,
            position: None,
            reason: None,
        }
    }

    /// Sets the reason, collapsed to a single trimmed line.
    #[must_use]
    pub fn with_reason(mut self, reason: &str) -> Self {
        let words: Vec<&str> = reason
            .split(|c: char| c.is_whitespace() || c.is_control())
            .filter(|word| !word.is_empty())
            .collect();
        self.reason = if words.is_empty() {
            None
        } else {
            Some(printable::sentence(&words.join(" ")).to_string())
        };
        self
    }

    /// Returns whether the tag is usable. A restorable verdict requires a position.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        !self.verdict.is_restorable() || self.position.is_some()
    }
}

/// Returns the layout that all of these verdicts record, or `None` if any is missing or differs.
pub(crate) fn common_layout(
    verdicts: impl IntoIterator<Item = Option<VerdictTag>>,
) -> Option<Layout> {
    let mut layouts = verdicts.into_iter().map(|verdict| verdict?.layout);
    let first = layouts.next()??;
    layouts.all(|layout| layout == Some(first)).then_some(first)
}
