//! Export errors and their remedies.

use etcd_backup_contract::advice::{Remedy, field_value};
use etcd_backup_contract::error::{FailureKind, Refusal, RefusalKind};
use etcd_backup_contract::export::{IncompleteResult, Outcome};
use etcd_backup_contract::{field, text};
use etcd_backup_core::model::ec2::slot::Slot;
use etcd_backup_etcd::BlockSourceError;
use etcd_backup_etcd::files::DataError;
use serde_json::json;

use crate::aws::error::AwsError;
use crate::{OperationError, PartialResult};

/// An error from the `export` operation.
#[derive(Debug)]
pub(crate) enum ExportError {
    /// The request was refused. No backup and no command was written.
    Refused(Refusal),
    /// The run failed. It wrote nothing that etcd-manager would use as a backup or a command.
    Failed(String),
    /// The run failed, and will keep failing until an operator fixes the cause. No backup or
    /// command was written.
    Denied(String),
    /// A failed read has left it unknown whether the selected point and member have the latest data.
    NotCompared { reason: String, selected: Slot },
    /// The last response was lost, so the backup or the command may exist.
    Unknown(String),
    /// Writing the command failed with an unknown outcome. The command may exist, or etcd-manager
    /// may already have executed it.
    CommandUnknown { reason: String, location: String },
    /// The command was not written, for this reason. The plan cannot be applied again.
    CommandNotWritten(String),
}

impl From<AwsError> for ExportError {
    fn from(error: AwsError) -> Self {
        if error.is_transient() {
            Self::Failed(error.to_string())
        } else {
            Self::Denied(error.to_string())
        }
    }
}

impl From<BlockSourceError> for ExportError {
    fn from(
        BlockSourceError {
            reason,
            is_transient,
            ..
        }: BlockSourceError,
    ) -> Self {
        if is_transient {
            Self::Failed(reason)
        } else {
            Self::Denied(reason)
        }
    }
}

impl From<DataError> for ExportError {
    fn from(error: DataError) -> Self {
        match error {
            DataError::Unreadable(unreadable) => unreadable.into(),
            DataError::Etcd2 => Refusal::new(
                RefusalKind::UnsupportedSnapshot,
                format!("the snapshot cannot be exported: {error}"),
            )
            .into(),
            error => Self::Failed(format!("the db could not be read: {error}")),
        }
    }
}

impl From<std::io::Error> for ExportError {
    fn from(error: std::io::Error) -> Self {
        Self::Failed(error.to_string())
    }
}

impl From<Refusal> for ExportError {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl From<ExportError> for OperationError {
    fn from(error: ExportError) -> Self {
        let message = match error {
            ExportError::Refused(refusal) => return refusal.into(),
            ExportError::Failed(reason) => {
                text![
                    "{reason}; no backup or command was written. ",
                    Remedy::again()
                ]
            }
            ExportError::Denied(reason) => {
                text![
                    "{reason}; no backup or command was written. Fix that first, then ",
                    Remedy::again()
                ]
            }
            ExportError::NotCompared { reason, selected } => text![
                "{reason}; it is not known which snapshot has the latest data, so no backup or \
                 command was written. If the cause is temporary or fixed, ",
                Remedy::again(),
                ". To export data that may be older, ",
                Remedy::Again(field_value(
                    field!(export.recovery_point),
                    selected.to_string()
                ))
            ],
            ExportError::Unknown(reason) => {
                text![
                    "{reason}; it is not known whether anything was written. ",
                    Remedy::again(),
                    " to find out"
                ]
            }
            ExportError::CommandUnknown { reason, location } => text![
                "{reason}; it is not known whether the command {location} was written. Do not apply \
                 this plan again. Check whether that file exists, and whether etcd-manager has \
                 restored the backup. If neither is true, ",
                Remedy::plan_again(),
            ],
            ExportError::CommandNotWritten(reason) => {
                text![
                    "{reason}; no command was written. ",
                    Remedy::plan_again(),
                    ", because a plan can be applied only once"
                ]
            }
        };
        let empty_result = IncompleteResult {
            outcome: Outcome::Incomplete,
            warnings: Vec::new(),
        };
        Self::failed(FailureKind::ExportIncomplete, message)
            .with_partial_result(PartialResult::Other(json!(empty_result)))
    }
}
