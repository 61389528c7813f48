//! Backup planning and reporting. Builds a plan from the observed state, the request and `now`, and
//! a report from the outcome.

// Validates an event and converts it into a request.
mod request;

// Planning: which snapshots to create and which to delete.
mod members;
mod plan;
mod planner;
mod warnings;

// Retags snapshots taken by version 0.1 in the current format.
pub mod migration;

// Operator confirmations that a cluster was deleted, or its data replaced, intentionally.
pub mod acceptance;
pub mod deletion;
pub mod new_data;

// Schedules calls within EC2's rate limits.
mod token_bucket;

// Reporting: the response and metrics, built from the plan and its outcome.
mod failure;
mod metrics;
mod outcomes;
mod report;
mod unhealthy;

#[cfg(test)]
pub(crate) mod tests;

pub use etcd_backup_contract::backup::{
    Action, BackupResult, KeptPoint, MemberReport, Outcome, PointReport, PrunedReport,
};
pub use failure::failure_cause;
pub use metrics::EtcdClusterMetrics;
pub use outcomes::{EtcdClusterOutcome, MemberBackupOutcome};
pub use plan::{
    BackupPlan, EtcdClusterBackupPlan, MemberBackupPlan, PreviousBackup, SlotSnapshot,
    SnapshotAction,
};
pub use planner::plan;
pub use report::{BackupReport, report, report_listing_failure};
pub use request::BackupRunRequest;
pub use token_bucket::{CallRate, PendingLimit, TokenBucket};
pub use unhealthy::UnhealthyClusters;

pub use crate::model::inventory::new_snapshot::BackupTrigger;
pub use crate::model::inventory::problem::MemberProblem;
pub use crate::model::pruning::{
    DeletionOutcome, PointRetention, PrunePlan, PruneReason, SnapshotDeletion,
};
