//! Plans and reports a run of `copy`, which pulls recovery points from another region.
//!
//! The function keeps no state. Each run compares the source's points with the copies, whose
//! descriptions and failures are the only record of earlier runs.

mod due;
mod findings;
mod new_copy;
mod planner;
mod prune;
mod report;
mod request;
mod source;
#[cfg(test)]
pub(crate) mod tests;

pub use new_copy::{DueCopy, NewCopy};
pub use planner::{CopyObservation, CopyPlan, plan};
pub use report::{CopyOutcome, CopyRunReport, report};
pub use request::{CopyRequest, CopySettings};
