//! The deletion of one snapshot: its reason and its outcome.

use std::fmt;

use etcd_backup_contract::backup::PrunedReport;

use crate::model::ec2::ids::{EtcdClusterId, Member, SnapshotId};
use crate::model::ec2::slot::Slot;

/// Why a snapshot is deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PruneReason {
    /// The snapshot's point is complete, but no retention rule keeps it.
    Expired,
    /// The recovery point has a better snapshot of the same member.
    Surplus,
    /// The snapshot failed, and a newer valid point or a later failure of its volume exists.
    Failed,
    /// The snapshot's recovery point never completed.
    Partial,
}

impl fmt::Display for PruneReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Expired => "no rule keeps it",
            Self::Surplus => {
                "surplus: its recovery point has another set of snapshots, which were taken \
                 closer together"
            }
            Self::Failed => "the snapshot failed, and a newer one exists",
            Self::Partial => {
                "its recovery point never became complete, and is a day older than a complete one"
            }
        })
    }
}

/// One snapshot to delete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SnapshotDeletion {
    /// The ID of the snapshot to delete.
    pub snapshot: SnapshotId,
    /// The slot of the snapshot's recovery point.
    pub slot: Slot,
    /// The member that the snapshot belongs to.
    pub member: Member,
    /// The reason for the deletion.
    pub reason: PruneReason,
    /// Whether the snapshot can be deleted whatever happens to this run's snapshots and to the rest
    /// of its point. Failed snapshots hold no data, but count toward EC2's limit of five unfinished
    /// snapshots per volume, so they could otherwise prevent every later backup.
    pub is_unconditional: bool,
}

impl SnapshotDeletion {
    /// Returns the deletion's entry in a response.
    pub(crate) fn report(&self, etcd_cluster: &EtcdClusterId) -> PrunedReport {
        PrunedReport {
            snapshot: self.snapshot.to_string(),
            recovery_point: self.slot.time(),
            cluster: etcd_cluster.cluster.to_string(),
            etcd_cluster: etcd_cluster.name.to_string(),
            member: self.member.to_string(),
            reason: self.reason.to_string(),
        }
    }
}

/// The outcome of one deletion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeletionOutcome {
    /// The snapshot is gone.
    Deleted,
    /// The deletion failed, for the given reason.
    Refused(String),
    /// The deletion was skipped because a member failed, the deadline was near, or this is a dry
    /// run.
    Skipped,
}
