//! EBS snapshots, both as EC2 lists them and as parsed backups of this tool.

pub mod backup_tags;
mod corrupt_volumes;
mod listed;
mod managed;
pub mod provenance;
pub mod scheduled_copy;
pub(crate) mod source_details;
pub(crate) mod verdict_warnings;

pub use corrupt_volumes::CorruptVolumes;
pub use listed::{Snapshot, SnapshotState};
pub use managed::ManagedSnapshot;
