//! Says whether an object is one that is created, changed or deleted in the normal course of
//! things.

use serde_json::Value;

use super::reread::Object;
use super::sighting::Sighting;
use crate::decoding::metadata::{Metadata, Owner};
use crate::kinds::identity::{Identity, Kind};
use crate::kinds::origin::{has_ended, is_always_of_cluster, is_automatic};
use crate::kinds::table::Rule;

/// The annotation of an object that Helm makes, and deletes, around an install or an upgrade.
const HELM_HOOK: &str = "helm.sh/hook";
/// The annotation of the rules of flow control that the API server makes, and deletes, itself.
const UPDATED_BY_API_SERVER: &str = "apf.kubernetes.io/autoupdate-spec";
/// The signer whose bundle kube-controller-manager replaces when the cluster's CA changes.
const API_SERVER_SIGNER: &str = "kubernetes.io/kube-apiserver-serving";

/// When the deletion of an object is routine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Routine {
    /// The cluster makes the object itself.
    Always,
    /// It has served its purpose, or its controller replaces it. It is a loss only if the deletion
    /// of something else takes it along.
    UnlessTakenAlong,
    /// The same for a Secret that its controller has made for a moment, if it has gone soon.
    IfShortLived,
    /// Only if a routine deletion takes it along.
    NotByItself,
}

impl Routine {
    /// Whether the object alone shows that its deletion is routine.
    pub(super) fn is_certain(self) -> bool {
        matches!(self, Self::Always | Self::UnlessTakenAlong)
    }

    /// It does not know yet whether the object's controller was being deleted: that is a cause.
    pub(super) fn of(object: &Object, sighting: &Sighting) -> Self {
        if is_of_cluster(object) {
            return Self::Always;
        }
        let kind = &object.kind_for_rules();
        let is_disposable = if object.helm_record().is_some() {
            is_pruned(object, sighting)
        } else if let Some(metadata) = &object.metadata {
            is_disposable(kind, metadata, || object.contents())
        } else {
            kind.is(Rule::ShortLived)
        };
        if is_disposable {
            Self::UnlessTakenAlong
        } else {
            Self::NotByItself
        }
    }
}

/// Whether the cluster makes the object itself.
fn is_of_cluster(object: &Object) -> bool {
    let identity = Identity {
        kind: object.kind_for_rules(),
        ..object.identity.clone()
    };
    let kind = &identity.kind;
    is_always_of_cluster(&identity)
        || kind.is_pod_network_record()
        || (object.metadata.is_some()
            && kind.is(Rule::PartlyOfCluster)
            && is_automatic(kind, &object.contents(), None))
}

/// Whether the cluster or Helm keeps the object as it must be, so that its changes are routine.
pub(super) fn is_kept_by_cluster(object: &Object) -> bool {
    let kind = object.kind_for_rules();
    let is_controlled =
        kind.is(Rule::Transient) && object.metadata.as_ref().is_some_and(is_managed);
    is_controlled
        || kind.is(Rule::ShortLived)
        || object.helm_record().is_some()
        || is_of_cluster(object)
}

/// Whether a controller, or Helm, has created the object as it goes.
pub(super) fn is_created_routinely(object: &Object) -> bool {
    object.metadata.as_ref().is_some_and(is_managed) || is_kept_by_cluster(object)
}

/// Whether an object that is no record of Helm is deleted in the normal course of things, as long
/// as its controller is at work. `contents` reads it, which few kinds need.
pub(crate) fn is_disposable(
    kind: &Kind,
    metadata: &Metadata,
    contents: impl Fn() -> Value,
) -> bool {
    let is_replaceable = is_managed(metadata) && !kind.is(Rule::Irreplaceable);
    is_replaceable || is_cleared_away(kind, metadata, contents)
}

/// The controller, if it may have made this Secret only for a moment, as cert-manager does for the
/// next key. Nobody else can know a generated name, and rely on it.
pub(crate) fn controller_of_generated_secret<'m>(
    kind: &Kind,
    metadata: &'m Metadata,
) -> Option<&'m Owner> {
    if kind.built_in() != "Secret" || metadata.generate_name.is_empty() {
        return None;
    }
    metadata
        .owner_references
        .iter()
        .find(|owner| owner.is_controller())
}

/// Whether a controller, or Helm, makes and deletes the object as it goes.
fn is_managed(metadata: &Metadata) -> bool {
    metadata.owner_references.iter().any(Owner::is_controller)
        || metadata.annotations.contains_key(HELM_HOOK)
}

/// Whether Kubernetes deletes it by itself, without an owner. For Pods and Jobs, see `podgc` and
/// `ttlafterfinished` in its `pkg/controller`. The tests name the code for the other kinds.
fn is_cleared_away(kind: &Kind, metadata: &Metadata, contents: impl Fn() -> Value) -> bool {
    match kind.built_in() {
        "Pod" => has_ended(kind, &contents()),
        "Job" => {
            let job = contents();
            has_ended(kind, &job) && !job["spec"]["ttlSecondsAfterFinished"].is_null()
        }
        "ClusterTrustBundle" => contents()["spec"]["signerName"] == API_SERVER_SIGNER,
        "FlowSchema" | "PriorityLevelConfiguration" => {
            let is_updated = metadata.annotations.get(UPDATED_BY_API_SERVER);
            is_updated.is_some_and(|value| value == "true")
        }
        // Every bootstrap token has such a name, so no other Secret is read here.
        "Secret" if metadata.name.starts_with("bootstrap-token-") => {
            let secret = contents();
            secret["type"] == "bootstrap.kubernetes.io/token"
                && !secret["data"]["expiration"].is_null()
        }
        _ => kind.is(Rule::ShortLived),
    }
}

/// Helm deletes old records outright, and never the deployed one (`removeLeastRecent` in its
/// `pkg/storage/storage.go`).
fn is_pruned(record: &Object, sighting: &Sighting) -> bool {
    if sighting.began != sighting.ended {
        return false;
    }
    match record.metadata.as_ref().and_then(Metadata::helm_status) {
        Some(status) => status != "deployed",
        None => sighting.has_successor,
    }
}
