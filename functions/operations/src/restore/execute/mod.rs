//! Executes a plan step by step, and reports which steps were completed.

mod apply;
mod calls;
mod dry_run;
mod interruption;
mod poll;
mod undo;

pub(crate) use apply::apply;
pub(crate) use dry_run::dry_run_plan;
pub(crate) use interruption::{ExecutionOutcome, describe_stops};
pub(crate) use poll::PollBackoff;
pub(crate) use undo::undo;
