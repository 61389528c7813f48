//! Determines what happened to the objects in a history, and when.
//!
//! A single scan feeds five collectors, which gather Lease renewals for the [`RevisionClock`],
//! deletions, writes, autoscaler targets, and possibly mistyped filter values. The recorded
//! versions are then read again, matched against the filter, and summarized.
//!
//! The remaining steps span histories. Each event is classified as notable or as expected churn,
//! taking short-lived objects, cascading deletions and steady writers into account. That
//! classification determines the incidents, the log, and the versions to restore.

mod assessment;
mod automation;
mod autoscalers;
mod causes;
mod changes;
mod churn;
mod clock;
mod deletion;
mod deletion_span;
mod expected;
mod incidents;
mod instances;
mod leases;
mod lifecycle;
mod log;
mod matcher;
mod object_revert;
mod proximity;
mod range_revert;
mod reader;
mod steady_writers;
#[cfg(test)]
pub(crate) mod tests;
mod unmatched;

use std::collections::{BTreeSet, HashMap};
use std::ops::RangeInclusive;

use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::text;
use etcd_backup_etcd::files::DataError;
use etcd_backup_etcd::history::History;
use jiff::Timestamp;

use self::assessment::{AssessedChange, Relevance};
pub use self::automation::Automation;
pub(crate) use self::automation::LaterChange;
use self::autoscalers::{AutoscalerCollector, AutoscalerIndex};
use self::changes::{MAX_WRITES, RecordedChange, WriteCollector};
pub use self::changes::{ObjectChange, ObjectChangeKind};
pub(crate) use self::churn::{ChurnDetector, ChurnProfile};
pub use self::clock::{MAX_TICK_INTERVAL, RevisionClock};
use self::deletion::ObjectDeletion;
pub(crate) use self::expected::{generated_secret_controller, is_disposable};
pub use self::incidents::{Incident, IncidentScope};
pub(crate) use self::instances::ObjectInstance;
use self::leases::LeaseCollector;
pub use self::leases::{Tick, renewed_at};
use self::lifecycle::LifecycleTracker;
pub use self::log::LogScope;
use self::matcher::ObjectMatcher;
pub(crate) use self::object_revert::ObjectRevert;
use self::proximity::REVISIONS_PER_MINUTE;
pub(crate) use self::range_revert::{AffectedObject, ObjectImpact};
pub use self::range_revert::{RangeRevert, RevisionBounds};
use self::reader::VersionReader;
pub(crate) use self::reader::hash_user_content;
use self::unmatched::FilterChecklist;
pub use self::unmatched::UnmatchedFilter;
use crate::decoding::etcd_keys;
use crate::index::{ApiServerDetector, IndexError};
use crate::selection::filter::ObjectFilter;

/// The changes and deletions of the selected objects across one or more contiguous histories. Holds
/// neither the histories nor any object contents.
pub struct Timeline {
    filter: ObjectFilter,
    /// The oldest revision that was read. `None` before the first history.
    start: Option<i64>,
    /// The latest revision that was read.
    end: i64,
    clock: RevisionClock,
    /// The deletions, sorted by start revision. Includes unselected objects, because their deletion
    /// can cascade to selected ones.
    deletions: Vec<ObjectDeletion>,
    /// The changes, oldest first. Times are not stored, because an earlier history can still
    /// correct the clock.
    changes: Vec<RecordedChange>,
    /// The end of the newest history that had too many writes to keep its changes.
    changes_missing_until: Option<i64>,
    autoscalers: AutoscalerIndex,
    unmatched: BTreeSet<UnmatchedFilter>,
    warnings: BTreeSet<String>,
}

impl Timeline {
    /// Creates an empty timeline.
    #[must_use]
    pub fn new(filter: &ObjectFilter) -> Self {
        Self {
            filter: filter.clone(),
            start: None,
            end: 0,
            clock: RevisionClock::default(),
            deletions: Vec::new(),
            changes: Vec::new(),
            changes_missing_until: None,
            autoscalers: AutoscalerIndex::default(),
            unmatched: BTreeSet::new(),
            warnings: BTreeSet::new(),
        }
    }

    /// Extends the timeline backward with a history.
    ///
    /// Add the latest history first. Each further one must end at or after the timeline's first
    /// revision, and overlapping revisions are counted once. On error, the timeline is unchanged.
    pub fn add_earlier(&mut self, history: &History) -> Result<(), IndexError> {
        let reach = history.coverage();
        if self.start.is_some_and(|start| start <= reach.first) {
            return Ok(());
        }
        let end = self.start.unwrap_or(reach.last);
        if reach.last < end {
            let last = reach.last;
            let reason =
                format!("one history ends at revision {last}, and the next starts at {end}");
            return Err(DataError::Unsupported(reason).into());
        }

        let filter = &self.filter;
        let mut api_servers = ApiServerDetector::default();
        let mut leases = LeaseCollector::new(&filter.keys, reach.first);
        let mut tracker = LifecycleTracker::new(filter, reach.first);
        let mut writes = WriteCollector::new(filter, reach.first);
        let mut checklist = FilterChecklist::new(filter);
        let mut autoscalers = AutoscalerCollector::default();
        history.for_each_version(end, &mut |version| {
            let dir = etcd_keys::split(version.key).dir;
            api_servers.record(dir, version.value.unwrap_or_default());
            leases.visit(version);
            tracker.visit(version, &mut writes);
            checklist.visit(version);
            autoscalers.visit(dir, version);
            Ok(())
        })?;

        let api_server = api_servers.select(filter)?;
        let reader = VersionReader {
            history,
            keys: &filter.keys,
            api_server: &api_server,
        };
        let lifecycles = tracker.finish();
        let mut matcher = ObjectMatcher::new(filter, &reader, &lifecycles.definitions);
        let deletions = deletion::read_all(&lifecycles, &reader, &mut matcher)?;
        let changes = writes.finish(&reader, &mut matcher)?;
        let mut unmatched = checklist.finish(&reader, &mut matcher)?;
        if let Some(manager) = &filter.changed_by
            && !changes
                .iter()
                .flatten()
                .any(|recorded| recorded.change.is_made_by(manager))
        {
            unmatched.insert(UnmatchedFilter::Manager(manager.clone()));
        }
        self.autoscalers
            .add_earlier(autoscalers.finish(&reader, end)?);

        let warnings = api_server
            .prefix_warning()
            .into_iter()
            .chain(matcher.warnings());
        self.warnings.extend(warnings);
        self.clock.add_earlier(leases.finish(&api_server));
        self.add_earlier_deletions(deletions);
        // Drop the placeholders for preexisting objects, which the earlier history supersedes.
        self.changes
            .retain(|recorded| recorded.change.kind != ObjectChangeKind::Existed);
        if let Some(changes) = changes {
            self.changes.splice(..0, changes);
        } else {
            self.changes_missing_until.get_or_insert(end);
            self.warnings.insert(format!(
                "the objects were written more than {MAX_WRITES} times between revisions {} and \
                 {end}, so only their deletions are known in that range. To see the changes too, \
                 select fewer objects by namespace or name",
                reach.first
            ));
        }
        if self.start.is_none() {
            self.end = end;
            self.unmatched = unmatched;
        } else {
            self.unmatched.retain(|name| unmatched.contains(name));
        }
        self.start = Some(reach.first);
        Ok(())
    }

    /// Prepends an earlier history's deletions. A deletion that spans the boundary between the
    /// histories is merged into one entry, with its start from the earlier history and its end from
    /// the existing entry.
    fn add_earlier_deletions(&mut self, mut earlier: Vec<ObjectDeletion>) {
        let in_progress = self
            .deletions
            .partition_point(|deletion| deletion.started.is_none());
        let mut ends = HashMap::new();
        for deletion in &self.deletions[..in_progress] {
            ends.insert(deletion.key, deletion.finished);
        }
        for deletion in &mut earlier {
            if deletion.finished.is_none() {
                deletion.finished = ends.get(&deletion.key).copied().flatten();
            }
        }
        self.deletions.splice(..in_progress, earlier);
    }

    /// Returns the clock that covers all added histories.
    #[must_use]
    pub fn clock(&self) -> &RevisionClock {
        &self.clock
    }

    /// Returns the range of revisions whose state is known.
    #[must_use]
    pub fn revision_range(&self) -> RangeInclusive<i64> {
        self.start.unwrap_or_default()..=self.end
    }

    /// Returns all changes to the selected objects, latest first, including expected churn. Each
    /// change omits the fields that controllers or autoscalers manage, except that a notable change
    /// to a single field keeps that field.
    #[must_use]
    pub fn changes(&self) -> Vec<ObjectChange> {
        let complete = |assessed: &AssessedChange<'_>| {
            let mut change = assessed.recorded.change.clone();
            change.time = self.clock.time_at(change.revision);
            change.is_expected = assessed.relevance != Relevance::Notable;
            let is_only_scaled = !change.is_expected && change.fields.len() == 1;
            if !is_only_scaled {
                change
                    .fields
                    .retain(|field| !assessed.autoscaling.is_expected(field));
            }
            change
        };
        self.assess().changes.iter().rev().map(complete).collect()
    }

    /// Whether the timeline shows that no selected object was created, changed or deleted after
    /// `revision` and up to `time`.
    #[must_use]
    pub fn is_unchanged_between(&self, revision: i64, time: Timestamp) -> bool {
        let reaches_time = self
            .clock
            .span()
            .is_some_and(|span| time.duration_since(*span.end()) <= MAX_TICK_INTERVAL);
        let is_covered = self.revision_range().contains(&revision)
            && reaches_time
            && !self.clock.has_gap_at(time)
            && self.check_has_changes_since(revision).is_ok();
        let between = revision + 1..=self.clock.last_revision_until(time);
        let mut revisions = self.changes.iter().map(|recorded| recorded.change.revision);
        is_covered && !revisions.any(|changed| between.contains(&changed))
    }

    /// Refuses if any changes from revision `first` on were dropped because there were too many
    /// writes. Without those changes, `--overwrite` would overlook changed objects, and could not
    /// tell whether overwriting an object discards a later change.
    pub fn check_has_changes_since(&self, first: i64) -> Result<(), Refusal> {
        if self.changes_missing_until.is_none_or(|until| until < first) {
            return Ok(());
        }
        Err(Refusal::invalid(text![
            "the objects were written more than {MAX_WRITES} times between two points, so \
             --overwrite cannot track their changes. Select fewer objects by namespace or name. \
             You can still restore deleted objects without --overwrite"
        ]))
    }

    /// Refuses if changes are missing anywhere in the timeline.
    pub fn check_has_all_changes(&self) -> Result<(), Refusal> {
        self.check_has_changes_since(*self.revision_range().start())
    }

    /// Returns the filter values that matched nothing in the timeline.
    #[must_use]
    pub fn unmatched(&self) -> &BTreeSet<UnmatchedFilter> {
        &self.unmatched
    }

    /// Returns warnings for the operator, e.g. about encrypted objects, as sentences without a
    /// final period. Excludes the histories' own warnings.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings: Vec<_> = self.warnings.iter().cloned().collect();
        warnings.extend(self.clock.warnings());
        if self.start.is_some() && self.clock.is_empty() {
            warnings.push(format!(
                "no control-plane Lease provides timestamps, so deletions are grouped into one \
                 incident if they start within {REVISIONS_PER_MINUTE} revisions of each other"
            ));
        }
        warnings
    }
}
