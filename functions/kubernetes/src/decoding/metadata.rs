//! The metadata of an object, in a snapshot or in a cluster.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use super::envelope::Envelope;
use super::message::Decoder;
use super::names;
use crate::kinds::identity::Kind;

/// The field manager under which `undelete` creates an object. The object is unfinished for as long
/// as it names this one.
pub(crate) const CREATOR: &str = "etcd-backup-undelete";
/// The same for an object that it has replaced.
pub(crate) const REPLACER: &str = "etcd-backup-overwrite";
/// The annotation for an object without any other field, which would name no manager.
pub(crate) const UNFINISHED_ANNOTATION: &str = "etcd-backup/unfinished";
/// The annotation in which Helm notes where the release of an object is installed.
pub(crate) const RELEASE_NAMESPACE: &str = "meta.helm.sh/release-namespace";

/// What `undelete` has begun with an object, and not finished.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unfinished {
    Creating,
    Replacing,
}

/// `ObjectMeta`, as far as it is needed.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Metadata {
    pub(crate) name: String,
    pub(crate) generate_name: String,
    pub(crate) uid: String,
    pub(crate) creation_timestamp: Option<String>,
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) annotations: BTreeMap<String, String>,
    pub(crate) owner_references: Vec<Owner>,
    pub(crate) finalizers: Vec<String>,
    pub(crate) deletion_timestamp: Option<String>,
    managed_fields: Vec<Manager>,
}

/// `OwnerReference`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Owner {
    api_version: String,
    kind: String,
    pub(crate) name: String,
    pub(crate) uid: String,
    controller: Option<bool>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Manager {
    manager: String,
}

/// A release of Helm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Release {
    pub(crate) name: String,
    /// The namespace in which it is installed.
    pub(crate) namespace: Option<String>,
}

impl Metadata {
    /// Those of an object in JSON. They are empty if they cannot be read.
    pub(crate) fn of(object: &Value) -> Self {
        Self::deserialize(&object["metadata"]).unwrap_or_default()
    }

    /// Reads them from a stored value, without the rest of the object.
    pub(crate) fn read(value: &[u8]) -> Option<Self> {
        #[derive(Deserialize)]
        struct Json {
            metadata: Metadata,
        }
        const NAME: &str = "meta.v1.ObjectMeta";
        let Some(envelope) = Envelope::open(value) else {
            return serde_json::from_slice(value)
                .ok()
                .map(|Json { metadata }| metadata);
        };
        let fields = Decoder::default()
            .message(envelope.metadata()?, NAME, names::message(NAME)?)
            .ok()?;
        Self::deserialize(Value::from(fields)).ok()
    }

    /// What `undelete` has begun with the object, if that still has its mark.
    pub(crate) fn unfinished(&self) -> Option<Unfinished> {
        if self.has_manager(CREATOR) || self.annotations.contains_key(UNFINISHED_ANNOTATION) {
            Some(Unfinished::Creating)
        } else if self.has_manager(REPLACER) {
            Some(Unfinished::Replacing)
        } else {
            None
        }
    }

    fn has_manager(&self, name: &str) -> bool {
        self.managed_fields
            .iter()
            .any(|entry| entry.manager == name)
    }

    pub(crate) fn is_helm_record(&self) -> bool {
        self.labels
            .get("owner")
            .is_some_and(|owner| owner == "helm")
    }

    /// The status of the release, such as `deployed`, if the object is one of Helm's records.
    pub(crate) fn helm_status(&self) -> Option<&str> {
        self.labels.get("status").map(String::as_str)
    }

    /// The release to which the object belongs, or of which it is a record. `namespace` is the
    /// object's own.
    pub(crate) fn release(&self, namespace: Option<&str>) -> Option<Release> {
        if self.is_helm_record() {
            return Some(Release {
                name: self.labels.get("name")?.clone(),
                namespace: namespace.map(str::to_owned),
            });
        }
        let name = self.annotations.get("meta.helm.sh/release-name")?.clone();
        Some(Release {
            name,
            namespace: self.annotations.get(RELEASE_NAMESPACE).cloned(),
        })
    }
}

impl Owner {
    pub(crate) fn kind(&self) -> Kind {
        Kind {
            api_version: self.api_version.clone(),
            kind: self.kind.clone(),
        }
    }

    pub(crate) fn is_controller(&self) -> bool {
        self.controller == Some(true)
    }
}
