//! The newest part of a log, for a person who does not want to wait for the rest.

use std::ops::RangeInclusive;

use etcd_backup_contract::objects::{Gap, Log, Moment, What};
use etcd_backup_contract::text;
use jiff::Timestamp;
use tokio::sync::watch;

use crate::objects::reader::incomplete;

/// Takes the log after each period but the last.
pub(crate) type LogWatcher = watch::Sender<Option<LogSoFar>>;

/// What has been read of a log.
#[derive(Clone)]
pub struct LogSoFar {
    /// Its entries up to now.
    pub log: Log,
    /// How far back it goes.
    pub(super) start: Moment,
    /// How far back the whole log would go.
    pub(super) since: Option<Timestamp>,
    /// Those of `Deleted` and `Changed` whose newest burst the earlier history may still alter.
    pub unsettled: Vec<What>,
}

impl LogSoFar {
    /// The log as a result. What was not read is its oldest gap.
    #[must_use]
    pub fn interrupted(self) -> Log {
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
        let warning = incomplete(text![
            "this log only goes back to {start}. Its oldest entries may have started earlier, and \
             a longer history may show that some entries are expected churn"
        ]);
        log.warnings.insert(0, warning);
        log
    }
}

/// The revisions of the burst of deletions, or of changes, that began last.
pub(super) fn newest_burst(log: &Log, what: What) -> Option<RangeInclusive<i64>> {
    if what == What::Deleted {
        let deletion = log.deletions.first()?;
        return Some(deletion.revision + 1..=deletion.last_revision?);
    }
    let changes = log
        .changes
        .iter()
        .filter(|change| change.what == what && !change.spared);
    let ends = changes.filter_map(|change| Some((change.burst?, change.revision)));
    let (first, last) = ends.max()?;
    Some(first..=last)
}
