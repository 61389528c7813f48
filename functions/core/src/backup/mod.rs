//! Decides a backup run. It makes a plan from what was observed, the request and `now`, and a
//! report from the outcome.

// Checks an event, and makes a request of it.
mod request;

// These decide which snapshots are taken, and which are deleted.
mod members;
mod plan;
mod planner;
mod warnings;

// Gives today's tags to the snapshots that version 0.1 took.
pub mod migration;

// These mark a cluster as deleted, or its data as replaced, on purpose.
pub mod acceptance;
pub mod deletion;
pub mod new_data;

// Says when the next calls may start, within EC2's rate limits.
mod token_bucket;

// These make the response and the metrics from the plan and its outcome.
mod failure;
mod metrics;
mod outcomes;
mod report;

#[cfg(test)]
pub(crate) mod tests;

pub use etcd_backup_contract::backup::{
    Action, BackupResult, KeptPoint, MemberReport, Outcome, PointReport, PrunedReport,
};
pub use failure::cause;
pub use metrics::EtcdClusterMetrics;
pub use outcomes::{DeletionOutcome, EtcdClusterOutcome, MemberOutcome};
pub use plan::{BackupPlan, EtcdClusterPlan, LastTaken, MemberCall, MemberPlan, Taken};
pub use planner::plan;
pub use report::{Report, report, report_unobserved};
pub use request::Request;
pub use token_bucket::{CallRate, PendingLimit, TokenBucket};

pub use crate::model::inventory::new_snapshot::Trigger;
pub use crate::model::inventory::problem::MemberProblem;
pub use crate::model::inventory::prune::{Deletion, PlannedPoint, PrunePlan, PruneReason};
