//! The domain model shared by all features: AWS state and its interpretation.

pub(crate) mod catalog;
pub mod ec2;
pub mod event_input;
pub(crate) mod evidence;
#[cfg(test)]
pub(crate) mod fixtures;
pub mod groups;
pub mod inventory;
pub mod kops;
pub mod lineage;
pub mod members;
pub mod point;
pub mod pruning;
pub mod raft;
pub mod readiness;
pub mod recovery;
pub mod restore_tags;
pub mod restores;
pub mod settings;
pub mod snapshot;
pub mod snapshot_selection;
pub mod store;
pub mod survivor_rebuild;
pub mod time_input;
pub mod trial;
pub mod volume_plan;
