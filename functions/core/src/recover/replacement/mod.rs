//! Replaces one lost member while etcd has quorum: the member gets a blank volume and a new node,
//! and etcd-manager adds it again under a new ID. Start with `run`, which lists the steps.
//!
//! Unlike a recovery, a replacement stores no record, so it can never block a restore or recovery.
//! Its progress is read from the volumes and the node, and a new plan continues an interrupted one.

mod backups;
mod blank_volume;
mod checks;
mod cleanup;
mod context;
mod evidence;
mod join;
mod loss;
mod next_steps;
mod node;
mod plan;
mod propose;
mod refusal;
mod report;
mod run;
mod warnings;

pub use cleanup::{SnapshotCleanup, all_temp_snapshots, snapshots_to_delete};
pub use plan::{ReplacementPlan, ReplacementRequest};
pub use propose::{ReplacementProposal, check_cluster, next_planning_action, propose};
pub use report::{Ending, plan_response, response};
pub use run::next_action;
