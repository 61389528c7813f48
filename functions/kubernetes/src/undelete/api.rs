//! What is asked of an API server, and what it says about itself.

use std::collections::BTreeSet;
use std::fmt;

use etcd_backup_core::model::ec2::printable;
use serde_json::Value;

use crate::Kind;

/// A kind in a version that the API server serves.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Resource {
    /// The kind.
    pub kind: Kind,
    /// Its name in a path, such as `deployments`.
    pub plural: String,
    /// Whether it has the subresource `status`.
    pub has_status: bool,
}

/// The objects of a resource in a namespace, or the cluster-wide ones.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Collection {
    /// The resource.
    pub resource: Resource,
    /// The namespace.
    pub namespace: Option<String>,
}

/// Where an object is.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address {
    /// Its collection.
    pub collection: Collection,
    /// Its name.
    pub name: String,
}

/// What a [`Survey`](super::Survey) must know about the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Question {
    /// The resources of this version of a group, such as `apps/v1`.
    Resources(String),
    /// The metadata of the objects with these names.
    Metadata(Collection, BTreeSet<String>),
    /// A whole object.
    Object(Address),
}

/// A request. The answer to each is the object as it is afterwards.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Call {
    /// Reads an object.
    Read(Address),
    /// Reads it after a moment, because a controller has not done its part yet.
    Poll(Address),
    /// Creates an object from this JSON, under this field manager.
    Create(Collection, &'static str, Vec<u8>),
    /// Replaces it.
    Replace(Address, &'static str, Vec<u8>),
    /// Sends a merge patch.
    Patch(Address, &'static str, Value),
    /// The same to its status.
    PatchStatus(Address, &'static str, Value),
}

/// The API server's answer to a call that it has not carried out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refused {
    /// The status of HTTP.
    pub code: u16,
    /// Its words.
    pub message: String,
    /// The fields that it finds wrong, such as `spec.ports[0].nodePort`.
    pub fields: Vec<String>,
}

impl Refused {
    /// There is no such object.
    pub const NOT_FOUND: u16 = 404;
    /// It exists already, or has changed since it was read.
    pub const CONFLICT: u16 = 409;
}

/// Something that the caller must be allowed to do.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Permission {
    /// `None` for the whole cluster.
    pub namespace: Option<String>,
    /// Empty for the core group.
    pub group: String,
    /// Such as `deployments`.
    pub resource: String,
    /// `status`.
    pub subresource: Option<&'static str>,
    /// Such as `create`.
    pub verb: &'static str,
}

impl Permission {
    /// Whether it is needed only for a role or a binding that grants more than the caller has.
    #[must_use]
    pub fn is_for_granting(&self) -> bool {
        ["bind", "escalate"].contains(&self.verb)
    }
}

impl Collection {
    /// The permission for this verb.
    #[must_use]
    pub fn permission(&self, verb: &'static str) -> Permission {
        let Self {
            resource: Resource { kind, plural, .. },
            namespace,
        } = self;
        let (namespace, group) = (namespace.clone(), kind.group().to_owned());
        Permission {
            namespace,
            group,
            resource: plural.clone(),
            subresource: None,
            verb,
        }
    }
}

/// As `kubectl auth can-i` names it: `create deployments.apps in shop`.
impl fmt::Display for Permission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let group = if self.group.is_empty() {
            String::new()
        } else {
            format!(".{}", self.group)
        };
        let subresource = self
            .subresource
            .map(|name| format!("/{name}"))
            .unwrap_or_default();
        let place = self
            .namespace
            .as_ref()
            .map(|name| format!(" in {name}"))
            .unwrap_or_default();
        printable::sentence(&format!(
            "{} {}{group}{subresource}{place}",
            self.verb, self.resource
        ))
        .fmt(f)
    }
}
