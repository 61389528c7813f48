//! Runs the preflight checks and plans a recovery, without changing anything.

// Inputs and results.
pub(super) mod outcome;
mod proposer;
pub(super) mod request;

// Deciding whether to resume, start or undo a recovery.
mod new_recovery;
pub(super) mod propose;
mod undo;

// Selecting the etcd clusters and recovery points for a new recovery.
mod ambiguous_data;
mod anchor;
mod candidates;
pub(super) mod check;
mod damaged;
mod minute;
mod newer_backup;
mod planning;
mod rebuild;
mod risks;
mod selection;
mod skipped_points;
mod target;
mod targets;
mod unassessed;
pub(super) mod untagged;

// Final checks shared by all proposals.
mod readiness;

// Advice on alternatives to a recovery.
pub(super) mod manual;
mod unhealthy;
