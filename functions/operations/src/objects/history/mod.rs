//! Reads etcd's history from local files or recovery points, locates times and ranges in it, and
//! implements `objects log`.

mod bounds;
mod cursor;
mod estimate;
mod files;
mod last_state;
mod log;
mod partial_log;
mod period;
mod point_in_time;
mod points;
mod segment;
mod snapshots;
mod unchanged;

pub use bounds::{HistoryRange, LocatedRange};
pub use cursor::{DEFAULT_LOOKBACK, HistoryCursor};
pub(super) use log::LogRequest;
pub(crate) use partial_log::LogWatcher;
pub use partial_log::PartialObjectLog;
pub use period::{HistoryPeriod, PeriodStart, gap_warning};
pub use segment::HistorySegment;
