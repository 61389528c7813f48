//! An EBS snapshot, as EC2 lists it, and as one of ours.

mod listed;
pub mod marks;
pub(crate) mod not_ok;
mod ours;
pub mod provenance;

pub use listed::{Snapshot, SnapshotState};
pub use ours::OurSnapshot;
