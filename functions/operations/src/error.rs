//! The error type shared by all operations.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{FailureKind, Refusal, RefusalKind};
use etcd_backup_contract::{backup, copy, export, restore, verify};
use serde::Serialize;
use serde_json::Value;

use crate::aws::config::InvalidConfiguration;

/// The error of an operation.
#[derive(Debug, Clone)]
pub struct OperationError {
    /// The error's category, which determines its type in a Lambda response.
    pub cause: OperationErrorKind,
    /// User-facing description of the problem and its remedy.
    pub message: Text,
    /// The work completed before the error.
    pub partial_result: Option<Box<PartialResult>>,
}

/// The category of an operation error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OperationErrorKind {
    /// The request is invalid, regardless of the account's state. No calls were made.
    Invalid,
    /// The request was refused, and nothing was changed.
    Refused(RefusalKind),
    /// The operation started but could not finish.
    Failed(FailureKind),
    /// The cause is external to the operation, such as credentials, a file or Lambda itself.
    External,
}

/// The work that an operation completed before it failed.
#[derive(Debug, Clone, Serialize)]
#[serde(untagged)]
#[expect(clippy::large_enum_variant, reason = "OperationError boxes this enum")]
pub enum PartialResult {
    /// The partial result of a backup.
    Backup(backup::BackupResult),
    /// The partial result of a migration.
    Migration(backup::MigrationResponse),
    /// The partial result of a `copy` run.
    Copy(copy::Response),
    /// The partial result of an apply or an undo.
    Restore(restore::RestoreResult),
    /// The partial result of a `verify` run.
    Verify(verify::Response),
    /// The partial result of checking etcd-manager's own backups.
    Watch(export::WatchResult),
    /// An untyped result, such as one that only reports that nothing was done, or one from another
    /// version.
    Other(Value),
}

impl OperationError {
    /// Creates an error without a partial result.
    pub fn new(cause: OperationErrorKind, message: impl Into<Text>) -> Self {
        Self {
            cause,
            message: message.into(),
            partial_result: None,
        }
    }

    /// Creates an error with [`OperationErrorKind::Invalid`].
    pub fn invalid(message: impl Into<Text>) -> Self {
        Self::new(OperationErrorKind::Invalid, message)
    }

    /// Creates an error with [`OperationErrorKind::Failed`].
    pub fn failed(kind: FailureKind, message: impl Into<Text>) -> Self {
        Self::new(OperationErrorKind::Failed(kind), message)
    }

    /// Creates an error with [`OperationErrorKind::External`].
    pub fn external(message: impl Into<Text>) -> Self {
        Self::new(OperationErrorKind::External, message)
    }

    /// Attaches the work completed before the error.
    #[must_use]
    pub fn with_partial_result(self, partial_result: PartialResult) -> Self {
        Self {
            partial_result: Some(Box::new(partial_result)),
            ..self
        }
    }
}

impl From<Refusal> for OperationError {
    fn from(Refusal { kind, message }: Refusal) -> Self {
        Self::new(OperationErrorKind::Refused(kind), message)
    }
}

impl From<InvalidConfiguration> for OperationError {
    fn from(invalid: InvalidConfiguration) -> Self {
        Self::failed(FailureKind::InvalidConfiguration, invalid.to_string())
    }
}

impl OperationErrorKind {
    /// Returns the error's type name, which is stable across releases.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Invalid => RefusalKind::InvalidRequest.name(),
            Self::Refused(kind) => kind.name(),
            Self::Failed(kind) => kind.name(),
            Self::External => "Error",
        }
    }
}
