//! Operator steps that follow a restore command to etcd-manager.

use etcd_backup_contract::advice::{Remedy, Step, Text, shell_quote};
use etcd_backup_contract::{backup, links, text};

use crate::model::ec2::ids::{Cluster, EtcdCluster};
use crate::model::raft::etcdctl;

/// Returns the sentence fragment that tells the operator to restart etcd-manager, so that it reads
/// its commands. The restart must be in place: if a node is away for about 75 s, the others restore
/// without it and lock it out.
pub(crate) fn restart_in_place_advice(etcd_clusters: &[&EtcdCluster]) -> Text {
    let mut advice = text![
        "restart etcd-manager in place on all control-plane nodes at the same time (",
        links::RESTORE_BACKUP,
        "). Do not terminate or reboot a node: a member that returns late is locked out"
    ];
    for etcd_cluster in etcd_clusters {
        let command = restart_command(etcd_cluster);
        advice.push(text![
            ". To restore {etcd_cluster}, run this on each node, as root: `{command}`"
        ]);
    }
    advice
}

/// Returns the command that ends an etcd cluster's etcd-manager, which the kubelet then restarts.
/// kops has not installed `crictl` by default since 1.34.
///
/// The command also ends etcd, because the container's `go-runner` would wait for its output. It is
/// plain text, because `Shell` would quote the substitutions.
fn restart_command(etcd_cluster: &EtcdCluster) -> String {
    let name = if etcd_cluster.as_str() == "main" {
        "etcd".to_owned()
    } else {
        format!("etcd-{etcd_cluster}")
    };
    let pattern = format!("^/[a-z/-]*etcd-manager .*--cluster-name={name} ");
    let pattern = shell_quote(&pattern);
    format!("pid=$(pgrep -f {pattern}) && kill -KILL $pid $(pgrep -P $pid)")
}

/// Returns the step that checks the restore and takes a new recovery point. Without a new point, a
/// later recovery would bring back the data from before etcd-manager restored its backup.
pub(crate) fn check_and_back_up_step(cluster: &Cluster) -> Step {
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::fixtures::main_etcd_cluster;

    /// `tools/docs/test_restart.py` runs the manual's command, also with the other names that kops
    /// passes to etcd-manager.
    #[test]
    fn restart_command_matches_manual() {
        let manual = include_str!("../../../../../docs/reference/export.md");
        assert!(manual.contains(&restart_command(&main_etcd_cluster().name)));

        let events = restart_command(&EtcdCluster::parse("events").unwrap());
        assert!(manual.contains(&events.replace("=etcd-events ", "=etcd ")));
        assert!(!manual.contains(&events));
    }
}
