//! Groups deletions and changes that started close together into incidents.

use std::ops::RangeInclusive;

use jiff::Timestamp;

use super::assessment::TimelineAssessment;
use super::changes::ObjectChangeKind;
use super::proximity::RevisionProximity;
use super::{Timeline, deletion};
use crate::kinds::identity::ObjectIdentity;

/// Which events make up an incident and are reverted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IncidentScope {
    /// Only deletions.
    Deletions,
    /// Deletions and changes, as with `--since` and `--overwrite`.
    DeletionsAndChanges,
    /// Deletions, and changes to objects that were not deleted. A deleted object is restored as of
    /// its deletion, because its last change may have been legitimate, such as a password rotation.
    DeletionsAndChangesToRemaining,
}

/// A burst of deletions or changes, each of which began within a minute of the next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Incident {
    /// The start revisions of the incident's first and last events.
    pub revisions: RangeInclusive<i64>,
    /// The incident's start time, if known.
    pub time: Option<Timestamp>,
    /// The selected objects that were deleted or started terminating, sorted and excluding expected
    /// churn.
    pub deleted: Vec<ObjectIdentity>,
    /// The selected objects that were changed, sorted and excluding expected churn.
    pub changed: Vec<ObjectIdentity>,
    /// Whether the incident is so close to the start of the timeline that an earlier history may
    /// contain more of it.
    pub is_near_start: bool,
}

/// A deletion or change that belongs to an incident.
struct IncidentEvent<'o> {
    /// The revision of the change, or the start revision of the deletion's root cause.
    started: i64,
    object: &'o ObjectIdentity,
    is_deleted: bool,
    /// Whether the root cause is the deletion of a requested namespace.
    is_namespace_cascade: bool,
}

impl Timeline {
    /// Returns the incidents, latest first. A deletion that started before the timeline is omitted
    /// until an earlier history reveals its start.
    #[must_use]
    pub fn incidents(&self, scope: IncidentScope) -> Vec<Incident> {
        self.incidents_in(&self.assess(), scope, &(0..=i64::MAX))
    }

    /// Whether the burst is final, meaning that an earlier history can neither extend it nor
    /// reclassify its deletions as churn.
    #[must_use]
    pub fn is_settled(&self, burst: &RangeInclusive<i64>) -> bool {
        let proximity = RevisionProximity {
            clock: &self.clock,
            start: *self.revision_range().start(),
        };
        !proximity.is_near_start(*burst.start()) && !self.has_undecided_churn(burst)
    }

    /// Returns the incidents formed by the events that started within `revisions`, latest first.
    pub(super) fn incidents_in(
        &self,
        assessment: &TimelineAssessment<'_>,
        scope: IncidentScope,
        revisions: &RangeInclusive<i64>,
    ) -> Vec<Incident> {
        let mut events = self.incident_events(assessment, scope);
        events.retain(|event| revisions.contains(&event.started));
        events.sort_unstable_by_key(|event| event.started);
        let proximity = &assessment.proximity;
        let mut incidents = Vec::new();
        for burst in
            events.chunk_by(|earlier, later| proximity.are_near(earlier.started, later.started))
        {
            // Start a new incident where the deletion of a requested namespace begins, so that the
            // namespace is restored as it was just before its deletion.
            let namespace_index = burst.iter().position(|event| event.is_namespace_cascade);
            let (before, from_namespace_on) =
                burst.split_at(namespace_index.unwrap_or(burst.len()));
            incidents.extend(build_incident(before, proximity));
            incidents.extend(build_incident(from_namespace_on, proximity));
        }
        incidents.reverse();
        incidents
    }

    fn incident_events<'t>(
        &self,
        assessment: &TimelineAssessment<'t>,
        scope: IncidentScope,
    ) -> Vec<IncidentEvent<'t>> {
        let namespace_deletions =
            deletion::namespace_deletion_starts(&self.deletions, &self.filter.namespaces);
        let mut events = Vec::new();
        for assessed in &assessment.deletions {
            if let Some(selected) = &assessed.deletion.selected
                && let Some(started) = assessed.cause.started
                && self.is_relevant(assessed.relevance)
            {
                events.push(IncidentEvent {
                    started,
                    object: selected,
                    is_deleted: true,
                    is_namespace_cascade: namespace_deletions.contains(&started),
                });
            }
        }
        if scope == IncidentScope::Deletions {
            return events;
        }
        for assessed in &assessment.changes {
            let change = &assessed.recorded.change;
            if change.kind == ObjectChangeKind::Changed
                && self.is_relevant(assessed.relevance)
                && !assessed.is_exempt
            {
                events.push(IncidentEvent {
                    started: change.revision,
                    object: &change.object,
                    is_deleted: false,
                    is_namespace_cascade: false,
                });
            }
        }
        events
    }
}

/// Builds an incident from its events. Returns `None` if there are none.
fn build_incident(
    events: &[IncidentEvent<'_>],
    proximity: &RevisionProximity<'_>,
) -> Option<Incident> {
    let (first, last) = (events.first()?.started, events.last()?.started);
    let objects = |is_deleted: bool| {
        let matching = events.iter().filter(|event| event.is_deleted == is_deleted);
        let mut objects: Vec<_> = matching.map(|event| event.object.clone()).collect();
        objects.sort_unstable();
        objects.dedup();
        objects
    };
    Some(Incident {
        revisions: first..=last,
        time: proximity.clock.time_at(first),
        deleted: objects(true),
        changed: objects(false),
        is_near_start: proximity.is_near_start(first),
    })
}
