//! The operator's own steps before and after an apply.

pub(crate) mod common;
pub(crate) mod left_behind;
pub(crate) mod masters;
pub(crate) mod next_steps;
pub(crate) mod spec;
