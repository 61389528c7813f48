//! What is special about a kind of object. `undelete`, `objects get` and `objects diff` all go by
//! this table.

use super::identity::Kind;

/// When the objects of a kind are created, in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    Definitions,
    Namespaces,
    /// Kubernetes deletes a token whose account does not exist.
    Accounts,
    Plain,
    /// Only somebody who has all permissions may bind a role that does not exist.
    Bindings,
    Volumes,
    Claims,
    Pods,
    /// They would refuse the claims and Pods that were older than they. A workload's first Pods
    /// must not escape them.
    Limits,
    Custom,
    Workloads,
    /// They make the API server refuse other objects until their own servers run.
    Webhooks,
}

/// A rule for all objects of a kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rule {
    /// The cluster writes them itself.
    OfCluster,
    /// The cluster writes some of them itself, and only an object's contents show whether this is
    /// one.
    PartlyOfCluster,
    /// Their owner makes them and deletes them as it goes.
    Transient,
    /// Kubernetes deletes them when they have served their purpose, also if they have no owner.
    /// Only their deletion is routine: they come back like any other object.
    ShortLived,
    /// Their owner would make another one, with another password or an empty disk, or none.
    Irreplaceable,
    /// They give somebody access or power, so a person should see their names before they come
    /// back.
    Sensitive,
    /// Their beta version has the same fields as the later one.
    Unchanged,
    /// They are the versions of their owner, of which most are only its history. A quota may have
    /// no room for all, so those in use come first.
    Revision,
    /// They come after their owner, because its webhook takes one without an owner for a rival
    /// (keda#4457).
    AfterOwner,
    /// The cluster writes uids or notes of its own into their spec, labels or annotations.
    Stamped,
    /// Custom objects whose status says what exists now, so that the old one must not come back.
    StaleStatus,
}

use Rule::{
    AfterOwner, Irreplaceable, OfCluster, PartlyOfCluster, Revision, Sensitive, ShortLived,
    StaleStatus, Stamped, Transient, Unchanged,
};

/// The custom kinds of which something is known. Their names have their group after a dot.
pub(crate) const ARGO_APPLICATION: &str = "Application.argoproj.io";
pub(crate) const VOLUME_SNAPSHOT: &str = "VolumeSnapshot.snapshot.storage.k8s.io";
pub(crate) const VOLUME_SNAPSHOT_CONTENT: &str = "VolumeSnapshotContent.snapshot.storage.k8s.io";
const KNOWN_CUSTOM_KINDS: [&str; 3] = [ARGO_APPLICATION, VOLUME_SNAPSHOT, VOLUME_SNAPSHOT_CONTENT];

/// Within a stage, a file has the kinds in this order. Kubernetes' other kinds are plain, and have
/// no rules.
const TABLE: &[(&str, Stage, &[Rule])] = &[
    ("CustomResourceDefinition", Stage::Definitions, &[]),
    ("Namespace", Stage::Namespaces, &[Irreplaceable]),
    ("ServiceAccount", Stage::Accounts, &[PartlyOfCluster]),
    (
        "Secret",
        Stage::Plain,
        &[PartlyOfCluster, Irreplaceable, Sensitive],
    ),
    ("ConfigMap", Stage::Plain, &[]),
    ("ClusterRole", Stage::Plain, &[Sensitive, Unchanged]),
    ("Role", Stage::Plain, &[Sensitive, Unchanged]),
    ("Service", Stage::Plain, &[]),
    ("Endpoints", Stage::Plain, &[PartlyOfCluster]),
    ("EndpointSlice", Stage::Plain, &[PartlyOfCluster, Unchanged]),
    ("CSIDriver", Stage::Plain, &[Unchanged]),
    ("IngressClass", Stage::Plain, &[Unchanged]),
    ("PodDisruptionBudget", Stage::Plain, &[Unchanged]),
    ("PriorityClass", Stage::Plain, &[Unchanged]),
    ("RuntimeClass", Stage::Plain, &[Unchanged]),
    ("StorageClass", Stage::Plain, &[Unchanged]),
    ("CSINode", Stage::Plain, &[OfCluster]),
    ("CSIStorageCapacity", Stage::Plain, &[OfCluster]),
    ("Event", Stage::Plain, &[OfCluster]),
    ("IPAddress", Stage::Plain, &[OfCluster]),
    ("Lease", Stage::Plain, &[OfCluster]),
    ("Node", Stage::Plain, &[OfCluster]),
    ("RangeAllocation", Stage::Plain, &[OfCluster]),
    ("VolumeAttachment", Stage::Plain, &[OfCluster]),
    ("HorizontalPodAutoscaler", Stage::Plain, &[AfterOwner]),
    ("CertificateSigningRequest", Stage::Plain, &[ShortLived]),
    ("Eviction", Stage::Plain, &[ShortLived]),
    ("LeaseCandidate", Stage::Plain, &[ShortLived]),
    ("PodCertificateRequest", Stage::Plain, &[ShortLived]),
    ("ResourcePoolStatusRequest", Stage::Plain, &[ShortLived]),
    ("ResourceSlice", Stage::Plain, &[ShortLived]),
    ("StorageVersion", Stage::Plain, &[ShortLived]),
    (
        "ClusterRoleBinding",
        Stage::Bindings,
        &[Sensitive, Unchanged],
    ),
    ("RoleBinding", Stage::Bindings, &[Sensitive, Unchanged]),
    (
        "PersistentVolume",
        Stage::Volumes,
        &[Irreplaceable, Stamped],
    ),
    (VOLUME_SNAPSHOT_CONTENT, Stage::Volumes, &[StaleStatus]),
    (
        "PersistentVolumeClaim",
        Stage::Claims,
        &[Irreplaceable, Stamped],
    ),
    ("Pod", Stage::Pods, &[Transient, Stamped]),
    ("LimitRange", Stage::Limits, &[]),
    ("ResourceQuota", Stage::Limits, &[]),
    (VOLUME_SNAPSHOT, Stage::Custom, &[StaleStatus]),
    (
        "ControllerRevision",
        Stage::Workloads,
        &[Transient, Revision],
    ),
    ("ReplicaSet", Stage::Workloads, &[Transient, Revision]),
    ("Job", Stage::Workloads, &[Transient, Stamped]),
    ("CronJob", Stage::Workloads, &[Unchanged]),
    ("DaemonSet", Stage::Workloads, &[]),
    ("Deployment", Stage::Workloads, &[]),
    ("ReplicationController", Stage::Workloads, &[]),
    ("StatefulSet", Stage::Workloads, &[]),
    ("APIService", Stage::Webhooks, &[PartlyOfCluster, Sensitive]),
    (
        "MutatingAdmissionPolicyBinding",
        Stage::Webhooks,
        &[Sensitive],
    ),
    (
        "MutatingWebhookConfiguration",
        Stage::Webhooks,
        &[Sensitive],
    ),
    (
        "ValidatingAdmissionPolicyBinding",
        Stage::Webhooks,
        &[Sensitive, Unchanged],
    ),
    (
        "ValidatingWebhookConfiguration",
        Stage::Webhooks,
        &[Sensitive],
    ),
];

/// The kinds in the table that Kubernetes itself defines.
pub(crate) fn built_in_kinds() -> impl Iterator<Item = &'static str> {
    let kinds = TABLE.iter().map(|(kind, ..)| *kind);
    kinds.filter(|kind| !KNOWN_CUSTOM_KINDS.contains(kind))
}

/// The place of a kind in a file for `kubectl apply`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ApplyOrder {
    stage: Stage,
    row: usize,
}

impl Kind {
    /// Its name if Kubernetes defines it, or one of the constants above. Otherwise it is empty.
    pub(crate) fn known_name(&self) -> &str {
        if !self.is_custom() {
            return &self.kind;
        }
        let is_own = |name: &&str| name.split_once('.') == Some((&self.kind, self.group()));
        KNOWN_CUSTOM_KINDS.into_iter().find(is_own).unwrap_or("")
    }

    fn row(&self) -> Option<usize> {
        let name = self.known_name();
        TABLE.iter().position(|(kind, ..)| *kind == name)
    }

    pub(crate) fn is_custom(&self) -> bool {
        self.built_in().is_empty()
    }

    /// Whether it is a custom kind whose objects get their old status again.
    pub(crate) fn keeps_custom_status(&self) -> bool {
        self.is_custom() && !self.is(StaleStatus)
    }

    pub(crate) fn stage(&self) -> Stage {
        match self.row().map(|row| TABLE[row]) {
            Some((_, stage, _)) => stage,
            None if self.is_custom() => Stage::Custom,
            None => Stage::Plain,
        }
    }

    /// Kinds that are not in the table come last in their stage.
    pub(crate) fn rank(&self) -> ApplyOrder {
        ApplyOrder {
            stage: self.stage(),
            row: self.row().unwrap_or(TABLE.len()),
        }
    }

    /// Whether the table has this rule for the kind.
    pub(crate) fn is(&self, rule: Rule) -> bool {
        let Some(row) = self.row() else {
            return false;
        };
        let (_, _, rules) = TABLE[row];
        rules.contains(&rule)
    }
}
