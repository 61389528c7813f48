//! The response: what was done, and the events that can follow.

pub(crate) mod joint;
mod next_steps;
pub(crate) mod report;
mod steps;
