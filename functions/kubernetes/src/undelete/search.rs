//! Selects what to revert when the user gives no point in time or time range: the latest incident
//! that includes a deletion. [`IncidentSearch::next_step`] returns what to read until a target is
//! found.
//!
//! A deletion after the latest recovery point can only be found by comparing that point with the
//! cluster. Earlier deletions are in the history. If the history has a gap, the point before the
//! gap is compared with the cluster too. A second run selects the same target, because restored
//! objects have new UIDs and the history does not change.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use jiff::Timestamp;

use super::later_deletion::LaterDeletion;
use crate::kinds::identity::ObjectIdentity;
use crate::timeline::{ChurnDetector, Incident, IncidentScope, LaterChange, Timeline};

/// The result of comparing a recovery point with the live cluster.
#[derive(Debug, Clone, Default)]
pub struct ClusterComparison {
    /// The time of the recovery point's data.
    pub(crate) time: Option<Timestamp>,
    /// Whether the recovery point was created for this run. A deletion after such a point happened
    /// while the command was running, so it does not hide the incident that the user meant.
    pub is_fresh: bool,
    /// Deletions after the recovery point, excluding automatic cleanup.
    pub(crate) later_deletions: BTreeMap<ObjectIdentity, LaterDeletion>,
    /// Changes after the recovery point that `--overwrite` would revert. As more history is read, a
    /// change is removed from this list if a time range revert would skip all of its fields.
    pub(crate) later_changes: Vec<LaterChange>,
    pub(crate) has_replacements: bool,
    /// Whether the recovery point has an object that is missing from the cluster, and that was not
    /// yet being deleted when the point was taken.
    pub(crate) has_missing_objects: bool,
    /// Requested namespaces that are missing from the recovery point. They are missing from the
    /// cluster too, unless an earlier run restored them.
    pub(crate) missing_namespaces: BTreeSet<String>,
}

/// A summary of one gap-free segment of the history.
#[derive(Debug, Clone)]
struct SegmentSummary {
    /// The segment's incidents, newest first.
    incidents: Vec<Incident>,
    churn: ChurnDetector,
    /// Whether older history could show that part of the latest incident is expected churn.
    has_undecided_churn: bool,
    /// The time at which the segment starts.
    start_time: Option<Timestamp>,
    /// The segment's last revision.
    last_revision: i64,
    boundary: HistoryBoundary,
}

/// Describes what precedes the history that has been read so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HistoryBoundary {
    /// More contiguous history from the last day.
    MoreHistory,
    /// A gap that cannot be replayed.
    Gap,
    /// No more history, or only history older than a day.
    End,
}

#[derive(Debug, Clone)]
enum SearchObservation {
    History(SegmentSummary),
    Point(ClusterComparison),
    /// Nothing older can be read.
    End,
}

/// The state of a search for the incident to revert.
#[derive(Debug, Clone)]
pub struct IncidentSearch {
    latest_point: ClusterComparison,
    scope: IncidentScope,
    /// The history segments and recovery points read so far, newest first.
    observations: Vec<SearchObservation>,
}

/// The next step of a search.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SearchStep {
    /// Read the next older history period and pass it to [`IncidentSearch::add_history`].
    ReadHistory,
    /// Compare the next older recovery point with the cluster and pass the result to
    /// [`IncidentSearch::add_point`].
    ComparePoint,
    /// The search is finished, with this result.
    Finish(UndeleteTarget),
}

/// The result of a search, which determines what to revert.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UndeleteTarget {
    /// Restore from the latest recovery point, because the deletion happened after it.
    LatestPoint,
    /// Revert an incident found in the history.
    Incident(SelectedIncident),
    /// Restore from the last compared recovery point, because the deletion is in the gap after it.
    PointBeforeGap,
    /// Restore from the last compared recovery point, whose history is too old to be read.
    OldPoint,
    /// No deletion was found.
    Nothing,
    /// Only expected churn was deleted after the latest recovery point. Those objects must not be
    /// restored.
    OnlyChurn,
}

/// The incident selected by a search.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SelectedIncident {
    /// The index of the history segment that contains the incident. The newest segment is 0.
    pub segment_index: usize,
    /// The incident's revisions. If requested namespaces were deleted at different times, the range
    /// spans all of those deletions.
    pub revisions: RangeInclusive<i64>,
    /// Whether the incident continues after a gap. If so, it can only be reverted by restoring all
    /// objects from a single point in time.
    pub spans_gap: bool,
    /// Whether the incident may have started in the gap before its segment.
    pub is_near_start: bool,
    /// Objects that this incident did not touch but a later one changed. If there are any, it is
    /// ambiguous which incident `--overwrite` should revert.
    pub changed_later: Vec<ObjectIdentity>,
}

impl IncidentSearch {
    /// Starts a search from the comparison of the latest recovery point with the cluster.
    #[must_use]
    pub fn new(latest_point: ClusterComparison, scope: IncidentScope) -> Self {
        Self {
            latest_point,
            scope,
            observations: Vec::new(),
        }
    }

    /// Adds the requested history period. `timeline` must contain that period and all contiguous
    /// newer ones.
    pub fn add_history(&mut self, timeline: &Timeline, boundary: HistoryBoundary) {
        self.observations.pop_if(|last| last.has_more_history());
        if !self.latest_point.later_changes.is_empty() {
            let automation = timeline.automation();
            self.latest_point.later_changes.retain(|change| {
                !change
                    .fields
                    .iter()
                    .all(|field| automation.is_exempt(change, field))
            });
        }
        let incidents = timeline.incidents(self.scope);
        let newest = incidents
            .iter()
            .find(|incident| !incident.deleted.is_empty());
        self.observations
            .push(SearchObservation::History(SegmentSummary {
                has_undecided_churn: newest.is_some_and(|incident| {
                    timeline.has_undecided_churn(&incident.revisions)
                        || (!incident.changed.is_empty()
                            && timeline.has_undecided_change(&incident.revisions))
                }),
                start_time: timeline.clock().span().map(|span| *span.start()),
                last_revision: *timeline.revision_range().end(),
                incidents,
                churn: timeline.churn_detector(),
                boundary,
            }));
    }

    /// Adds the comparison for the requested recovery point.
    pub fn add_point(&mut self, point: ClusterComparison) {
        self.observations.push(SearchObservation::Point(point));
    }

    /// Records that the requested history or recovery point does not exist or cannot be read.
    pub fn mark_exhausted(&mut self) {
        if let Some(SearchObservation::History(segment)) = self.observations.last_mut()
            && segment.boundary == HistoryBoundary::MoreHistory
        {
            segment.boundary = HistoryBoundary::End;
        }
        self.observations.push(SearchObservation::End);
    }

    /// Returns whether an object was deleted after the latest recovery point. If so, that point is
    /// enough even if the history cannot be read.
    #[must_use]
    pub fn has_deletion_after_history(&self) -> bool {
        self.has_later_deletion(&self.latest_point)
    }

    /// Returns the objects that were deleted after the latest recovery point, excluding churn. This
    /// includes those that the search ignores because that point is fresh.
    #[must_use]
    pub fn deleted_after_history(&self) -> Vec<ObjectIdentity> {
        self.notable_deletions(&self.latest_point)
            .cloned()
            .collect()
    }

    /// Returns whether the search may still need the history period with these revisions. The
    /// period must belong to the most recently added segment.
    #[must_use]
    pub fn may_need_history(&self, revisions: &RangeInclusive<i64>) -> bool {
        let Some(segment) = self.segments().last() else {
            return false;
        };
        let has_end_of_history =
            self.observations.len() == 1 && *revisions.end() >= segment.last_revision;
        if has_end_of_history && !self.latest_point.later_deletions.is_empty() {
            return true;
        }
        let mut candidates = segment.incidents.iter();
        let newest =
            candidates.find(|incident| !incident.deleted.is_empty() || incident.is_near_start);
        newest.is_some_and(|newest| revisions.start() <= newest.revisions.end())
    }

    /// Returns the next step. `is_recent` is whether the next older history period is within the
    /// last day.
    #[must_use]
    pub fn next_step(&self, is_recent: bool) -> SearchStep {
        if self.has_deletion_after_history() {
            return self.check_later_deletions(is_recent);
        }
        // The incident to revert if the search never finds the deletion of a requested namespace
        // that is missing, for example because the user misspelled its name.
        let mut fallback = None;
        let mut segment_index = 0;
        let mut is_after_gap = false;
        for observation in &self.observations {
            match observation {
                SearchObservation::History(segment) => {
                    if let Some((found, is_final)) = self.find_incident(segment, segment_index) {
                        let is_unsure = found.is_near_start || segment.has_undecided_churn;
                        if is_unsure && segment.boundary == HistoryBoundary::MoreHistory {
                            return SearchStep::ReadHistory;
                        }
                        if is_final {
                            return SearchStep::Finish(UndeleteTarget::Incident(found));
                        }
                        fallback.get_or_insert(found);
                    }
                    segment_index += 1;
                    is_after_gap = segment.boundary == HistoryBoundary::Gap;
                }
                SearchObservation::Point(point) if is_after_gap => {
                    if self.has_later_deletion(point) {
                        return SearchStep::Finish(UndeleteTarget::PointBeforeGap);
                    }
                    is_after_gap = false;
                }
                // If `--overwrite` would revert changes made after the latest recovery point, treat
                // those changes as the incident instead of searching older points.
                SearchObservation::Point(_) if self.latest_point.has_replacements => {
                    return self.finish_with_fallback(fallback);
                }
                SearchObservation::Point(point) => {
                    // Do not select an old recovery point just because live objects differ from it.
                    // Otherwise a second run with `--overwrite` would restore from that old point,
                    // and undo the first run.
                    let is_only_changed =
                        point.later_deletions.is_empty() && point.has_replacements;
                    let is_only_churn =
                        !point.later_deletions.is_empty() && !self.has_later_deletion(point);
                    if point.has_missing_objects && !is_only_changed && !is_only_churn {
                        return SearchStep::Finish(UndeleteTarget::OldPoint);
                    }
                }
                SearchObservation::End => {
                    return self.finish_with_fallback(fallback);
                }
            }
        }
        match self.observations.last() {
            Some(last) if last.has_more_history() => SearchStep::ReadHistory,
            None | Some(SearchObservation::Point(_)) if is_recent => SearchStep::ReadHistory,
            _ => SearchStep::ComparePoint,
        }
    }

    /// Returns the next step if objects were deleted after the latest recovery point. History is
    /// read to check whether those deletions are only churn.
    fn check_later_deletions(&self, is_recent: bool) -> SearchStep {
        let may_be_churn = |segment: &SegmentSummary| {
            let mut deletions = self.latest_point.later_deletions.values();
            deletions.all(|deletion| {
                deletion.needs_more_history(self.latest_point.time, segment.start_time)
            })
        };
        match &self.observations[..] {
            [] if is_recent => SearchStep::ReadHistory,
            [SearchObservation::History(segment)]
                if segment.boundary == HistoryBoundary::MoreHistory && may_be_churn(segment) =>
            {
                SearchStep::ReadHistory
            }
            _ => SearchStep::Finish(UndeleteTarget::LatestPoint),
        }
    }

    /// Ends a search that found no incident that accounts for all missing namespaces. Selects the
    /// `fallback` incident, if there is one.
    fn finish_with_fallback(&self, fallback: Option<SelectedIncident>) -> SearchStep {
        SearchStep::Finish(match fallback {
            Some(found) => UndeleteTarget::Incident(found),
            None if self.latest_point.later_deletions.is_empty() => UndeleteTarget::Nothing,
            None if self.deleted_after_history().is_empty() => UndeleteTarget::OnlyChurn,
            None => UndeleteTarget::LatestPoint,
        })
    }

    fn segments(&self) -> impl Iterator<Item = &SegmentSummary> {
        self.observations
            .iter()
            .filter_map(|observation| match observation {
                SearchObservation::History(segment) => Some(segment),
                _ => None,
            })
    }

    fn has_later_deletion(&self, point: &ClusterComparison) -> bool {
        let is_during_run = |object: &ObjectIdentity| {
            self.latest_point.is_fresh && self.latest_point.later_deletions.contains_key(object)
        };
        !self.notable_deletions(point).all(is_during_run)
    }

    /// Returns the objects that were deleted after this point, excluding churn.
    fn notable_deletions<'s>(
        &'s self,
        point: &'s ClusterComparison,
    ) -> impl Iterator<Item = &'s ObjectIdentity> {
        let is_churn = |deletion: &LaterDeletion| {
            self.segments()
                .any(|segment| deletion.is_churn(&segment.churn, point.time))
        };
        let deletions = point.later_deletions.iter();
        deletions.filter_map(move |(object, deletion)| (!is_churn(deletion)).then_some(object))
    }

    /// Finds the segment's latest incident that includes a deletion. If requested namespaces are
    /// missing, the incident's revision range is extended back to when they all existed. The
    /// returned flag is true if the deletion of every missing namespace was found.
    fn find_incident(
        &self,
        segment: &SegmentSummary,
        segment_index: usize,
    ) -> Option<(SelectedIncident, bool)> {
        let has_deletion = |incident: &&Incident| !incident.deleted.is_empty();
        let newest = segment.incidents.iter().find(has_deletion)?;
        let missing = self.latest_point.missing_namespaces.iter();
        let mut unseen: BTreeSet<&str> = missing.map(String::as_str).collect();
        let mut oldest = newest;
        for incident in &segment.incidents {
            for namespace in incident.deleted.iter().filter_map(effective_namespace) {
                if unseen.remove(namespace) {
                    oldest = incident;
                }
            }
        }
        let revisions = *oldest.revisions.start()..=*newest.revisions.end();
        let in_newer_segments = || {
            self.segments()
                .take(segment_index)
                .flat_map(|newer| &newer.incidents)
        };

        let since_oldest = segment
            .incidents
            .iter()
            .filter(|incident| incident.revisions.end() >= revisions.start());
        let mut touched = BTreeSet::new();
        let mut changed_later = self
            .latest_point
            .later_changes
            .iter()
            .map(|change| &change.object)
            .collect::<BTreeSet<_>>();
        for incident in since_oldest.chain(in_newer_segments()) {
            if incident.deleted.is_empty() {
                changed_later.extend(&incident.changed);
            } else {
                touched.extend(incident.deleted.iter().chain(&incident.changed));
            }
        }
        changed_later
            .retain(|object| self.scope != IncidentScope::Deletions && !touched.contains(object));
        let found = SelectedIncident {
            segment_index,
            spans_gap: in_newer_segments().any(|newer| has_deletion(&newer)),
            is_near_start: oldest.is_near_start,
            changed_later: changed_later.into_iter().cloned().collect(),
            revisions,
        };
        Some((found, unseen.is_empty()))
    }
}

impl SearchObservation {
    /// Returns whether this is a history segment that the next older period extends.
    fn has_more_history(&self) -> bool {
        matches!(self, Self::History(segment) if segment.boundary == HistoryBoundary::MoreHistory)
    }
}

/// Returns the object's namespace, or its name if it is a Namespace.
fn effective_namespace(object: &ObjectIdentity) -> Option<&str> {
    if object.kind.built_in_name() == "Namespace" {
        return Some(&object.name);
    }
    object.namespace.as_deref()
}
