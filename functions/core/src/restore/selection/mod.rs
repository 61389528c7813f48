//! The snapshots that a request is about.

pub(crate) mod point;
pub(crate) mod snapshots;
pub(crate) mod source;
