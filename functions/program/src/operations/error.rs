//! Why an operation has no response.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{FailureKind, Refusal, RefusalKind};
use etcd_backup_contract::{backup, export, restore, verify};
use serde::Serialize;
use serde_json::Value;

use crate::aws::config::InvalidConfiguration;

/// The error of an operation.
#[derive(Debug, Clone)]
pub(crate) struct OperationError {
    pub(crate) cause: Cause,
    /// What happened, and what to do.
    pub(crate) message: Text,
    /// What it had done by then.
    pub(crate) done: Option<Box<Done>>,
}

/// What kind of error it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The request is wrong, whatever the account has. No call was made.
    Invalid,
    /// Nothing was changed.
    Refused(RefusalKind),
    Failed(FailureKind),
    /// It lies outside the operation: credentials, a file, Lambda itself.
    Outside,
}

/// The part that was done.
#[derive(Debug, Clone, Serialize)]
#[serde(untagged)]
#[expect(clippy::large_enum_variant, reason = "an error has it in a box")]
pub(crate) enum Done {
    Backup(backup::BackupResult),
    Migration(backup::MigrationResponse),
    Restore(restore::RestoreResult),
    Verify(verify::Response),
    Watch(export::WatchResult),
    /// A result that says only that nothing was done, or one of another version.
    Other(Value),
}

impl OperationError {
    pub(crate) fn new(cause: Cause, message: impl Into<Text>) -> Self {
        Self {
            cause,
            message: message.into(),
            done: None,
        }
    }

    pub(crate) fn invalid(message: impl Into<Text>) -> Self {
        Self::new(Cause::Invalid, message)
    }

    pub(crate) fn failed(kind: FailureKind, message: impl Into<Text>) -> Self {
        Self::new(Cause::Failed(kind), message)
    }

    pub(crate) fn outside(message: impl Into<Text>) -> Self {
        Self::new(Cause::Outside, message)
    }

    #[must_use]
    pub(crate) fn after(self, done: Done) -> Self {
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
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Invalid => RefusalKind::InvalidRequest.name(),
            Self::Refused(kind) => kind.name(),
            Self::Failed(kind) => kind.name(),
            Self::Outside => "Error",
        }
    }
}
