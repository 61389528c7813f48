//! Validated request types.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::model::ec2::ids::{
    Cluster, EtcdCluster, EtcdClusterId, Member, MemberRef, Region, SnapshotId, VolumeId, Zone,
};
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::Membership;
use crate::model::restore_tags::id::RestoreId;
use crate::model::time_input::TypedMinute;
use crate::model::volume_plan::overrides::VolumeOverrides;

/// A validated request to the `restore` function, by mode.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RestoreOperation {
    /// List the recovery points.
    List(ListRequest),
    /// Show what a restore would do.
    Plan(RestoreRequest),
    /// Execute a planned restore.
    Apply(RestoreRequest),
    /// Undo a restore.
    Undo(UndoRequest),
}

/// A validated request to list recovery points.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListRequest {
    /// The etcd clusters to list.
    pub scope: Scope,
    /// The maximum number of points per etcd cluster.
    pub limit: usize,
    /// The region whose data the suggestion is for, if the operator chose one.
    pub source_region: Option<Region>,
}

/// A validated request to plan or apply a restore.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each bool mirrors an event field"
)]
pub struct RestoreRequest {
    /// The restore ID. Requests with the same ID refer to the same restore.
    pub id: RestoreId,
    /// The snapshots to restore.
    pub selector: SourceSelector,
    /// The region whose data is restored: this one, or the source of scheduled copies.
    pub source_region: Option<Region>,
    /// Whether the event names no etcd cluster and no snapshot, so that `main` is only a default.
    pub is_main_implied: bool,
    /// The minute of the time limit, if the event gave it without seconds.
    pub typed_minute: Option<TypedMinute>,
    /// The time limit that the next etcd cluster inherits.
    pub next_at: Option<Timestamp>,
    /// A zone other than the recorded one, for a single member.
    pub zone: Option<Zone>,
    /// Each member's zone, where it is not the recorded one.
    pub zones: BTreeMap<Member, Zone>,
    /// Whether volumes that claim a member may be retired.
    pub replace: bool,
    /// Whether to cut the members over to the new volumes. If not, the volumes are only for
    /// inspection.
    pub cut_over: bool,
    /// Whether to retire the other members' volumes too, so that they rejoin empty.
    pub empty_others: bool,
    /// The stage to apply; `None` for a plan.
    pub apply: Option<ApplyParams>,
    /// The risks that the operator accepts.
    pub allowed: BTreeSet<AllowedRisk>,
    /// Overrides for the recorded volume settings.
    pub overrides: VolumeOverrides,
}

impl RestoreRequest {
    /// Whether the operator accepts this risk.
    pub(crate) fn allows(&self, risk: AllowedRisk) -> bool {
        self.allowed.contains(&risk)
    }

    /// Whether the first stage is already done.
    pub fn is_later_stage(&self) -> bool {
        self.apply.as_ref().is_some_and(ApplyParams::is_later_stage)
    }
}

/// The apply-only part of a request: the stage to cut over and the confirmed plan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApplyParams {
    /// The members of each stage. Empty if the event does not list them.
    pub stages: Vec<BTreeSet<Member>>,
    /// The 1-based stage to cut over.
    pub stage: usize,
    /// The plan that the operator confirmed.
    pub confirmed: ConfirmedPlan,
}

impl ApplyParams {
    /// Returns whether this stage comes after the first. Later stages create and retire no volumes.
    #[must_use]
    pub fn is_later_stage(&self) -> bool {
        self.stage > 1
    }
}

/// The plan that an apply must match: the snapshots, the volumes to retire, and a digest of the
/// rest.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ConfirmedPlan {
    /// The snapshot for each member.
    pub snapshots: BTreeMap<Member, SnapshotId>,
    /// All volumes to retire.
    pub retire: BTreeSet<VolumeId>,
    /// A digest of the plan. `None` after the first stage, because later stages create and retire
    /// nothing.
    pub digest: Option<String>,
    /// Whether the event has none of these fields, as in version 0.1. Such an event may only resume
    /// a restore.
    pub is_legacy: bool,
}

/// A risk that the operator can accept with an `allow_…` field.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AllowedRisk {
    /// `allow_partial`: restore a recovery point that lacks some members' snapshots.
    Partial,
    /// `allow_attached`: retire volumes that are still attached.
    Attached,
    /// `allow_rollback`: roll back only some members, or to a different membership.
    Rollback,
    /// `allow_corrupt`: restore a snapshot that `verify` found corrupt.
    Corrupt,
    /// `allow_unordered`: tag all members in one stage when the safe start order is unknown.
    Unordered,
    /// `allow_unattached`: apply the second stage without waiting for the first-stage volumes to be
    /// attached.
    Unattached,
    /// `allow_foreign`: restore a foreign, copied or untrusted snapshot.
    Foreign,
    /// `allow_impaired_zone`: create volumes in a zone that seems to be down.
    ImpairedZone,
    /// `allow_split_zones`: move a member away from its node's other volumes.
    SplitZones,
}

/// How a request selects the snapshots to restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SourceSelector {
    /// A recovery point, or some members of it.
    Point {
        /// The etcd cluster that the point belongs to.
        etcd_cluster: EtcdClusterId,
        /// The recovery point to restore.
        point: RestorePointSelector,
        /// The members to restore; `None` for all.
        members: Option<BTreeSet<Member>>,
    },
    /// A single snapshot, with any identity that the event gives for it.
    Snapshot(SnapshotId, SnapshotIdentity),
    /// Several snapshots that do not form a recovery point in this account and region.
    Set(ExplicitSnapshots),
}

impl SourceSelector {
    /// Returns the time after which `latest` must have no data.
    #[must_use]
    pub fn time_limit(&self) -> Option<Timestamp> {
        match self {
            Self::Point {
                point: RestorePointSelector::Latest { at, .. },
                ..
            } => *at,
            _ => None,
        }
    }

    /// Returns the snapshots that are selected by ID.
    #[must_use]
    pub fn snapshot_ids(&self) -> Vec<&SnapshotId> {
        match self {
            Self::Point { .. } => Vec::new(),
            Self::Set(set) => set.snapshots.values().collect(),
            Self::Snapshot(id, _) => vec![id],
        }
    }
}

/// Explicitly listed snapshots, one per member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExplicitSnapshots {
    /// The cluster names that the event gives. The snapshots' tags supply the rest.
    pub identity: SnapshotIdentity,
    /// The snapshot of each member.
    pub snapshots: BTreeMap<Member, SnapshotId>,
}

/// How a restore request selects a recovery point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RestorePointSelector {
    /// The recommended point.
    Latest {
        /// Whether `verify` must have found every member `ok`.
        verified: bool,
        /// Excludes points with data from after this time.
        at: Option<Timestamp>,
    },
    /// The point of this slot.
    Slot(Slot),
}

/// The cluster and member that a snapshot belongs to, as far as the event or its tags specify them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SnapshotIdentity {
    /// The kops cluster.
    pub cluster: Option<Cluster>,
    /// The etcd cluster's name.
    pub etcd_cluster: Option<EtcdCluster>,
    /// The member and the full member list, as in the event's `member` field.
    pub membership: Option<Membership>,
}

impl SnapshotIdentity {
    pub(crate) fn etcd_cluster_id(&self) -> Option<EtcdClusterId> {
        Some(EtcdClusterId {
            cluster: self.cluster.clone()?,
            name: self.etcd_cluster.clone()?,
        })
    }

    pub(crate) fn member(&self) -> Option<&Member> {
        Some(&self.membership.as_ref()?.member)
    }
}

/// A validated request to undo a restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UndoRequest {
    /// The etcd cluster that was restored.
    pub etcd_cluster: EtcdClusterId,
    /// The volume that the restore created for each member.
    pub volumes: BTreeMap<Member, VolumeId>,
    /// The volumes that the restore replaced, if the event lists them.
    pub old_volumes: Option<BTreeSet<VolumeId>>,
}

impl UndoRequest {
    /// Returns whether the request lists this restored volume.
    pub(crate) fn includes_volume(&self, new: &str) -> bool {
        self.volumes.values().any(|volume| volume.as_str() == new)
    }

    /// Returns the fully qualified reference to a member of the request's etcd cluster.
    pub(crate) fn member_ref(&self, member: &Member) -> MemberRef {
        MemberRef {
            etcd_cluster: self.etcd_cluster.clone(),
            member: member.clone(),
        }
    }
}
