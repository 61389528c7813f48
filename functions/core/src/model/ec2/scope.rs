//! The clusters that a function looks after, and those that an event is about.

use std::collections::BTreeSet;
use std::fmt;

use super::ids::{Cluster, EtcdCluster, EtcdClusterId};
use crate::contract::advice::{Text, about};
use crate::field;

/// The kops clusters that the function looks after (`CLUSTERS`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterSet {
    /// `*`: every cluster that has etcd volumes.
    All,
    /// Only these clusters.
    Named(BTreeSet<Cluster>),
}

impl ClusterSet {
    /// Whether the function looks after a cluster.
    #[must_use]
    pub fn contains(&self, cluster: &Cluster) -> bool {
        match self {
            Self::All => true,
            Self::Named(names) => names.contains(cluster),
        }
    }

    /// The cluster that an event names. An error if this is no name, or if the function does not
    /// look after the cluster.
    pub fn named(&self, name: &str) -> Result<Cluster, Text> {
        let cluster = Cluster::parse(name)
            .map_err(|error| about(field!(restore.cluster), error.to_string()))?;
        match self {
            Self::Named(names) if !names.contains(&cluster) => {
                let names: Vec<&str> = names.iter().map(Cluster::as_str).collect();
                Err(about(
                    field!(restore.cluster),
                    format!("`{cluster}` is not one of CLUSTERS ({})", names.join(", ")),
                ))
            }
            Self::All | Self::Named(_) => Ok(cluster),
        }
    }

    /// The scope of an event that may name a cluster and an etcd cluster. An error as for
    /// [`Self::named`].
    pub fn narrowed(
        &self,
        cluster: Option<&str>,
        etcd_cluster: Option<&str>,
    ) -> Result<Scope, Text> {
        let cluster = cluster.map(|name| self.named(name)).transpose()?;
        let etcd_cluster = etcd_cluster.map(|name| {
            EtcdCluster::parse(name)
                .map_err(|error| about(field!(restore.etcd_cluster), error.to_string()))
        });
        let clusters =
            cluster.map_or_else(|| self.clone(), |cluster| Self::Named([cluster].into()));
        Ok(Scope {
            clusters,
            etcd_cluster: etcd_cluster.transpose()?,
        })
    }
}

/// The scope of one run. Nothing outside it is counted or changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scope {
    /// The clusters that the function looks after, or only the one that the event names.
    pub clusters: ClusterSet,
    /// The etcd cluster that the event names.
    pub etcd_cluster: Option<EtcdCluster>,
}

impl From<&EtcdClusterId> for Scope {
    fn from(etcd_cluster: &EtcdClusterId) -> Self {
        Self {
            clusters: ClusterSet::Named([etcd_cluster.cluster.clone()].into()),
            etcd_cluster: Some(etcd_cluster.name.clone()),
        }
    }
}

/// `main of k8s.example.com`, `k8s.example.com`, or `main`.
impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let clusters = match &self.clusters {
            ClusterSet::All => None,
            ClusterSet::Named(names) => Some(
                names
                    .iter()
                    .map(Cluster::as_str)
                    .collect::<Vec<_>>()
                    .join(", "),
            ),
        };
        match (&self.etcd_cluster, clusters) {
            (Some(name), Some(clusters)) => write!(f, "{name} of {clusters}"),
            (Some(name), None) => write!(f, "{name}"),
            (None, clusters) => f.write_str(clusters.as_deref().unwrap_or("every cluster")),
        }
    }
}

impl Scope {
    /// Whether the scope covers everything that the function looks after, so that its figures are
    /// complete.
    #[must_use]
    pub fn is_all_of(&self, clusters: &ClusterSet) -> bool {
        self.clusters == *clusters && self.etcd_cluster.is_none()
    }

    /// The parts of the scope that somebody named, and of which none of these etcd clusters is. An
    /// etcd cluster that is named alone need not be in every cluster.
    #[must_use]
    pub fn missing(&self, found: &BTreeSet<&EtcdClusterId>) -> Vec<Self> {
        match (&self.clusters, &self.etcd_cluster) {
            (_, Some(_)) if found.is_empty() => vec![self.clone()],
            (ClusterSet::All, None) | (_, Some(_)) => Vec::new(),
            (ClusterSet::Named(names), None) => {
                let missing = names
                    .iter()
                    .filter(|name| !found.iter().any(|one| one.cluster == **name));
                let only = |name: &Cluster| ClusterSet::Named([name.clone()].into());
                missing
                    .map(|name| Self {
                        clusters: only(name),
                        etcd_cluster: None,
                    })
                    .collect()
            }
        }
    }

    /// Whether an etcd cluster is within the scope.
    #[must_use]
    pub fn contains(&self, etcd_cluster: &EtcdClusterId) -> bool {
        self.clusters.contains(&etcd_cluster.cluster)
            && self
                .etcd_cluster
                .as_ref()
                .is_none_or(|name| *name == etcd_cluster.name)
    }
}
