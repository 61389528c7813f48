//! What `objects list`, `get` and `diff` make of an index.

pub(crate) mod count;
pub(crate) mod diff;
pub(crate) mod get;
pub(crate) mod notes;
