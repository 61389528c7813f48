//! Partial `objects log` results, for users who do not want to wait for the full history.

use std::ops::RangeInclusive;

use etcd_backup_contract::objects::{Gap, Log, Moment, What};
use etcd_backup_contract::text;
use jiff::Timestamp;
use tokio::sync::watch;

use crate::objects::reader::incomplete_warning;

/// A channel that publishes the partial log after each period except the last.
pub(crate) type LogWatcher = watch::Sender<Option<PartialObjectLog>>;

/// The part of an object log that has been read so far.
#[derive(Clone)]
pub struct PartialObjectLog {
    /// The entries read so far.
    pub log: Log,
    /// The earliest point in time read so far.
    pub(super) start: Moment,
    /// The start of the requested time range.
    pub(super) since: Option<Timestamp>,
    /// The change kinds (`Deleted` or `Changed`) whose latest burst could still be affected by
    /// older history.
    pub unsettled: Vec<What>,
}

impl PartialObjectLog {
    /// Converts to the final result after an interruption, reporting the unread range as the oldest
    /// gap.
    #[must_use]
    pub fn into_interrupted_log(self) -> Log {
        let Self {
            mut log,
            start,
            since,
            ..
        } = self;
        log.gaps.push(Gap {
            from: since,
            to: start.as_of,
            revision: start.revision,
            why: "it was not read, because you stopped the command".to_owned(),
        });
        let start = match start.as_of {
            Some(time) => format!("{time:.0}"),
            None => format!("revision {}", start.revision),
        };
        let warning = incomplete_warning(text![
            "this log only goes back to {start}. Its oldest entries may have started earlier, and \
             a longer history may show that some entries are expected churn"
        ]);
        log.warnings.insert(0, warning);
        log
    }
}

/// Returns the revision range of the latest burst of deletions or changes.
pub(super) fn newest_burst(log: &Log, kind: What) -> Option<RangeInclusive<i64>> {
    if kind == What::Deleted {
        let deletion = log.deletions.first()?;
        return Some(deletion.revision + 1..=deletion.last_revision);
    }
    let changes = log
        .changes
        .iter()
        .filter(|change| change.what == kind && !change.spared);
    let ends = changes.filter_map(|change| Some((change.burst?, change.revision)));
    let (first, last) = ends.max()?;
    Some(first..=last)
}
