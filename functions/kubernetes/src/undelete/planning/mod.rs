//! Builds the plan: which objects to write, and why the others are skipped.

pub(super) mod after_snapshot;
mod at_risk;
mod autoscaling;
mod baseline;
mod decide;
mod field_revert;
mod helm;
mod lookup;
mod object_pair;
pub(super) mod options;
mod overwrite;
pub(super) mod planner;
mod short_lived;
mod skip;
mod storage;
mod time_range;
mod warnings;
