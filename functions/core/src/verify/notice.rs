//! Parses EC2 snapshot notifications.

use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::verify::{Notification, NotificationDetail};

use crate::model::ec2::ids::SnapshotId;

/// An SQS message containing a snapshot notification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueueMessage {
    /// The message ID, used to request redelivery.
    pub id: String,
    /// The parsed notification, or the parse error. Redelivering an invalid message would not help.
    pub notice: Result<SnapshotNotice, InvalidInput>,
}

/// A parsed EC2 snapshot notification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SnapshotNotice {
    /// A snapshot is complete.
    Completed(SnapshotId),
    /// A snapshot failed.
    Failed {
        /// The failed snapshot's ID.
        id: SnapshotId,
        /// The cause reported by EC2, if any.
        cause: Option<String>,
    },
}

impl SnapshotNotice {
    /// Parses a notification. An error names the invalid field.
    pub fn parse(notification: &Notification) -> Result<Self, InvalidInput> {
        let detail = &notification.detail;
        match (detail.event.as_str(), detail.result.as_str()) {
            ("createSnapshot" | "copySnapshot", "succeeded") => {
                Ok(Self::Completed(snapshot_id(detail)?))
            }
            ("createSnapshot" | "copySnapshot", "failed") => Ok(Self::Failed {
                id: snapshot_id(detail)?,
                cause: cause(detail),
            }),
            (event, result) => Err(format!(
                "detail: `{event}` with `{result}` is not a snapshot notification"
            )
            .into()),
        }
    }

    /// Returns the ID of the affected snapshot.
    #[must_use]
    pub fn snapshot(&self) -> &SnapshotId {
        match self {
            Self::Completed(id) | Self::Failed { id, .. } => id,
        }
    }
}

/// Extracts the snapshot ID from the end of the ARN in a notification.
fn snapshot_id(detail: &NotificationDetail) -> Result<SnapshotId, InvalidInput> {
    let Some(arn) = detail.snapshot_id.as_deref() else {
        return Err("detail.snapshot_id: is missing".to_owned().into());
    };
    let id = arn.rsplit_once('/').map_or(arn, |(_, id)| id);
    SnapshotId::parse(id).map_err(|reason| format!("detail.snapshot_id: {reason}").into())
}

/// Returns the cause of a snapshot failure, if EC2 gave one.
fn cause(detail: &NotificationDetail) -> Option<String> {
    let cause = detail.cause.as_deref()?.trim();
    if cause.is_empty() {
        return None;
    }
    Some(cause.to_owned())
}
