//! The response to `log`.

use std::fmt;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::Named;
use crate::warning::Warning;

/// The objects' change log. Each list is sorted newest first. Times may be a few seconds early, and
/// are `null` if the history contains no time information.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Log {
    /// Deletions, excluding expected churn. Empty if the event sets `name`.
    pub deletions: Vec<Deletion>,
    /// Creations and changes, excluding expected churn. If the event sets `kind`, that kind's churn
    /// is included. If it sets `name`, everything that happened to that object is included.
    /// Status-only changes are never listed.
    pub changes: Vec<Change>,
    /// Counts of the deletions and changes that were expected churn.
    #[serde(default)]
    pub routine: Vec<Routine>,
    /// The time ranges missing from the history.
    pub gaps: Vec<Gap>,
    /// The end of the history, or the event's `until` if that is earlier. Writes after the end of
    /// the history are not in any snapshot yet.
    pub until: Option<Timestamp>,
    /// Warnings for the operator.
    pub warnings: Vec<Warning>,
}

impl Log {
    /// Appends the entries from an earlier part of the history.
    pub fn add_earlier(&mut self, earlier: Self) {
        self.deletions.extend(earlier.deletions);
        self.changes.extend(earlier.changes);
        for routine in earlier.routine {
            self.add_churn(routine);
        }
    }

    /// Adds an expected-churn count, merging it into the matching entry if there is one.
    pub fn add_churn(&mut self, entry: Routine) {
        let is_match = |existing: &&mut Routine| {
            (&existing.kind, existing.what, existing.churn)
                == (&entry.kind, entry.what, entry.churn)
        };
        match self.routine.iter_mut().find(is_match) {
            Some(existing) => existing.count += entry.count,
            None => self.routine.push(entry),
        }
    }
}

/// Deletions or changes of one kind that are expected churn.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Routine {
    /// The object kind, such as `Secret`.
    pub kind: String,
    /// `deleted` or `changed`.
    pub what: What,
    /// Whether these deletions or changes count as expected churn only because similar objects are
    /// constantly created and deleted, which is a heuristic.
    pub churn: bool,
    /// The number of deletions or changes.
    pub count: usize,
    /// The name of one of these objects.
    pub example: String,
}

/// Deletions that began within a minute of each other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Deletion {
    /// When the first of these deletions began.
    pub time: Option<Timestamp>,
    /// When the last of these deletions began.
    #[serde(default)]
    pub last_time: Option<Timestamp>,
    /// The last revision before the first of these deletions began.
    pub revision: i64,
    /// The revision at which the last of these deletions began.
    pub last_revision: i64,
    /// The deleted objects.
    pub objects: Vec<Named>,
    /// Whether etcd was restored after this deletion. If so, etcd may have used the same revision
    /// number again, so specify the time instead.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub before_restore: bool,
}

/// A single change to an object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Change {
    /// The time of the change.
    pub time: Option<Timestamp>,
    /// The revision that the change created.
    pub revision: i64,
    /// The last revision before the change. For a deletion, this is the last revision before the
    /// deletion began. If it was caused by another deletion, such as that of the namespace, this is
    /// the last revision before that other deletion began.
    pub revision_before: i64,
    /// The type of change.
    pub what: What,
    /// The object that changed.
    pub object: Named,
    /// Up to 100 changed fields, such as `spec.replicas`. Values are never included.
    #[serde(default)]
    pub fields: Vec<String>,
    /// The field manager that made the change, such as `kubectl-edit`, or `null` if the object's
    /// `managedFields` do not identify it.
    #[serde(default)]
    pub manager: Option<String>,
    /// The first revision of the burst that this change belongs to. A burst is a series of changes,
    /// or of creations, each within a minute of the next. Absent if the change is expected churn or
    /// the event sets `name`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub burst: Option<i64>,
    /// Whether the change is expected churn.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub routine: bool,
    /// Whether `undelete` skips this change even though it is not expected churn. To revert it,
    /// select the object by name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub spared: bool,
    /// Whether etcd was restored after this change. If so, etcd may have used the same revision
    /// number again, so specify the time instead.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub before_restore: bool,
}

names! {
    /// The type of change to an object.
    pub enum What {
        /// The object was created.
        Created = "created",
        /// A field other than the object's status was changed.
        Changed = "changed",
        /// Deletion was requested, but is delayed by a finalizer or grace period.
        DeletionBegun = "deletion_begun",
        /// The object was removed from etcd.
        Deleted = "deleted",
    }
}

/// A time range whose history is unavailable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Gap {
    /// The beginning of the gap, or `null` if that is not known.
    pub from: Option<Timestamp>,
    /// The end of the gap.
    pub to: Option<Timestamp>,
    /// The first known revision after the gap.
    pub revision: i64,
    /// The reason for the gap.
    pub why: String,
}

/// Formats the gap for a warning message.
impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the history is unavailable")?;
        if let Some(from) = self.from {
            write!(f, " from {from:.0}")?;
        }
        match self.to {
            Some(to) => write!(f, " up to {to:.0}")?,
            None => write!(f, " up to revision {}", self.revision)?,
        }
        write!(f, ": {}", self.why)
    }
}
