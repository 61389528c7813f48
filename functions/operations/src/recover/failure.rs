//! Why a recovery does not begin, or does not get to its end.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::recover::Response;
use etcd_backup_contract::text;

use crate::OperationError;
use crate::aws::error::{AwsError, Meaning};

/// The beginning of the message about credentials that have expired.
pub(super) const RENEW_CREDENTIALS: &str =
    "your AWS credentials have expired. Renew them, and run the same command";

/// Why a recovery does not begin.
pub enum NotBegun {
    /// This is the result: a refusal, or the report of one that has ended.
    Answered(Box<Response>),
    /// There is no result.
    Failed(OperationError),
}

impl NotBegun {
    pub(super) fn into_result(self) -> Result<Response, OperationError> {
        match self {
            Self::Answered(response) => Ok(*response),
            Self::Failed(failure) => Err(failure),
        }
    }
}

impl From<Response> for NotBegun {
    fn from(response: Response) -> Self {
        Self::Answered(Box::new(response))
    }
}

/// Why a run did not get to its end.
pub(super) enum Interruption {
    /// It waited in vain, or something is in its way.
    GaveUp(Text),
    /// It may not begin, and has changed nothing.
    Refused(Vec<Refusal>),
    /// It can make no call any more.
    CredentialsExpired(Text),
}

impl From<AwsError> for Interruption {
    fn from(failure: AwsError) -> Self {
        if failure.meaning == Meaning::Expired {
            return Self::CredentialsExpired(text![RENEW_CREDENTIALS, ". ", failure.message]);
        }
        Self::GaveUp(failure.message)
    }
}

impl Interruption {
    pub(super) fn into_text(self) -> Text {
        match self {
            Self::GaveUp(why) | Self::CredentialsExpired(why) => why,
            Self::Refused(refusals) => Text::join(
                refusals.into_iter().map(|refusal| refusal.message),
                ". Also, ",
            ),
        }
    }
}
