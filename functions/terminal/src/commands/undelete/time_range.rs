//! The flags that select the time range to revert.

use clap::Args;
use etcd_backup_contract::field;
use etcd_backup_contract::fields::flag;
use etcd_backup_core::objects::{PointInTimeSelector, check_order};
use etcd_backup_operations::OperationError;
use etcd_backup_operations::aws::time;
use etcd_backup_operations::objects::HistoryRange;

use crate::flags::trimmed;
use crate::session::CliSession;

/// The flags that select a single point in time for all objects.
const POINT_IN_TIME_FLAGS: [&str; 5] = ["at", "recovery_point", "snapshot", "as_of", "revision"];

#[derive(Debug, Args)]
#[command(about = None, long_about = None)]
pub(super) struct TimeRangeFlags {
    /// Reverts all deletions since this time, and with --overwrite all changes: 14:00, '10m ago'
    #[arg(long, value_name = "TIME", conflicts_with_all = POINT_IN_TIME_FLAGS, conflicts_with = "since_revision")]
    since: Option<String>,
    /// Reverts nothing after this time [default: now]
    #[arg(long, value_name = "TIME", requires = "since", conflicts_with_all = POINT_IN_TIME_FLAGS, conflicts_with = "since_revision")]
    until: Option<String>,
    /// Like --since, starting at this etcd revision. `objects log` prints it
    #[arg(long, value_name = "N", value_parser = trimmed(parse_revision), conflicts_with_all = POINT_IN_TIME_FLAGS, hide_short_help = true)]
    since_revision: Option<i64>,
    /// Like --until, up to and including this etcd revision
    #[arg(long, value_name = "N", value_parser = trimmed(parse_revision), requires = "since_revision", conflicts_with_all = POINT_IN_TIME_FLAGS, conflicts_with = "since", hide_short_help = true)]
    until_revision: Option<i64>,
}

fn parse_revision(text: &str) -> Result<i64, &'static str> {
    match text.parse() {
        Ok(revision @ 1..) => Ok(revision),
        _ => Err("is not an etcd revision, which is a positive integer"),
    }
}

impl TimeRangeFlags {
    /// Parses the time range. Returns `None` if none was specified.
    pub(super) fn bounds(
        &self,
        session: &CliSession,
    ) -> Result<Option<HistoryRange>, OperationError> {
        if let Some(since) = self.since_revision {
            let (since_flag, until_flag) = (flag::SINCE_REVISION, flag::UNTIL_REVISION);
            let until = self.until_revision;
            check_order((Some(since), since_flag), (until, until_flag))
                .map_err(OperationError::invalid)?;
            return Ok(Some(HistoryRange {
                since: PointInTimeSelector::Revision(since, since_flag),
                until: until.map(|until| PointInTimeSelector::Revision(until, until_flag)),
            }));
        }
        let Some(since) = &self.since else {
            return Ok(None);
        };
        let (since_flag, until_flag) = (field!(objects.since), field!(objects.until));
        let now = time::now();
        let since = session.parse_time(since_flag, since, now)?;
        let until = self.until.as_ref();
        let until = until
            .map(|input| session.parse_time(until_flag, input, now))
            .transpose()?;
        check_order((Some(since), since_flag), (until, until_flag))
            .map_err(OperationError::invalid)?;
        Ok(Some(HistoryRange {
            since: PointInTimeSelector::Time(since, since_flag),
            until: until.map(|until| PointInTimeSelector::Time(until, until_flag)),
        }))
    }

    pub(super) fn has_end(&self) -> bool {
        self.until.is_some() || self.until_revision.is_some()
    }

    pub(super) fn is_specified(&self) -> bool {
        self.since.is_some() || self.since_revision.is_some()
    }
}
