//! The operator's steps once etcd runs on restored volumes. A restore's last response has them, and
//! so does the status, for an operator who has lost that response.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Shell;
use etcd_backup_contract::advice::{Step, Text, join};
use etcd_backup_contract::{links, text};
use jiff::{SignedDuration, Timestamp};

use crate::model::ec2::commands;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::ec2::ids::{Cluster, Member};
use crate::model::ec2::volume::Volume;
use crate::model::members::MemberList;
use crate::model::raft::etcdctl::EtcdctlVersion;

/// No tag records which steps were done, so they are repeated for this long.
pub(super) const REPEATED_FOR: SignedDuration = SignedDuration::from_hours(24);

/// Returns the members' volumes whose closing steps may still be open.
pub(crate) fn recently_restored<'a>(
    members: &MemberList<'a>,
    now: Timestamp,
) -> Vec<(Member, &'a Volume)> {
    let mut restored = members.volumes.clone();
    restored.retain(|(_, volume)| {
        volume.snapshot.is_some() && now.duration_since(volume.created) < REPEATED_FOR
    });
    restored
}

/// `instruction` says when to replace the nodes.
pub(crate) fn replace_nodes_step(cluster: &Cluster, instruction: &str) -> Step {
    let roll = commands::kops("rolling-update", cluster, &["--force", "--yes"]);
    // kubernetes#107457 and #131115 describe the missed changes.
    Step::new(text!["{instruction}. ", validate_and_roll(cluster, roll)])
        .with_details("etcd now reuses revisions, so running clients would miss changes")
}

/// Says how to run a rolling update. kops validates the cluster first, which fails for an instance
/// that is newer than etcd's data, and so has no Node (kubernetes/kops#14129).
pub(crate) fn validate_and_roll(cluster: &Cluster, rolling_update: Shell) -> Text {
    text![
        "First terminate any worker that has \"not yet joined\": ",
        commands::kops("validate", cluster, &[]),
        ". Then: ",
        rolling_update
    ]
}

/// Only `main` has the API servers' addresses. Each running one then writes its own again.
pub(crate) fn remove_leases_step(etcdctl: EtcdctlVersion) -> Step {
    Step::new(text![
        "Clear the old API server addresses in main. Running servers register again: ",
        etcdctl.delete_prefix("/registry/masterleases/")
    ])
}

/// Returns the step that follows etcd-manager's own restore. That drops all leases, so the API
/// servers' old addresses would never expire (kubernetes/kops#7054).
pub(crate) fn refresh_clients_step(cluster: &Cluster, etcd_clusters: &[&EtcdCluster]) -> Step {
    let has_main = etcd_clusters.iter().any(|name| name.as_str() == "main");
    let mut advice = Vec::new();
    if has_main {
        advice.push(remove_leases_step(EtcdctlVersion::Current).what);
    }
    let instruction = "All revisions have changed, so replace all nodes, including workers";
    advice.push(replace_nodes_step(cluster, instruction).what);
    Step::new(Text::join(advice, ". "))
}

pub(crate) fn restart_external_clients_step(etcdctl: EtcdctlVersion) -> Step {
    let step = Step::new("If clients outside the cluster also watch etcd, restart them");
    if etcdctl != EtcdctlVersion::Current {
        return step;
    }
    // Verdicts do not record the patch version, on which `--bump-revision` depends.
    step.with_details(text![
        "If you cannot, a recent etcd can be rebuilt with higher revisions (",
        links::REBUILD_FROM_ONE_MEMBER,
        ")",
    ])
}

/// Returns the step for a cluster that may or may not use Terraform.
pub(crate) fn import_volumes_step(commands: Text) -> Step {
    Step::new(
        "If you run `kops update cluster` for this cluster with `--target=terraform`, import the \
         new volumes into Terraform's state",
    )
    .with_details(commands)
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
