//! The operator's manual steps before and after an apply.

mod clients;
pub(crate) mod common;
mod failover;
pub(crate) mod nodes;
mod placeholder;
pub(crate) mod planned;
mod resize;
pub(crate) mod sequence;
pub(crate) mod stranded;
mod terraform;
