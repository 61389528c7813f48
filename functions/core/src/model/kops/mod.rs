//! The rules of kops' programs.

pub mod acceptance;
pub mod discovery;
pub mod generation;
pub mod spec;
pub mod terraform;
