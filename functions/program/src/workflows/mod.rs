//! What takes several operations.

pub(crate) mod trial;
