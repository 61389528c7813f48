//! Decides a backup run. It makes a plan from what was observed, the request and `now`, and a
//! report from the outcome.

// The event, as a request.
mod request;

// What EC2 lists: the members' volumes, and our snapshots.
mod discovery;
mod slot_snapshots;

// The plan: which snapshots are taken, and which are deleted.
mod members;
mod plan;
mod planner;
mod problem;
mod prune;
mod snapshot_tags;

// The recovery points of version 0.1.
pub mod migration;

// EC2's limits.
mod token_bucket;

// The answer and the metrics, from the plan and its outcome.
mod metrics;
mod outcomes;
mod report;

#[cfg(test)]
pub(crate) mod tests;

pub use crate::contract::backup::{
    Action, BackupResult, KeptPoint, MemberReport, Outcome, PointReport, PrunedReport,
};

pub use metrics::EtcdClusterMetrics;
pub use outcomes::{DeletionOutcome, EtcdClusterOutcome, MemberOutcome};
pub use plan::{BackupPlan, EtcdClusterPlan, MemberPlan, NewSnapshot, Observed, Step, Taken};
pub use planner::plan;
pub use problem::MemberProblem;
pub use prune::{Deletion, PlannedPoint, PrunePlan, PruneReason};
pub use report::{Report, cause, report, report_unobserved};
pub use request::{Request, Trigger};
pub use token_bucket::{Bucket, CallRate, PendingLimit};
