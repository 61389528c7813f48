//! An `undelete` plan, with its data source and the reason for selecting it.

use std::time::Duration;

use etcd_backup_contract::objects::{Log, Moment, Named, Source};
use etcd_backup_contract::warning::Warning;
use etcd_backup_kubernetes::ObjectIdentity;
use etcd_backup_kubernetes::timeline::RevisionBounds;
use etcd_backup_kubernetes::undelete::{ObjectVersion, UndeletePlan, VersionChoice};
use jiff::Timestamp;

/// The time limit for reading older history once the point in time is found, because the user is
/// waiting.
pub(super) const OLDER_HISTORY_TIMEOUT: Duration = Duration::from_secs(15);

pub(crate) struct UndeleteProposal {
    pub(crate) plan: UndeletePlan,
    /// The source snapshot, or `None` if the source is a file.
    pub(crate) source: Option<Source>,
    /// The point in the history that objects are restored from, or `None` if a recovery point or
    /// file is read at its latest revision. When a time range is reverted, this is the point just
    /// before the range.
    pub(crate) moment: Option<Moment>,
    /// The reverted time range, or `None` if all objects come from one point in time.
    pub(crate) period: Option<PlannedRange>,
    /// The start time of the recovery point's snapshot.
    pub(crate) snapshot_time: Option<Timestamp>,
    /// Whether etcd was restored after this point in time, so that its revision number may have
    /// been reused.
    pub(crate) is_before_restore: bool,
    /// Warnings about the source snapshot and its history.
    pub(crate) source_warnings: Vec<Warning>,
    pub(crate) reason: PointInTimeReason,
    /// The other events in the part of the history that was read.
    pub(crate) log: Log,
    /// Whether the last 24 hours were read within the time limit.
    pub(crate) covers_last_day: bool,
    /// The other versions that the user could mean, unless a revision or a moment settles that.
    pub(crate) version_choice: Option<VersionChoice>,
    /// Whether a read failed in the history that would show such a version.
    pub(crate) lacks_older_history: bool,
    /// The objects that were deleted after this run's recovery point, if the plan reverts an
    /// earlier deletion.
    pub(crate) deleted_during_run: Vec<ObjectIdentity>,
}

/// The time range that a plan reverts.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PlannedRange {
    pub(crate) revisions: RevisionBounds,
    /// Whether passing these revisions as flags would produce the same plan.
    pub(crate) is_reproducible: bool,
    /// The time of the first revision. `until` is the time of the last.
    pub(crate) since: Option<Timestamp>,
    pub(crate) until: Option<Timestamp>,
    /// The last point in time of the history that contains the range.
    pub(crate) history_end: Moment,
}

/// The reason why a proposal's point in time was selected.
#[derive(Debug, Clone)]
pub(crate) enum PointInTimeReason {
    /// The user specified the point in time.
    Explicit,
    /// The end of the history, because the deletion or change happened after it.
    EndOfHistory,
    /// The user specified a time range.
    ExplicitRange,
    /// The plan reverts the latest incident that includes a deletion.
    Incident {
        /// With `--overwrite`: the other objects that a later incident changed.
        changed_later: Vec<Named>,
    },
    /// The last recovery point before the history gap that must contain the deletion.
    BeforeGap,
    /// A recovery point more than a day old, whose history is not read.
    OldPoint,
    /// The last revision before the named object changed.
    BeforeChange {
        /// The time of the change.
        changed: Option<Timestamp>,
        /// The versions before the selected one that were read within the time limit, latest first.
        older: Vec<ObjectVersion>,
    },
    /// There is nothing to revert, because the named object never changed or already matches an
    /// earlier version.
    NoChange {
        /// The object's other versions, latest first.
        others: Vec<ObjectVersion>,
    },
    /// Nothing was deleted.
    NoDeletion,
}

impl UndeleteProposal {
    pub(super) fn with_reason(self, reason: PointInTimeReason) -> Self {
        Self { reason, ..self }
    }

    /// Returns the point in time that the objects are restored to.
    pub(crate) fn as_of(&self) -> Option<Timestamp> {
        match self.moment {
            Some(moment) => moment.as_of,
            None => self.snapshot_time,
        }
    }

    /// Adds warnings, skipping duplicates.
    pub(crate) fn add_warnings(&mut self, warnings: impl IntoIterator<Item = Warning>) {
        for warning in warnings {
            if !self.source_warnings.contains(&warning) {
                self.source_warnings.push(warning);
            }
        }
    }
}
