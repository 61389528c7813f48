//! Finds the last change to one existing object, and plans its revert.

use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::warning::Warning;
use etcd_backup_kubernetes::ObjectFilter;
use etcd_backup_kubernetes::timeline::{Automation, IncidentScope, RevisionBounds};
use etcd_backup_kubernetes::undelete::{
    NamedObject, ObjectVersion, RevertTarget, VersionEndReason, object_versions,
};
use etcd_backup_operations::objects::{
    DEFAULT_LOOKBACK, HistoryCursor, HistorySegment, IndexedObjects, ObjectsError, PeriodStart,
    gap_warning,
};
use jiff::Timestamp;
use tokio::time::Instant;

use super::proposal::{OLDER_HISTORY_TIMEOUT, PointInTimeReason, UndeleteProposal};
use super::runner::UndeleteRunner;

/// The history of one object, as far as it has been read.
struct ObjectHistory {
    /// Contiguous parts of the history, latest first, separated by gaps.
    parts: Vec<HistorySegment>,
    /// The object's versions, latest first.
    versions: Vec<ObjectVersion>,
    selection: RevertTarget,
    warnings: Vec<Warning>,
}

/// Plans the revert of an object's last change. `newest` is the plan for the latest recovery point,
/// and `named` compares the live object with that point.
pub(super) async fn plan_revert(
    mut histories: HistoryCursor<'_>,
    runner: &mut UndeleteRunner<'_>,
    newest: UndeleteProposal,
    named: &NamedObject,
    now: Timestamp,
) -> Result<UndeleteProposal, ObjectsError> {
    let history = read_object_history(&mut histories, named, now).await?;
    let mut proposal = Box::pin(history.plan(runner, newest, histories.wanted())).await?;
    let timelines: Vec<_> = history.parts.iter().map(|part| &part.timeline).collect();
    proposal.version_choice = proposal
        .plan
        .version_choice(&timelines, &(0..=i64::MAX), &[])?;
    proposal.add_warnings(history.warnings);
    proposal.add_warnings(histories.inaccessible_warning());
    let mut versions = history.versions;
    Ok(proposal.with_reason(match history.selection {
        RevertTarget::Latest | RevertTarget::LatestKeepingChurn => PointInTimeReason::EndOfHistory,
        RevertTarget::BeforeLastChange(selected) => {
            let next = versions
                .iter()
                .rfind(|version| version.revision > selected.revision);
            let changed = next.and_then(|next| next.written_at);
            versions.retain(|version| {
                version.revision < selected.revision
                    && version.end_reason != VersionEndReason::ExpectedChurn
            });
            PointInTimeReason::BeforeChange {
                changed,
                older: versions,
            }
        }
        RevertTarget::AlreadyRestored(_) | RevertTarget::Unchanged => {
            versions.retain(|version| {
                !named.matches_version(version)
                    && version.end_reason != VersionEndReason::ExpectedChurn
            });
            PointInTimeReason::NoChange { others: versions }
        }
    }))
}

/// Reads up to a day of history to find the object's version before its last change. Once that
/// version is found, reading continues under a time limit, because still older versions only show
/// whether the object was already reverted.
async fn read_object_history(
    histories: &mut HistoryCursor<'_>,
    named: &NamedObject,
    now: Timestamp,
) -> Result<ObjectHistory, ObjectsError> {
    let day_ago = now.checked_sub(DEFAULT_LOOKBACK).ok();
    histories
        .skip_after_revision(named.last_write_revision, day_ago)
        .await?;
    let mut history = ObjectHistory {
        parts: Vec::new(),
        versions: Vec::new(),
        selection: named.select_version(&[], &Automation::default()),
        warnings: Vec::new(),
    };
    let mut is_joined = false;
    let mut deadline = None;
    // Read the latest point's history even if it is old, because it is needed to recognize expected
    // churn.
    while (histories.has_recent_period(now) || (history.parts.is_empty() && named.has_changed()))
        && deadline.is_none_or(|deadline| Instant::now() < deadline)
        && let Some(period) = histories.next().await?
    {
        let filter = histories.wanted();
        let joined = history.parts.pop_if(|_| is_joined);
        let mut oldest = joined.unwrap_or_else(|| HistorySegment::new(filter));
        oldest.add(period.clone(), filter).await?;
        is_joined = period.start == PeriodStart::Contiguous;
        if deadline.is_none() {
            oldest.timeline.check_has_all_changes()?;
        }
        let gap = period.gap(oldest.timeline.clock());
        history.warnings.extend(period.all_warnings());
        history.push_older(oldest, named);

        if history.version_before_last_change().is_none() {
            // The last change may be hidden in the gap.
            history.warnings.extend(gap.as_ref().map(gap_warning));
        }
        if is_joined && history.may_be_churn(named) {
            continue;
        }
        if history.version_before_last_change().is_some() {
            deadline.get_or_insert(Instant::now() + OLDER_HISTORY_TIMEOUT);
        }
        history.drop_unused_intervals();
        let is_restored =
            deadline.is_some() && matches!(history.selection, RevertTarget::AlreadyRestored(_));
        // History from before an etcd restore does not belong to this object.
        if is_restored || period.may_follow_restore() {
            break;
        }
    }
    Ok(history)
}

impl ObjectHistory {
    fn push_older(&mut self, oldest: HistorySegment, named: &NamedObject) {
        self.parts.push(oldest);
        let changes: Vec<_> = self
            .parts
            .iter()
            .flat_map(|part| part.timeline.changes())
            .collect();
        self.versions = object_versions(&changes);
        self.selection = named.select_version(&changes, &self.parts[0].timeline.automation());
    }

    /// Returns the version before the last change that is not expected churn.
    fn version_before_last_change(&self) -> Option<&ObjectVersion> {
        self.versions
            .iter()
            .skip(1)
            .find(|version| version.end_reason != VersionEndReason::ExpectedChurn)
    }

    /// Whether reading older history could still show that a change is expected churn. Considers
    /// the object's last change, and any change made after the end of the history.
    fn may_be_churn(&self, named: &NamedObject) -> bool {
        let Some(HistorySegment { timeline, .. }) = self.parts.last() else {
            return false;
        };
        let end = *timeline.revision_range().end();
        let first = self
            .version_before_last_change()
            .map_or(end, |before| before.revision)
            + 1;
        let last = if named.has_changed() { i64::MAX } else { end };
        timeline.has_undecided_change(&(first..=last))
    }

    /// Drops the intervals that are no longer needed, because each keeps a database and a WAL on
    /// this machine.
    fn drop_unused_intervals(&mut self) {
        let mut needed = vec![self.last_revision()];
        let mut versions = vec![self.versions.get(1), self.version_before_last_change()];
        if let RevertTarget::AlreadyRestored(version) = &self.selection {
            versions.push(Some(version));
        }
        for version in versions.into_iter().flatten() {
            needed.extend([version.revision, version.revision + 1]);
        }
        for part in &mut self.parts {
            part.periods
                .retain(|period| needed.iter().any(|revision| period.contains(*revision)));
        }
    }

    /// Returns the latest revision that was read.
    fn last_revision(&self) -> i64 {
        self.parts
            .first()
            .map_or(0, |part| *part.timeline.revision_range().end())
    }

    async fn plan(
        &self,
        runner: &mut UndeleteRunner<'_>,
        newest: UndeleteProposal,
        filter: &ObjectFilter,
    ) -> Result<UndeleteProposal, ObjectsError> {
        let revisions = match self.selection {
            RevertTarget::Latest => return Ok(newest),
            RevertTarget::Unchanged if newest.plan.replacements().len() == 0 => return Ok(newest),
            RevertTarget::Unchanged => {
                return runner
                    .plan_without_overwrite(self.read(self.last_revision(), filter).await?)
                    .await;
            }
            RevertTarget::AlreadyRestored(version) => {
                return runner
                    .plan_without_overwrite(self.read(version.revision, filter).await?)
                    .await;
            }
            // No field-level change from this version to the next is known, so restore the whole
            // version.
            RevertTarget::BeforeLastChange(version)
                if version.end_reason == VersionEndReason::Other =>
            {
                return runner
                    .plan(self.read(version.revision, filter).await?)
                    .await;
            }
            RevertTarget::BeforeLastChange(version) => RevisionBounds {
                first: version.revision + 1,
                last: Some(version.revision + 1),
            },
            RevertTarget::LatestKeepingChurn => RevisionBounds {
                first: self.last_revision() + 1,
                last: None,
            },
        };
        let part = self.part_containing(revisions.first - 1)?;
        runner
            .plan_range(part, revisions, IncidentScope::DeletionsAndChanges, filter)
            .await
    }

    async fn read(
        &self,
        revision: i64,
        filter: &ObjectFilter,
    ) -> Result<IndexedObjects, ObjectsError> {
        self.part_containing(revision)?
            .read_at(revision, filter)
            .await
    }

    fn part_containing(&self, revision: i64) -> Result<&HistorySegment, Refusal> {
        let mut parts = self.parts.iter();
        parts
            .find(|part| part.timeline.revision_range().contains(&revision))
            .ok_or(Refusal::invalid(
                "the history does not cover that point in time",
            ))
    }
}
