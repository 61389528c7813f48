//! An EBS snapshot, as EC2 lists it.

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::printable;
use jiff::Timestamp;

use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::ec2::tags::Tags;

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
                let why = self
                    .state_message
                    .as_deref()
                    .unwrap_or("EC2 gave no reason");
                format!(
                    "{id} failed ({}): take another snapshot",
                    printable::sentence(why)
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
