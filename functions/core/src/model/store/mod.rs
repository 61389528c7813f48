//! etcd-manager's backup store.

pub mod contents;
pub mod version;
