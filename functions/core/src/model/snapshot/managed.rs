//! A snapshot taken by this tool, with its parsed tags.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;

use super::listed::SnapshotState;
use crate::model::ec2::ids::{Member, MemberRef, SnapshotId};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::slot::Slot;
use crate::model::raft::RaftPosition;
use crate::model::raft::verdict::{Verdict, VerdictTag, VerdictValue};

/// A trusted snapshot taken by this tool (see [`crate::model::snapshot::provenance`]). Values
/// shared by several snapshots are behind an [`Arc`] (see
/// [`crate::model::inventory::classified`]).
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the bools are independent")]
pub struct ManagedSnapshot {
    /// The snapshot ID.
    pub id: SnapshotId,
    /// The member that was backed up.
    pub member_ref: Arc<MemberRef>,
    /// The etcd cluster's members at backup time.
    pub members: Arc<BTreeSet<Member>>,
    /// The slot of the snapshot's recovery point.
    pub slot: Slot,
    /// The source volume and its settings at backup time.
    pub volume: Arc<RecordedVolume>,
    /// The snapshot's state.
    pub state: SnapshotState,
    /// The reason reported by EC2, if the snapshot failed.
    pub state_message: Option<String>,
    /// The point in time that the snapshot captures.
    pub started: Timestamp,
    /// Whether the snapshot is in the archive tier, from which EC2 cannot create a volume.
    pub archived: bool,
    /// Whether this snapshot pins its recovery point.
    pub pinned: bool,
    /// The value of the tag that `verify` wrote.
    pub verified: Option<VerdictValue>,
    /// The ID of the invocation that took the snapshot. For a scheduled copy, the original's ID.
    pub request: String,
    /// Whether the backup request confirmed that members were removed intentionally.
    pub accepts_members: bool,
    /// Whether the backup was manual rather than scheduled.
    pub manual: bool,
    /// Whether an operator has confirmed that this snapshot's data intentionally replaced the
    /// earlier data.
    pub data_accepted: bool,
    /// When an operator confirmed that the cluster was intentionally deleted after this snapshot.
    /// Rarely set, so it is boxed to keep the struct small.
    pub deletion_accepted: Option<Box<Timestamp>>,
}

impl ManagedSnapshot {
    /// Returns whether this is the given snapshot, or a scheduled copy in its place.
    pub(crate) fn is_or_copies(&self, id: &SnapshotId) -> bool {
        self.id == *id || self.request == id.as_str()
    }

    /// Returns the verdict from `verify`, or `None` if there is none yet or it does not
    /// [count](VerdictTag::is_valid).
    #[must_use]
    pub fn verdict(&self) -> Option<Verdict> {
        let verification = self.verification()?;
        if verification.is_valid() {
            Some(verification.verdict)
        } else {
            None
        }
    }

    /// Returns whether the verdict is [outdated](VerdictValue::is_outdated), so that the snapshot must
    /// be verified again.
    pub(crate) fn has_outdated_verdict(&self) -> bool {
        self.verified
            .as_ref()
            .is_some_and(VerdictValue::is_outdated)
    }

    /// Returns whether `verify` has yet to read the snapshot, or must read it again.
    pub(crate) fn needs_verdict(&self) -> bool {
        self.verdict().is_none() || self.has_outdated_verdict()
    }

    /// Returns whether the snapshot has a `corrupt` verdict that is not outdated.
    pub(crate) fn is_corrupt(&self) -> bool {
        self.verdict() == Some(Verdict::Corrupt) && !self.has_outdated_verdict()
    }

    /// Returns the member's Raft position, if `verify` found the snapshot restorable.
    #[must_use]
    pub fn position(&self) -> Option<RaftPosition> {
        let verification = self.verification()?;
        if verification.verdict.is_restorable() {
            verification.position.clone()
        } else {
            None
        }
    }

    /// Returns whether `verify` found that the source volume was full.
    #[must_use]
    pub fn was_full(&self) -> bool {
        self.verification()
            .is_some_and(|verification| verification.full)
    }

    /// Returns whether `verify` found etcd's NOSPACE alarm raised.
    pub(crate) fn had_full_database(&self) -> bool {
        self.verification()
            .is_some_and(|verification| verification.database_full)
    }

    /// Returns the verification result for use in messages.
    pub(crate) fn verification_for_display(&self) -> Option<VerdictTag> {
        VerdictTag::parse_for_display(self.verified.as_deref()?)
    }

    fn verification(&self) -> Option<&VerdictTag> {
        self.verified.as_ref()?.verdict()
    }
}
