//! Carries a plan out: which object is next, and which calls it needs.

mod body;
mod managers;
pub(super) mod reconciler;
mod redact;
pub(super) mod scheduler;
mod status;
mod steps;
