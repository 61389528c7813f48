//! Why an operation has no response.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{FailureKind, Refusal, RefusalKind};
use etcd_backup_contract::{backup, export, restore, verify};
use serde::Serialize;
use serde_json::Value;

use crate::aws::config::InvalidConfiguration;

/// The error of an operation.
#[derive(Debug, Clone)]
pub struct OperationError {
    /// Gives the error its type in a function's response.
    pub cause: Cause,
    /// What happened, and what to do.
    pub message: Text,
    /// What it had done by then.
    pub done: Option<Box<Done>>,
}

/// What kind of error it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The request is wrong, whatever the account has. No call was made.
    Invalid,
    /// Nothing was changed.
    Refused(RefusalKind),
    /// The operation has begun, and could not finish.
    Failed(FailureKind),
    /// It lies outside the operation: credentials, a file, Lambda itself.
    Outside,
}

/// The part that was done.
#[derive(Debug, Clone, Serialize)]
#[serde(untagged)]
#[expect(clippy::large_enum_variant, reason = "an error has it in a box")]
pub enum Done {
    /// Of a backup.
    Backup(backup::BackupResult),
    /// Of a migration.
    Migration(backup::MigrationResponse),
    /// Of an apply or an undo.
    Restore(restore::RestoreResult),
    /// Of a run of `verify`.
    Verify(verify::Response),
    /// Of a look at etcd-manager's own backups.
    Watch(export::WatchResult),
    /// A result that says only that nothing was done, or one of another version.
    Other(Value),
}

impl OperationError {
    /// An error without a part that was done.
    pub fn new(cause: Cause, message: impl Into<Text>) -> Self {
        Self {
            cause,
            message: message.into(),
            done: None,
        }
    }

    /// An error with [`Cause::Invalid`].
    pub fn invalid(message: impl Into<Text>) -> Self {
        Self::new(Cause::Invalid, message)
    }

    /// An error with [`Cause::Failed`].
    pub fn failed(kind: FailureKind, message: impl Into<Text>) -> Self {
        Self::new(Cause::Failed(kind), message)
    }

    /// An error with [`Cause::Outside`].
    pub fn outside(message: impl Into<Text>) -> Self {
        Self::new(Cause::Outside, message)
    }

    /// Adds the part that was done.
    #[must_use]
    pub fn after(self, done: Done) -> Self {
        Self {
            done: Some(Box::new(done)),
            ..self
        }
    }
}

impl From<Refusal> for OperationError {
    fn from(Refusal { kind, message }: Refusal) -> Self {
        Self::new(Cause::Refused(kind), message)
    }
}

impl From<InvalidConfiguration> for OperationError {
    fn from(invalid: InvalidConfiguration) -> Self {
        Self::failed(FailureKind::InvalidConfiguration, invalid.to_string())
    }
}

impl Cause {
    /// The type of the error, which never changes.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Invalid => RefusalKind::InvalidRequest.name(),
            Self::Refused(kind) => kind.name(),
            Self::Failed(kind) => kind.name(),
            Self::Outside => "Error",
        }
    }
}
