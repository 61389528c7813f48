//! Decides which snapshots are read. It makes a plan from an event and from what was observed: the
//! snapshots to examine, in order. From the findings it makes tags, answers, events and metrics.
//!
//! `functions/etcd` decides how a snapshot is read, and what makes it corrupt.

mod batch;
mod comparison;
mod findings;
mod known;
mod metrics;
mod notice;
mod notified;
mod periodic;
mod plan;
mod planner;
mod report;
mod request;
#[cfg(test)]
mod tests;

pub use crate::contract::findings::{EtcdId, Findings};
pub use crate::contract::verify::{
    Delivery, Event, MemberReport, Notification, NotificationDetail, Outcome, Record, Response,
    Spread, SweepResult, VerifyResult,
};

pub use crate::model::ec2::fields::WhichPoint;
pub use batch::{Announcement, Batch, BatchPlan, Reading, Unread};
pub use findings::ExaminationOutcome;
pub use known::{KnownPoints, NewReplacement};
pub use metrics::VerifyMetrics;
pub use notice::{Message, Notice};
pub use periodic::Periodic;
pub use plan::{Examination, Examinations, Observed, VerifyPlan};
pub use planner::plan;
pub use report::{VerifyReport, detail_type, report};
pub use request::{Reads, Request, Settings, ToObserve};
