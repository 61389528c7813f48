//! What is special about a kind of object. `undelete`, `objects get` and `objects diff` all go by
//! this table.

use super::identity::Kind;

/// When the objects of a kind are created, in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WriteTier {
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
    RolloutRevision,
    /// They come after their owner, because its webhook takes one without an owner for a rival
    /// (keda#4457).
    AfterOwner,
    /// The cluster writes uids or notes of its own into their spec, labels or annotations.
    Stamped,
    /// Custom objects whose status says what exists now, so that the old one must not come back.
    StaleStatus,
    /// `--overwrite` does not write them, because the cluster keeps its own state in their fields.
    NeverReplaced,
    /// A period leaves their changes alone, because other objects may rely on the new version.
    Spared,
    /// A network plugin notes in them which addresses are in use. An old version would give the
    /// address of a running Pod to another (calico#4374).
    NetworkRecord,
}

use Rule::{
    AfterOwner, Irreplaceable, NetworkRecord, NeverReplaced, OfCluster, PartlyOfCluster,
    RolloutRevision, Sensitive, ShortLived, Spared, StaleStatus, Stamped, Transient, Unchanged,
};

/// The custom kinds of which something is known. Their names have their group after a dot.
pub(crate) const ARGO_APPLICATION: &str = "Application.argoproj.io";
pub(crate) const VOLUME_SNAPSHOT: &str = "VolumeSnapshot.snapshot.storage.k8s.io";
pub(crate) const VOLUME_SNAPSHOT_CONTENT: &str = "VolumeSnapshotContent.snapshot.storage.k8s.io";
const KNOWN_CUSTOM_KINDS: [&str; 3] = [ARGO_APPLICATION, VOLUME_SNAPSHOT, VOLUME_SNAPSHOT_CONTENT];

/// The kinds with the rule [`NetworkRecord`], by their groups. The pools and the policies in these
/// groups are written by people.
const NETWORK_RECORDS: [(&str, &[&str]); 5] = [
    (
        "cilium.io",
        &[
            "CiliumEndpoint",
            "CiliumEndpointSlice",
            "CiliumIdentity",
            "CiliumNode",
        ],
    ),
    (
        "crd.projectcalico.org",
        &["BlockAffinity", "IPAMBlock", "IPAMHandle"],
    ),
    (
        "projectcalico.org",
        &["BlockAffinity", "IPAMBlock", "IPAMHandle"],
    ),
    ("networking.k8s.aws", &["PolicyEndpoint"]),
    (
        "whereabouts.cni.cncf.io",
        &["IPPool", "OverlappingRangeIPReservation"],
    ),
];

/// Those of the network records that last only as long as their Pods.
const POD_NETWORK_RECORDS: [&str; 5] = [
    "CiliumEndpoint",
    "CiliumEndpointSlice",
    "CiliumIdentity",
    "IPAMHandle",
    "OverlappingRangeIPReservation",
];

/// Within a tier, a file has the kinds in this order. Kubernetes' other kinds are plain, and have
/// no rules.
const TABLE: &[(&str, WriteTier, &[Rule])] = &[
    (
        "CustomResourceDefinition",
        WriteTier::Definitions,
        &[Spared],
    ),
    ("Namespace", WriteTier::Namespaces, &[Irreplaceable]),
    ("ServiceAccount", WriteTier::Accounts, &[PartlyOfCluster]),
    (
        "Secret",
        WriteTier::Plain,
        &[PartlyOfCluster, Irreplaceable, Sensitive],
    ),
    ("ConfigMap", WriteTier::Plain, &[]),
    ("ClusterRole", WriteTier::Plain, &[Sensitive, Unchanged]),
    ("Role", WriteTier::Plain, &[Sensitive, Unchanged]),
    ("Service", WriteTier::Plain, &[]),
    ("Endpoints", WriteTier::Plain, &[PartlyOfCluster]),
    (
        "EndpointSlice",
        WriteTier::Plain,
        &[PartlyOfCluster, Unchanged],
    ),
    ("CSIDriver", WriteTier::Plain, &[Unchanged]),
    ("IngressClass", WriteTier::Plain, &[Unchanged]),
    ("PodDisruptionBudget", WriteTier::Plain, &[Unchanged]),
    ("PriorityClass", WriteTier::Plain, &[Unchanged]),
    ("RuntimeClass", WriteTier::Plain, &[Unchanged]),
    ("StorageClass", WriteTier::Plain, &[Unchanged]),
    ("CSINode", WriteTier::Plain, &[OfCluster]),
    ("CSIStorageCapacity", WriteTier::Plain, &[OfCluster]),
    ("Event", WriteTier::Plain, &[OfCluster]),
    ("IPAddress", WriteTier::Plain, &[OfCluster]),
    ("Lease", WriteTier::Plain, &[OfCluster]),
    ("Node", WriteTier::Plain, &[OfCluster, NeverReplaced]),
    ("RangeAllocation", WriteTier::Plain, &[OfCluster]),
    ("VolumeAttachment", WriteTier::Plain, &[OfCluster]),
    ("HorizontalPodAutoscaler", WriteTier::Plain, &[AfterOwner]),
    ("CertificateSigningRequest", WriteTier::Plain, &[ShortLived]),
    ("Eviction", WriteTier::Plain, &[ShortLived]),
    ("LeaseCandidate", WriteTier::Plain, &[ShortLived]),
    ("PodCertificateRequest", WriteTier::Plain, &[ShortLived]),
    ("ResourcePoolStatusRequest", WriteTier::Plain, &[ShortLived]),
    ("ResourceSlice", WriteTier::Plain, &[ShortLived]),
    ("StorageVersion", WriteTier::Plain, &[ShortLived]),
    (
        "ClusterRoleBinding",
        WriteTier::Bindings,
        &[Sensitive, Unchanged],
    ),
    ("RoleBinding", WriteTier::Bindings, &[Sensitive, Unchanged]),
    (
        "PersistentVolume",
        WriteTier::Volumes,
        &[Irreplaceable, Stamped, NeverReplaced],
    ),
    (VOLUME_SNAPSHOT_CONTENT, WriteTier::Volumes, &[StaleStatus]),
    (
        "PersistentVolumeClaim",
        WriteTier::Claims,
        &[Irreplaceable, Stamped, NeverReplaced],
    ),
    ("Pod", WriteTier::Pods, &[Transient, Stamped]),
    ("LimitRange", WriteTier::Limits, &[]),
    ("ResourceQuota", WriteTier::Limits, &[]),
    (VOLUME_SNAPSHOT, WriteTier::Custom, &[StaleStatus]),
    (
        "ControllerRevision",
        WriteTier::Workloads,
        &[Transient, RolloutRevision],
    ),
    (
        "ReplicaSet",
        WriteTier::Workloads,
        &[Transient, RolloutRevision],
    ),
    ("Job", WriteTier::Workloads, &[Transient, Stamped]),
    ("CronJob", WriteTier::Workloads, &[Unchanged]),
    ("DaemonSet", WriteTier::Workloads, &[]),
    ("Deployment", WriteTier::Workloads, &[]),
    ("ReplicationController", WriteTier::Workloads, &[]),
    ("StatefulSet", WriteTier::Workloads, &[]),
    (
        "APIService",
        WriteTier::Webhooks,
        &[PartlyOfCluster, Sensitive],
    ),
    (
        "MutatingAdmissionPolicyBinding",
        WriteTier::Webhooks,
        &[Sensitive],
    ),
    (
        "MutatingWebhookConfiguration",
        WriteTier::Webhooks,
        &[Sensitive],
    ),
    (
        "ValidatingAdmissionPolicyBinding",
        WriteTier::Webhooks,
        &[Sensitive, Unchanged],
    ),
    (
        "ValidatingWebhookConfiguration",
        WriteTier::Webhooks,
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
    tier: WriteTier,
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

    pub(crate) fn tier(&self) -> WriteTier {
        match self.row().map(|row| TABLE[row]) {
            Some((_, tier, _)) => tier,
            None if self.is_custom() => WriteTier::Custom,
            None => WriteTier::Plain,
        }
    }

    /// Kinds that are not in the table come last in their tier.
    pub(crate) fn rank(&self) -> ApplyOrder {
        ApplyOrder {
            tier: self.tier(),
            row: self.row().unwrap_or(TABLE.len()),
        }
    }

    /// Whether a network plugin creates and deletes these records together with Pods.
    pub(crate) fn is_pod_network_record(&self) -> bool {
        POD_NETWORK_RECORDS.contains(&self.kind.as_str()) && self.is(NetworkRecord)
    }

    /// Whether the table has this rule for the kind.
    pub(crate) fn is(&self, rule: Rule) -> bool {
        if rule == NetworkRecord {
            return NETWORK_RECORDS.iter().any(|(group, kinds)| {
                *group == self.group() && kinds.contains(&self.kind.as_str())
            });
        }
        let Some(row) = self.row() else {
            return false;
        };
        let (_, _, rules) = TABLE[row];
        rules.contains(&rule)
    }
}
