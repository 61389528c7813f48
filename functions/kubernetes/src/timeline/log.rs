//! Converts a timeline into the `objects log` response.

use std::collections::HashMap;
use std::ops::RangeInclusive;

use etcd_backup_contract::objects::{self, Deletion, Log, Named, Routine};

use super::Timeline;
use super::assessment::{Relevance, TimelineAssessment};
use super::changes::{MAX_FIELDS, ObjectChange, ObjectChangeKind, RecordedChange};
use super::incidents::{Incident, IncidentScope};

/// Which part of a timeline is listed, and how.
#[derive(Debug, Clone)]
pub struct LogScope {
    /// Only events that started within these revisions are listed.
    pub revisions: RangeInclusive<i64>,
    /// Whether to list expected churn instead of only counting it. It is always listed when
    /// filtering by kind.
    pub lists_churn: bool,
    /// Whether etcd was restored after this timeline.
    pub is_before_restore: bool,
}

impl Timeline {
    /// Returns the log of deletions, changes and expected churn. When filtering by name, every
    /// event is also listed as a change.
    #[must_use]
    pub fn log(&self, scope: &LogScope) -> Log {
        let assessment = self.assess();
        let incidents = self.incidents_in(&assessment, IncidentScope::Deletions, &scope.revisions);
        let mut log = Log::default();
        if self.filter.changed_by.is_none() {
            for incident in incidents {
                log.deletions.push(self.deletion_entry(incident, scope));
            }
        }
        if self.filter.name.is_some() {
            log.changes = self.named_object_changes(&assessment, scope);
        } else {
            log.changes = self.changes_with_bursts(&assessment, scope);
            self.add_expected_churn(&mut log, &assessment, scope);
        }
        log.changes.sort_by_key(|change| change.revision);
        log.changes.reverse();
        log
    }

    fn deletion_entry(&self, incident: Incident, scope: &LogScope) -> Deletion {
        let (first, last) = incident.revisions.into_inner();
        Deletion {
            time: incident.time,
            last_time: self.clock.time_at(last),
            revision: first - 1,
            last_revision: last,
            objects: incident.deleted.into_iter().map(Named::from).collect(),
            before_restore: scope.is_before_restore,
        }
    }

    fn named_object_changes(
        &self,
        assessment: &TimelineAssessment<'_>,
        scope: &LogScope,
    ) -> Vec<objects::Change> {
        let mut causes = HashMap::new();
        for assessed in &assessment.deletions {
            let deletion = assessed.deletion;
            for revision in [deletion.started, deletion.finished].into_iter().flatten() {
                causes.insert((deletion.key, revision), assessed.cause.started);
            }
        }
        let mut changes = Vec::new();
        for assessed in &assessment.changes {
            let recorded = assessed.recorded;
            let Some(mut entry) = self.change_entry(&recorded.change, scope) else {
                continue;
            };
            if matches!(
                recorded.change.kind,
                ObjectChangeKind::DeletionStarted | ObjectChangeKind::Deleted
            ) && let Some(Some(started)) = causes.get(&(recorded.key, entry.revision))
            {
                entry.revision_before = started - 1;
            }
            entry.routine = recorded.change.kind == ObjectChangeKind::Changed
                && assessed.relevance != Relevance::Notable;
            changes.push(entry);
        }
        changes
    }

    /// Returns the notable creations and changes, assigned to bursts. Creations, revertible changes
    /// and exempt changes form separate bursts.
    fn changes_with_bursts(
        &self,
        assessment: &TimelineAssessment<'_>,
        scope: &LogScope,
    ) -> Vec<objects::Change> {
        let (mut created, mut changed, mut exempt) = (Vec::new(), Vec::new(), Vec::new());
        let mut creations = HashMap::new();
        for assessed in &assessment.changes {
            let RecordedChange { change, key, .. } = assessed.recorded;
            if change.kind == ObjectChangeKind::Created {
                creations.insert(key, change.revision);
            }
            if assessed.relevance != Relevance::Notable {
                continue;
            }
            let Some(mut entry) = self.change_entry(change, scope) else {
                continue;
            };
            let burst_start = |earlier: &[objects::Change]| match earlier.last() {
                Some(last)
                    if assessment
                        .proximity
                        .are_near(last.revision, change.revision) =>
                {
                    last.burst
                }
                _ => Some(change.revision),
            };
            // The change is exempt if the burst's time range would also include the object's
            // creation.
            let is_new = creations.get(key).copied() > burst_start(&changed);
            entry.spared =
                change.kind == ObjectChangeKind::Changed && (assessed.is_exempt || is_new);
            let list = match change.kind {
                ObjectChangeKind::Created => &mut created,
                ObjectChangeKind::Changed if entry.spared => &mut exempt,
                ObjectChangeKind::Changed => &mut changed,
                _ => continue,
            };
            entry.burst = burst_start(list);
            list.push(entry);
        }
        changed.extend(created);
        changed.extend(exempt);
        changed
    }

    fn add_expected_churn(
        &self,
        log: &mut Log,
        assessment: &TimelineAssessment<'_>,
        scope: &LogScope,
    ) {
        let is_listed = scope.lists_churn || self.filter.kind.is_some();
        let mut add = |change: &ObjectChange, relevance: Relevance| {
            let Some(entry) = self.change_entry(change, scope) else {
                return;
            };
            log.add_churn(Routine {
                kind: entry.object.kind.clone(),
                what: entry.what,
                churn: relevance == Relevance::ShortLived,
                count: 1,
                example: entry.object.name.clone(),
            });
            if is_listed {
                log.changes.push(objects::Change {
                    routine: true,
                    ..entry
                });
            }
        };
        for assessed in &assessment.deletions {
            if assessed.relevance != Relevance::Notable
                && let Some(selected) = &assessed.deletion.selected
                && let Some(revision) = assessed.deletion.started
            {
                let deletion = ObjectChange {
                    object: selected.as_ref().clone(),
                    revision,
                    time: None,
                    kind: ObjectChangeKind::Deleted,
                    content_hash: None,
                    fields: Vec::new(),
                    manager: None,
                    is_expected: true,
                };
                add(&deletion, assessed.relevance);
            }
        }
        for assessed in &assessment.changes {
            if assessed.relevance != Relevance::Notable
                && assessed.recorded.change.kind == ObjectChangeKind::Changed
            {
                add(&assessed.recorded.change, assessed.relevance);
            }
        }
    }

    /// Converts a change to a log entry. Returns `None` if it is out of scope, or only marks that
    /// the object existed at the start.
    fn change_entry(&self, change: &ObjectChange, scope: &LogScope) -> Option<objects::Change> {
        let what = match change.kind {
            ObjectChangeKind::Existed => return None,
            ObjectChangeKind::Created => objects::What::Created,
            ObjectChangeKind::Changed => objects::What::Changed,
            ObjectChangeKind::DeletionStarted => objects::What::DeletionBegun,
            ObjectChangeKind::Deleted => objects::What::Deleted,
        };
        let manager = self.filter.changed_by.as_ref();
        if !scope.revisions.contains(&change.revision)
            || manager.is_some_and(|manager| !change.is_made_by(manager))
        {
            return None;
        }
        Some(objects::Change {
            time: self.clock.time_at(change.revision),
            revision: change.revision,
            revision_before: change.revision - 1,
            what,
            object: change.object.clone().into(),
            fields: change
                .fields
                .iter()
                .take(MAX_FIELDS)
                .map(|field| field.name.clone())
                .collect(),
            manager: change.manager.clone(),
            burst: None,
            routine: false,
            spared: false,
            before_restore: scope.is_before_restore,
        })
    }
}
