//! The operator's manual steps before and after an apply. Start with `sequence`.

pub(crate) mod facts;
mod failover;
pub(crate) mod nodes;
mod placeholder;
mod resize;
pub(crate) mod sequence;
pub(crate) mod settings;
pub(crate) mod stranded;
mod terraform;
