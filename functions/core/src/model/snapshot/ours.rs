//! A snapshot that this tool took, with what its tags say.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;

use super::listed::SnapshotState;
use crate::model::ec2::ids::{Member, MemberRef, SnapshotId};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::slot::Slot;
use crate::model::raft::Position;
use crate::model::raft::verdict::{self, Verdict, Verified};

/// A snapshot that is ours, see [`crate::model::snapshot::provenance`]. Values that several
/// snapshots share are behind an [`Arc`], see [`crate::model::inventory::own_and_doubtful`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact by itself")]
pub struct OurSnapshot {
    /// Its id.
    pub id: SnapshotId,
    /// The member that it is a snapshot of.
    pub member_ref: Arc<MemberRef>,
    /// The etcd cluster's members at the time.
    pub members: Arc<BTreeSet<Member>>,
    /// Its recovery point's time.
    pub slot: Slot,
    /// The volume and its settings at the time.
    pub volume: Arc<RecordedVolume>,
    /// Its state.
    pub state: SnapshotState,
    /// EC2's reason for the failure.
    pub state_message: Option<String>,
    /// The moment that it captured.
    pub started: Timestamp,
    /// Whether this snapshot pins its recovery point.
    pub pinned: bool,
    /// The value of the tag that `verify` wrote, see [`crate::model::raft::verdict::Verified`].
    pub verified: Option<String>,
    /// The invocation that took it.
    pub request: String,
    /// Whether the event of that run said that the etcd cluster has fewer members on purpose.
    pub accepts_members: bool,
    /// Whether a person took it, and not the schedule.
    pub by_hand: bool,
    /// Whether somebody has said that its data replaced the earlier data on purpose.
    pub data_accepted: bool,
    /// When somebody said that its cluster was deleted on purpose after it. Few have that, and the
    /// box keeps all others small.
    pub deletion_accepted: Option<Box<Timestamp>>,
}

impl OurSnapshot {
    /// How `verify` judged it. `None` if there is no verdict yet, or one that does not
    /// [count](Verified::counts).
    #[must_use]
    pub fn verdict(&self) -> Option<Verdict> {
        let found = self.found()?;
        if found.counts() {
            Some(found.verdict)
        } else {
            None
        }
    }

    /// Whether its verdict is [outdated](verdict::is_outdated), so that it must be read again.
    pub(crate) fn has_outdated_verdict(&self) -> bool {
        self.verified.as_deref().is_some_and(verdict::is_outdated)
    }

    /// The member's position, if `verify` found a restorable etcd in it.
    #[must_use]
    pub fn position(&self) -> Option<Position> {
        let found = self.found()?;
        if found.verdict.is_restorable() {
            found.position
        } else {
            None
        }
    }

    /// Whether `verify` found its volume full.
    #[must_use]
    pub fn was_full(&self) -> bool {
        self.found().is_some_and(|found| found.full)
    }

    /// Whether `verify` found etcd's alarm NOSPACE set.
    pub(crate) fn had_full_database(&self) -> bool {
        self.found().is_some_and(|found| found.database_full)
    }

    /// What `verify` found in it, for a message.
    pub(crate) fn found_to_show(&self) -> Option<Verified> {
        Verified::parse_to_show(self.verified.as_deref()?)
    }

    /// Reads the tag that `verify` wrote.
    fn found(&self) -> Option<Verified> {
        Verified::parse(self.verified.as_deref()?)
    }
}
