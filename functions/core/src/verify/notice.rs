//! Reads EC2's notifications about snapshots.

use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::verify::{Notification, NotificationDetail};

use crate::model::ec2::ids::SnapshotId;

/// A message of the queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueueMessage {
    /// The id by which the queue is asked to deliver it again.
    pub id: String,
    /// Its notice, or why it cannot be read. Another delivery of an unreadable message cannot help.
    pub notice: Result<Notice, InvalidInput>,
}

/// A notice of EC2.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notice {
    /// A snapshot is complete.
    Completed(SnapshotId),
    /// A snapshot failed.
    Failed {
        /// Which one.
        id: SnapshotId,
        /// EC2's reason.
        cause: Option<String>,
    },
}

impl Notice {
    /// Reads a notification. The error names the field.
    pub fn read(notification: &Notification) -> Result<Self, InvalidInput> {
        let detail = &notification.detail;
        match (detail.event.as_str(), detail.result.as_str()) {
            ("createSnapshot", "succeeded") => Ok(Self::Completed(snapshot_id(detail)?)),
            ("createSnapshot", "failed") => Ok(Self::Failed {
                id: snapshot_id(detail)?,
                cause: cause(detail),
            }),
            (event, result) => Err(format!(
                "detail: `{event}` with `{result}` is not a snapshot notification"
            )
            .into()),
        }
    }

    /// The snapshot that it is about.
    #[must_use]
    pub fn snapshot(&self) -> &SnapshotId {
        match self {
            Self::Completed(id) | Self::Failed { id, .. } => id,
        }
    }
}

/// The snapshot that a notification is about. EC2 names it by its ARN, which ends with the id.
fn snapshot_id(detail: &NotificationDetail) -> Result<SnapshotId, InvalidInput> {
    let Some(arn) = detail.snapshot_id.as_deref() else {
        return Err("detail.snapshot_id: is missing".to_owned().into());
    };
    let id = arn.rsplit_once('/').map_or(arn, |(_, id)| id);
    SnapshotId::parse(id).map_err(|why| format!("detail.snapshot_id: {why}").into())
}

/// Why a snapshot failed, if EC2 says so.
fn cause(detail: &NotificationDetail) -> Option<String> {
    let cause = detail.cause.as_deref()?.trim();
    if cause.is_empty() {
        return None;
    }
    Some(cause.to_owned())
}
