//! Detects restores from volume tags, and says how to finish them.

pub(crate) mod checks;
pub(crate) mod closing_steps;
pub mod events;
pub mod finished;
pub mod in_progress;
pub(crate) mod joint;
mod left_out;
pub(crate) mod node_steps;
pub(crate) mod started;
pub(crate) mod undone;
pub mod volumes;
mod wiped;
