//! The clusters that a function manages, and the subset that an event selects.

use std::collections::BTreeSet;
use std::fmt;

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::field;

use super::ids::{Cluster, EtcdCluster, EtcdClusterId};

/// The kops clusters that the function manages (`CLUSTERS`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterSet {
    /// `*`: every cluster that has etcd volumes.
    All,
    /// An explicit list of clusters.
    Named(BTreeSet<Cluster>),
}

impl ClusterSet {
    fn single(cluster: Cluster) -> Self {
        Self::Named([cluster].into())
    }

    /// Returns whether the function manages `cluster`.
    #[must_use]
    pub fn contains(&self, cluster: &Cluster) -> bool {
        match self {
            Self::All => true,
            Self::Named(names) => names.contains(cluster),
        }
    }

    /// Parses the cluster name from an event. Fails if the name is invalid or the cluster is not in
    /// this set.
    pub fn resolve(&self, name: &str) -> Result<Cluster, Text> {
        let cluster = Cluster::parse(name)
            .map_err(|error| field_error(field!(restore.cluster), error.to_string()))?;
        if let Self::Named(names) = self
            && !names.contains(&cluster)
        {
            let problem = format!(
                "`{cluster}` is not one of CLUSTERS ({})",
                comma_separated(names)
            );
            return Err(field_error(field!(restore.cluster), problem));
        }
        Ok(cluster)
    }

    /// Narrows this set to the cluster and etcd cluster that an event specifies, if any. Fails like
    /// [`Self::resolve`], or if the etcd cluster name is invalid.
    pub fn narrow(&self, cluster: Option<&str>, etcd_cluster: Option<&str>) -> Result<Scope, Text> {
        let clusters = match cluster {
            Some(name) => Self::single(self.resolve(name)?),
            None => self.clone(),
        };
        let etcd_cluster = etcd_cluster.map(parse_etcd_cluster).transpose()?;
        Ok(Scope {
            clusters,
            etcd_cluster,
        })
    }
}

/// The scope of one run. Nothing outside it is counted or changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scope {
    /// All managed clusters, or only the one specified in the event.
    pub clusters: ClusterSet,
    /// The etcd cluster specified in the event, if any.
    pub etcd_cluster: Option<EtcdCluster>,
}

impl From<&EtcdClusterId> for Scope {
    fn from(etcd_cluster: &EtcdClusterId) -> Self {
        Self {
            clusters: ClusterSet::single(etcd_cluster.cluster.clone()),
            etcd_cluster: Some(etcd_cluster.name.clone()),
        }
    }
}

/// Formats the scope as `main of k8s.example.com`, `k8s.example.com` or `main`.
impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.etcd_cluster, &self.clusters) {
            (Some(name), ClusterSet::Named(clusters)) => {
                write!(f, "{name} of {}", comma_separated(clusters))
            }
            (Some(name), ClusterSet::All) => write!(f, "{name}"),
            (None, ClusterSet::Named(clusters)) => f.write_str(&comma_separated(clusters)),
            (None, ClusterSet::All) => f.write_str("every cluster"),
        }
    }
}

impl Scope {
    /// Returns whether the scope covers all managed clusters, so that a run's totals are complete.
    #[must_use]
    pub fn covers_all(&self, clusters: &ClusterSet) -> bool {
        self.clusters == *clusters && self.etcd_cluster.is_none()
    }

    /// Returns the explicitly requested parts of the scope that match nothing in `found`. A
    /// requested etcd cluster need not exist in every kops cluster.
    #[must_use]
    pub fn missing_scopes(&self, found: &BTreeSet<&EtcdClusterId>) -> Vec<Self> {
        let mut missing = Vec::new();
        if self.etcd_cluster.is_some() {
            if found.is_empty() {
                missing.push(self.clone());
            }
        } else if let ClusterSet::Named(clusters) = &self.clusters {
            for cluster in clusters {
                if !found
                    .iter()
                    .any(|etcd_cluster| etcd_cluster.cluster == *cluster)
                {
                    missing.push(Self {
                        clusters: ClusterSet::single(cluster.clone()),
                        etcd_cluster: None,
                    });
                }
            }
        }
        missing
    }

    /// Returns whether `etcd_cluster` is in scope.
    #[must_use]
    pub fn contains(&self, etcd_cluster: &EtcdClusterId) -> bool {
        self.clusters.contains(&etcd_cluster.cluster)
            && self
                .etcd_cluster
                .as_ref()
                .is_none_or(|name| *name == etcd_cluster.name)
    }
}

/// Parses `etcd_cluster` where it names a single etcd cluster.
pub(super) fn parse_etcd_cluster(name: &str) -> Result<EtcdCluster, Text> {
    if name.contains(',') {
        let reason = "takes one name here; send an event for each etcd cluster";
        return Err(field_error(field!(restore.etcd_cluster), reason));
    }
    EtcdCluster::parse(name)
        .map_err(|error| field_error(field!(restore.etcd_cluster), error.to_string()))
}

fn comma_separated(clusters: &BTreeSet<Cluster>) -> String {
    let names: Vec<&str> = clusters.iter().map(Cluster::as_str).collect();
    names.join(", ")
}
