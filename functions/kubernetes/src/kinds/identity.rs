//! Which object it is: its kind, its namespace and its name.

use std::fmt;

use etcd_backup_contract::objects::Named;

/// The type of an object.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Kind {
    /// Such as `apps/v1`.
    pub api_version: String,
    /// Such as `Deployment`.
    pub kind: String,
}

/// Which object it is.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Identity {
    /// Its type.
    pub kind: Kind,
    /// `None` for a cluster-wide object.
    pub namespace: Option<String>,
    /// Its name.
    pub name: String,
}

/// The groups of Kubernetes itself that have a dot. A group of custom resources always has one.
const GROUPS: [&str; 20] = [
    "admissionregistration",
    "apiextensions",
    "apiregistration",
    "auditregistration",
    "authentication",
    "authorization",
    "certificates",
    "coordination",
    "discovery",
    "events",
    "flowcontrol.apiserver",
    "internal.apiserver",
    "lifecycle",
    "networking",
    "node",
    "rbac.authorization",
    "resource",
    "scheduling",
    "storage",
    "storagemigration",
];

/// Whether Kubernetes itself defines the kinds of this group.
pub(crate) fn is_built_in_group(group: &str) -> bool {
    match group.strip_suffix(".k8s.io") {
        Some(name) => GROUPS.contains(&name),
        None => !group.contains('.'),
    }
}

/// The group of an API version, such as `apps` of `apps/v1`. It is empty for `v1`.
pub(crate) fn group_of(api_version: &str) -> &str {
    api_version.split_once('/').map_or("", |(group, _)| group)
}

impl Kind {
    /// Whether the object itself has said what it is. Otherwise this is the resource in its key,
    /// without a version.
    pub(crate) fn is_known(&self) -> bool {
        !self.api_version.is_empty()
    }

    /// Such as `apps`. It is empty for `v1`.
    pub(crate) fn group(&self) -> &str {
        group_of(&self.api_version)
    }

    /// Its name, if Kubernetes itself defines it. A custom resource can be called `Job` too, also
    /// in a group of `k8s.io`, so its name is empty here.
    pub(crate) fn built_in(&self) -> &str {
        if is_built_in_group(self.group()) {
            &self.kind
        } else {
            ""
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.kind, self.api_version)
    }
}

/// `Deployment payments/checkout`.
impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.namespace {
            Some(namespace) => write!(f, "{} {namespace}/{}", self.kind.kind, self.name),
            None => write!(f, "{} {}", self.kind.kind, self.name),
        }
    }
}

impl From<Identity> for Named {
    fn from(identity: Identity) -> Self {
        Self {
            api_version: identity.kind.api_version,
            kind: identity.kind.kind,
            namespace: identity.namespace,
            name: identity.name,
        }
    }
}
