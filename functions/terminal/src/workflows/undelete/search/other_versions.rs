//! Looks for other versions of the objects that a search has planned to restore.
//!
//! A recent Secret or claim may have replaced the one that the user wants. So the hour before its
//! creation is always read, and all other history only within a time limit.

use std::collections::BTreeSet;
use std::time::Duration;

use etcd_backup_kubernetes::undelete::{Namesake, UndeletePlan};
use etcd_backup_operations::objects::{DEFAULT_LOOKBACK, ObjectsError};
use jiff::{SignedDuration, Timestamp};
use tokio::time::{Instant, timeout};

use super::{LoadedPart, SearchDriver};
use crate::workflows::undelete::proposal::{OLDER_HISTORY_TIMEOUT, UndeleteProposal};

/// Controllers and deployment tools recreate an object well within this time.
const RECREATION_WINDOW: SignedDuration = SignedDuration::from_hours(1);

/// A creation time has whole seconds and the API server's clock, so it may seem to precede an earlier point.
const CLOCK_ERROR: SignedDuration = SignedDuration::from_mins(1);

/// The result of reading the next older period.
#[derive(PartialEq, Eq)]
enum PeriodRead {
    Added,
    NoneLeft,
    Failed,
}

impl SearchDriver<'_, '_> {
    /// Adds the question about other versions, if any, to a proposal that restores objects from the
    /// part with this index.
    pub(super) async fn find_other_versions(
        &mut self,
        proposal: &mut UndeleteProposal,
        index: usize,
    ) -> Result<(), ObjectsError> {
        let creations = proposal.plan.creations_since(self.now - DEFAULT_LOOKBACK)?;
        if self.has_failed_read {
            proposal.lacks_older_history = !creations.is_empty();
        } else {
            self.read_rest_of_day(proposal, &creations).await;
        }
        let mut namesakes = Vec::new();
        for point in self.points_before_gaps(&creations) {
            match self.namesakes_in(point, &proposal.plan).await? {
                Some(found) => namesakes.extend(found),
                None => proposal.lacks_older_history = true,
            }
        }

        let restores_after = |number: usize| {
            let newer = self.parts.iter().take(number);
            newer.filter(|part| part.may_follow_restore).count()
        };
        let mut timelines = Vec::new();
        for (number, LoadedPart { part, .. }) in self.parts.iter().enumerate() {
            if restores_after(number) == restores_after(index) {
                timelines.push(&part.timeline);
            }
        }
        proposal.version_choice =
            proposal
                .plan
                .version_choice(&timelines, &(0..=i64::MAX), &namesakes)?;
        Ok(())
    }

    /// Reads the rest of the last 24 hours, and records in the proposal what it could not read.
    async fn read_rest_of_day(
        &mut self,
        proposal: &mut UndeleteProposal,
        creations: &BTreeSet<Timestamp>,
    ) {
        let mut time_left = OLDER_HISTORY_TIMEOUT;
        while let Some(last) = self.parts.last_mut() {
            last.part.periods.clear();
            // Deletions from before an etcd restore are not part of this cluster's history.
            if last.may_follow_restore {
                return;
            }
            let unread_until = self.histories.next_point_time();
            let creation =
                unread_until.and_then(|end| creations.range(..end + RECREATION_WINDOW).next_back());
            let is_needed = creation.is_some_and(|it| self.histories.next_period_begins_by(*it));
            if !is_needed && proposal.covers_last_day && self.histories.has_recent_period(self.now)
            {
                let started = Instant::now();
                let read = self.read_period(time_left).await;
                time_left = time_left.saturating_sub(started.elapsed());
                match read {
                    PeriodRead::Added => continue,
                    PeriodRead::NoneLeft => return,
                    PeriodRead::Failed => proposal.covers_last_day = false,
                }
            }

            let Some(&creation) = creation else { return };
            let read = if is_needed {
                self.read_period(Duration::MAX).await
            } else {
                self.read_period_at(creation).await
            };
            if read == PeriodRead::Failed {
                proposal.covers_last_day = false;
                proposal.lacks_older_history = true;
            }
            if read != PeriodRead::Added {
                return;
            }
        }
    }

    /// Skips to the period that contains this time, and reads it.
    async fn read_period_at(&mut self, time: Timestamp) -> PeriodRead {
        if let Some(last) = self.parts.last_mut() {
            last.is_extendable = false;
        }
        match self.histories.skip_to_time_or_restore(time).await {
            Ok(()) => self.read_period(Duration::MAX).await,
            Err(_) => PeriodRead::Failed,
        }
    }

    async fn read_period(&mut self, limit: Duration) -> PeriodRead {
        // The limit applies only to the download, because canceling `add_interval` would lose the
        // timeline that it is extending.
        let period = match timeout(limit, Box::pin(self.histories.next())).await {
            Ok(Ok(Some(period))) => period,
            Ok(Ok(None)) => return PeriodRead::NoneLeft,
            Ok(Err(_)) | Err(_) => return PeriodRead::Failed,
        };
        match self.add_interval(period).await {
            Ok(_) => PeriodRead::Added,
            Err(_) => PeriodRead::Failed,
        }
    }

    /// Returns the points, newest first, that may have a version whose deletion the history has lost.
    /// They precede a creation, back to the last point before the hour that leads up to it.
    fn points_before_gaps(&self, creations: &BTreeSet<Timestamp>) -> Vec<Timestamp> {
        let is_near_creation = |point: &Timestamp| {
            creations
                .range(*point - CLOCK_ERROR..)
                .next()
                .is_some_and(|creation| {
                    self.histories.point_before(*creation - RECREATION_WINDOW) <= Some(*point)
                })
        };
        let parts = self.parts.iter().filter(|part| !part.may_follow_restore);
        let points = parts.filter_map(|part| part.gap_before.as_ref()?.from);
        points.filter(is_near_creation).collect()
    }

    /// Returns `None` if the point that started at this time cannot be read.
    async fn namesakes_in(
        &mut self,
        started: Timestamp,
        plan: &UndeletePlan,
    ) -> Result<Option<Vec<Namesake>>, ObjectsError> {
        let Some(read) = self.histories.read_point(started).await else {
            return Ok(None);
        };
        let earlier = self.runner.plan(read).await?;
        let point = earlier
            .source
            .as_ref()
            .map_or(started, |it| it.recovery_point);
        Ok(Some(plan.namesakes_in(
            &earlier.plan,
            point,
            self.now - DEFAULT_LOOKBACK,
        )?))
    }
}
