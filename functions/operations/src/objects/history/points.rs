//! Iterates backward through recovery points, reading the history period that ends at each.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::Warning;
use etcd_backup_core::model::ec2::slot::Slot;
use etcd_backup_core::model::snapshot_selection::{
    self, PointDate, ReadCache, ReadSelection, skipped_point_message,
};
use etcd_backup_etcd::files::DataError;
use jiff::Timestamp;

use super::estimate::DownloadEstimate;
use super::period::{HistoryPeriod, PeriodStart};
use super::snapshots::{InaccessiblePolicy, PeriodReader, PeriodReplayError};
use crate::objects::error::ObjectsError;
use crate::objects::reader::{IndexedObjects, ObjectReader, SnapshotAccess, incomplete_warning};
use crate::selection::SelectionDriver;

/// A cursor over an etcd cluster's recovery points.
pub(super) struct PointCursor<'a> {
    snapshots: PeriodReader<'a>,
    selector: SelectionDriver<'a>,
    listed: snapshot_selection::ReadablePoints,
    /// The recovery points, newest first. Points that turn out to be unusable are removed.
    usable: Vec<PointDate>,
    /// The index of the recovery point at which the next period ends.
    next: usize,
    /// The last period returned, if the next one must be contiguous with it.
    previous: Option<HistoryPeriod>,
    /// The reasons why newer recovery points were skipped.
    skipped: Vec<Refusal>,
    /// The warning about the first earlier recovery point that was inaccessible.
    pub(super) inaccessible: Option<Warning>,
    /// Whether anything was read.
    has_read: bool,
    /// The point that the history must reach, until a period has been read.
    fresh: Option<Slot>,
}

impl<'a> PointCursor<'a> {
    /// Creates a cursor. If no recovery point is readable, returns the refusal for each. With a
    /// `fresh` point, it fails where it would otherwise go on with older data.
    pub(super) fn new(
        listed: snapshot_selection::ReadablePoints,
        fresh: Option<Slot>,
        aws: SnapshotAccess<'a>,
    ) -> Result<Self, Vec<Refusal>> {
        let mut usable = Vec::new();
        let mut skipped = Vec::new();
        for date in listed.dates() {
            match listed.listed_candidates(date.slot) {
                Ok(_) => usable.push(date),
                Err(refusal) if usable.is_empty() => skipped.push(refusal),
                Err(_) => {}
            }
        }
        if usable.is_empty() {
            return Err(skipped);
        }
        let policy = match fresh {
            Some(_) => InaccessiblePolicy::Fail,
            None => InaccessiblePolicy::Skip,
        };
        Ok(Self {
            snapshots: PeriodReader::new(aws, policy),
            selector: aws.selector(),
            listed,
            usable,
            next: 0,
            previous: None,
            skipped,
            inaccessible: None,
            has_read: false,
            fresh,
        })
    }

    /// Returns the time of the recovery point at which the next period ends.
    pub(super) fn next_point_time(&self) -> Option<Timestamp> {
        Some(self.usable.get(self.next)?.started)
    }

    /// Returns the time of the last recovery point that started by this time.
    pub(super) fn point_before(&self, time: Timestamp) -> Option<Timestamp> {
        let mut times = self.usable.iter().map(|date| date.started);
        times.find(|started| *started <= time)
    }

    /// Returns whether the next period begins at or before this time.
    pub(super) fn next_period_begins_by(&self, time: Timestamp) -> bool {
        let earlier = self.usable.get(self.next + 1);
        earlier.is_none_or(|date| date.started <= time)
    }

    /// Reads the recovery point that started at this time. Returns `None` if it cannot be read.
    pub(super) async fn read_point(
        &mut self,
        started: Timestamp,
        reader: &ObjectReader<'_>,
    ) -> Option<IndexedObjects> {
        self.seek(
            self.usable
                .iter()
                .position(|date| date.started == started)?,
        );
        let read = self.next_point(reader).await.ok()?;
        read.filter(|_| self.next_point_time() == Some(started))
    }

    /// Whether the volumes show a restore between any two points.
    pub(super) fn has_restore(&self) -> bool {
        let restores = |date: &PointDate| date.restore_count;
        self.usable.first().map(restores) != self.usable.last().map(restores)
    }

    /// Updates the progress estimate for the periods that end after this time.
    pub(super) fn update_estimate(&mut self, since: Timestamp, downloads: &[u64]) {
        // A period lies between two points.
        let periods = self.usable.windows(2).skip(self.next);
        let left = periods
            .take_while(|points| points[0].started > since)
            .count();
        self.snapshots.estimate = Some(DownloadEstimate::new(left, downloads));
    }

    pub(super) fn skip(&mut self) {
        self.seek(self.next + 1);
    }

    /// Skips the periods that start after this time. Returns whether any were skipped.
    pub(super) fn skip_after_time(&mut self, time: Timestamp) -> bool {
        let taken_after = self.usable.iter().take_while(|date| date.started > time);
        self.seek(taken_after.count().saturating_sub(1));
        self.next > 0
    }

    /// Skips the periods that start after this revision. Stops at a restore, or at a recovery point
    /// older than `oldest`.
    pub(super) async fn skip_after_revision(
        &mut self,
        revision: i64,
        oldest: Option<Timestamp>,
    ) -> Result<(), ObjectsError> {
        let mut last = self.next;
        let mut newer = None;
        for index in self.next.. {
            let Some((date, selection)) = self.select_point(index).await? else {
                break;
            };
            let is_before_restore = date.restore_count != self.usable[self.next].restore_count;
            if is_before_restore || oldest.is_some_and(|oldest| date.started < oldest) {
                break;
            }
            let position = match selection.best().position {
                Some(position) => position,
                None => match self
                    .selector
                    .read_position(&selection.best().snapshot)
                    .await
                {
                    Ok(position) => position,
                    Err(DataError::Unreadable(unreadable)) if !unreadable.is_inaccessible => {
                        return Err(unreadable.into());
                    }
                    Err(_) => break,
                },
            };
            // etcd-manager restores a backup onto the same volumes, so only the databases reveal
            // that kind of restore.
            let was_abandoned = newer.is_some_and(|newer| position.cannot_precede(newer));
            if position.revision < revision || was_abandoned {
                break;
            }
            last = index;
            newer = Some(position);
        }
        self.seek(last);
        Ok(())
    }

    pub(super) fn seek(&mut self, index: usize) {
        self.next = index;
        self.previous = None;
    }

    pub(super) async fn next_period(&mut self) -> Result<Option<HistoryPeriod>, ObjectsError> {
        let previous = self.previous.take();
        while let Some((date, selection)) = self.select_point(self.next).await? {
            self.next += 1;
            let mut period = match Box::pin(self.read_period_ending_at(date, &selection)).await {
                Ok(period) => period,
                Err(error) => {
                    self.skip_on_error(date, error)?;
                    continue;
                }
            };
            // This period may end before the newer period begins, leaving a gap. That can happen if
            // this period ends in one member's snapshot, but the newer period was replayed from
            // another member's snapshot.
            if let Some(newer) = &previous
                && period.history.coverage().last < newer.history.coverage().first
            {
                self.next -= 1;
                break;
            }
            // If this period was replayed from the oldest recovery point, it already includes all
            // of that point's history, so that point does not need a period of its own.
            if period.start == PeriodStart::Contiguous && self.next + 1 == self.usable.len() {
                period.start = PeriodStart::Oldest;
                self.next += 1;
            }
            period.warnings.extend(selection.warnings.iter().cloned());
            // Warn about possibly stale data only if no newer period continues this period.
            // Otherwise this period reaches the start of the newer period, whichever member it was
            // read from, so nothing is missing.
            if previous.is_none() {
                let caveats = selection.caveats();
                period
                    .warnings
                    .extend(caveats.into_iter().map(incomplete_warning));
            }
            period.warnings.extend(self.record_read(date));
            self.fresh = None;
            if period.start == PeriodStart::Contiguous {
                self.previous = Some(period.clone());
            }
            return Ok(Some(period));
        }
        // If the previously returned period was marked as contiguous, no older period has turned
        // out to connect to it. Return that period again, this time with a gap at its start.
        let Some(newer) = previous else {
            return self.finish();
        };
        let start = PeriodStart::Gap {
            from: self.next_point_time(),
            reason: "no readable snapshot covers that time".to_owned(),
            may_be_restore: false,
        };
        Ok(Some(HistoryPeriod { start, ..newer }))
    }

    /// Reads the objects in the recovery point at which the next period ends.
    pub(super) async fn next_point(
        &mut self,
        reader: &ObjectReader<'_>,
    ) -> Result<Option<IndexedObjects>, ObjectsError> {
        self.previous = None;
        while let Some((date, _)) = self.select_point(self.next).await? {
            let listed = &self.listed;
            let select =
                |cache: &ReadCache| listed.select_latest(|slot| slot == date.slot, None, cache);
            let aws = self.snapshots.aws;
            match reader.read_best(aws, &mut self.selector, select).await {
                Ok(Ok((mut read, downloaded))) => {
                    self.snapshots.downloaded = Some(downloaded);
                    read.warnings.extend(self.record_read(date));
                    return Ok(Some(read));
                }
                // No member of this point is readable. The selector has recorded that, so the next
                // iteration skips the point.
                Ok(Err(_)) => {}
                Err(error) => {
                    self.skip_on_error(date, error)?;
                    self.next += 1;
                }
            }
        }
        self.finish()
    }

    /// Selects the first recovery point at or after this index that has a readable member, removing
    /// those that have none.
    async fn select_point(
        &mut self,
        index: usize,
    ) -> Result<Option<(PointDate, ReadSelection)>, ObjectsError> {
        while let Some(&date) = self.usable.get(index) {
            let listed = &self.listed;
            let select =
                |cache: &ReadCache| listed.select_latest(|slot| slot == date.slot, None, cache);
            let selected = Box::pin(self.selector.select(select)).await;
            if let Some(failure) = self.selector.failed_read()
                && !self.may_skip_failures()
            {
                return Err(failure.clone().into());
            }
            let doubt = match &selected {
                Ok(selection) => selection.caveat.as_ref(),
                Err(refusals) => refusals.first().map(|refusal| &refusal.message),
            };
            if let Some(doubt) = doubt.filter(|_| self.fresh == Some(date.slot)) {
                return Err(unusable_fresh_point(doubt));
            }
            match selected {
                Ok(selection) => return Ok(Some((date, selection))),
                Err(refusals) if index == 0 => self.skipped.extend(refusals),
                Err(_) => {}
            }
            self.usable.remove(index);
        }
        Ok(None)
    }

    /// Reads the period that ends at this recovery point. The cursor must already be at the next
    /// older point.
    async fn read_period_ending_at(
        &mut self,
        date: PointDate,
        later: &ReadSelection,
    ) -> Result<HistoryPeriod, ObjectsError> {
        let mut start = PeriodStart::Oldest;
        while let Some((earlier_date, earlier)) = self.select_point(self.next).await? {
            let gap = |reason: String, may_be_restore| PeriodStart::Gap {
                from: Some(earlier_date.started),
                reason,
                may_be_restore,
            };
            if earlier_date.restore_count != date.restore_count {
                start = gap("etcd was restored in between".to_owned(), true);
                break;
            }
            match self.snapshots.replay_between(later, &earlier).await? {
                Ok(period) => return self.with_newest_data(period, later).await,
                // The earlier point cannot be read. Try the point before it, because the WAL may
                // reach back that far.
                Err(PeriodReplayError::BaseInaccessible(reason)) => {
                    self.record_inaccessible(earlier_date, &reason);
                    self.usable.remove(self.next);
                    let slot = earlier_date.slot;
                    let reason = format!("recovery point {slot} cannot be read: {reason}");
                    start = gap(reason, false);
                }
                Err(PeriodReplayError::Failed {
                    reason,
                    is_inconsistent,
                }) => {
                    start = gap(reason, is_inconsistent);
                    break;
                }
            }
        }
        self.snapshots
            .read_standalone(&later.candidates, start)
            .await
    }

    /// Ensures that the returned period has the recovery point's latest data.
    ///
    /// If the best member's WAL is damaged, `period` was replayed from another member, which may be
    /// far behind. In that case, the best member's database is returned as a separate period, and
    /// the next period is read from the other members of the same point.
    async fn with_newest_data(
        &mut self,
        period: HistoryPeriod,
        later: &ReadSelection,
    ) -> Result<HistoryPeriod, ObjectsError> {
        let best = later.best();
        let replayed_to = period.history.coverage().last;
        if best
            .position
            .is_none_or(|position| position.revision <= replayed_to)
        {
            return Ok(period);
        }
        let only_best = std::slice::from_ref(best);
        let mut newest = match self
            .snapshots
            .read_standalone(only_best, PeriodStart::Contiguous)
            .await
        {
            Ok(newest) => newest,
            Err(ObjectsError::Refused(refusal)) => {
                let mut period = period;
                period.warn(text!["skipped: ", refusal.message]);
                return Ok(period);
            }
            Err(error) => return Err(error),
        };
        let reason = format!(
            "the log of member {} cannot be used",
            best.member_ref.member
        );
        if newest.history.coverage().first > replayed_to {
            newest.start = PeriodStart::Gap {
                from: None,
                reason: format!("{reason}, and the other members' logs end earlier"),
                may_be_restore: false,
            };
        }
        self.selector
            .reject(best, Refusal::new(RefusalKind::CorruptSnapshot, reason));
        self.next -= 1;
        Ok(newest)
    }

    /// Skips a damaged recovery point, or an earlier one that has since been pruned or whose KMS
    /// key is denied. Any other error is fatal.
    fn skip_on_error(&mut self, date: PointDate, error: ObjectsError) -> Result<(), ObjectsError> {
        match error {
            ObjectsError::Refused(refusal) if self.fresh == Some(date.slot) => {
                return Err(unusable_fresh_point(&refusal.message));
            }
            ObjectsError::Refused(refusal) => self.skipped.push(refusal),
            ObjectsError::Inaccessible(reason) if self.has_read && self.may_skip_failures() => {
                self.record_inaccessible(date, &reason);
            }
            error => return Err(error),
        }
        Ok(())
    }

    fn may_skip_failures(&self) -> bool {
        self.snapshots.policy == InaccessiblePolicy::Skip
    }

    fn record_inaccessible(&mut self, date: PointDate, reason: &str) {
        let slot = date.slot;
        let warning = incomplete_warning(text![
            "the earlier recovery point {slot} cannot be read: {reason}"
        ]);
        self.inaccessible.get_or_insert(warning);
    }

    /// Records a successful read, and returns the warnings about replaced data and skipped newer
    /// points.
    fn record_read(&mut self, date: PointDate) -> Vec<Warning> {
        self.has_read = true;
        let skipped = self.skipped.iter().map(skipped_point_message);
        let replaced = self.listed.replaced_data(date.slot);
        let mut warnings = Vec::from_iter(replaced.map(|replaced| replaced.warning()));
        warnings.extend(skipped.map(incomplete_warning));
        warnings
    }

    /// Ends the iteration. If no recovery point could be read, returns the last one's error.
    fn finish<T>(&mut self) -> Result<Option<T>, ObjectsError> {
        match self.skipped.last() {
            Some(refusal) if !self.has_read => Err(refusal.clone().into()),
            _ => Ok(None),
        }
    }
}

/// The error for a point that was just taken, but may not have etcd's last state.
pub(super) fn unusable_fresh_point(reason: &Text) -> ObjectsError {
    let reason = reason.as_str();
    ObjectsError::ReadFailed(format!("the new recovery point cannot be used: {reason}"))
}
