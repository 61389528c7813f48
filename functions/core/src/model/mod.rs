//! What is there, and what it means.

pub mod ec2;
pub mod point;
pub mod raft;
pub mod snapshot;
pub mod trial;
