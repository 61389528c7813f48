//! What the cluster's spec must say about its volumes.

use crate::contract::advice::{Shell, Step};
use crate::model::ec2::ids::EtcdClusterId;
use crate::text;

/// The step after which kops accepts volumes of this size, in GiB.
pub(crate) fn larger_in_spec(etcd_cluster: &EtcdClusterId, size: u32) -> Step {
    let EtcdClusterId { cluster, name } = etcd_cluster;
    Step::new(text![
        "Set `volumeSize: {size}` for each member of `{name}` in the cluster's spec \
         (`etcdClusters`, `etcdMembers`): ",
        Shell::kops("edit", cluster, &[]),
    ])
    .with("Otherwise `kops update cluster` fails, because it tries to make the volumes smaller")
}
