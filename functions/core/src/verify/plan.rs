//! The plan of a run: which snapshots are examined, and in which order.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::warning::Warning;

use crate::model::ec2::ids::{Member, MemberRef, SnapshotId};
use crate::model::ec2::slot::Slot;
use crate::model::raft::Position;
use crate::model::raft::set::PositionUnknown;
use crate::model::raft::verdict::Verdict;
use crate::model::snapshot::Snapshot;

/// What EC2 listed.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Observed {
    /// The snapshots that a [`super::ToObserve`] asks for.
    pub snapshots: Vec<Snapshot>,
    /// Entries of EC2's list that could not be read.
    pub unreadable: Vec<Warning>,
}

impl Observed {
    pub(super) fn find(&self, id: &SnapshotId) -> Option<&Snapshot> {
        self.snapshots.iter().find(|snapshot| snapshot.id == *id)
    }

    /// Adds the second look, which was about our snapshots. Each snapshot is kept once. Only the
    /// second look's unreadable entries are kept, because the first look also covered other
    /// people's snapshots.
    #[must_use]
    pub fn and(mut self, around: Self) -> Self {
        let known: BTreeSet<SnapshotId> = self
            .snapshots
            .iter()
            .map(|snapshot| snapshot.id.clone())
            .collect();
        for snapshot in around.snapshots {
            if !known.contains(&snapshot.id) {
                self.snapshots.push(snapshot);
            }
        }
        self.unreadable = around.unreadable;
        self
    }
}

/// Everything that a run does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VerifyPlan {
    /// Examine these.
    Examine(Examinations),
    /// Do nothing, for this reason.
    Nothing(String),
}

/// Snapshots to examine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Examinations {
    /// The snapshots in the order of their examination. Those of one recovery point follow each
    /// other, except for snapshots that are tried again.
    pub list: Vec<Examination>,
    /// Whether the run may leave snapshots to the next one. A sweep may, and so may a batch of
    /// notifications, because the remaining ones are delivered again. What was requested by hand
    /// must be examined completely.
    pub is_sweep: bool,
    /// What the operator should know.
    pub warnings: Vec<Warning>,
}

/// A snapshot to examine.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact by itself")]
pub struct Examination {
    /// The snapshot.
    pub snapshot: SnapshotId,
    /// The member that it is a snapshot of.
    pub member_ref: MemberRef,
    /// Its recovery point.
    pub slot: Slot,
    /// Size in GiB of the volume that it was taken of.
    pub size_gib: u32,
    /// Whether every page and every record is read, and not only what etcd needs to start.
    pub deep: bool,
    /// The members that the etcd cluster had, each with its position if that was already known.
    pub members: BTreeMap<Member, Result<Position, PositionUnknown>>,
    /// Those of them that remain, if their tags have dropped the others.
    pub remaining: Option<BTreeSet<Member>>,
    /// Whether its point has a better snapshot of the same member, or its volume is left over. Then
    /// it is judged, but not compared.
    pub surplus: bool,
    /// Its earlier verdict, if one was seen.
    pub earlier_verdict: Option<Verdict>,
    /// Whether an earlier examination began and came to no verdict. Reading this snapshot may end
    /// the function.
    pub is_retry: bool,
    /// Whether its point is so old that a sweep only warns, instead of failing, if it cannot read
    /// the snapshot.
    pub is_old: bool,
}

impl Examination {
    /// Whether both belong to the same recovery point.
    #[must_use]
    pub fn is_of_the_point_of(&self, other: &Self) -> bool {
        self.slot == other.slot && self.member_ref.etcd_cluster == other.member_ref.etcd_cluster
    }
}
