//! A number that is equal for two objects if people would call them equal: without the status, and
//! without what the API server notes in the metadata.

use std::hash::{DefaultHasher, Hash, Hasher};

use etcd_backup_etcd::protobuf::{self, fields};
use serde_json::{Map, Value};

use super::envelope::{Envelope, METADATA_FIELD};
use super::names;
use crate::json;

/// The fields of the metadata that count, by their numbers in protobuf and their names in JSON.
const COMPARED_METADATA: [(u64, &str); 7] = [
    (1, "name"),
    (3, "namespace"),
    (9, "deletionTimestamp"),
    (11, "labels"),
    (12, "annotations"),
    (13, "ownerReferences"),
    (14, "finalizers"),
];

/// Of a value that cannot be read, every byte counts.
pub(crate) fn fingerprint(value: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    if let Some(envelope) = Envelope::open(value) {
        hash_protobuf(&envelope, &mut hasher);
    } else if let Ok(Value::Object(object)) = json::parse(value) {
        hash_json(object, &mut hasher);
    } else {
        value.hash(&mut hasher);
    }
    hasher.finish()
}

fn hash_protobuf(envelope: &Envelope<'_>, hasher: &mut DefaultHasher) {
    let status_field = names::of_object(&envelope.kind.api_version, &envelope.kind.kind)
        .and_then(|message| message.iter().find(|field| field.name == "status"))
        .map(|field| field.number);
    for (number, value) in fields(envelope.message).flatten() {
        if Some(number) == status_field {
            continue;
        }
        match value {
            protobuf::Value::Bytes(metadata) if number == METADATA_FIELD => {
                hash_protobuf_metadata(metadata, hasher);
            }
            value => (number, value).hash(hasher),
        }
    }
}

fn hash_protobuf_metadata(metadata: &[u8], hasher: &mut DefaultHasher) {
    for (number, value) in fields(metadata).flatten() {
        if COMPARED_METADATA
            .iter()
            .any(|(compared, _)| *compared == number)
        {
            (number, value).hash(hasher);
        }
    }
}

fn hash_json(mut object: Map<String, Value>, hasher: &mut DefaultHasher) {
    object.remove("status");
    if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
        metadata.retain(|name, _| {
            COMPARED_METADATA
                .iter()
                .any(|(_, compared)| compared == name)
        });
    }
    object.hash(hasher);
}
