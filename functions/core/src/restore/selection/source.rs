//! The snapshots that a restore is made from.

use std::collections::{BTreeMap, BTreeSet};

use jiff::SignedDuration;

use crate::contract::error::Refusal;
use crate::contract::warning::Warning;
use crate::model::ec2::ids::{EtcdClusterId, Member, SnapshotId, Zone};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{Membership, Tags};
use crate::model::point::lost::Lost;
use crate::model::raft::set::Set;
use crate::model::snapshot::marks::unpack;
use crate::model::snapshot::{OurSnapshot, Snapshot};

/// The source of one member.
#[derive(Debug)]
pub(crate) struct Source<'a> {
    pub membership: Membership,
    /// The exact value of the etcd tag.
    pub etcd_value: String,
    pub snapshot: &'a Snapshot,
    pub recorded: Option<RecordedVolume>,
    pub zone: Zone,
}

impl Source<'_> {
    /// The tags that the volume had: those packed on the snapshot, or else those that another tool
    /// copied.
    pub(crate) fn volume_tags(&self) -> Tags {
        let tags = &self.snapshot.tags;
        unpack(tags)
            .filter(|originals| !originals.is_empty())
            .unwrap_or_else(|| tags.clone())
    }

    /// The size that the volume had, in GiB.
    pub(crate) fn size_gib(&self) -> u32 {
        self.recorded
            .as_ref()
            .map_or(0, |recorded| recorded.size_gib)
            .max(self.snapshot.size_gib)
    }
}

/// All sources of a restore.
#[derive(Debug)]
pub(crate) struct Sources<'a> {
    pub etcd_cluster: EtcdClusterId,
    pub slot: Option<Slot>,
    pub skew: Option<SignedDuration>,
    /// The members that the etcd cluster had when the snapshots were taken.
    pub expected: BTreeSet<Member>,
    /// The members that are to join empty.
    pub emptied: BTreeSet<Member>,
    pub members: Vec<Source<'a>>,
    /// How the members can start together; `None` if the question does not arise.
    pub set: Option<Set>,
    /// How many revisions the newest point that `verify` has read is ahead of this one. The etcd
    /// cluster goes back at least that far.
    pub roll_back: Option<RollBack>,
    /// The members' snapshots in the newest point that [shows which volumes had
    /// data](crate::model::point::lost::with_data).
    pub with_data: BTreeMap<Member, OurSnapshot>,
    /// The members that have lost their data. The planner fills it in, because only it knows the
    /// volumes.
    pub lost: Option<Lost>,
    /// If `latest` was requested: a newer point that only has to be read before it can be restored.
    pub unread: Option<Slot>,
    /// If nobody has read a chosen snapshot: another one of the same volume, which `verify` found
    /// full.
    pub full: Option<SnapshotId>,
    /// Why the restore would now use another snapshot than the plan showed, if so.
    pub supplanted: Option<String>,
    pub refusals: Vec<Refusal>,
    pub warnings: Vec<Warning>,
}

impl Sources<'_> {
    /// Whether each member is restored or joins empty.
    pub(crate) fn is_whole(&self) -> bool {
        self.members.len() + self.emptied.len() >= self.expected.len()
    }
}

/// How far an etcd cluster goes back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RollBack {
    /// The revision to which it goes back: the highest one of its members.
    pub to: i64,
    /// The newest point that `verify` has read.
    pub newest: Slot,
    /// Its revision.
    pub from: i64,
}
