//! The course of a confirmed recovery: from what is observed and the record to the next action.
//!
//! The way there (`forward.rs`) and the way back (`undo.rs`) pass the same
//! [milestones](crate::model::recovery::record::Milestone), and both end with the proof that etcd
//! runs (`proving.rs`).

mod begin_undo;
pub(super) mod context;
mod damaged;
mod forward;
pub(super) mod giving_up;
pub(super) mod job;
pub(super) mod next;
mod proving;
mod undo;
