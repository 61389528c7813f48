//! Decides about copies of snapshots' databases in etcd-manager's backup store: which snapshot is
//! exported and whether it may be, which backups and recovery points there are, whether a backup
//! may be restored, and how old the newest one is.
//!
//! This module knows neither the layout of the store nor how a database is read.

mod due;
mod judge;
mod list;
mod report;
mod request;
mod restore;
mod steps;
#[cfg(test)]
mod tests;
mod watch;

pub use due::has_due;
pub use etcd_backup_contract::export::{
    Event, ExportResult, ListResult, Listed, ListedBackup, ListedPoint, Maker, Mode, Outcome,
    RestoreResponse, WatchResult, WatchedStore,
};
pub use judge::{judge, speaks_of_one_member, time_to_export};
pub use list::list;
pub use report::{Exported, report};
pub use request::{ExportRequest, Exports, Request, RestoreRequest, Settings};
pub use restore::{ObservedStore, RestorePlan, Soundness, pending_command, plan_restore};
pub use steps::OnlyExported;
pub use watch::{ContentsDue, StoreToWatch, WatchReport, watch};

pub use crate::model::ec2::fields::WhichPoint;
pub use crate::model::store::restorers::{is_older_than_restorers, label, unrestorable};
