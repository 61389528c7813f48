//! Makes warnings and events about a cluster, an etcd cluster or a member.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::warning::{Warning, WarningType};

use super::ids::{Cluster, EtcdClusterId, MemberRef};
use super::scope::{ClusterSet, Scope};

impl Scope {
    /// A warning about this scope. It names the cluster if there is only one.
    pub fn warning(&self, kind: WarningType, message: impl Into<Text>) -> Warning {
        let only = match &self.clusters {
            ClusterSet::Named(names) if names.len() == 1 => names.first().map(ToString::to_string),
            ClusterSet::Named(_) | ClusterSet::All => None,
        };
        let etcd_cluster = self.etcd_cluster.as_ref().map(ToString::to_string);
        Warning {
            cluster: only,
            etcd_cluster,
            ..Warning::new(kind, message)
        }
    }
}

impl Cluster {
    /// A warning about this kops cluster.
    pub fn warning(&self, kind: WarningType, message: impl Into<Text>) -> Warning {
        Warning {
            cluster: Some(self.to_string()),
            ..Warning::new(kind, message)
        }
    }
}

impl EtcdClusterId {
    /// The event of `plan` or `restore` that is about this etcd cluster.
    #[must_use]
    pub fn event(&self, mode: Mode) -> Event {
        Event {
            mode: Some(mode),
            cluster: Some(self.cluster.to_string()),
            etcd_cluster: Some(self.name.to_string()),
            ..Event::default()
        }
    }

    /// A warning about this etcd cluster.
    pub fn warning(&self, kind: WarningType, message: impl Into<Text>) -> Warning {
        Warning {
            etcd_cluster: Some(self.name.to_string()),
            ..self.cluster.warning(kind, message)
        }
    }
}

impl MemberRef {
    /// A warning about this member.
    pub fn warning(&self, kind: WarningType, message: impl Into<Text>) -> Warning {
        Warning {
            member: Some(self.member.to_string()),
            ..self.etcd_cluster.warning(kind, message)
        }
    }
}

/// Whether one of these warnings has this type and these words.
#[cfg(test)]
pub(crate) fn warns(warnings: &[Warning], kind: WarningType, words: &str) -> bool {
    warnings
        .iter()
        .any(|warning| warning.kind == kind && warning.message.contains(words))
}

/// The warnings with their types, as the log has them.
#[cfg(test)]
pub(crate) fn told(warnings: &[Warning]) -> Vec<String> {
    warnings.iter().map(ToString::to_string).collect()
}
