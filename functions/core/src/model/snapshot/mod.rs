//! An EBS snapshot, as EC2 lists it, and as one of ours.

pub mod marks;
pub(crate) mod not_ok;
pub mod provenance;

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;

use crate::contract::error::{Refusal, RefusalKind};
use crate::model::ec2::ids::{Lineage, Member, SnapshotId, VolumeId};
use crate::model::ec2::printable;
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::Tags;
use crate::model::raft::Position;
use crate::model::raft::verdict::{Verdict, Verified};

/// An EBS snapshot's state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SnapshotState {
    /// It is taken, and EBS still copies its blocks. It may yet end in [`Self::Error`].
    Pending,
    /// EBS has copied all blocks.
    Completed,
    /// Failed.
    Error,
    /// It is in the Recycle Bin or on its way out of it, or its state is unknown to this version.
    /// It is neither counted nor deleted.
    Other,
}

impl SnapshotState {
    /// Whether the snapshot is pending or completed.
    #[must_use]
    pub fn is_good(self) -> bool {
        matches!(self, Self::Pending | Self::Completed)
    }
}

/// An EBS snapshot, as `DescribeSnapshots` and `CreateSnapshot` give it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Snapshot {
    /// Its id.
    pub id: SnapshotId,
    /// The volume that it was taken of. For a copy, EC2 gives an arbitrary id.
    pub volume: VolumeId,
    /// Its state.
    pub state: SnapshotState,
    /// EC2's reason for the failure.
    pub state_message: Option<String>,
    /// The moment that it captured.
    pub started: Timestamp,
    /// Size in GiB of the volume that it was taken of.
    pub size_gib: u32,
    /// Whether it is encrypted. If so, every volume made from it is encrypted too.
    pub encrypted: bool,
    /// The KMS key's ARN, if encrypted.
    pub kms_key: Option<String>,
    /// Whether it is in the archive tier, from which EC2 cannot make a volume.
    pub archived: bool,
    /// The description that was written with it. Nobody can change it, see
    /// [`crate::model::snapshot::marks::Description`].
    pub description: String,
    /// Whether this account owns it.
    pub is_of_account: bool,
    /// The account that owns it.
    pub owner: String,
    /// All its tags.
    pub tags: Tags,
}

impl Snapshot {
    /// Why a snapshot cannot be read now, if there is a reason.
    pub(crate) fn unready(&self) -> Option<Refusal> {
        let Snapshot {
            id,
            state,
            archived,
            state_message,
            ..
        } = self;
        if *state != SnapshotState::Completed {
            let message = match state {
                SnapshotState::Pending => {
                    format!("{id} is still pending: wait until it is completed")
                }
                SnapshotState::Error => {
                    let why = state_message.as_deref().unwrap_or("EC2 does not say why");
                    format!(
                        "{id} failed ({}): take another snapshot",
                        printable::sentence(why)
                    )
                }
                _ => {
                    format!("{id} is neither pending nor completed. Maybe it is in the Recycle Bin")
                }
            };
            return Some(Refusal::new(RefusalKind::SnapshotNotCompleted, message));
        }
        archived.then(|| {
            let message = format!(
                "{id} lies in the archive tier: restore it to the standard tier first (24 to 72 \
                 hours)"
            );
            Refusal::new(RefusalKind::SnapshotArchived, message)
        })
    }
}

/// A snapshot that is ours, see [`crate::model::snapshot::provenance`]. Values that several snapshots
/// share are behind an [`Arc`], see [`crate::model::inventory::own_and_doubtful`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OurSnapshot {
    /// Its id.
    pub id: SnapshotId,
    /// The member that it is a snapshot of.
    pub lineage: Arc<Lineage>,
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
}

impl OurSnapshot {
    /// How `verify` judged it. `None` if there is no verdict yet, or one that does not
    /// [count](Verified::counts).
    #[must_use]
    pub fn verdict(&self) -> Option<Verdict> {
        self.found()
            .filter(Verified::counts)
            .map(|found| found.verdict)
    }

    /// The member's position, if `verify` found a restorable etcd in it.
    #[must_use]
    pub fn position(&self) -> Option<Position> {
        self.found()
            .filter(|found| found.verdict.is_restorable())?
            .position
    }

    /// Whether `verify` found its volume full.
    #[must_use]
    pub fn was_full(&self) -> bool {
        self.found().is_some_and(|found| found.full)
    }

    fn found(&self) -> Option<Verified> {
        Verified::parse(self.verified.as_deref()?)
    }
}
