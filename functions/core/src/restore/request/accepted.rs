//! The requests that events become once their fields are checked.

use std::collections::{BTreeMap, BTreeSet};

use crate::model::ec2::ids::{
    Cluster, EtcdCluster, EtcdClusterId, Member, MemberRef, SnapshotId, VolumeId, Zone,
};
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::Membership;
use crate::model::restoration::overrides::Overrides;
use crate::model::restore_marks::id::RestoreId;

/// One invocation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    /// List the recovery points of a scope, at most this many per etcd cluster.
    List(Scope, usize),
    /// Show what a restore would do.
    Plan(RestoreRequest),
    /// Do it.
    Apply(RestoreRequest),
    /// Undo a restore.
    Undo(UndoRequest),
}

/// A restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoreRequest {
    /// Two requests with the same id are the same restore.
    pub id: RestoreId,
    /// What is restored.
    pub which: WhichSnapshots,
    /// A zone other than the recorded one, for a single member.
    pub zone: Option<Zone>,
    /// Whether volumes that claim a member may be retired.
    pub replace: bool,
    /// Whether the members get the new volumes. If not, the volumes are for inspection.
    pub cut_over: bool,
    /// Whether the volumes of the other members are retired too, so that these join empty.
    pub empty_others: bool,
    /// The stage to apply; `None` for a plan.
    pub apply: Option<Apply>,
    /// The risks that the operator accepts.
    pub allowed: BTreeSet<Allow>,
    /// Settings other than the recorded ones.
    pub overrides: Overrides,
}

impl RestoreRequest {
    /// Whether the operator accepts this risk.
    pub(crate) fn allows(&self, risk: Allow) -> bool {
        self.allowed.contains(&risk)
    }

    /// Whether the first stage is already done.
    pub(crate) fn is_later_stage(&self) -> bool {
        self.apply.as_ref().is_some_and(Apply::is_later)
    }
}

/// The stage that an apply tags, and what its plan showed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Apply {
    /// The members of each stage; empty if the event does not name them.
    pub stages: Vec<BTreeSet<Member>>,
    /// The stage to tag, from 1.
    pub stage: usize,
    /// What its plan showed.
    pub pins: Pins,
}

impl Apply {
    /// Whether this is a later stage. It makes and retires no volumes.
    #[must_use]
    pub fn is_later(&self) -> bool {
        self.stage > 1
    }
}

/// What the plan showed: the snapshots, the volumes to retire, and a digest of the rest.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Pins {
    /// The snapshot for each member.
    pub snapshots: BTreeMap<Member, SnapshotId>,
    /// All volumes that are retired.
    pub retire: BTreeSet<VolumeId>,
    /// A digest of the plan. `None` after the first stage, because later stages make and retire
    /// nothing.
    pub digest: Option<String>,
    /// Whether the event names none of these, as those of version 0.1. It may only continue a
    /// restore.
    pub are_missing: bool,
}

/// A risk that an operator may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Allow {
    /// `allow_partial`
    Partial,
    /// `allow_attached`
    Attached,
    /// `allow_rollback`
    Rollback,
    /// `allow_corrupt`
    Corrupt,
    /// `allow_unordered`
    Unordered,
    /// `allow_unattached`
    Unattached,
    /// `allow_foreign`
    Foreign,
}

/// What is restored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WhichSnapshots {
    /// A recovery point, or some members of it.
    Point {
        /// Of this etcd cluster.
        etcd_cluster: EtcdClusterId,
        /// Which one.
        point: WhichPoint,
        /// The members to restore; `None` for all.
        members: Option<BTreeSet<Member>>,
    },
    /// One snapshot, and what the event says about it.
    Snapshot(SnapshotId, Described),
    /// Several snapshots that are no recovery point here.
    Set(NamedSet),
}

/// The snapshots of several members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedSet {
    /// Of this etcd cluster.
    pub etcd_cluster: EtcdClusterId,
    /// The snapshot of each member.
    pub snapshots: BTreeMap<Member, SnapshotId>,
    /// Zones other than the recorded ones.
    pub zones: BTreeMap<Member, Zone>,
}

/// Which recovery point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WhichPoint {
    /// The newest complete one that is not corrupt and whose members can start in a known order.
    Latest {
        /// Whether `verify` must have found every member `ok`.
        verified: bool,
    },
    /// The point of this slot.
    Slot(Slot),
}

/// What an event says about a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Described {
    /// `cluster`
    pub cluster: Option<Cluster>,
    /// `etcd_cluster`
    pub etcd_cluster: Option<EtcdCluster>,
    /// `member`
    pub membership: Option<Membership>,
}

/// An undo.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UndoRequest {
    /// The etcd cluster.
    pub etcd_cluster: EtcdClusterId,
    /// The volume that the restore made for each member.
    pub volumes: BTreeMap<Member, VolumeId>,
    /// The volumes that the restore had replaced. `None` if the event does not name them.
    pub old_volumes: Option<BTreeSet<VolumeId>>,
}

impl UndoRequest {
    /// Whether it undoes the volume with this id.
    pub(crate) fn names(&self, new: &str) -> bool {
        self.volumes.values().any(|volume| volume.as_str() == new)
    }

    /// This member of its etcd cluster.
    pub(crate) fn member_ref(&self, member: &Member) -> MemberRef {
        MemberRef {
            etcd_cluster: self.etcd_cluster.clone(),
            member: member.clone(),
        }
    }
}
