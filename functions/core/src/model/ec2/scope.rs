//! The clusters that a function manages, and the subset that an event selects.

use std::collections::BTreeSet;
use std::fmt;

use etcd_backup_contract::advice::{Text, field_error, join};
use etcd_backup_contract::field;
use etcd_backup_contract::left_out::ClusterParameter;

use super::ids::{Cluster, EtcdCluster, EtcdClusterId};
use super::patterns::ClusterPatterns;

/// The kops clusters that a function manages, or those of them that a request names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterSet {
    selection: Selection,
    excluded: ClusterPatterns,
    parked: ClusterPatterns,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Selection {
    /// `CLUSTERS` is `*`.
    All,
    /// `CLUSTERS` has these names.
    Listed(BTreeSet<Cluster>),
    /// A request has these names, to which no exclusion applies.
    Requested(BTreeSet<Cluster>),
}

impl ClusterSet {
    /// Every cluster that has etcd volumes.
    pub const ALL: Self = Self::new(Selection::All);

    const fn new(selection: Selection) -> Self {
        Self {
            selection,
            excluded: ClusterPatterns::NONE,
            parked: ClusterPatterns::NONE,
        }
    }

    /// Creates the set for a `CLUSTERS` that has these names.
    #[must_use]
    pub fn listed(names: BTreeSet<Cluster>) -> Self {
        Self::new(Selection::Listed(names))
    }

    /// Sets `EXCLUDE_CLUSTERS`.
    #[must_use]
    pub fn with_excluded(self, excluded: ClusterPatterns) -> Self {
        Self { excluded, ..self }
    }

    /// Sets `PARKED_CLUSTERS`.
    #[must_use]
    pub fn with_parked(self, parked: ClusterPatterns) -> Self {
        Self { parked, ..self }
    }

    /// Returns the clusters that a request may name, which include the excluded ones.
    pub(crate) fn nameable(&self) -> Self {
        self.clone().with_excluded(ClusterPatterns::NONE)
    }

    /// Returns the set for a request that names these clusters.
    pub(crate) fn only(&self, names: impl IntoIterator<Item = Cluster>) -> Self {
        Self {
            selection: Selection::Requested(names.into_iter().collect()),
            ..self.clone()
        }
    }

    /// Returns whether a run on this set covers `cluster`.
    #[must_use]
    pub fn contains(&self, cluster: &Cluster) -> bool {
        match &self.selection {
            Selection::Requested(names) => names.contains(cluster),
            Selection::All | Selection::Listed(_) => self.left_out_by(cluster).is_none(),
        }
    }

    /// Returns the clusters of this set, if they are given by name.
    #[must_use]
    pub fn names(&self) -> Option<BTreeSet<&Cluster>> {
        match &self.selection {
            Selection::All => None,
            Selection::Listed(names) | Selection::Requested(names) => {
                Some(names.iter().filter(|name| self.contains(name)).collect())
            }
        }
    }

    /// Returns the parameter that keeps scheduled runs from `cluster`. The set of a request knows
    /// that only for its own clusters.
    #[must_use]
    pub fn left_out_by(&self, cluster: &Cluster) -> Option<ClusterParameter> {
        match &self.selection {
            Selection::Requested(names) if !names.contains(cluster) => None,
            _ if self.excluded.matches(cluster) => Some(ClusterParameter::ExcludeClusters),
            Selection::Listed(names) if !names.contains(cluster) => {
                Some(ClusterParameter::Clusters)
            }
            _ => None,
        }
    }

    /// Returns whether the operator has said that `cluster` may be stopped.
    #[must_use]
    pub fn is_parked(&self, cluster: &Cluster) -> bool {
        self.parked.matches(cluster)
    }

    /// Parses the cluster name from an event. Fails if the name is invalid or `CLUSTERS` lacks it.
    /// An exclusion is no access control, and does not apply.
    pub fn resolve(&self, name: &str) -> Result<Cluster, Text> {
        let cluster = Cluster::parse(name)
            .map_err(|error| field_error(field!(restore.cluster), error.to_string()))?;
        if let Selection::Listed(names) | Selection::Requested(names) = &self.selection
            && !names.contains(&cluster)
        {
            let problem = format!("`{cluster}` is not one of CLUSTERS ({})", join(names));
            return Err(field_error(field!(restore.cluster), problem));
        }
        Ok(cluster)
    }

    /// Narrows this set to the cluster and etcd cluster that an event specifies, if any. Fails like
    /// [`Self::resolve`], or if the etcd cluster name is invalid.
    pub fn narrow(&self, cluster: Option<&str>, etcd_cluster: Option<&str>) -> Result<Scope, Text> {
        let clusters = match cluster {
            Some(name) => self.only([self.resolve(name)?]),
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
            clusters: ClusterSet::ALL.only([etcd_cluster.cluster.clone()]),
            etcd_cluster: Some(etcd_cluster.name.clone()),
        }
    }
}

/// Formats the scope as `main of k8s.example.com`, `k8s.example.com` or `main`.
impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.etcd_cluster, self.clusters.names()) {
            (Some(name), Some(clusters)) => write!(f, "{name} of {}", join(clusters)),
            (Some(name), None) => write!(f, "{name}"),
            (None, Some(clusters)) => f.write_str(&join(clusters)),
            (None, None) => f.write_str("every cluster"),
        }
    }
}

impl Scope {
    /// Returns whether the scope covers all managed clusters, so that a run's totals are complete.
    #[must_use]
    pub fn covers_all(&self, clusters: &ClusterSet) -> bool {
        self.clusters.names() == clusters.names() && self.etcd_cluster.is_none()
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
        } else if let Some(clusters) = self.clusters.names() {
            for cluster in clusters {
                if !found
                    .iter()
                    .any(|etcd_cluster| etcd_cluster.cluster == *cluster)
                {
                    missing.push(Self {
                        clusters: self.clusters.only([cluster.clone()]),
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
