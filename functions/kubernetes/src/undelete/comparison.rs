//! Compares an object of the snapshot with the one that has its name in the cluster.

use serde_json::Value;

use super::versions;
use crate::json::remove;
use crate::kinds::identity::{Identity, Kind};
use crate::kinds::origin::is_token;
use crate::manifest::clean::{Keep, manifest, volume_of};

/// What people have written of an object, in the served version. Two objects are the same if this
/// is.
pub(crate) fn as_written(kind: &Kind, served: &Kind, object: Value) -> Value {
    let keep = Keep {
        volume: true,
        ..Keep::default()
    };
    let mut written = manifest(kind, object, keep).object;
    versions::convert(&mut written, served);
    remove(&mut written, "/metadata", &["finalizers"]);
    written
}

/// Whether somebody else may make an object of this name that looks right, and is not.
pub(crate) fn can_be_made_anew(identity: &Identity) -> bool {
    match identity.kind.built_in() {
        "Secret" | "PersistentVolumeClaim" => true,
        "ServiceAccount" => identity.name == "default",
        _ => false,
    }
}

/// How a warning names the object, if the cluster has a new one of that name with other contents.
pub(crate) fn name_if_made_anew(
    identity: &Identity,
    stored: &Value,
    live: &Value,
) -> Option<String> {
    let is_same_object = stored["metadata"]["uid"] == live["metadata"]["uid"];
    if !can_be_made_anew(identity) || is_same_object || is_token(stored) {
        return None;
    }
    if let Some(volume) = volume_of(stored) {
        if volume_of(live) == Some(volume) {
            return None;
        }
        return Some(format!("{identity} (its volume was {volume})"));
    }
    let contents = ["automountServiceAccountToken", "data", "imagePullSecrets"];
    if contents.iter().all(|field| stored[field] == live[field]) {
        return None;
    }
    Some(identity.to_string())
}

/// The claim for which a volume is reserved.
pub(crate) fn claim_of(volume: &Value) -> Option<Identity> {
    let claim = &volume["spec"]["claimRef"];
    Some(Identity {
        kind: Kind {
            api_version: "v1".into(),
            kind: "PersistentVolumeClaim".into(),
        },
        namespace: claim["namespace"].as_str().map(str::to_owned),
        name: claim["name"].as_str()?.to_owned(),
    })
}
