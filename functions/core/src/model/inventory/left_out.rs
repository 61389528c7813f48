//! Finds the clusters that have etcd volumes, but that the settings leave out.

use std::collections::BTreeSet;

use etcd_backup_contract::left_out::LeftOutCluster;

use crate::model::ec2::ids::Cluster;
use crate::model::ec2::scope::Scope;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::volume_etcd_cluster;
use crate::model::trial;

/// Returns them by name. If the scope is that of an event with a name, only that cluster counts.
pub(crate) fn left_out_clusters(volumes: &[Volume], scope: &Scope) -> Vec<LeftOutCluster> {
    let existing = volumes.iter().filter(|it| !it.is_deleting_or_deleted());
    let etcd_clusters = existing.filter_map(volume_etcd_cluster);
    let clusters: BTreeSet<Cluster> = etcd_clusters.map(|id| id.cluster).collect();
    let mut left_out = Vec::new();
    for cluster in clusters {
        if let Some(parameter) = scope.clusters.left_out_by(&cluster)
            && !trial::is_trial_cluster(cluster.as_str())
        {
            let cluster = cluster.to_string();
            left_out.push(LeftOutCluster { cluster, parameter });
        }
    }
    left_out
}
