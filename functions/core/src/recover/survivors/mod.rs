//! The members that have survived a loss. A probe shows whether etcd can continue from one, and a
//! snapshot keeps its data in any case.

pub(super) mod probing;
pub(super) mod snapshots;
