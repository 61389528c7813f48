//! The work on one object.

use serde_json::Value;

use super::api::{Address, Permission};
use super::catalog::At;
use super::report::Fate;
use super::versions;
use crate::manifest::{Keep, manifest, remove, volume_of};
use crate::origin::is_token;
use crate::{Identity, Kind};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Create,
    /// Creates it, or else replaces the one that Kubernetes has just made.
    TakeOver,
    /// An earlier run has created it.
    Finish,
    Replace,
    /// An earlier run has replaced it.
    FinishReplacing,
}

impl Action {
    pub(super) fn creates(self) -> bool {
        !matches!(self, Self::Replace | Self::FinishReplacing)
    }

    /// The fate of the object if all goes well.
    pub(super) fn fate(self) -> Fate {
        if self.creates() {
            Fate::Created
        } else {
            Fate::Replaced
        }
    }
}

#[derive(Debug, Clone)]
pub(super) struct Task {
    pub(super) identity: Identity,
    pub(super) address: Address,
    pub(super) action: Action,
    /// Its id in the cluster, as soon as it exists.
    pub(super) uid: Option<String>,
    /// Each owner, the version in which the cluster serves it, and its id if the cluster has it.
    pub(super) owners: Vec<(At, String, Option<String>)>,
    /// Whether a claim names its old volume.
    pub(super) keeps_volume: bool,
    /// That volume, if it is to be bound to the claim.
    pub(super) volume: Option<(At, Address)>,
    /// What must be there first, because this object would make it anew.
    pub(super) dependents: Vec<At>,
    /// What must be finished first, because a later run finds it only through this object.
    pub(super) brings: Vec<At>,
}

impl Task {
    pub(super) fn new(
        identity: Identity,
        address: Address,
        action: Action,
        uid: Option<String>,
    ) -> Self {
        let (owners, dependents, brings) = Default::default();
        Self {
            identity,
            address,
            action,
            uid,
            owners,
            keeps_volume: true,
            volume: None,
            dependents,
            brings,
        }
    }

    /// What its calls may need.
    pub(super) fn permissions(&self) -> Vec<Permission> {
        let collection = &self.address.collection;
        let writes: &[_] = match self.action {
            Action::Create => &["create"],
            Action::TakeOver => &["create", "update"],
            Action::Replace => &["update"],
            Action::Finish | Action::FinishReplacing => &[],
        };
        let mut all: Vec<Permission> = ["get", "patch"]
            .iter()
            .chain(writes)
            .map(|verb| collection.permission(verb))
            .collect();
        let kind = &self.identity.kind;
        let may_get_status = kind.is_custom() || matches!(kind.built_in(), "Job" | "StatefulSet");
        if self.action.creates() && collection.resource.has_status && may_get_status {
            all.push(Permission {
                subresource: Some("status"),
                ..collection.permission("patch")
            });
        }
        let (verb, resource) = match kind.built_in() {
            "ClusterRole" | "Role" => ("escalate", &*collection.resource.plural),
            "ClusterRoleBinding" | "RoleBinding" => ("bind", "clusterroles"),
            _ => ("", ""),
        };
        all.extend((!verb.is_empty()).then(|| Permission {
            resource: resource.to_owned(),
            ..collection.permission(verb)
        }));
        all.extend(
            self.volume
                .iter()
                .flat_map(|(_, it)| ["get", "patch"].map(|verb| it.collection.permission(verb))),
        );
        all
    }

    /// Whether somebody else may make an object of this name that looks right, and is not.
    pub(super) fn can_be_made_anew(Identity { kind, name, .. }: &Identity) -> bool {
        matches!(
            (kind.built_in(), name.as_str()),
            ("Secret" | "PersistentVolumeClaim", _) | ("ServiceAccount", "default")
        )
    }

    /// How a warning names the object, if the one in the cluster is such a one.
    pub(super) fn made_anew(identity: &Identity, stored: &Value, now: &Value) -> Option<String> {
        if !Self::can_be_made_anew(identity)
            || stored["metadata"]["uid"] == now["metadata"]["uid"]
            || is_token(stored)
        {
            return None;
        }
        if let Some(volume) = volume_of(stored) {
            return (volume_of(now) != Some(volume))
                .then(|| format!("{identity} (its volume was {volume})"));
        }
        let differs = ["automountServiceAccountToken", "data", "imagePullSecrets"]
            .iter()
            .any(|part| stored[part] != now[part]);
        differs.then(|| identity.to_string())
    }
}

/// What people have written of an object, in the served version. Two objects are the same if this
/// is.
pub(super) fn as_written(kind: &Kind, served: &Kind, object: Value) -> Value {
    let (mut written, _) = manifest(
        kind,
        object,
        Keep {
            volume: true,
            ..Keep::default()
        },
    );
    versions::convert(&mut written, served);
    remove(&mut written, "/metadata", &["finalizers"]);
    written
}

/// The claim for which a volume is reserved.
pub(super) fn claim_of(volume: &Value) -> Option<Identity> {
    let (claim, kind) = (
        &volume["spec"]["claimRef"],
        Kind {
            api_version: "v1".into(),
            kind: "PersistentVolumeClaim".into(),
        },
    );
    Some(Identity {
        kind,
        namespace: claim["namespace"].as_str().map(str::to_owned),
        name: claim["name"].as_str()?.to_owned(),
    })
}
