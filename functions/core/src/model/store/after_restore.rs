//! What the operator does when etcd-manager was told to restore a backup, and has restarted.

use etcd_backup_contract::advice::{Remedy, Step};
use etcd_backup_contract::{backup, text};

use crate::model::ec2::ids::Cluster;

/// Until the next recovery point, a recovery would bring back the data that the backup has replaced.
pub(crate) fn check_and_take_a_point(cluster: &Cluster) -> Step {
    let event = backup::Event {
        cluster: Some(cluster.to_string()),
        ..backup::Event::default()
    };
    Step::new(text![
        "Wait until etcd-manager has removed each `_command.json` from the folder `control/` of \
         its store. A command that stays there would discard newer writes at a later restart. \
         Then, to take a recovery point of the restored data, ",
        Remedy::send(event)
    ])
}
