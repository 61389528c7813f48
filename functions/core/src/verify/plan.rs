//! The plan of a `verify` run: which snapshots to inspect, and in which order.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use etcd_backup_contract::warning::Warning;

use crate::model::ec2::ids::{EtcdClusterId, Member, MemberRef, Region, SnapshotId};
use crate::model::ec2::slot::Slot;
use crate::model::raft::RaftPosition;
use crate::model::raft::startup::PositionUnknown;
use crate::model::raft::verdict::Verdict;
use crate::model::snapshot::scheduled_copy::copies_by_region;
use crate::model::snapshot::{CorruptVolumes, ManagedSnapshot, Snapshot};

/// The snapshots that EC2 listed for a `verify` run.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ObservedSnapshots {
    /// The snapshots that match a [`super::SnapshotQuery`].
    pub snapshots: Vec<Snapshot>,
    /// Entries of EC2's list that could not be read.
    pub unreadable: Vec<Warning>,
}

impl ObservedSnapshots {
    pub(super) fn find(&self, id: &SnapshotId) -> Option<&Snapshot> {
        self.snapshots.iter().find(|snapshot| snapshot.id == *id)
    }

    /// Returns the history of each region that scheduled copies came from.
    pub(super) fn copied_histories(&self) -> BTreeMap<Region, Self> {
        let history = |snapshots| Self {
            snapshots,
            unreadable: Vec::new(),
        };
        let by_region = copies_by_region(&self.snapshots).into_iter();
        by_region
            .map(|(region, copies)| (region, history(copies)))
            .collect()
    }

    /// Adds what the earlier snapshots say to these inspections.
    pub(super) fn add_history(&self, inspections: &mut [SnapshotInspection]) {
        self.deepen_after_damage(inspections);
        self.mark_new_members(inspections);
    }

    fn mark_new_members(&self, inspections: &mut [SnapshotInspection]) {
        let mut first: BTreeMap<Arc<MemberRef>, ManagedSnapshot> = BTreeMap::new();
        let snapshots = self.snapshots.iter();
        for snapshot in snapshots.filter_map(Snapshot::to_managed_or_copy) {
            let earliest = first.get(&snapshot.member_ref);
            if earliest.is_none_or(|earliest| snapshot.started < earliest.started) {
                first.insert(snapshot.member_ref.clone(), snapshot);
            }
        }
        for inspection in inspections {
            inspection.is_new_member = first
                .get(&inspection.member_ref)
                .is_some_and(|first| first.id == inspection.snapshot && first.volume.created_blank);
        }
    }

    /// Makes these inspections deep where the volume's last verdict is `corrupt`.
    fn deepen_after_damage(&self, inspections: &mut [SnapshotInspection]) {
        let corrupt = CorruptVolumes::find(&self.snapshots);
        let suspects: BTreeSet<&SnapshotId> = self
            .snapshots
            .iter()
            .filter(|snapshot| corrupt.needs_deep_read(snapshot))
            .map(|snapshot| &snapshot.id)
            .collect();
        for inspection in inspections {
            inspection.deep |= suspects.contains(&inspection.snapshot);
        }
    }

    /// Merges in the follow-up listing of this tool's snapshots, without duplicates. Warnings about
    /// unreadable entries are kept only from the follow-up listing, because the first listing also
    /// covered unrelated snapshots.
    #[must_use]
    pub fn merge(mut self, follow_up: Self) -> Self {
        let known: BTreeSet<SnapshotId> = self
            .snapshots
            .iter()
            .map(|snapshot| snapshot.id.clone())
            .collect();
        for snapshot in follow_up.snapshots {
            if !known.contains(&snapshot.id) {
                self.snapshots.push(snapshot);
            }
        }
        self.unreadable = follow_up.unreadable;
        self
    }
}

/// The plan for one `verify` run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VerifyPlan {
    /// Inspect these snapshots.
    Inspect(InspectionPlan),
    /// Do nothing, for this reason.
    Skip(String),
}

/// An ordered list of snapshots to inspect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InspectionPlan {
    /// The snapshots in inspection order. Each recovery point's snapshots are adjacent, except for
    /// retries.
    pub list: Vec<SnapshotInspection>,
    /// Whether the run may leave snapshots for a later run. True for a sweep, and for a
    /// notification batch, whose remaining messages are redelivered. A manual request must be
    /// completed in full.
    pub is_sweep: bool,
    /// Warnings for the operator.
    pub warnings: Vec<Warning>,
}

/// A planned inspection of one snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the bools are independent")]
pub struct SnapshotInspection {
    /// The snapshot ID.
    pub snapshot: SnapshotId,
    /// The member that the snapshot belongs to.
    pub member_ref: MemberRef,
    /// The slot of the snapshot's recovery point.
    pub slot: Slot,
    /// The region of the original, if the snapshot is a scheduled copy.
    pub source_region: Option<Region>,
    /// The source volume's size in GiB.
    pub size_gib: u32,
    /// Whether every page and every record is read, and not only what etcd needs to start.
    pub deep: bool,
    /// The members that the etcd cluster had, each with its position if that was already known.
    pub members: BTreeMap<Member, Result<RaftPosition, PositionUnknown>>,
    /// The members that remain after an apparent member removal. Set only if their tags no longer
    /// list the other members.
    pub remaining: Option<BTreeSet<Member>>,
    /// Whether the point has a better snapshot of this member, or the volume is left over from a
    /// removed member. Such a snapshot gets a verdict, but is not compared with the other members'
    /// snapshots.
    pub surplus: bool,
    /// The snapshot's existing verdict, if any.
    pub earlier_verdict: Option<Verdict>,
    /// Whether an earlier inspection started but reached no verdict. Reading this snapshot may
    /// crash the function.
    pub is_retry: bool,
    /// Whether the recovery point is so old that a read error in a sweep is only a warning.
    pub is_old: bool,
    /// Whether this is the member's first snapshot, and its volume was created blank.
    pub is_new_member: bool,
}

impl SnapshotInspection {
    /// Returns whether both snapshots belong to the same recovery point.
    #[must_use]
    pub fn is_same_point(&self, other: &Self) -> bool {
        self.slot == other.slot && self.history() == other.history()
    }

    /// Returns what identifies the series of points that the snapshot belongs to.
    pub(super) fn history(&self) -> (Option<Region>, EtcdClusterId) {
        (
            self.source_region.clone(),
            self.member_ref.etcd_cluster.clone(),
        )
    }
}
