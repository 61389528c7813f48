//! The check that keeps etcd-manager from discarding restored data.

use etcd_backup_contract::advice::{Shell, Step, Tool};
use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::{links, text};

use crate::model::ec2::ids::Cluster;

/// Returns the step that checks etcd-manager's store, which protokube does not have. Without
/// `etcd-cluster-created`, etcd-manager treats the etcd cluster as new. `_command.json` is a command
/// to restore a backup, and stays in the store if it failed.
pub(crate) fn check_store_step(cluster: &Cluster, layout: Option<Layout>) -> Option<Step> {
    let before = match layout {
        Some(Layout::Protokube) => return None,
        Some(_) => "Before",
        None => "With etcd-manager, before",
    };
    let list = ["s3", "ls", "--recursive", "s3://STORE/control/"];
    Some(Step::new(text![
        "{before} any control-plane node starts, list each etcd cluster's store: ",
        Shell::new(Tool::Aws, list),
        ". STORE is its `backupStore`, by default `<state bucket>/{cluster}/backups/etcd/<name>`. \
         Without `etcd-cluster-spec`, you have the wrong folder, so write nothing there. Start no \
         node until you see `etcd-cluster-created` with a size above 0, and no `_command.json`, or \
         etcd-manager discards the data (to fix that, see ",
        links::DESTRUCTIVE_ACTIONS,
        ")",
    ]))
}
