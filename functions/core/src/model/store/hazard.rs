//! What in a store makes etcd-manager discard etcd's data, whichever data those are (`run` in its
//! `pkg/controller/controller.go`).

use etcd_backup_contract::advice::{Shell, Text, Tool};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{links, text};

use super::contents::{Control, Place};
use crate::model::ec2::ids::EtcdClusterId;

/// A control-plane node can write any number of commands. The next check names the others.
const MOST_COMMANDS: usize = 10;

/// A file in a store, or the lack of one, that endangers etcd's data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Hazard<'a> {
    /// The next leader of etcd-manager carries this command out, however old it is by then.
    WaitingCommand { key: &'a str },
    /// etcd-manager assumes that it still has to create the etcd cluster of the spec.
    MissingMarker,
}

/// The hazards of a store. Without a spec, etcd-manager creates no etcd cluster, so such a store
/// needs no marker.
pub(crate) fn hazards(control: &Control) -> Vec<Hazard<'_>> {
    let mut hazards = Vec::new();
    for key in control.commands.iter().take(MOST_COMMANDS) {
        hazards.push(Hazard::WaitingCommand { key });
    }
    if control.has_spec && !control.has_created {
        hazards.push(Hazard::MissingMarker);
    }
    hazards
}

/// A warning for each hazard, for an operator who may be restoring a backup on purpose.
pub(crate) fn warnings(
    etcd_cluster: &EtcdClusterId,
    place: &Place,
    control: &Control,
) -> Vec<Warning> {
    let warning =
        |hazard| etcd_cluster.warning(WarningType::StoreEndangersData, advice(hazard, place));
    hazards(control).into_iter().map(warning).collect()
}

fn advice(hazard: Hazard<'_>, Place { url, bucket }: &Place) -> Text {
    match hazard {
        Hazard::WaitingCommand { key } => text![
            "{url} has a pending restore command. The next time a control-plane node restarts, \
             etcd-manager may replace all data with a backup. If someone is restoring that backup \
             right now, keep the command and finish the restore (",
            links::RESTORE_A_BACKUP,
            "). Otherwise delete the command: ",
            delete_command(bucket, key)
        ],
        Hazard::MissingMarker => text![
            "{url} lacks `control/etcd-cluster-created`, or that file is empty. Without it, \
             etcd-manager moves all data aside and starts an empty etcd. Unless the cluster is \
             still being created, write that file before a control-plane node starts (",
            links::WHAT_DESTROYS_A_HEALTHY_ETCD_CLUSTER,
            "). Make sure that no bucket lifecycle rule deletes it"
        ],
    }
}

/// Deletes a command that waits.
pub(crate) fn delete_command(bucket: &str, key: &str) -> Shell {
    Shell::new(Tool::Aws, ["s3", "rm", &format!("s3://{bucket}/{key}")])
}
