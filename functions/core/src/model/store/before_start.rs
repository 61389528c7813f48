//! The check that keeps etcd-manager from discarding restored data.

use etcd_backup_contract::advice::Step;
use etcd_backup_contract::{links, text};

/// Returns the step that checks two files in etcd-manager's store. Without `etcd-cluster-created`,
/// etcd-manager treats the etcd cluster as new. `_command.json` is a command to restore a backup,
/// and stays in the store if it failed.
pub(crate) fn check_store_step() -> Step {
    Step::new(text![
        "With etcd-manager, check each etcd cluster's store before any control-plane node starts: \
         `control/etcd-cluster-created` must exist and must not be empty. Delete any pending \
         `control/<time>/_command.json` (",
        links::DESTRUCTIVE_ACTIONS,
        ")",
    ])
    .with_details(
        "A missing marker or a pending command makes etcd-manager discard the data on all volumes",
    )
}
