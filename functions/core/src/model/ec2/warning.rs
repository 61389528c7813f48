//! Constructors for warnings and events about a cluster, etcd cluster or member.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::warning::{Warning, WarningType};

use super::ids::{Cluster, EtcdClusterId, MemberRef};
use super::scope::Scope;

impl Scope {
    /// Creates a warning for this scope. Sets the cluster if the scope has exactly one.
    pub fn warning(&self, kind: WarningType, message: impl Into<Text>) -> Warning {
        let single_cluster = match self.clusters.names() {
            Some(names) if names.len() == 1 => names.first().map(ToString::to_string),
            _ => None,
        };
        let etcd_cluster = self.etcd_cluster.as_ref().map(ToString::to_string);
        Warning {
            cluster: single_cluster,
            etcd_cluster,
            ..Warning::new(kind, message)
        }
    }
}

impl Cluster {
    /// Creates a warning for this kops cluster.
    pub fn warning(&self, kind: WarningType, message: impl Into<Text>) -> Warning {
        Warning {
            cluster: Some(self.to_string()),
            ..Warning::new(kind, message)
        }
    }
}

impl EtcdClusterId {
    /// Creates a `plan` or `restore` event for this etcd cluster.
    #[must_use]
    pub fn event(&self, mode: Mode) -> Event {
        Event {
            mode: Some(mode),
            cluster: Some(self.cluster.to_string()),
            etcd_cluster: Some(self.name.to_string()),
            ..Event::default()
        }
    }

    /// Creates a warning for this etcd cluster.
    pub fn warning(&self, kind: WarningType, message: impl Into<Text>) -> Warning {
        Warning {
            etcd_cluster: Some(self.name.to_string()),
            ..self.cluster.warning(kind, message)
        }
    }
}

impl MemberRef {
    /// Creates a warning for this member.
    pub fn warning(&self, kind: WarningType, message: impl Into<Text>) -> Warning {
        Warning {
            member: Some(self.member.to_string()),
            ..self.etcd_cluster.warning(kind, message)
        }
    }
}

/// Returns whether any warning has the given type and contains the given text.
#[cfg(test)]
pub(crate) fn has_warning(warnings: &[Warning], kind: WarningType, needle: &str) -> bool {
    warnings
        .iter()
        .any(|warning| warning.kind == kind && warning.message.contains(needle))
}

/// Formats warnings with their types, as they appear in the log.
#[cfg(test)]
pub(crate) fn render_warnings(warnings: &[Warning]) -> Vec<String> {
    warnings.iter().map(ToString::to_string).collect()
}
