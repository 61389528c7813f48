//! What an object says about itself in its metadata, without reading the rest.

use std::hash::{DefaultHasher, Hash, Hasher};

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

use super::object::{Identity, Kind, opened};
use super::{json, names};
use etcd_backup_etcd::protobuf::{self, Malformed, fields};

/// An object's identity, and who made it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Head {
    /// Which object it is.
    pub identity: Identity,
    /// Whether a controller made it for another object, and makes it again.
    pub is_owned: bool,
    /// Whether somebody has deleted it, and only a finalizer keeps it. Such a namespace has lost
    /// most of its objects.
    pub is_leaving: bool,
}

/// The metadata of an object that is stored as JSON.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Json {
    api_version: String,
    kind: String,
    metadata: Brief,
}

/// The part of the metadata that is read of each version of each object.
#[derive(Deserialize, Default)]
#[serde(rename_all = "camelCase", default)]
struct Brief {
    name: String,
    namespace: Option<String>,
    owner_references: Vec<Owner>,
    deletion_timestamp: Option<IgnoredAny>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Owner {
    uid: String,
    controller: Option<bool>,
}

impl Head {
    /// Reads the metadata of a stored object.
    pub(crate) fn read(value: &[u8]) -> Option<Self> {
        let (
            kind,
            Brief {
                name,
                namespace,
                owner_references,
                deletion_timestamp,
            },
        ) = brief(value)?;
        let is_owned = owner_references
            .iter()
            .any(|owner| owner.controller == Some(true));
        let namespace = namespace.filter(|namespace| !namespace.is_empty());
        Some(Self {
            identity: Identity {
                kind,
                namespace,
                name,
            },
            is_owned,
            is_leaving: deletion_timestamp.is_some(),
        })
    }
}

/// The ids of a stored object's owners.
pub(crate) fn owners(value: &[u8]) -> impl Iterator<Item = String> + use<> {
    brief(value)
        .into_iter()
        .flat_map(|(_, brief)| brief.owner_references)
        .map(|owner| owner.uid)
}

fn brief(value: &[u8]) -> Option<(Kind, Brief)> {
    if let Some((kind, raw)) = opened(value) {
        return Some((kind, of_protobuf(metadata_of(raw)?).ok()?));
    }
    value.first().filter(|byte| **byte == b'{')?;
    let Json {
        api_version,
        kind,
        metadata,
    } = serde_json::from_slice(value).ok()?;
    Some((Kind { api_version, kind }, metadata))
}

/// In protobuf, every object has its metadata in field 1, also one of an unknown kind.
pub(crate) fn metadata_of(object: &[u8]) -> Option<&[u8]> {
    protobuf::bytes(
        fields(object)
            .find_map(|field| field.ok().filter(|(number, _)| *number == 1))?
            .1,
    )
    .ok()
}

/// `ObjectMeta` and `OwnerReference` of `k8s.io/apimachinery/pkg/apis/meta/v1`.
fn of_protobuf(metadata: &[u8]) -> Result<Brief, Malformed> {
    let mut read = Brief::default();
    for field in fields(metadata) {
        let text =
            |value| protobuf::bytes(value).map(|bytes| String::from_utf8_lossy(bytes).into_owned());
        match field? {
            (1, name) => read.name = text(name)?,
            (3, namespace) => read.namespace = Some(text(namespace)?),
            (9, _) => read.deletion_timestamp = Some(IgnoredAny),
            (13, reference) => {
                let mut owner = Owner::default();
                for field in fields(protobuf::bytes(reference)?).flatten() {
                    match field {
                        (4, uid) => owner.uid = text(uid)?,
                        (6, switch) => {
                            owner.controller = Some(switch == protobuf::Value::Number(1))
                        }
                        _ => {}
                    }
                }
                read.owner_references.push(owner);
            }
            _ => {}
        }
    }
    Ok(read)
}

/// A number that is equal for two objects if people would call them equal: without the status, and
/// what the API server notes in the metadata.
#[must_use]
pub(crate) fn fingerprint(value: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    match opened(value) {
        Some((kind, raw)) => {
            let message = names::of_object(&kind.api_version, &kind.kind);
            let status =
                message.and_then(|message| message.iter().find(|field| field.name == "status"));
            for (number, value) in fields(raw)
                .flatten()
                .filter(|(number, _)| status.is_none_or(|it| it.number != *number))
            {
                match value {
                    // Only names, a deletion, labels, annotations, owners and finalizers.
                    protobuf::Value::Bytes(metadata) if number == 1 => {
                        let kept = fields(metadata)
                            .flatten()
                            .filter(|(number, _)| [1, 3, 9, 11, 12, 13, 14].contains(number));
                        kept.for_each(|field| field.hash(&mut hasher));
                    }
                    value => (number, value).hash(&mut hasher),
                }
            }
        }
        None => match json::parse(value) {
            Ok(Value::Object(mut object)) => {
                object.remove("status");
                if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
                    let kept = [
                        "name",
                        "namespace",
                        "deletionTimestamp",
                        "labels",
                        "annotations",
                        "ownerReferences",
                        "finalizers",
                    ];
                    metadata.retain(|name, _| kept.contains(&name.as_str()));
                }
                object.hash(&mut hasher);
            }
            _ => value.hash(&mut hasher),
        },
    }
    hasher.finish()
}
