//! Collects the problems of a volume, and derives the verdict.

use etcd_backup_contract::point::Verdict;

use crate::blocks::Unreadable;
use crate::error::DataError;

/// The problems in the order in which they were found.
#[derive(Debug, Default)]
pub(crate) struct Problems {
    corrupt: Vec<String>,
    unsupported: Vec<String>,
    degraded: Vec<String>,
}

impl Problems {
    /// A problem that would keep etcd from starting, or would lose data.
    pub(crate) fn corrupt(&mut self, what: impl Into<String>) {
        self.corrupt.push(what.into());
    }

    /// A problem that would not keep etcd from starting.
    pub(crate) fn degraded(&mut self, what: impl Into<String>) {
        self.degraded.push(what.into());
    }

    /// An unknown format: nothing is known about its contents.
    pub(crate) fn unsupported(&mut self, what: impl Into<String>) {
        self.unsupported.push(what.into());
    }

    /// Whether a problem would keep etcd from starting, or would lose data.
    pub(crate) fn is_corrupt(&self) -> bool {
        !self.corrupt.is_empty()
    }

    /// Adds the problems of another list that this one does not have.
    pub(crate) fn join(&mut self, other: Self) {
        add_new(&mut self.corrupt, other.corrupt);
        add_new(&mut self.unsupported, other.unsupported);
        add_new(&mut self.degraded, other.degraded);
    }

    /// Adds problems that would, or could, keep only one version of etcd from starting.
    pub(crate) fn join_weakened(&mut self, who: &str, other: Self) {
        let Self {
            corrupt,
            unsupported,
            degraded,
        } = other;
        let reasons: Vec<String> = corrupt.into_iter().chain(unsupported).collect();
        if !reasons.is_empty() {
            self.degraded(format!(
                "{who} would not start from it: {}",
                reasons.join("; ")
            ));
        }
        add_new(&mut self.degraded, degraded);
    }

    /// Returns what was read. If it could not be read, the reason becomes a problem. Only a failure
    /// of the source is an error.
    pub(crate) fn note<T>(&mut self, read: Result<T, DataError>) -> Result<Option<T>, Unreadable> {
        match read {
            Ok(read) => return Ok(Some(read)),
            Err(DataError::Unreadable(failure)) => return Err(failure),
            Err(DataError::Unsupported(what)) => self.unsupported.push(what),
            Err(fault @ DataError::Etcd2) => self.unsupported.push(fault.to_string()),
            Err(fault @ (DataError::Broken(_) | DataError::Missing(_))) => {
                self.corrupt.push(fault.to_string());
            }
        }
        Ok(None)
    }

    /// The worst verdict with its reasons. Damage counts, even if other parts could not be read.
    pub(crate) fn verdict(self) -> (Verdict, Option<String>) {
        let Self {
            corrupt,
            unsupported,
            degraded,
        } = self;
        for (verdict, reasons) in [
            (Verdict::Corrupt, corrupt),
            (Verdict::Unsupported, unsupported),
            (Verdict::Degraded, degraded),
        ] {
            if !reasons.is_empty() {
                return (verdict, Some(reasons.join("; ")));
            }
        }
        (Verdict::Ok, None)
    }
}

/// Adds the reasons that the list does not have yet.
fn add_new(known: &mut Vec<String>, mut reasons: Vec<String>) {
    reasons.retain(|reason| !known.contains(reason));
    known.append(&mut reasons);
}
