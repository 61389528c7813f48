//! What to do in etcd-manager's store before a node starts on restored data.

use etcd_backup_contract::advice::{Shell, Step, Text, Tool};
use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::{links, text};

use crate::model::ec2::ids::{Cluster, EtcdCluster};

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
         Without `etcd-cluster-spec`, write nothing there. Start no node until you see \
         `etcd-cluster-created` with a size above 0, and no `_command.json`, or etcd-manager \
         discards the data (to fix that, see ",
        links::DESTRUCTIVE_ACTIONS,
        ")",
    ]))
}

/// Returns the check for a store that follows a restore. `copied` are the etcd clusters that were
/// restored from another region, and `local` the others.
pub(crate) fn prepare_store_step(
    cluster: &Cluster,
    layout: Option<Layout>,
    copied: &[&EtcdCluster],
    local: &[&EtcdCluster],
) -> Option<Step> {
    let mut what = check_store_step(cluster, layout)?.what;
    if !copied.is_empty() {
        // In a new store, kops writes only `etcd-cluster-spec` (run with kops 1.36.2).
        let names = etcd_clusters(copied);
        what.push(text![
            ". kops does not write `etcd-cluster-created` to a new store, so write it for {names}"
        ]);
    }
    if !local.is_empty() {
        what.push(text![". ", save_newer_backup_advice()]);
    }
    Some(Step::new(what))
}

/// For backups over an hour old, etcd-manager keeps only the first of each hour
/// (`pkg/backupcontroller/cleanup.go`).
fn save_newer_backup_advice() -> Text {
    let copy = [
        "s3",
        "cp",
        "--recursive",
        "s3://STORE/BACKUP/",
        "s3://STORE/saved-BACKUP/",
    ];
    text![
        "If you may want a newer backup from STORE, copy its folder BACKUP now, because \
         etcd-manager may delete it (",
        links::NEWER_STORE_BACKUP,
        "): ",
        Shell::new(Tool::Aws, copy)
    ]
}
