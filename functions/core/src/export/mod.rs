//! Decision logic for exporting snapshot databases to etcd-manager's backup store: selecting and
//! checking a snapshot, listing backups and recovery points, checking a restore, and monitoring
//! backup age.
//!
//! The store layout and database parsing are handled elsewhere.

mod eligibility;
mod list;
mod question;
mod report;
mod request;
mod restore;
mod schedule;
mod steps;
#[cfg(test)]
mod tests;
mod watch;

pub use eligibility::{check_exportable, is_member_specific, max_export_time};
pub use etcd_backup_contract::export::{
    Event, ExportResult, ListResult, Listed, ListedBackup, ListedPoint, Maker, Mode, Outcome,
    RestoreResponse, WatchResult, WatchedStore,
};
pub use list::list;
pub use question::check_not_replaced;
pub use report::{CompletedExport, report};
pub use request::{
    ExportInvocation, ExportPolicy, ExportRequest, ExportSettings, StoreRestoreRequest,
};
pub use restore::{
    BackupIntegrity, ObservedStore, StoreRestorePlan, pending_command, plan_restore,
};
pub use schedule::is_already_exported;
pub use steps::PendingBackupCopy;
pub use watch::{BackupToVerify, StoreToWatch, WatchReport, watch};

pub use crate::model::ec2::fields::PointSelector;
pub use crate::model::store::compatibility::{
    is_too_old_to_restore, unrestorable_reason, version_label,
};
