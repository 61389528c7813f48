//! Detects restores from volume tags, and says how to finish them.

pub(crate) mod closing_steps;
pub mod events;
pub mod finished;
pub mod in_progress;
pub(crate) mod joint;
pub(crate) mod left_out;
pub mod volumes;
pub(crate) mod wiped;
