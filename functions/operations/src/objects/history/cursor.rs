//! Iterates backward through etcd's history, one period at a time. Each period requires a download,
//! so callers stop as early as they can.

use etcd_backup_contract::advice::{Remedy, Text, enabled_flag};
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::objects::Moment;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::Warning;
use etcd_backup_core::model::ec2::slot::Slot;
use etcd_backup_core::model::snapshot_selection::{self, RequestedSnapshot};
use etcd_backup_core::objects::not_found;
use etcd_backup_kubernetes::ObjectFilter;
use jiff::{SignedDuration, Timestamp};

use super::files;
use super::period::HistoryPeriod;
use super::points::{PointCursor, unusable_fresh_point};
use crate::blocks::run_blocking;
use crate::objects::error::ObjectsError;
use crate::objects::input::OpenedDatabase;
use crate::objects::reader::{IndexedObjects, ObjectReader, no_database_refusal, observe};

/// How far back history is read unless the user specifies a time. Objects that have been gone for
/// longer may have been deleted on purpose.
pub const DEFAULT_LOOKBACK: SignedDuration = SignedDuration::from_hours(24);

/// A cursor over the history periods that remain to be read, newest first.
pub struct HistoryCursor<'a> {
    reader: &'a ObjectReader<'a>,
    origin: HistoryOrigin<'a>,
}

enum HistoryOrigin<'a> {
    Files {
        /// The files' only period, until it is consumed.
        period: Option<Box<HistoryPeriod>>,
        /// The earlier point's database, kept if replaying the WAL on top of it failed.
        unreplayed: Option<OpenedDatabase>,
    },
    Points(Box<PointCursor<'a>>),
}

impl<'a> ObjectReader<'a> {
    /// Opens the history in these files, or else in the recovery points of the selected etcd
    /// cluster.
    pub async fn open_history(
        &'a self,
        later: Option<OpenedDatabase>,
        earlier: Option<OpenedDatabase>,
        which: Option<RequestedSnapshot>,
    ) -> Result<HistoryCursor<'a>, ObjectsError> {
        let origin = if let Some(later) = later {
            let given = earlier.clone();
            let period = run_blocking(move || files::read_period(&later, given.as_ref())).await??;
            let unreplayed = earlier.filter(|_| period.may_follow_restore());
            HistoryOrigin::Files {
                unreplayed,
                period: Some(Box::new(period)),
            }
        } else {
            let points = Box::pin(self.open_points(which.ok_or_else(no_database_refusal)?)).await?;
            HistoryOrigin::Points(Box::new(points))
        };
        Ok(HistoryCursor {
            reader: self,
            origin,
        })
    }

    /// Opens a cursor over an etcd cluster's recovery points. Fails if none is readable.
    async fn open_points(&self, which: RequestedSnapshot) -> Result<PointCursor<'a>, ObjectsError> {
        let aws = self.aws.ok_or_else(no_database_refusal)?;
        let RequestedSnapshot::Point { etcd_cluster, .. } = &which else {
            return Err(no_database_refusal().into());
        };
        let ec2 = &aws.objects.ec2;
        let observed = observe(ec2, &which).await?;
        let listed = snapshot_selection::ReadablePoints::from_listing(&observed, etcd_cluster);
        let fresh = self.fresh_point.map(Slot::at);
        if let Some(Err(refusal)) = fresh.map(|slot| listed.listed_candidates(slot)) {
            return Err(unusable_fresh_point(&refusal.message));
        }
        match PointCursor::new(listed, fresh, aws) {
            Ok(points) => Ok(points),
            Err(skipped) => {
                let refusal = not_found(etcd_cluster, None, 0, &skipped);
                let deadline = aws.run.deadline.stop_waiting;
                Err(ec2
                    .suggest_alternatives(refusal, etcd_cluster, None, deadline)
                    .await
                    .into())
            }
        }
    }
}

impl HistoryCursor<'_> {
    /// Returns the filter that selects the objects whose history is read.
    #[must_use]
    pub fn wanted(&self) -> &ObjectFilter {
        self.reader.wanted
    }

    /// Returns whether the history comes from recovery points rather than files.
    #[must_use]
    pub fn is_from_points(&self) -> bool {
        matches!(self.origin, HistoryOrigin::Points(_))
    }

    /// Suggests creating a new recovery point, for a refusal of a request that goes past the latest
    /// one.
    pub(super) fn suggest_fresh_point(&self) -> Option<Text> {
        let again = Remedy::Again(enabled_flag(flag::FRESH));
        (self.reader.can_suggest_fresh && self.is_from_points())
            .then(|| text!["To create a recovery point first, ", again])
    }

    /// Reads the next older period.
    pub async fn next(&mut self) -> Result<Option<HistoryPeriod>, ObjectsError> {
        match &mut self.origin {
            HistoryOrigin::Files { period, .. } => Ok(period.take().map(|period| *period)),
            HistoryOrigin::Points(points) => Box::pin(points.next_period()).await,
        }
    }

    /// Reads the objects in the recovery point at the end of the next period, without consuming
    /// that period.
    pub async fn next_point(&mut self) -> Result<Option<IndexedObjects>, ObjectsError> {
        match &mut self.origin {
            HistoryOrigin::Files {
                period: Some(period),
                ..
            } => {
                let wanted = self.reader.wanted;
                let revision = period.history.coverage().last;
                let as_of = period.clock(wanted).await?.time_at(revision);
                Ok(Some(period.read(Moment { revision, as_of }, wanted).await?))
            }
            HistoryOrigin::Files { unreplayed, .. } => match unreplayed.take() {
                Some(earlier) => Ok(Some(self.reader.read_file(earlier).await?)),
                None => Ok(None),
            },
            HistoryOrigin::Points(points) => Box::pin(points.next_point(self.reader)).await,
        }
    }

    /// Returns the time of the recovery point at the end of the next period, or `None` for files or
    /// if no periods remain.
    #[must_use]
    pub fn next_point_time(&self) -> Option<Timestamp> {
        self.points()?.next_point_time()
    }

    /// Returns the time of the last recovery point that started by this time.
    #[must_use]
    pub fn point_before(&self, time: Timestamp) -> Option<Timestamp> {
        self.points()?.point_before(time)
    }

    /// Returns whether the next period begins at or before this time.
    #[must_use]
    pub fn next_period_begins_by(&self, time: Timestamp) -> bool {
        self.points()
            .is_none_or(|it| it.next_period_begins_by(time))
    }

    /// Moves to the recovery point that started at this time, and reads its objects. Returns `None` if
    /// it cannot be read.
    pub async fn read_point(&mut self, started: Timestamp) -> Option<IndexedObjects> {
        let HistoryOrigin::Points(points) = &mut self.origin else {
            return None;
        };
        Box::pin(points.read_point(started, self.reader)).await
    }

    fn points(&self) -> Option<&PointCursor<'_>> {
        match &self.origin {
            HistoryOrigin::Points(points) => Some(points),
            HistoryOrigin::Files { .. } => None,
        }
    }

    /// Returns `false` if the next period ended more than a day ago. User-supplied files always
    /// count as recent.
    #[must_use]
    pub fn has_recent_period(&self, now: Timestamp) -> bool {
        let taken = self.next_point_time();
        taken.is_none_or(|taken| now.duration_since(taken) <= DEFAULT_LOOKBACK)
    }

    /// Skips the next period without reading it.
    pub fn skip(&mut self) {
        match &mut self.origin {
            HistoryOrigin::Files { period, .. } => *period = None,
            HistoryOrigin::Points(points) => points.skip(),
        }
    }

    /// Skips the periods that start after this time. Returns whether any were skipped.
    pub(super) fn skip_after_time(&mut self, time: Timestamp) -> bool {
        let HistoryOrigin::Points(points) = &mut self.origin else {
            return false;
        };
        points.skip_after_time(time)
    }

    /// Updates the progress estimate for reading back to `since`. `downloads` has the bytes
    /// downloaded for each period so far.
    pub(super) fn update_estimate(&mut self, since: Timestamp, downloads: &[u64]) {
        if let HistoryOrigin::Points(points) = &mut self.origin {
            points.update_estimate(since, downloads);
        }
    }

    /// Resets the cursor to the newest period.
    pub(super) fn rewind(&mut self) {
        if let HistoryOrigin::Points(points) = &mut self.origin {
            points.seek(0);
        }
    }

    /// Skips the periods that start after this revision. Stops at a restore, or at a recovery point
    /// older than `oldest`.
    pub async fn skip_after_revision(
        &mut self,
        revision: i64,
        oldest: Option<Timestamp>,
    ) -> Result<(), ObjectsError> {
        let HistoryOrigin::Points(points) = &mut self.origin else {
            return Ok(());
        };
        Box::pin(points.skip_after_revision(revision, oldest)).await
    }

    /// Skips the periods that start after this time. Stops at a restore, so that the caller can
    /// detect that earlier revision numbers were reused.
    pub async fn skip_to_time_or_restore(&mut self, time: Timestamp) -> Result<(), ObjectsError> {
        self.skip_after_revision(0, Some(time)).await
    }

    /// Whether the volumes show a restore between any two points.
    pub(super) fn has_restore(&self) -> bool {
        self.points().is_some_and(PointCursor::has_restore)
    }

    /// Returns the warning about an earlier recovery point that was skipped because it has since
    /// been pruned or its KMS key is denied.
    #[must_use]
    pub fn inaccessible_warning(&self) -> Option<Warning> {
        self.points()?.inaccessible.clone()
    }
}
