//! The verdict of `verify` on a snapshot. The module `tag` defines its form in the snapshot's tag.

mod outdated;
mod tag;
#[cfg(test)]
mod tests;

pub use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::printable;
use jiff::Timestamp;
pub use tag::{begun, begun_at, is_begun, is_outdated};

use super::position::Position;
use crate::model::ec2::slot::Slot;

/// The verdict at the beginning of a tag's value. `None` if there is none, as if nothing had been
/// written. Everything that begins with `corrupt` counts as corrupt: somebody who writes
/// `corrupted!` by hand means that.
#[must_use]
pub fn read(value: &str) -> Option<Verdict> {
    let value = value.trim_start();
    if value.starts_with(Verdict::Corrupt.name()) {
        return Some(Verdict::Corrupt);
    }
    let first = value.split_whitespace().next()?;
    [Verdict::Ok, Verdict::Degraded, Verdict::Unsupported]
        .into_iter()
        .find(|verdict| verdict.name() == first)
}

/// The value of the tag `etcd-backup/verified`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verified {
    /// The verdict.
    pub verdict: Verdict,
    /// When the snapshot was read, in whole seconds.
    pub at: Option<Timestamp>,
    /// Whether the volume was full, so that a restore needs a larger one.
    pub full: bool,
    /// Whether etcd's alarm NOSPACE was set.
    pub database_full: bool,
    /// The version of etcd if it is 3.0, 3.1 or 3.2, which need other `etcdctl` commands.
    pub early_version: Option<&'static str>,
    /// The member's position, if its etcd is restorable.
    pub position: Option<Position>,
    /// What is wrong, in one line.
    pub reason: Option<String>,
}

impl Verified {
    /// Makes this verdict, found at that moment.
    #[must_use]
    pub fn new(verdict: Verdict, at: Timestamp) -> Self {
        Self {
            verdict,
            at: Some(Slot::at(at).time()),
            full: false,
            database_full: false,
            early_version: None,
            position: None,
            reason: None,
        }
    }

    /// Adds the reason, as one line without spaces at its ends.
    #[must_use]
    pub fn because(mut self, reason: &str) -> Self {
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

    /// Whether it counts. The verdict of a restorable etcd counts only with a position.
    #[must_use]
    pub fn counts(&self) -> bool {
        !self.verdict.is_restorable() || self.position.is_some()
    }
}
