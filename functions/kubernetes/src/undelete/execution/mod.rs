//! Executes a plan: decides which object to write next and which API calls it needs.

mod body;
mod field_set;
mod managers;
pub(super) mod reconciler;
mod redact;
mod status;
mod steps;
pub(super) mod write_queue;
mod write_step;
