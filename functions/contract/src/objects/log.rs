//! The response to `log`.

use std::fmt;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::Named;
use crate::warning::Warning;

/// What has happened to the objects. Each list has the newest entry first. A time may be a few
/// seconds too early, and is `null` if no times can be read from the history.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Log {
    /// The deletions, except routine. The list is empty if the event has a `name`.
    pub deletions: Vec<Deletion>,
    /// The creations and the changes, except routine. If the event has a `kind`, the routine of
    /// that kind is listed too. If it has a `name`, the list has all that happened to that object.
    /// A change of the status alone is never listed.
    pub changes: Vec<Change>,
    /// How many deletions and changes were routine.
    #[serde(default)]
    pub routine: Vec<Routine>,
    /// The periods that are missing from the history.
    pub gaps: Vec<Gap>,
    /// The time at which the history ends, so that later writes are not in any snapshot yet. If the
    /// event's `until` is earlier, it is that.
    pub until: Option<Timestamp>,
    /// What the operator should know.
    pub warnings: Vec<Warning>,
}

impl Log {
    /// Adds the entries of the history before this one.
    pub fn add_earlier(&mut self, earlier: Self) {
        self.deletions.extend(earlier.deletions);
        self.changes.extend(earlier.changes);
        for routine in earlier.routine {
            self.count_routine(routine);
        }
    }

    /// Adds to the count of its kind.
    pub fn count_routine(&mut self, more: Routine) {
        let is_alike = |known: &&mut Routine| {
            (&known.kind, known.what, known.churn) == (&more.kind, more.what, more.churn)
        };
        match self.routine.iter_mut().find(is_alike) {
            Some(known) => known.count += more.count,
            None => self.routine.push(more),
        }
    }
}

/// Deletions or changes of one kind that are expected churn.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Routine {
    /// Such as `Secret`.
    pub kind: String,
    /// `deleted` or `changed`.
    pub what: What,
    /// Whether they are routine only because similar objects come and go all the time. That is a
    /// guess.
    pub churn: bool,
    /// How many there are.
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
    /// When the last of them began.
    #[serde(default)]
    pub last_time: Option<Timestamp>,
    /// The last revision before the first of these deletions began.
    pub revision: i64,
    /// The revision in which the last of them began.
    #[serde(default)]
    pub last_revision: Option<i64>,
    /// What was deleted.
    pub objects: Vec<Named>,
    /// Whether etcd was restored after this deletion. If so, etcd may have used the same revision
    /// number again, so specify the time instead.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub before_restore: bool,
}

/// One change of an object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Change {
    /// When it happened.
    pub time: Option<Timestamp>,
    /// The revision that the change created.
    pub revision: i64,
    /// The last revision before the change. For a deletion, this is the revision before its cause
    /// began, such as the deletion of the namespace.
    pub revision_before: i64,
    /// What happened.
    pub what: What,
    /// The object that changed.
    pub object: Named,
    /// The fields that were changed, at most 100, such as `spec.replicas`. Their values are never
    /// given.
    #[serde(default)]
    pub fields: Vec<String>,
    /// The field manager that changed them, such as `kubectl-edit`. It is `null` if the object's
    /// `managedFields` do not show that.
    #[serde(default)]
    pub manager: Option<String>,
    /// The first revision of its burst: of the changes, or the creations, that followed each other
    /// within a minute. It is absent for routine, and if the event has a `name`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub burst: Option<i64>,
    /// Whether it is routine.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub routine: bool,
    /// Whether `undelete` takes it back only if the object is named, although it is no routine.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub spared: bool,
    /// Whether etcd was restored after this change. If so, etcd may have used the same revision
    /// number again, so specify the time instead.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub before_restore: bool,
}

names! {
    /// What has happened to an object.
    pub enum What {
        /// It was created.
        Created = "created",
        /// Something other than its status was changed.
        Changed = "changed",
        /// Somebody has deleted it, and a finalizer or a grace period kept it for now.
        DeletionBegun = "deletion_begun",
        /// It is gone.
        Deleted = "deleted",
    }
}

/// A period whose history is not known.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Gap {
    /// The beginning of the gap, or `null` if that is not known.
    pub from: Option<Timestamp>,
    /// The end of the gap.
    pub to: Option<Timestamp>,
    /// The first revision that is known after it.
    pub revision: i64,
    /// Why the history of this period is not known.
    pub why: String,
}

/// As a warning says it.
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
