//! Replaces one lost member while etcd has quorum: the member gets a blank volume and a new node,
//! and etcd-manager adds it again under a new ID. Start with `run`, which lists the steps.
//!
//! Unlike a recovery, a replacement stores no record, so it can never block a restore or recovery.
//! Its progress is read from the volumes and the node, and a new plan continues an interrupted one.

mod blank_volume;
mod checks;
mod evidence;
mod join;
mod loss;
mod node;
mod plan;
mod propose;
mod report;
mod run;

pub(super) use evidence::all_temp_snapshots;
pub use evidence::{SnapshotCleanup, temp_snapshots};
pub use plan::{ReplacementPlan, ReplacementRequest};
pub use propose::{check_cluster, next_planning_action, propose};
pub use report::{Ending, plan_response, response};
pub use run::next_action;
