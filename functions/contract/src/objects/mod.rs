//! Event and response types of the `objects` function.

mod event;
mod log;

pub use event::{Event, Mode};
use jiff::Timestamp;
pub use log::{Change, Deletion, Gap, Log, Routine, What};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::advice::Steps;
use crate::warning::Warning;

/// The response of the `objects` function.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged)]
pub enum Response {
    /// The response to `get`.
    Get(Objects),
    /// The response to `diff`.
    Diff(Differences),
    /// The response to `find`.
    Find(FoundAt),
    /// The response to `list`.
    List(Inventory),
    /// The response to `log`.
    Log(Log),
}

impl Response {
    /// Returns the warnings for the operator.
    #[must_use]
    pub fn warnings(&self) -> &[Warning] {
        match self {
            Self::Get(result) => &result.warnings,
            Self::Diff(result) => &result.warnings,
            Self::Find(result) => &result.warnings,
            Self::List(result) => &result.warnings,
            Self::Log(result) => &result.warnings,
        }
    }
}

/// The snapshot that the objects were read from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Source {
    /// The recovery point.
    pub recovery_point: Timestamp,
    /// The ID of the snapshot that was read.
    pub snapshot: String,
    /// The member that the snapshot belongs to.
    pub member: String,
}

/// The point in etcd's history at which the objects were read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Moment {
    /// The etcd revision.
    pub revision: i64,
    /// The time of that revision, which may be a few seconds too early. It is `null` if no times
    /// can be read from the history.
    pub as_of: Option<Timestamp>,
}

/// The response to `get`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Objects {
    /// The snapshot from which the objects were read. It is absent if they were read from a file.
    #[serde(flatten)]
    pub source: Option<Source>,
    /// The point in time that was read, if you requested a time or revision. In that case,
    /// `recovery_point` is the first recovery point after that time.
    #[serde(flatten)]
    pub moment: Option<Moment>,
    /// A Kubernetes `List`.
    pub list: List,
    /// Warnings about anything that was omitted or cannot be restored.
    pub warnings: Vec<Warning>,
}

/// A Kubernetes `List`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct List {
    /// `v1`.
    pub api_version: String,
    /// `List`.
    pub kind: String,
    /// The objects, in the order in which they can be applied.
    pub items: Vec<Map<String, Value>>,
}

/// The identity of a Kubernetes object, without its contents.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Named {
    /// The API version, such as `apps/v1`.
    pub api_version: String,
    /// The kind, such as `Deployment`.
    pub kind: String,
    /// The namespace, or `null` for a cluster-wide object.
    pub namespace: Option<String>,
    /// The object's name.
    pub name: String,
}

impl Named {
    /// Returns whether the object is a Namespace.
    #[must_use]
    pub fn is_namespace(&self) -> bool {
        self.api_version == "v1" && self.kind == "Namespace"
    }

    /// Returns whether the object is a Node, which `undelete` never writes.
    #[must_use]
    pub fn is_node(&self) -> bool {
        self.api_version == "v1" && self.kind == "Node"
    }
}

/// The response to `diff`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Differences {
    /// The objects that exist only in the second state, the one to compare with.
    pub added: Vec<Named>,
    /// The objects that exist only in the first state.
    pub removed: Vec<Named>,
    /// The objects that exist in both states, with different contents.
    pub changed: Vec<Differing>,
    /// The point in time of the first state, if you asked for a time or a revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<Moment>,
    /// The point in time of the second state, if you asked for a time or a revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<Moment>,
    /// Warnings for the operator.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Warning>,
}

/// An object whose contents differ between the two states.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Differing {
    /// The object.
    #[serde(flatten)]
    pub object: Named,
    /// The fields that differ, such as `spec.replicas`. The list is empty if the object is
    /// encrypted.
    #[serde(default)]
    pub fields: Vec<String>,
    /// The values of the differing fields, included only by the CLI with `--verbose`. A Secret's
    /// data and annotations are always omitted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<FieldValues>,
}

/// The two values of a field that differs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct FieldValues {
    /// The field's path.
    pub field: String,
    /// The value in the first state, or `null` if the field is absent there.
    pub from: Option<Value>,
    /// The value in the second state, or `null` if the field is absent there.
    pub to: Option<Value>,
}

/// The response to `find`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct FoundAt {
    /// The newest recovery point that has the object.
    #[serde(flatten)]
    pub source: Source,
    /// The matching objects in that recovery point.
    pub objects: Vec<Named>,
    /// The events that you can send to get these objects.
    #[serde(flatten)]
    pub next_steps: Steps,
    /// Warnings for the operator.
    pub warnings: Vec<Warning>,
}

/// The response to `list`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Inventory {
    /// The snapshot from which the objects were read. It is absent if they were read from a file.
    #[serde(flatten)]
    pub source: Option<Source>,
    /// The point in time that was read, if you requested a time or revision. In that case,
    /// `recovery_point` is the first recovery point after that time.
    #[serde(flatten)]
    pub moment: Option<Moment>,
    /// The number of objects of each kind in each namespace.
    pub objects: Vec<Counted>,
    /// Warnings for the operator.
    pub warnings: Vec<Warning>,
}

/// The number and size of the objects of one kind in one namespace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Counted {
    /// The API version, such as `apps/v1`. Empty for values that are encrypted or are not
    /// Kubernetes objects.
    pub api_version: String,
    /// The kind, such as `Deployment`.
    pub kind: String,
    /// The namespace, or `null` for cluster-wide objects.
    pub namespace: Option<String>,
    /// The number of objects.
    pub count: u64,
    /// The objects' total size in etcd, in bytes.
    pub bytes: u64,
}
