//! Operator steps for etcd's clients after a rollback.

use etcd_backup_contract::advice::Step;
use etcd_backup_contract::{links, text};

use super::failover::remove_source_objects_step;
use crate::model::ec2::commands;
use crate::model::raft::etcdctl::EtcdctlVersion;
use crate::model::raft::quorum;
use crate::restore::selection::selected::{RestoreSelection, RevisionRollback};

/// The etcd cluster in which the API servers keep their addresses.
const MAIN_ETCD_CLUSTER: &str = "main";

/// Returns the steps that refresh etcd's clients. There are none if less than a quorum is restored,
/// because etcd is then not rolled back.
pub(super) fn client_refresh_steps(selection: &RestoreSelection<'_>) -> Vec<Step> {
    let sources = &selection.sources;
    if sources.members.len() < quorum(sources.expected.len()) {
        return Vec::new();
    }
    let mut steps = vec![replace_nodes_step(selection)];
    let is_main = sources.etcd_cluster.name.as_str() == MAIN_ETCD_CLUSTER;
    if is_main && let Some(source) = selection.copied_from() {
        steps.push(remove_source_objects_step(source));
    }
    if is_main {
        steps.push(remove_leases_step(sources.etcdctl()));
    }
    steps.push(restart_external_clients_step(sources.etcdctl()));
    steps
}

fn replace_nodes_step(selection: &RestoreSelection<'_>) -> Step {
    let cluster = &selection.sources.etcd_cluster.cluster;
    let roll = commands::kops("rolling-update", cluster, &["--force", "--yes"]);
    let instruction = match selection.copied_from() {
        Some(_) => "If any node has run in this region since before the restore, replace all nodes",
        None => "Replace all nodes",
    };
    Step::new(text!["{instruction}: ", roll]).with_details(format!(
        "{}. Nodes, controllers and kube-proxy cache revisions that etcd will now reuse, so they \
         would miss changes (kubernetes#107457, #131115)",
        describe_rollback(selection)
    ))
}

fn describe_rollback(selection: &RestoreSelection<'_>) -> String {
    let etcd_cluster = &selection.sources.etcd_cluster;
    if let Some(RevisionRollback { to, newest, from }) = selection.rollback {
        let lost_revisions = from - to;
        return format!(
            "{etcd_cluster} rolls back by at least {lost_revisions} revisions, from {from} (point {newest}) \
             to about {to}"
        );
    }
    let time = match selection.slot {
        Some(slot) => slot.to_string(),
        None => "when the snapshot was taken".to_owned(),
    };
    format!("{etcd_cluster} rolls back to {time}, and anything written after that is lost")
}

fn remove_leases_step(etcdctl: EtcdctlVersion) -> Step {
    Step::new(text![
        "If API servers from the recovery point no longer exist, remove their addresses: ",
        etcdctl.delete_prefix("/registry/masterleases/")
    ])
    .with_details("Each running API server then writes its own address again")
}

fn restart_external_clients_step(etcdctl: EtcdctlVersion) -> Step {
    let step = Step::new("If clients outside the cluster also watch etcd, restart them");
    if etcdctl != EtcdctlVersion::Current {
        return step;
    }
    // Verdicts do not record the patch version, on which `--bump-revision` depends.
    step.with_details(text![
        "These clients also cache old revisions. If you cannot restart them, a recent etcd can be \
         rebuilt with higher revisions instead (",
        links::REBUILD_FROM_ONE_MEMBER,
        ")",
    ])
}
