//! Checks etcd-manager's backup stores, whose contents can make it move all data aside at startup
//! (docs/restore.md#check-the-backup-store).

mod checks;
pub(super) mod protokube;
mod versions;

pub(super) use checks::{control_file_refusals, refusals};
pub(super) use versions::VersionChecker;
