//! Decides a backup run. It makes a plan from what was observed, the request and `now`, and a
//! report from the outcome.

// The event, as a request.
mod request;

// The plan: which snapshots are taken, and which are deleted.
mod members;
mod plan;
mod planner;
mod warnings;

// The recovery points of version 0.1.
pub mod migration;

// EC2's limits.
mod token_bucket;

// The response and the metrics, from the plan and its outcome.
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
