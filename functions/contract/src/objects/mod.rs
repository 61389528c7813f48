//! The function `objects`.

mod event;
mod log;

pub use event::{Event, Mode};
use jiff::Timestamp;
pub use log::{Change, Deletion, Gap, Log, Routine, What};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::advice::Steps;
use crate::warning::Warning;

/// The response.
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

/// Where the objects were read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Source {
    /// The recovery point.
    pub recovery_point: Timestamp,
    /// Its snapshot.
    pub snapshot: String,
    /// Whose snapshot it is.
    pub member: String,
}

/// The point in etcd's history at which the objects were read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Moment {
    /// The revision of etcd.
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
    /// The moment that was read, if you asked for a time or a revision. The recovery point is then
    /// the first one after that moment.
    #[serde(flatten)]
    pub moment: Option<Moment>,
    /// A Kubernetes `List`.
    pub list: List,
    /// What was left out, and what does not come back.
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

/// An object, without its contents.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Named {
    /// Such as `apps/v1`.
    pub api_version: String,
    /// Such as `Deployment`.
    pub kind: String,
    /// The namespace, or `null` for a cluster-wide object.
    pub namespace: Option<String>,
    /// Its name.
    pub name: String,
}

impl Named {
    /// Whether it is a namespace itself.
    #[must_use]
    pub fn is_namespace(&self) -> bool {
        self.api_version == "v1" && self.kind == "Namespace"
    }

    /// Whether it is a Node, which `undelete` never writes.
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
    /// What the operator should know.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<Warning>,
}

/// An object that both states have, with different contents.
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
    /// Only in a terminal with `--verbose`: the values of those fields. The data and the
    /// annotations of a Secret are never among them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<FieldValues>,
}

/// The two values of a field that differs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct FieldValues {
    /// The field.
    pub field: String,
    /// Its value in the first state, or `null` if the object lacks the field there.
    pub from: Option<Value>,
    /// The same in the second state.
    pub to: Option<Value>,
}

/// The response to `find`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct FoundAt {
    /// The newest recovery point that has the object.
    #[serde(flatten)]
    pub source: Source,
    /// The objects that were found there.
    pub objects: Vec<Named>,
    /// The events that you can send to get these objects.
    #[serde(flatten)]
    pub next_steps: Steps,
    /// What the operator should know.
    pub warnings: Vec<Warning>,
}

/// The response to `list`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Inventory {
    /// The snapshot from which the objects were read. It is absent if they were read from a file.
    #[serde(flatten)]
    pub source: Option<Source>,
    /// The moment that was read, if you asked for a time or a revision. The recovery point is then
    /// the first one after that moment.
    #[serde(flatten)]
    pub moment: Option<Moment>,
    /// The number of objects of each kind in each namespace.
    pub objects: Vec<Counted>,
    /// What the operator should know.
    pub warnings: Vec<Warning>,
}

/// How many objects of a kind a namespace has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Counted {
    /// Such as `apps/v1`. It is empty for values that are encrypted, or that are not Kubernetes
    /// objects.
    pub api_version: String,
    /// Such as `Deployment`.
    pub kind: String,
    /// The namespace, or `null` for cluster-wide objects.
    pub namespace: Option<String>,
    /// The number of objects.
    pub count: u64,
    /// The bytes that they take in etcd.
    pub bytes: u64,
}
