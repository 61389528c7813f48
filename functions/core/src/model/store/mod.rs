//! etcd-manager's backup store.

pub(crate) mod after_restore;
pub mod contents;
pub(crate) mod hazard;
pub mod restorers;
pub mod version;
