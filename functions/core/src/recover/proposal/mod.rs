//! Says what a recovery would do, after it has checked all that can be checked before the first
//! change.

// What is asked for, and what can be answered.
pub(super) mod proposed;
mod proposer;
pub(super) mod request;

// Whether a recovery goes on, begins, or is undone.
mod new_recovery;
pub(super) mod propose;
mod undo;

// For a new recovery: what it restores, and from which points.
mod anchor;
mod candidates;
pub(super) mod check;
mod choice;
mod continuing;
mod damaged;
mod newer_backup;
mod other_data;
mod planning;
mod risks;
mod target;
mod targets;
mod untagged;

// The checks that all of them end with.
mod readiness;

// What to do instead.
pub(super) mod by_hand;
mod troubles;
