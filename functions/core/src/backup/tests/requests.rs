//! Builders for backup requests in tests.

use super::super::{BackupRunRequest, BackupTrigger};
use crate::model::ec2::ids::{Cluster, EtcdCluster};
use crate::model::ec2::scope::{ClusterSet, Scope};

impl BackupRunRequest {
    /// Creates a scheduled request for all clusters, with pruning.
    pub(crate) fn scheduled(time: &str) -> Self {
        let scope = Scope {
            clusters: ClusterSet::ALL,
            etcd_cluster: None,
        };
        let trigger = BackupTrigger::Schedule(time.parse().expect("a time"));
        Self {
            prune: true,
            ..Self::new("scheduled", trigger, scope)
        }
    }

    /// Creates a manual request for all clusters, without pruning.
    pub(crate) fn manual(id: &str) -> Self {
        let run = Self::scheduled("2026-11-23T02:00:00Z");
        Self {
            id: id.to_owned(),
            trigger: BackupTrigger::Manual,
            prune: false,
            ..run
        }
    }

    /// Limits the request to these clusters.
    pub(crate) fn with_clusters(mut self, names: &[&str]) -> Self {
        let names = names
            .iter()
            .map(|name| Cluster::parse(name).expect("a cluster"));
        self.scope.clusters = ClusterSet::listed(names.collect());
        self
    }

    /// Limits the request to this etcd cluster.
    pub(crate) fn with_etcd_cluster(mut self, name: &str) -> Self {
        self.scope.etcd_cluster = Some(EtcdCluster::parse(name).expect("an etcd cluster"));
        self
    }
}
