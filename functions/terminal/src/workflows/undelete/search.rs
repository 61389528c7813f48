//! Drives an [`IncidentSearch`]: reads the history that it requests, and plans the revert that it
//! selects.

mod other_versions;

use std::mem;

use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::objects::{Gap, Log};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_kubernetes::timeline::{IncidentScope, LogScope, RevisionBounds};
use etcd_backup_kubernetes::undelete::{
    HistoryBoundary, IncidentSearch, SearchStep, SelectedIncident, UndeleteTarget,
};
use etcd_backup_operations::objects::{
    DEFAULT_LOOKBACK, HistoryCursor, HistoryPeriod, HistorySegment, ObjectsError, PeriodStart,
    gap_warning,
};
use jiff::Timestamp;

use super::last_change;
use super::proposal::{PointInTimeReason, UndeleteProposal};
use super::runner::UndeleteRunner;

/// A contiguous part of the history, and what precedes it.
struct LoadedPart {
    part: HistorySegment,
    /// Whether the next older interval extends this part.
    is_extendable: bool,
    gap_before: Option<Gap>,
    may_follow_restore: bool,
}

/// Loads history for a search, and holds everything read so far.
struct SearchDriver<'s, 'a> {
    histories: HistoryCursor<'s>,
    runner: &'s mut UndeleteRunner<'a>,
    now: Timestamp,
    scope: IncidentScope,
    /// The loaded parts of the history, latest first.
    parts: Vec<LoadedPart>,
    /// Whether the history has been read back to the next recovery point to compare.
    has_read_up_to_point: bool,
    /// Whether the search went on after a read of the history had failed.
    has_failed_read: bool,
    /// Warnings about the loaded history, which may affect the selection.
    warnings: Vec<Warning>,
}

/// Plans the revert of the latest incident that includes a deletion. If nothing was deleted, plans
/// from the latest recovery point with a matching object, or else from the latest point.
pub(crate) async fn search(
    mut histories: HistoryCursor<'_>,
    runner: &mut UndeleteRunner<'_>,
    now: Timestamp,
) -> Result<UndeleteProposal, ObjectsError> {
    let Some(read) = histories.next_point().await? else {
        return Err(Refusal::invalid("there is no snapshot to read").into());
    };
    let mut newest = runner.plan_newest(read).await?;
    // If a CRD was deleted and reinstalled, the operator wants its custom resources back. Search
    // for that deletion instead of the CRD's last change.
    if let Some(named) = newest.plan.named_object.take()
        && !newest.plan.has_reinstalled_crd_objects()
    {
        return Box::pin(last_change::plan_revert(
            histories, runner, newest, &named, now,
        ))
        .await;
    }
    // A deleted object that is selected by name is restored as of its deletion, without reverting
    // earlier changes.
    let scope = if runner.overwrites() && histories.wanted().name.is_none() {
        IncidentScope::DeletionsAndChangesToRemaining
    } else {
        IncidentScope::Deletions
    };
    let mut driver = SearchDriver {
        histories,
        runner,
        now,
        scope,
        parts: Vec::new(),
        has_read_up_to_point: false,
        has_failed_read: false,
        warnings: Vec::new(),
    };
    let mut proposal = Box::pin(driver.propose(newest)).await?;
    proposal.add_warnings(driver.warnings);
    proposal.add_warnings(driver.histories.inaccessible_warning());
    Ok(proposal)
}

impl SearchDriver<'_, '_> {
    async fn propose(
        &mut self,
        newest: UndeleteProposal,
    ) -> Result<UndeleteProposal, ObjectsError> {
        let namespaces = self.histories.wanted().namespaces.clone();
        let comparison =
            |point: &UndeleteProposal| point.plan.comparison(&namespaces, point.as_of());
        let mut latest_point = comparison(&newest);
        latest_point.is_fresh = self.runner.has_fresh_point();
        let mut search = IncidentSearch::new(latest_point, self.scope);
        let lost_since_latest = newest.plan.written_objects();
        // Track the latest point that has a matching object, and the most recently compared point.
        let mut fallback = newest;
        let mut compared = None::<UndeleteProposal>;
        let target = loop {
            match search.next_step(self.histories.has_recent_period(self.now)) {
                SearchStep::Finish(target) => break target,
                SearchStep::ReadHistory => self.read_history(&mut search).await?,
                SearchStep::ComparePoint => {
                    drop(compared.take());
                    let Some(point) = self.compare_point().await? else {
                        search.mark_exhausted();
                        continue;
                    };
                    search.add_point(comparison(&point));
                    if point.plan.has_requested_objects() && !fallback.plan.has_requested_objects()
                    {
                        fallback = point;
                    } else {
                        compared = Some(point);
                    }
                }
            }
        };

        let mut deleted_during_run = search.deleted_after_history();
        deleted_during_run.retain(|object| lost_since_latest.contains(object));

        let mut proposal = match &target {
            UndeleteTarget::Incident(incident) => {
                drop((fallback, compared));
                let mut proposal = self.plan_incident_revert(incident).await?;
                // The WAL can have a deletion that had not reached the point's database.
                let restored = proposal.plan.written_objects();
                deleted_during_run.retain(|object| !restored.contains(object));
                proposal.deleted_during_run = deleted_during_run;
                return Ok(proposal);
            }
            UndeleteTarget::LatestPoint => fallback.with_reason(PointInTimeReason::EndOfHistory),
            UndeleteTarget::Nothing => fallback.with_reason(PointInTimeReason::NoDeletion),
            UndeleteTarget::OnlyChurn => self.plan_since_history_end().await?,
            UndeleteTarget::PointBeforeGap => compared
                .unwrap_or(fallback)
                .with_reason(PointInTimeReason::BeforeGap),
            UndeleteTarget::OldPoint => compared
                .unwrap_or(fallback)
                .with_reason(PointInTimeReason::OldPoint),
        };
        if target != UndeleteTarget::LatestPoint {
            // An object that was both created and deleted within a gap would go unnoticed.
            self.add_gap_warnings(self.parts.len());
            proposal.deleted_during_run = deleted_during_run;
        }
        self.add_timeline_warnings();
        if matches!(
            target,
            UndeleteTarget::LatestPoint | UndeleteTarget::PointBeforeGap
        ) {
            self.find_other_versions(&mut proposal, 0).await?;
        }
        proposal.log = self.log();
        Ok(proposal)
    }

    async fn read_history(&mut self, search: &mut IncidentSearch) -> Result<(), ObjectsError> {
        let read = match self.histories.next().await {
            Ok(Some(period)) => {
                self.warnings.extend(period.all_warnings());
                self.add_interval(period).await.map(Some)
            }
            Ok(None) => Ok(None),
            Err(error) => Err(error),
        };
        match (read, self.parts.last_mut()) {
            (Ok(Some(before)), Some(LoadedPart { part, .. })) => {
                search.add_history(&part.timeline, before);
                part.periods.retain(|period| {
                    let reach = period.history.coverage();
                    search.may_need_history(&(reach.first..=reach.last))
                });
            }
            (Ok(_), _) => search.mark_exhausted(),
            (Err(_), _) if search.has_deletion_after_history() => {
                let reason = text![
                    "the history cannot be read, so earlier deletions are not listed. `objects log` \
                     says why"
                ];
                self.warnings
                    .push(Warning::new(WarningType::ObjectsIncomplete, reason));
                self.has_failed_read = true;
                search.mark_exhausted();
            }
            (Err(error), _) => return Err(error),
        }
        Ok(())
    }

    /// Extends the oldest part with an interval, or starts a new part with it.
    async fn add_interval(
        &mut self,
        period: HistoryPeriod,
    ) -> Result<HistoryBoundary, ObjectsError> {
        let filter = self.histories.wanted();
        let mut part = match self.parts.pop_if(|last| last.is_extendable) {
            Some(last) => last.part,
            None => HistorySegment::new(filter),
        };
        part.add(period.clone(), filter).await?;
        let is_extendable =
            period.start == PeriodStart::Contiguous && self.histories.has_recent_period(self.now);
        let gap_before = period.gap(part.timeline.clock());
        let before = match &gap_before {
            Some(_) => HistoryBoundary::Gap,
            None if is_extendable => HistoryBoundary::MoreHistory,
            None => HistoryBoundary::End,
        };
        self.has_read_up_to_point = true;
        self.parts.push(LoadedPart {
            part,
            is_extendable,
            gap_before,
            may_follow_restore: period.may_follow_restore(),
        });
        Ok(before)
    }

    async fn compare_point(&mut self) -> Result<Option<UndeleteProposal>, ObjectsError> {
        // Unless the history was already read back to the next recovery point, skip the interval in
        // between. The point at that interval's end was already compared, and the interval's
        // history is not needed.
        if !mem::take(&mut self.has_read_up_to_point) {
            self.histories.skip();
        }
        match self.histories.next_point().await? {
            Some(read) => Ok(Some(self.runner.plan(read).await?)),
            None => Ok(None),
        }
    }

    /// Plans a revert of everything after the end of the history. Unlike a plan from the latest
    /// point, this does not restore churn.
    async fn plan_since_history_end(&mut self) -> Result<UndeleteProposal, ObjectsError> {
        let part = &self.parts[0].part;
        let revisions = RevisionBounds {
            first: part.timeline.revision_range().end() + 1,
            last: self.runner.implicit_range_end(part),
        };
        let filter = self.histories.wanted();
        let proposal = self
            .runner
            .plan_range(part, revisions, self.scope, filter)
            .await?;
        Ok(proposal.with_reason(PointInTimeReason::NoDeletion))
    }

    async fn plan_incident_revert(
        &mut self,
        incident: &SelectedIncident,
    ) -> Result<UndeleteProposal, ObjectsError> {
        let revisions = RevisionBounds {
            first: *incident.revisions.start(),
            last: Some(*incident.revisions.end()),
        };
        let filter = self.histories.wanted();
        let part = &self.parts[incident.segment_index].part;
        if self.runner.overwrites() {
            part.timeline.check_has_changes_since(revisions.first)?;
            for newer in &self.parts[..incident.segment_index] {
                newer.part.timeline.check_has_all_changes()?;
            }
        }
        let mut proposal = if incident.spans_gap {
            self.runner
                .plan(part.read_at(revisions.first - 1, filter).await?)
                .await?
        } else {
            self.runner
                .plan_range(part, revisions, self.scope, filter)
                .await?
        };
        if incident.spans_gap && proposal.plan.replacements().len() > 0 {
            let reason = text![
                "the history has a gap after that deletion, so --overwrite reverts all objects to \
                 just before the deletion. All their changes since then are lost"
            ];
            proposal.add_warnings([Warning::new(WarningType::ObjectsIncomplete, reason)]);
        }
        proposal.is_before_restore = self.is_before_restore(incident.segment_index);
        self.add_gap_warnings(incident.segment_index + usize::from(incident.is_near_start));
        self.add_timeline_warnings();

        // The plan is final, so history read from here on cannot change it.
        self.find_other_versions(&mut proposal, incident.segment_index)
            .await?;
        proposal.log = self.log();
        let is_before_restore = proposal.is_before_restore;
        proposal.log.deletions.retain(|other| {
            other.before_restore != is_before_restore
                || !incident.revisions.contains(&(other.revision + 1))
        });
        let changed_later = incident.changed_later.iter().cloned();
        Ok(proposal.with_reason(PointInTimeReason::Incident {
            changed_later: changed_later.map(Into::into).collect(),
        }))
    }

    fn is_before_restore(&self, part: usize) -> bool {
        self.parts[..part]
            .iter()
            .any(|newer| newer.may_follow_restore)
    }

    /// Warns about the gaps that precede the latest `parts` parts.
    fn add_gap_warnings(&mut self, parts: usize) {
        let gaps = self
            .parts
            .iter()
            .take(parts)
            .flat_map(|read| &read.gap_before);
        self.warnings.extend(gaps.map(gap_warning));
    }

    fn add_timeline_warnings(&mut self) {
        for warning in self
            .parts
            .iter()
            .flat_map(|read| read.part.timeline.warnings())
        {
            self.warnings.push(Warning::new(
                WarningType::ObjectsIncomplete,
                text!["{warning}"],
            ));
        }
    }

    /// Builds the log for the last 24 hours. Local files may be of any age, so their log is not
    /// limited.
    fn log(&self) -> Log {
        let day_ago = self.now.checked_sub(DEFAULT_LOOKBACK).ok();
        let since = day_ago.filter(|_| self.histories.is_from_points());
        let mut log = Log::default();
        for (number, LoadedPart { part, .. }) in self.parts.iter().enumerate() {
            let clock = part.timeline.clock();
            log.until = log.until.or(clock.end());
            let first = since.map_or(0, |since| clock.first_revision_since(since));
            log.add_earlier(part.timeline.log(&LogScope {
                revisions: first..=i64::MAX,
                lists_churn: self.runner.lists_churn,
                is_before_restore: self.is_before_restore(number),
            }));
        }
        log
    }
}
