//! What is asked of an API server, and what it says about itself.

use std::collections::BTreeSet;
use std::fmt;

use etcd_backup_contract::printable;
use serde_json::Value;

use crate::kinds::identity::Kind;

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

/// What a planner must know about the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Question {
    /// The resources of this version of a group, such as `apps/v1`.
    Resources(String),
    /// The metadata of the objects with these names.
    Metadata(Collection, BTreeSet<String>),
    /// A whole object.
    Object(Address),
    /// The metadata of all objects with the label `owner=helm`.
    HelmRecords(Collection),
}

/// A request. The answer to each is the object as it is afterwards.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Call {
    /// Reads an object.
    Read(Address),
    /// Reads it after a moment, because a controller has not done its part yet.
    Poll(Address),
    /// Creates an object.
    Create {
        /// Where.
        collection: Collection,
        /// The field manager.
        manager: &'static str,
        /// The object in JSON.
        body: Vec<u8>,
    },
    /// Replaces an object.
    Replace {
        /// Which one.
        address: Address,
        /// The field manager.
        manager: &'static str,
        /// The object in JSON.
        body: Vec<u8>,
    },
    /// Changes an object.
    Patch(MergePatch),
    /// Changes its subresource `status`.
    PatchStatus(MergePatch),
}

/// A JSON merge patch for an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MergePatch {
    /// The object.
    pub address: Address,
    /// The field manager.
    pub manager: &'static str,
    /// The fields that change. `null` removes one.
    pub changes: Value,
}

/// The API server's answer to a call that it has not carried out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ErrorResponse {
    /// The status of HTTP.
    pub code: u16,
    /// Its words.
    pub message: String,
    /// The fields that it finds wrong, such as `spec.ports[0].nodePort`.
    pub fields: Vec<String>,
}

impl ErrorResponse {
    /// The request is malformed.
    pub const BAD_REQUEST: u16 = 400;
    /// The credentials are not accepted.
    pub const UNAUTHORIZED: u16 = 401;
    /// The caller lacks a permission, or an admission plugin has refused the object.
    pub const FORBIDDEN: u16 = 403;
    /// There is no such object.
    pub const NOT_FOUND: u16 = 404;
    /// It exists already, or has changed since it was read.
    pub const CONFLICT: u16 = 409;
    /// The object, or this change of it, has not passed validation.
    pub const INVALID: u16 = 422;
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
        Permission {
            namespace: self.namespace.clone(),
            group: self.resource.kind.group().to_owned(),
            resource: self.resource.plural.clone(),
            subresource: None,
            verb,
        }
    }
}

/// As `kubectl auth can-i` names it: `create deployments.apps in shop`.
impl fmt::Display for Permission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut words = format!("{} {}", self.verb, self.resource);
        if !self.group.is_empty() {
            words.extend([".", &self.group]);
        }
        if let Some(subresource) = self.subresource {
            words.extend(["/", subresource]);
        }
        if let Some(namespace) = &self.namespace {
            words.extend([" in ", namespace]);
        }
        printable::sentence(&words).fmt(f)
    }
}
