//! etcd-manager's backup store.

pub(crate) mod after_restore;
pub(crate) mod before_start;
pub mod compatibility;
pub mod contents;
pub(crate) mod risk;
pub mod version;
