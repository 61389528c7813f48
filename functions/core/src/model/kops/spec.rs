//! What the cluster's spec must say about its volumes.

use etcd_backup_contract::advice::Step;
use etcd_backup_contract::text;

use crate::model::ec2::commands;
use crate::model::ec2::ids::EtcdClusterId;

/// The step after which kops accepts volumes of this size, in GiB.
pub(crate) fn larger_in_spec(etcd_cluster: &EtcdClusterId, size: u32) -> Step {
    let EtcdClusterId { cluster, name } = etcd_cluster;
    Step::new(text![
        "Set `volumeSize: {size}` for each member of `{name}` in the cluster spec \
         (`etcdClusters`, `etcdMembers`): ",
        commands::kops("edit", cluster, &[]),
    ])
    .with("Otherwise `kops update cluster` tries to shrink the volumes and fails")
}
