//! Decides which snapshots `verify` reads. An event and the observed snapshots produce an ordered
//! plan, and the findings produce tags, responses, events and metrics.
//!
//! `functions/etcd` implements reading a snapshot and detecting corruption.

mod batch;
mod comparison;
mod known_points;
mod metrics;
mod notice;
mod notified;
mod outcome;
mod periodic;
mod plan;
mod planner;
mod report;
mod request;
mod tag;
#[cfg(test)]
mod tests;
mod typed_time;

pub use batch::{BatchFailures, BatchPlan, FailedSnapshotReport, MessageBatch, NotifiedPoint};
pub use etcd_backup_contract::findings::{EtcdId, Findings};
pub use etcd_backup_contract::verify::{
    Delivery, Event, MemberReport, Notification, NotificationDetail, Outcome, Record, Response,
    Spread, SweepResult, VerifyResult,
};
pub use known_points::{KnownPoints, NewReplacement};
pub use metrics::VerifyMetrics;
pub use notice::{QueueMessage, SnapshotNotice};
pub use outcome::InspectionOutcome;
pub use periodic::VerifySchedule;
pub use plan::{InspectionPlan, ObservedSnapshots, SnapshotInspection, VerifyPlan};
pub use planner::plan;
pub use report::{VerifyReport, detail_type, report};
pub use request::{SnapshotQuery, VerifyPolicy, VerifyRequest, VerifySettings};
pub use tag::UntaggableSnapshot;
pub use typed_time::plan_with_typed_time;

pub use crate::model::ec2::fields::PointSelector;
