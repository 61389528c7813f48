//! The steps that follow both a restore and its undo.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Step, join};
use etcd_backup_contract::{links, text};

use crate::model::ec2::commands;
use crate::model::ec2::ids::{Cluster, Member};

/// Returns the step that checks two files in etcd-manager's store. Without `etcd-cluster-created`,
/// etcd-manager treats the etcd cluster as new. `_command.json` is a command to restore a backup,
/// and stays in the store if it failed.
pub(crate) fn check_store_step() -> Step {
    Step::new(text![
        "If etcd-manager runs this etcd cluster, check its store before any control-plane node \
         starts: `control/etcd-cluster-created` must exist and must not be empty. Delete any \
         pending `control/<time>/_command.json` (",
        links::DESTRUCTIVE_ACTIONS,
        ")",
    ])
    .with_details(
        "A missing marker or a pending command makes etcd-manager discard the data on all volumes",
    )
}

/// Returns the step that lets kops run again. kops should create blank volumes only for the members
/// that rejoin empty.
pub(crate) fn resume_kops_step(cluster: &Cluster, joining_empty: &BTreeSet<Member>) -> Step {
    let check = if joining_empty.is_empty() {
        "kops will not create or replace any of these volumes".to_owned()
    } else {
        format!(
            "kops will not change a restored volume. It should only create blank ones, for {}",
            join(joining_empty)
        )
    };
    Step::new(text![
        "Allow `kops update cluster` and `kops reconcile cluster` again. First check with a dry \
         run that {check}: ",
        commands::kops("update", cluster, &[]),
    ])
}
