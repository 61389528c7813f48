//! Chooses the revision to restore for each object that was deleted or changed in a time range: the
//! revision just before that object's own deletion or change.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use etcd_backup_contract::objects::Moment;
use etcd_backup_etcd::files::DataError;
use etcd_backup_etcd::history::History;
use jiff::Timestamp;

use super::Timeline;
use super::assessment::{Relevance, TimelineAssessment};
use super::automation::Automation;
use super::changes::ObjectChangeKind;
use super::churn::ChurnDetector;
use super::incidents::IncidentScope;
use super::object_revert::ObjectRevert;
use crate::decoding::id::HashId;
use crate::index::{HistoryView, IndexError, ObjectIndex};
use crate::manifest::edit::manager_id;
use crate::selection::filter::ObjectFilter;

/// A time range, expressed as etcd revisions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RevisionBounds {
    /// The first revision in the range.
    pub first: i64,
    /// The last revision in the range, or `None` if the range extends past the history to the
    /// present.
    pub last: Option<i64>,
}

/// The deletions and changes to revert in a time range.
#[derive(Debug)]
pub struct RangeRevert {
    /// The affected objects by key. Includes deleted objects that are not selected, because
    /// selected ones may depend on them.
    pub(crate) objects: HashMap<HashId, AffectedObject>,
    /// The baseline revision of each object that was written during the range and still exists.
    baselines: HashMap<HashId, i64>,
    /// Deleted objects that need a baseline, but whose changes were not tracked because they are
    /// not selected.
    untracked: HashSet<HashId>,
    /// The last point in time before the range.
    start: Moment,
    /// The first revision of the range.
    pub(crate) first: i64,
    /// The last revision of the range that the history covers. Unaffected objects are read at this
    /// revision.
    end: i64,
    /// The time of the `end` revision.
    pub(crate) end_time: Option<Timestamp>,
    /// Whether the range includes everything after the end of the history.
    pub(crate) is_open_ended: bool,
    pub(crate) scope: IncidentScope,
    /// The changes to each selected object that was written during the range, by key.
    pub(crate) changes: HashMap<HashId, ObjectRevert>,
    /// The field manager, if only its changes are reverted.
    pub(crate) changed_by: Option<HashId>,
    pub(crate) automation: Automation,
    pub(crate) churn: ChurnDetector,
}

/// An object that was deleted or changed during the range.
#[derive(Debug)]
pub(crate) struct AffectedObject {
    /// The last point in time before the object was affected.
    pub(crate) moment: Moment,
    pub(crate) impact: ObjectImpact,
    /// The content hashes that are safe to overwrite: if the recreated object has one of these
    /// hashes, overwriting it loses no later change. Empty if the object does not appear in the
    /// history after its deletion.
    pub(crate) expected_hashes: Vec<u64>,
    /// The root cause revisions of later deletions, if the object was recreated and deleted again.
    pub(crate) later_causes: Vec<i64>,
}

/// How an object was affected during a time range.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ObjectImpact {
    Deleted {
        /// Whether the deletion is still in progress at the end of the range.
        is_in_progress: bool,
        /// Whether the object changed before its deletion. Set only if changes are also reverted.
        was_changed: bool,
        /// The start revision of the deletion that cascaded to this object or, if there was no
        /// cascade, of the object's own deletion.
        cause: i64,
        /// The start revision of the incident that contains the deletion.
        incident: i64,
    },
    Changed,
    /// The deletion started before the range and had not finished. A claim can be `Terminating` for
    /// months and still be in use.
    AlreadyTerminating,
}

impl AffectedObject {
    fn incident(&self) -> Option<i64> {
        match self.impact {
            ObjectImpact::Deleted { incident, .. } => Some(incident),
            ObjectImpact::Changed | ObjectImpact::AlreadyTerminating => None,
        }
    }

    pub(crate) fn was_changed_and_deleted(&self) -> bool {
        matches!(self.impact, ObjectImpact::Deleted { was_changed, .. } if was_changed)
    }
}

impl Timeline {
    /// Determines what to revert in a range. The timeline must include the revision before the
    /// range.
    #[must_use]
    pub fn range_revert(&self, range: RevisionBounds, scope: IncidentScope) -> RangeRevert {
        let assessment = self.assess();
        let end = range.last.map_or(self.end, |last| last.min(self.end));
        let changed_by = self.filter.changed_by.as_deref().map(manager_id);
        let mut changes = HashMap::new();
        if scope != IncidentScope::Deletions {
            changes = self.changes_to_revert(&assessment, range);
        }
        let restores_latest = |key: &HashId| {
            scope == IncidentScope::DeletionsAndChanges
                && changes.get(key).is_some_and(|changes| changes.is_new)
        };
        let mut objects = HashMap::new();
        if changed_by.is_none() {
            objects = self.deleted_objects(&assessment, range.first, end, restores_latest);
            add_expected_hashes(&mut objects, &assessment, end);
        }
        let gone = deleted_keys_at(end, &assessment);
        let cascaded: HashSet<HashId> = assessment
            .deletions
            .iter()
            .filter(|assessed| {
                assessed.cause.started != assessed.deletion.started
                    && assessed.deletion.started >= Some(range.first)
            })
            .map(|assessed| assessed.deletion.key)
            .collect();
        let incidents_with_older_objects: HashSet<i64> = objects
            .iter()
            .filter(|(key, _)| changes.get(*key).is_some_and(|changes| !changes.is_new))
            .filter_map(|(_, affected)| affected.incident())
            .collect();
        // If an object was created, deleted and recreated within the range, keep the recreated
        // object. The exception is when the original was deleted along with its namespace, its
        // owner or objects that predate the range.
        objects.retain(|key, affected| {
            gone.contains(key)
                || !restores_latest(key)
                || self.filter.name.is_some()
                || cascaded.contains(key)
                || affected
                    .incident()
                    .is_some_and(|incident| incidents_with_older_objects.contains(&incident))
        });
        let baselines = changes
            .iter()
            .filter(|(key, _)| !gone.contains(*key))
            .filter_map(|(key, changes)| Some((*key, changes.baseline?)))
            .collect();
        let mut untracked = HashSet::new();
        if scope == IncidentScope::DeletionsAndChanges {
            untracked = find_untracked(&objects, &assessment);
            untracked.retain(|key| !changes.contains_key(key));
        }
        let mut automation = assessment.automation;
        // If an object is selected by name, even the changes that a steady writer made to it are
        // reverted. That writer's later changes must then be reverted too, so stop treating it as a
        // steady writer.
        automation.steady_writers.retain(|(key, _)| {
            self.filter.name.is_none()
                || changes
                    .get(key)
                    .is_none_or(|changes| !changes.has_exempt_changes)
        });
        automation
            .steady_writers
            .retain(|(_, manager)| Some(*manager) != changed_by);
        self.add_changed(&mut objects, &changes, scope, end);
        RangeRevert {
            objects,
            baselines,
            untracked,
            start: self.clock.moment(range.first - 1),
            first: range.first,
            end,
            end_time: self.clock.time_at(end),
            is_open_ended: range.last.is_none(),
            scope,
            changes,
            changed_by,
            automation,
            churn: assessment.churn,
        }
    }

    fn affected_object(&self, revision: i64, impact: ObjectImpact) -> AffectedObject {
        AffectedObject {
            moment: self.clock.moment(revision),
            impact,
            expected_hashes: Vec::new(),
            later_causes: Vec::new(),
        }
    }

    fn deleted_objects(
        &self,
        assessment: &TimelineAssessment<'_>,
        first: i64,
        end: i64,
        restores_latest: impl Fn(&HashId) -> bool,
    ) -> HashMap<HashId, AffectedObject> {
        let incidents: BTreeSet<i64> = self
            .incidents_in(assessment, IncidentScope::Deletions, &(first..=end))
            .iter()
            .map(|incident| *incident.revisions.start())
            .collect();
        let mut objects = HashMap::<HashId, AffectedObject>::new();
        for assessed in &assessment.deletions {
            let deletion = assessed.deletion;
            let is_named = self.filter.name.is_some() && deletion.selected.is_some();
            let last_seen = deletion.finished.map_or(end, |ended| end.min(ended - 1));
            // The range may start in the middle of a namespace's deletion. The root cause then lies
            // before the range, so also consider when the object's own deletion started.
            let beginnings = [assessed.cause.started, deletion.started]
                .into_iter()
                .flatten();
            if let Some(started) = beginnings
                .filter(|started| (first..=end).contains(started))
                .min()
                && (is_named || !assessed.cause.is_expected)
            {
                // If the object was deleted several times, prefer the first deletion, because the
                // version that it deleted is closest to the state at the start of the range.
                let known = objects.get(&deletion.key);
                if known.is_none_or(|known| known.impact == ObjectImpact::AlreadyTerminating)
                    || restores_latest(&deletion.key)
                {
                    let impact = ObjectImpact::Deleted {
                        is_in_progress: last_seen == end,
                        was_changed: false,
                        cause: started,
                        incident: incidents
                            .range(..=started)
                            .next_back()
                            .copied()
                            .unwrap_or(first),
                    };
                    objects.insert(deletion.key, self.affected_object(started - 1, impact));
                } else if let Some(known) = objects.get_mut(&deletion.key) {
                    known.later_causes.push(started);
                }
            } else if deletion.started < Some(first) && last_seen >= first - 1 {
                objects.insert(
                    deletion.key,
                    self.affected_object(last_seen, ObjectImpact::AlreadyTerminating),
                );
            }
        }
        objects
    }

    fn changes_to_revert(
        &self,
        assessment: &TimelineAssessment<'_>,
        range: RevisionBounds,
    ) -> HashMap<HashId, ObjectRevert> {
        let revisions = range.first..=range.last.unwrap_or(self.end);
        let mut writes = HashMap::<HashId, Vec<_>>::new();
        for assessed in &assessment.changes {
            if revisions.contains(&assessed.recorded.change.revision) {
                writes
                    .entry(assessed.recorded.key)
                    .or_default()
                    .push(assessed);
            }
        }
        writes
            .into_iter()
            .map(|(key, writes)| {
                (
                    key,
                    ObjectRevert::from_writes(writes, &self.filter, range.last.is_some()),
                )
            })
            .collect()
    }

    fn add_changed(
        &self,
        objects: &mut HashMap<HashId, AffectedObject>,
        changes: &HashMap<HashId, ObjectRevert>,
        scope: IncidentScope,
        end: i64,
    ) {
        for (key, changes) in changes {
            let before_reverted = changes.to_revert.first().map(|first| first.revision - 1);
            let Some(before) = changes.baseline.into_iter().chain(before_reverted).min() else {
                continue;
            };
            if before_reverted.is_some() {
                // An object created within the range and deleted since is restored to its latest
                // version.
                let read_at = if changes.is_new && scope == IncidentScope::DeletionsAndChanges {
                    end
                } else {
                    before
                };
                objects
                    .entry(*key)
                    .or_insert_with(|| self.affected_object(read_at, ObjectImpact::Changed));
            }
            if let Some(affected) = objects.get_mut(key)
                && let ObjectImpact::Deleted { was_changed, .. } = &mut affected.impact
                && before < affected.moment.revision
                && !changes.is_new
            {
                *was_changed = before_reverted
                    .is_some_and(|revision| revision < affected.moment.revision)
                    || changes.has_exempt_changes;
                if scope == IncidentScope::DeletionsAndChanges {
                    affected.moment = self.clock.moment(before);
                }
            }
        }
    }
}

/// Returns the deleted objects whose changes were not tracked. See [`RangeRevert::untracked`].
fn find_untracked(
    objects: &HashMap<HashId, AffectedObject>,
    assessment: &TimelineAssessment<'_>,
) -> HashSet<HashId> {
    assessment
        .deletions
        .iter()
        .map(|assessed| assessed.deletion)
        .filter(|deletion| {
            deletion.selected.is_none()
                && !deletion.is_never_replaced
                && !deletion.is_cluster_generated()
        })
        .map(|deletion| deletion.key)
        .filter(|key| {
            objects
                .get(key)
                .is_some_and(|affected| affected.impact != ObjectImpact::AlreadyTerminating)
        })
        .collect()
}

/// Returns the keys of selected objects that were deleted and not recreated as of `revision`.
fn deleted_keys_at(revision: i64, assessment: &TimelineAssessment<'_>) -> HashSet<HashId> {
    let mut gone = HashSet::new();
    let all = assessment.changes.iter().map(|assessed| assessed.recorded);
    for recorded in all.take_while(|recorded| recorded.change.revision <= revision) {
        match recorded.change.kind {
            ObjectChangeKind::Deleted | ObjectChangeKind::DeletionStarted => {
                gone.insert(recorded.key);
            }
            ObjectChangeKind::Created => {
                gone.remove(&recorded.key);
            }
            ObjectChangeKind::Existed | ObjectChangeKind::Changed => {}
        }
    }
    gone
}

/// Records the content hashes that are safe to overwrite: each object's state at the end of the
/// range, and later states until its next notable change. The first recreation of a deleted object
/// does not count as such a change.
fn add_expected_hashes(
    objects: &mut HashMap<HashId, AffectedObject>,
    assessment: &TimelineAssessment<'_>,
    end: i64,
) {
    // A deletion that starts in the range can reach an object after its end, as with `helm
    // uninstall`. For that object, the range lasts until it is gone.
    let mut removals = HashMap::new();
    for assessed in &assessment.deletions {
        if let Some(finished) = assessed.deletion.finished
            && finished > end
            && assessed.cause.started <= Some(end)
        {
            removals.insert(assessed.deletion.key, finished);
        }
    }
    let mut changed_again = HashSet::new();
    for assessed in &assessment.changes {
        let (key, change) = (assessed.recorded.key, &assessed.recorded.change);
        let Some(affected) = objects.get_mut(&key) else {
            continue;
        };
        let is_later_change = match change.kind {
            ObjectChangeKind::Changed => assessed.relevance == Relevance::Notable,
            // A creation counts as a later change only if the new object replaces an earlier object
            // of the same name, as with `kubectl replace --force`.
            ObjectChangeKind::Created => !affected.expected_hashes.is_empty(),
            _ => false,
        };
        if change.revision <= removals.get(&key).copied().unwrap_or(end) {
            affected.expected_hashes.clear();
        } else if is_later_change {
            changed_again.insert(key);
        }
        if !changed_again.contains(&key) {
            affected.expected_hashes.extend(change.content_hash);
        }
    }
}

impl RangeRevert {
    /// Whether objects deleted after the end of the history are restored.
    pub(crate) fn includes_later_deletions(&self) -> bool {
        self.is_open_ended && self.changed_by.is_none()
    }

    /// Whether an object was changed and then deleted, and this revert restores it with the change
    /// still in place. `--since` with `--overwrite` would undo the change too.
    #[must_use]
    pub fn keeps_pre_deletion_change(&self) -> bool {
        self.scope == IncidentScope::DeletionsAndChangesToRemaining
            && self
                .objects
                .values()
                .any(AffectedObject::was_changed_and_deleted)
    }

    /// Pins each untracked object to its version from before the range, or marks it as new.
    fn resolve_untracked(&mut self, histories: &[Arc<History>]) -> Result<(), DataError> {
        if self.untracked.is_empty() {
            return Ok(());
        }
        let older = HistoryView::new(histories.to_vec(), self.start.revision, [])?
            .existing_keys(&self.untracked)?;
        for (key, affected) in &mut self.objects {
            if older.contains(key) {
                affected.moment = self.start;
            } else if self.untracked.contains(key) {
                self.changes.entry(*key).or_default().is_new = true;
            }
        }
        Ok(())
    }

    /// Indexes each selected object at its own revision. The histories must cover the whole range
    /// and the revision before it.
    pub fn build_index(
        &mut self,
        histories: Vec<Arc<History>>,
        filter: &ObjectFilter,
    ) -> Result<ObjectIndex, IndexError> {
        self.resolve_untracked(&histories)?;
        let mut overrides = self.baselines.clone();
        overrides.extend(
            self.objects
                .iter()
                .map(|(key, affected)| (*key, affected.moment.revision)),
        );
        ObjectIndex::from_view(HistoryView::new(histories, self.end, overrides)?, filter)
    }
}
