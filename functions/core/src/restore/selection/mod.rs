//! The snapshots that a request is about.

mod foreign;
mod identify;
pub(super) mod latest;
mod named;
mod point;
pub(crate) mod select;
pub(crate) mod selected;
