//! Decides about copies of snapshots' databases in etcd-manager's backup store: which snapshot is
//! exported and whether it may be, which backups and recovery points there are, whether a backup
//! may be restored, and how old the newest one is.
//!
//! This module knows neither the layout of the store nor how a database is read.

mod due;
mod list;
mod report;
mod request;
mod restore;
#[cfg(test)]
mod tests;
mod versions;
mod watch;

pub use crate::contract::export::{
    Event, ExportResult, ListResult, Listed, ListedBackup, ListedPoint, Maker, Mode, Outcome,
    RestoreAnswer, WatchResult, WatchedStore,
};

pub use crate::model::ec2::fields::WhichPoint;
pub use due::has_due;
pub use list::list;
pub use report::{Exported, judge, needs, report, speaks_of_one_member};
pub use request::{ExportRequest, Exports, Request, RestoreRequest, Settings};
pub use restore::{RestorePlan, Soundness, pending, plan_restore};
pub use versions::{label, unrestorable};
pub use watch::{ContentsDue, WatchReport, watch};
