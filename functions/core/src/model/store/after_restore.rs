//! What the operator does when etcd-manager was told to restore a backup, and has restarted.

use etcd_backup_contract::advice::{Remedy, Step, Text};
use etcd_backup_contract::{backup, links, text};

use crate::model::ec2::ids::Cluster;
use crate::model::raft::etcdctl;

/// Makes etcd-manager read its commands. It continues a sentence. If a node is away for about 75 s,
/// the others restore without it, and lock it out.
pub(crate) fn restart_in_place() -> Text {
    text![
        "restart etcd-manager in place on all control-plane nodes at the same time (",
        links::RESTORE_A_BACKUP,
        "). Do not terminate or reboot a node: a member that returns late is locked out"
    ]
}

/// Until the next recovery point, a recovery would bring back the data that the backup has replaced.
pub(crate) fn check_and_take_a_point(cluster: &Cluster) -> Step {
    let event = backup::Event {
        cluster: Some(cluster.to_string()),
        ..backup::Event::default()
    };
    Step::new(text![
        "Wait until etcd-manager has removed every `_command.json` from the `control/` folder of \
         its store. A leftover command would discard newer writes at a later restart. Check that \
         every member is listed: ",
        etcdctl::list_members(),
        ". Two minutes later, to back up the restored data, ",
        Remedy::send(event)
    ])
}
