//! Errors that prevent a recovery from starting or finishing.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::recover::Response;
use etcd_backup_contract::text;

use crate::OperationError;
use crate::aws::error::{AwsError, AwsErrorKind};

/// The start of the error message for expired credentials.
pub(super) const RENEW_CREDENTIALS: &str =
    "your AWS credentials have expired. Renew them, and run the same command";

/// The reason why a recovery did not start.
pub enum RecoveryStartError {
    /// A final response: a refusal, or the report of a recovery that already finished.
    EarlyResponse(Box<Response>),
    /// An error, with no response.
    Failed(OperationError),
}

impl RecoveryStartError {
    /// Returns the response, if there is one.
    pub fn into_result(self) -> Result<Response, OperationError> {
        match self {
            Self::EarlyResponse(response) => Ok(*response),
            Self::Failed(error) => Err(error),
        }
    }
}

impl From<Response> for RecoveryStartError {
    fn from(response: Response) -> Self {
        Self::EarlyResponse(Box::new(response))
    }
}

/// The reason why a recovery run did not finish.
pub(super) enum RecoveryInterruption {
    /// The run timed out or hit a blocker.
    GaveUp(Text),
    /// The run was refused, and changed nothing.
    Refused(Vec<Refusal>),
    /// The credentials expired, so the run can make no more calls.
    CredentialsExpired(Text),
}

impl From<AwsError> for RecoveryInterruption {
    fn from(error: AwsError) -> Self {
        if error.kind == AwsErrorKind::CredentialsExpired {
            return Self::CredentialsExpired(text![RENEW_CREDENTIALS, ". ", error.message]);
        }
        Self::GaveUp(error.message)
    }
}

impl RecoveryInterruption {
    pub(super) fn into_text(self) -> Text {
        match self {
            Self::GaveUp(reason) | Self::CredentialsExpired(reason) => reason,
            Self::Refused(refusals) => Text::join(
                refusals.into_iter().map(|refusal| refusal.message),
                ". Also, ",
            ),
        }
    }
}
