//! Answers `log`: the deletions or the changes since some time, and the gaps between them.

use etcd_backup_core::contract::advice::Text;
use etcd_backup_core::contract::objects::{Change, Deletion, Gap, Log, Named, What};
use etcd_backup_core::contract::warning::{Warning, WarningType};
use etcd_backup_kubernetes::timeline::{self, Timeline};
use jiff::Timestamp;

use super::histories::{Histories, RECENT};
use super::period::{Period, Start};
use crate::operations::objects::failed::Failed;

/// A log in the making.
struct Collector {
    log: Log,
    /// `None` if the history has no clock, and nobody has named a time.
    since: Option<Timestamp>,
    /// Whether a restore lies between what is read now and the newest period.
    is_before_restore: bool,
}

impl Histories<'_> {
    /// Without `since`, it has the day before `now`, or the last day of the caller's files.
    pub(crate) async fn log(
        mut self,
        since: Option<Timestamp>,
        now: Timestamp,
    ) -> Result<Log, Failed> {
        let is_of_points = self.next_taken().is_some();
        let mut collector = Collector {
            log: Log::default(),
            since,
            is_before_restore: false,
        };
        let mut timeline = Timeline::new(self.wanted());
        let mut is_first = true;
        while let Some(period) = self.next().await? {
            timeline = period.add_to(timeline).await?;
            if is_first {
                is_first = false;
                collector.log.until = timeline.clock().span().map(|span| *span.end());
                let end = if is_of_points {
                    Some(now)
                } else {
                    collector.log.until
                };
                collector.since = since.or(end.and_then(|end| end.checked_sub(RECENT).ok()));
            }
            collector.warn(period.doubts().into_iter());
            let is_enough = match (self.next_taken(), collector.since) {
                (Some(taken), Some(since)) => taken <= since,
                (taken, _) => taken.is_none(),
            };
            if period.start == Start::Joined && !is_enough {
                continue;
            }
            collector.add(&timeline, &period, self.wanted().name.is_some());
            if period.start == Start::Oldest
                && let Some(since) = since
            {
                collector.add_gap_before_history(&timeline, &period, since);
            }
            timeline = Timeline::new(self.wanted());
            if is_enough {
                break;
            }
        }
        collector.warn(self.warning_of_withheld().into_iter());
        Ok(collector.log)
    }
}

impl Collector {
    fn is_recent(&self, time: Option<Timestamp>) -> bool {
        match (time, self.since) {
            (Some(time), Some(since)) => time >= since,
            _ => true,
        }
    }

    /// Each period may repeat the warnings of another.
    fn warn(&mut self, warnings: impl Iterator<Item = Warning>) {
        for warning in warnings {
            if !self.log.warnings.contains(&warning) {
                self.log.warnings.push(warning);
            }
        }
    }

    /// Adds what a timeline has, and the gap before its oldest period.
    fn add(&mut self, timeline: &Timeline, oldest: &Period, wants_changes: bool) {
        if wants_changes {
            let deletions = timeline.deletions();
            for change in timeline.changes() {
                if self.is_recent(change.time) {
                    let change = contract_change(change, &deletions, self.is_before_restore);
                    self.log.changes.extend(change);
                }
            }
        } else {
            for deletion in timeline.deletions() {
                if self.is_recent(deletion.time) {
                    let deletion = contract_deletion(deletion, self.is_before_restore);
                    self.log.deletions.push(deletion);
                }
            }
        }
        let doubts = timeline.doubts().into_iter();
        self.warn(
            doubts.map(|doubt| Warning::new(WarningType::ObjectsIncomplete, Text::from(doubt))),
        );
        if let Some(gap) = oldest.gap(timeline.clock())
            && self.is_recent(gap.to)
        {
            self.log.gaps.push(gap);
        }
        self.is_before_restore |= oldest.may_follow_restore();
    }

    /// Somebody has asked for more than there is.
    fn add_gap_before_history(&mut self, timeline: &Timeline, oldest: &Period, since: Timestamp) {
        let revision = oldest.history.reach().first;
        let beginning = timeline.clock().span().map(|span| *span.start());
        if revision > 1 && beginning.is_none_or(|beginning| beginning > since) {
            self.log.gaps.push(Gap {
                from: Some(since),
                to: beginning,
                revision,
                why: "there is no older snapshot".to_owned(),
            });
        }
    }
}

/// A deletion as a response has it.
pub(crate) fn contract_deletion(deletion: timeline::Deletion, before_restore: bool) -> Deletion {
    Deletion {
        time: deletion.time,
        revision: deletion.revision,
        objects: deletion.objects.into_iter().map(Named::from).collect(),
        before_restore,
    }
}

/// `None` for the mere beginning of what was read.
fn contract_change(
    change: timeline::Change,
    deletions: &[timeline::Deletion],
    before_restore: bool,
) -> Option<Change> {
    let what = match change.what {
        timeline::What::Existed => return None,
        timeline::What::Created => What::Created,
        timeline::What::Changed => What::Changed,
        timeline::What::DeletionBegun => What::DeletionBegun,
        timeline::What::Deleted => What::Deleted,
    };
    let mut revision_before = change.revision - 1;
    if matches!(what, What::DeletionBegun | What::Deleted)
        && let Some(deletion) = deletions.iter().find(|deletion| {
            deletion.revision < change.revision && deletion.objects.contains(&change.object)
        })
    {
        revision_before = deletion.revision;
    }
    Some(Change {
        time: change.time,
        revision: change.revision,
        revision_before,
        what,
        object: change.object.into(),
        before_restore,
    })
}
