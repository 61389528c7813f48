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
    /// Their owner would make another one, with another password or an empty disk, or none.
    Irreplaceable,
    /// They give somebody access or power, so a person should see their names before they come
    /// back.
    Sensitive,
    /// Their beta version has the same fields as the later one.
    Unchanged,
}

use Rule::{Irreplaceable, OfCluster, PartlyOfCluster, Sensitive, Transient, Unchanged};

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
    (
        "ClusterRoleBinding",
        Stage::Bindings,
        &[Sensitive, Unchanged],
    ),
    ("RoleBinding", Stage::Bindings, &[Sensitive, Unchanged]),
    ("PersistentVolume", Stage::Volumes, &[Irreplaceable]),
    ("PersistentVolumeClaim", Stage::Claims, &[Irreplaceable]),
    ("Pod", Stage::Pods, &[Transient]),
    ("LimitRange", Stage::Limits, &[]),
    ("ResourceQuota", Stage::Limits, &[]),
    ("ControllerRevision", Stage::Workloads, &[Transient]),
    ("ReplicaSet", Stage::Workloads, &[Transient]),
    ("Job", Stage::Workloads, &[Transient]),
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

/// The place of a kind in a file for `kubectl apply`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank {
    stage: Stage,
    row: usize,
}

impl Kind {
    fn row(&self) -> Option<usize> {
        let name = self.built_in();
        TABLE.iter().position(|(kind, ..)| *kind == name)
    }

    pub(crate) fn is_custom(&self) -> bool {
        self.built_in().is_empty()
    }

    pub(crate) fn stage(&self) -> Stage {
        match self.row().map(|row| TABLE[row]) {
            Some((_, stage, _)) => stage,
            None if self.is_custom() => Stage::Custom,
            None => Stage::Plain,
        }
    }

    /// Kinds that are not in the table come last in their stage.
    pub(crate) fn rank(&self) -> Rank {
        Rank {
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
