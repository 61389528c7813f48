//! Discovers backup stores by listing the bucket. A new account has no snapshots from which to
//! learn the etcd clusters' names.

use std::collections::BTreeSet;

use etcd_backup_core::model::ec2::ids::{Cluster, EtcdCluster, EtcdClusterId};
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_etcd::etcd_manager::StoreNames;
use futures::future::try_join_all;

use crate::aws::error::AwsError;
use crate::export::store::StoreBucket;

impl StoreBucket {
    /// Returns the in-scope etcd clusters that have a prefix in the bucket.
    pub(crate) async fn search_stores(
        &self,
        scope: &Scope,
    ) -> Result<BTreeSet<EtcdClusterId>, AwsError> {
        let mut stores = known_names(scope);
        // A store is identified by two names: its cluster's and its etcd cluster's. Each iteration
        // looks up one of the two names in the bucket.
        for _ in 0..2 {
            let found = try_join_all(
                stores
                    .into_iter()
                    .map(|known| self.resolve_next_name(known)),
            )
            .await?;
            stores = found.into_iter().flatten().collect();
        }
        Ok(stores.into_iter().filter_map(parse_etcd_cluster).collect())
    }

    /// Expands the first unknown name to each value found in the bucket.
    async fn resolve_next_name(&self, known: StoreNames) -> Result<Vec<StoreNames>, AwsError> {
        let template = &self.template;
        let Some(search) = template.next_search(&known) else {
            return Ok(vec![known]);
        };
        let prefixes = self
            .s3()
            .await
            .list_prefixes(template.bucket(), &search.prefix)
            .await?;
        Ok(prefixes
            .iter()
            .filter_map(|prefix| search.extract_names(prefix))
            .collect())
    }
}

/// Returns the names that the scope already specifies, one entry per cluster.
fn known_names(scope: &Scope) -> Vec<StoreNames> {
    let for_cluster = |cluster: Option<&Cluster>| StoreNames {
        cluster: cluster.map(ToString::to_string),
        etcd_cluster: scope.etcd_cluster.as_ref().map(ToString::to_string),
    };
    match scope.clusters.names() {
        None => vec![for_cluster(None)],
        Some(clusters) => clusters.into_iter().map(Some).map(for_cluster).collect(),
    }
}

/// Parses a store's names into an ID. Returns `None` if either is not a valid name.
fn parse_etcd_cluster(names: StoreNames) -> Option<EtcdClusterId> {
    Some(EtcdClusterId {
        cluster: Cluster::parse(&names.cluster?).ok()?,
        name: EtcdCluster::parse(&names.etcd_cluster?).ok()?,
    })
}
