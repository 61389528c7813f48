//! Checks whether a recovery point still had the state of the selected objects at a later time.

use etcd_backup_kubernetes::timeline::Timeline;
use jiff::Timestamp;

use super::cursor::HistoryCursor;
use super::period::PeriodStart;
use crate::objects::error::ObjectsError;

impl HistoryCursor<'_> {
    /// Returns whether the history shows that no selected object changed after `revision` and up to
    /// `time`. That takes a history without a gap in between.
    pub async fn is_unchanged_between(
        mut self,
        revision: i64,
        time: Timestamp,
    ) -> Result<bool, ObjectsError> {
        self.skip_after_time(time);
        let mut timeline = Timeline::new(self.wanted());
        while let Some(period) = self.next().await? {
            // After a restore, the same revision number may belong to other data.
            if period.may_follow_restore() {
                return Ok(false);
            }
            timeline = period.add_to(timeline).await?;
            if period.history.coverage().first <= revision
                || period.start != PeriodStart::Contiguous
            {
                break;
            }
        }
        Ok(timeline.is_unchanged_between(revision, time))
    }
}
