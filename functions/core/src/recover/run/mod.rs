//! Runs a confirmed recovery by deriving the next action from the observed state and the record.
//!
//! Recovery (`forward.rs`) and undo (`undo.rs`) pass the same
//! [milestones](crate::model::recovery::record::Milestone), and both end with a health check of
//! etcd.

pub(super) mod abort;
pub(super) mod context;
mod damaged;
mod forward;
mod health_check;
pub(super) mod next;
mod start_undo;
mod undo;
