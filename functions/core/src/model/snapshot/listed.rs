//! An EBS snapshot, as EC2 lists it.

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::printable;
use jiff::Timestamp;

use crate::model::ec2::ids::{Region, SnapshotId, VolumeId};
use crate::model::ec2::tags::Tags;

/// An EBS snapshot's state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SnapshotState {
    /// EBS is still copying the snapshot's blocks. The snapshot can still end in [`Self::Error`].
    Pending,
    /// EBS has copied all blocks.
    Completed,
    /// The snapshot failed.
    Error,
    /// The snapshot is in the Recycle Bin, is being restored from it, or has an unrecognized state.
    /// Such snapshots are neither counted nor deleted.
    Other,
}

impl SnapshotState {
    /// Whether the snapshot is pending or completed.
    #[must_use]
    pub fn is_pending_or_completed(self) -> bool {
        matches!(self, Self::Pending | Self::Completed)
    }
}

/// An EBS snapshot, as returned by `DescribeSnapshots` and `CreateSnapshot`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Snapshot {
    /// The snapshot ID.
    pub id: SnapshotId,
    /// The source volume. For a copied snapshot, EC2 reports an arbitrary ID.
    pub volume: VolumeId,
    /// The snapshot's state.
    pub state: SnapshotState,
    /// The reason reported by EC2, if the snapshot failed.
    pub state_message: Option<String>,
    /// The point in time that the snapshot captures.
    pub started: Timestamp,
    /// The size of the source volume, in GiB.
    pub size_gib: u32,
    /// Whether the snapshot is encrypted. If so, every volume created from it is encrypted too.
    pub encrypted: bool,
    /// The KMS key's ARN, if encrypted.
    pub kms_key: Option<String>,
    /// Whether the snapshot is in the archive tier, from which EC2 cannot create a volume.
    pub archived: bool,
    /// The immutable description set at creation. See
    /// [`crate::model::snapshot::backup_tags::SnapshotDescription`].
    pub description: String,
    /// Whether this account owns the snapshot.
    pub is_owned_by_account: bool,
    /// The ID of the account that owns the snapshot.
    pub owner: String,
    /// All of the snapshot's tags.
    pub tags: Tags,
    /// The source region, if this is a scheduled copy [in its original's
    /// place](crate::model::snapshot::scheduled_copy). Always `None` in EC2's listing.
    pub copied_from: Option<Region>,
}

impl Snapshot {
    /// Returns a refusal if the snapshot is archived or not completed, and so cannot be read.
    pub(crate) fn check_readable(&self) -> Option<Refusal> {
        let id = &self.id;
        let not_completed = match self.state {
            SnapshotState::Completed if self.archived => {
                let message = format!(
                    "{id} is in the archive tier: restore it to the standard tier first (24 to 72 \
                     hours)"
                );
                return Some(Refusal::new(RefusalKind::SnapshotArchived, message));
            }
            SnapshotState::Completed => return None,
            SnapshotState::Pending => format!("{id} is still pending: wait until it is completed"),
            SnapshotState::Error => {
                let reason = self
                    .state_message
                    .as_deref()
                    .unwrap_or("EC2 gave no reason");
                format!(
                    "{id} failed ({}): take another snapshot",
                    printable::sentence(reason)
                )
            }
            SnapshotState::Other => {
                format!("{id} is neither pending nor completed. It may be in the Recycle Bin")
            }
        };
        Some(Refusal::new(
            RefusalKind::SnapshotNotCompleted,
            not_completed,
        ))
    }
}
