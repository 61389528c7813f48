//! The undo of a restore.

pub(crate) mod planner;
pub(crate) mod steps;
pub(crate) mod undo_plan;
