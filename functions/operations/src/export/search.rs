//! Finds the stores in the bucket. In a new account, no snapshot names their etcd clusters.

use std::collections::BTreeSet;

use etcd_backup_core::model::ec2::ids::{Cluster, EtcdCluster, EtcdClusterId};
use etcd_backup_core::model::ec2::scope::{ClusterSet, Scope};
use etcd_backup_etcd::etcd_manager::StoreNames;
use futures::future::try_join_all;

use crate::aws::error::AwsError;
use crate::export::store::Stores;

impl Stores {
    /// The etcd clusters within the scope that have a folder in the bucket.
    pub(crate) async fn search_stores(
        &self,
        scope: &Scope,
    ) -> Result<BTreeSet<EtcdClusterId>, AwsError> {
        let mut stores = named_by(scope);
        // A store has two names, and each round finds one.
        for _ in 0..2 {
            let found = try_join_all(stores.into_iter().map(|known| self.next_name(known))).await?;
            stores = found.into_iter().flatten().collect();
        }
        Ok(stores.into_iter().filter_map(etcd_cluster).collect())
    }

    /// Adds each name that the bucket has in the place of the first unknown one.
    async fn next_name(&self, known: StoreNames) -> Result<Vec<StoreNames>, AwsError> {
        let template = &self.template;
        let Some(search) = template.search(&known) else {
            return Ok(vec![known]);
        };
        let folders = self
            .s3()
            .await
            .folders(template.bucket(), &search.prefix)
            .await?;
        Ok(folders
            .iter()
            .filter_map(|folder| search.names_in(folder))
            .collect())
    }
}

/// The names that the scope gives, once for each of its clusters.
fn named_by(scope: &Scope) -> Vec<StoreNames> {
    let of_cluster = |cluster: Option<&Cluster>| StoreNames {
        cluster: cluster.map(ToString::to_string),
        etcd_cluster: scope.etcd_cluster.as_ref().map(ToString::to_string),
    };
    match &scope.clusters {
        ClusterSet::All => vec![of_cluster(None)],
        ClusterSet::Named(clusters) => clusters.iter().map(Some).map(of_cluster).collect(),
    }
}

/// `None` for a folder whose name no cluster or etcd cluster can have.
fn etcd_cluster(names: StoreNames) -> Option<EtcdClusterId> {
    Some(EtcdClusterId {
        cluster: Cluster::parse(&names.cluster?).ok()?,
        name: EtcdCluster::parse(&names.etcd_cluster?).ok()?,
    })
}
