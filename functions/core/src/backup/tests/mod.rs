//! Table-driven and property tests for the backup planner.

mod accept_members;
mod blank_volumes;
mod discovery;
mod documented_example;
mod fresh;
pub(crate) mod histories;
mod max_prune;
mod metrics;
mod min_skew;
mod not_found;
mod outcomes;
mod pending;
mod plan_invariants;
mod plans;
mod prune_invariants;
mod replacements;
mod report;
mod report_pruning;
mod requests;
mod sanitization;
mod slots;
mod snapshot_order;
mod snapshot_tags;
mod stopped;
mod tampering;
mod token_bucket;
mod verdicts;
