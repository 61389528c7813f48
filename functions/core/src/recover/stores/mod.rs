//! Checks etcd-manager's stores. When it starts, it may move all data away because of what it finds
//! there (docs/restore.md#what-destroys-a-healthy-etcd-cluster).

mod checks;
pub(super) mod protokube;
mod versions;

pub(super) use checks::refusals;
pub(super) use versions::Versions;
