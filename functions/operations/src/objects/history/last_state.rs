//! Finds the last state of objects that a recovery point has, and the next one lacks.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::objects::Named;
use etcd_backup_contract::text;
use etcd_backup_core::objects::LastState;
use etcd_backup_kubernetes::timeline::{LogScope, Timeline};
use jiff::Timestamp;

use super::cursor::HistoryCursor;
use crate::objects::error::ObjectsError;

impl HistoryCursor<'_> {
    /// Skips to the period that follows the point taken at this time. Returns `false` if that point
    /// is the latest.
    pub(crate) fn skip_to_period_after(&mut self, taken: Timestamp) -> bool {
        self.skip_after_time(taken);
        self.next_point_time().is_some_and(|next| next > taken)
    }

    /// Reads the next period, and returns the last state after `revision` that has all of the
    /// objects, or else the reason why that is unknown.
    pub(crate) async fn state_before_deletion(
        mut self,
        objects: &[Named],
        revision: i64,
    ) -> Result<Result<LastState, Text>, ObjectsError> {
        let period_end = self.next_point_time();
        let period = match self.next().await {
            Ok(Some(period)) => period,
            Ok(None) => return Ok(Err("the history cannot be read".into())),
            Err(ObjectsError::Inaccessible(reason) | ObjectsError::ReadFailed(reason)) => {
                return Ok(Err(reason.into()));
            }
            Err(error) => return Err(error),
        };
        let timeline = period.add_to(Timeline::new(self.wanted())).await?;
        let log = timeline.log(&LogScope {
            revisions: revision + 1..=i64::MAX,
            lists_churn: false,
            is_before_restore: false,
        });
        let last_deletions = objects.iter().filter_map(|object| {
            let mut newest_first = log.deletions.iter();
            newest_first.find(|deletion| deletion.objects.contains(object))
        });
        let Some(deletion) = last_deletions.min_by_key(|deletion| deletion.revision) else {
            return Ok(Err(match period.gap(timeline.clock()) {
                Some(gap) => text!["{gap}"],
                None => "the history does not show the deletion".into(),
            }));
        };
        // A single object may have been recreated and deleted again within the burst.
        let (revision, time) = match deletion.objects[..] {
            [_] => (deletion.last_revision - 1, deletion.last_time),
            _ => (deletion.revision, deletion.time),
        };

        // A lookup by revision stops at a restore, so check that one would get to this period.
        self.rewind();
        self.skip_after_revision(revision, None).await?;
        if self.next_point_time() <= period_end {
            return Ok(Ok(LastState::Revision(revision)));
        }
        let time = time.map(LastState::Time);
        Ok(time.ok_or_else(|| "etcd was restored since, and the history has no timestamps".into()))
    }
}
