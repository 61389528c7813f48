//! Says what a failed call means, and what helps. No other module matches AWS's error codes.

mod codes;
mod meaning;

use std::fmt;

use aws_credential_types::provider::error::CredentialsError;
use aws_sdk_ec2::config::http::HttpResponse;
use aws_sdk_ec2::error::{ConnectorError, ProvideErrorMetadata, SdkError};
use aws_smithy_types::error::metadata::ErrorMetadata;
use etcd_backup_contract::advice::Text;
use etcd_backup_contract::{printable, text};

pub use self::meaning::Meaning;

/// A failed call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AwsError {
    /// What it means.
    pub meaning: Meaning,
    /// A text for people: the call, the code and the message of the service, and what helps if it
    /// was refused for good.
    pub message: Text,
}

impl fmt::Display for AwsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for AwsError {}

impl AwsError {
    /// Reads the SDK's error. It is matched by code and not by HTTP status, because
    /// `RequestLimitExceeded` has the status 503, like answers that do not say what happened.
    pub(crate) fn of<E>(call: &'static str, error: &SdkError<E, HttpResponse>) -> Self
    where
        E: ProvideErrorMetadata + std::error::Error + 'static,
    {
        let SdkError::ServiceError(service) = error else {
            let meaning = match error {
                SdkError::ConstructionFailure(_) => Meaning::Refused,
                _ if lacks_credentials(error) => Meaning::Expired,
                _ => Meaning::Unknown,
            };
            return Self {
                meaning,
                message: about(call, &causes(error)),
            };
        };
        let metadata: &ErrorMetadata = service.err().meta();
        let status = service.raw().status().as_u16();
        Self::refused(call, metadata.code(), metadata.message(), status)
    }

    /// Makes a failure from an error that a service reports inside a successful answer.
    pub(crate) fn within_success(call: &str, code: Option<&str>, words: Option<&str>) -> Self {
        const HTTP_OK: u16 = 200;
        Self::refused(call, code, words, HTTP_OK)
    }

    /// Makes a failure from a service's answer: its code, its message and the HTTP status.
    fn refused(call: &str, code: Option<&str>, words: Option<&str>, status: u16) -> Self {
        let (meaning, remedy) = codes::judge(call, code, status);
        let code = code.map_or_else(|| format!("HTTP status {status}"), str::to_owned);
        Self::answered(call, &code_and_message(&code, words), meaning, remedy)
    }

    /// A denial that the service's code does not show as one, or that has a remedy of its own.
    pub(crate) fn denied(call: &str, response: &ErrorMetadata, remedy: &str) -> Self {
        Self::answered(
            call,
            &in_words(response),
            Meaning::Denied,
            Some(remedy.into()),
        )
    }

    fn answered(call: &str, response: &str, meaning: Meaning, remedy: Option<Text>) -> Self {
        let mut message = about(call, response);
        if let Some(remedy) = remedy {
            message = text![message, "; fix this before retrying: ", remedy];
        }
        Self { meaning, message }
    }

    /// Whether the same call may succeed later although nobody changes anything.
    #[must_use]
    pub fn is_passing(&self) -> bool {
        self.meaning.is_passing()
    }

    /// A response that was incomplete or too late.
    #[must_use]
    pub fn late(call: &'static str, what: &str) -> Self {
        Self {
            meaning: Meaning::Unknown,
            message: about(call, what),
        }
    }

    /// A response that is too large to be read. Trying again cannot help.
    pub(crate) fn too_large(call: &'static str, what: &str) -> Self {
        Self {
            meaning: Meaning::Refused,
            message: about(call, what),
        }
    }

    /// No response before the deadline.
    #[must_use]
    pub fn no_response(call: &'static str) -> Self {
        Self::late(call, "no response before the deadline")
    }

    /// A response that lacks a required value. It counts as a lost response.
    pub(crate) fn unreadable(call: &'static str, what: impl fmt::Display) -> Self {
        Self {
            meaning: Meaning::Unknown,
            message: about(call, &format!("unreadable response: {what}")),
        }
    }
}

/// Whether the call was not sent because the SDK got no new credentials, as after the end of an SSO
/// session. If it only could not reach their source, the next try may get them.
fn lacks_credentials(error: &(dyn std::error::Error + 'static)) -> bool {
    let mut causes = std::iter::successors(Some(error), |error| error.source());
    match causes.find_map(|cause| cause.downcast_ref::<CredentialsError>()) {
        None | Some(CredentialsError::ProviderTimedOut(_)) => false,
        Some(_) => {
            !causes.any(|cause| cause.is::<ConnectorError>() || cause.is::<std::io::Error>())
        }
    }
}

/// The error and all its causes. If a service has answered, only its response counts.
pub(crate) fn causes(error: &(dyn std::error::Error + 'static)) -> String {
    let mut sentences = Vec::new();
    for cause in std::iter::successors(Some(error), |error| error.source()) {
        // The SDK would print this one as a Rust struct.
        if let Some(response) = cause.downcast_ref::<ErrorMetadata>() {
            return in_words(response);
        }
        sentences.push(cause.to_string());
    }
    sentences.dedup();
    sentences.join(": ")
}

fn in_words(response: &ErrorMetadata) -> String {
    code_and_message(
        response.code().unwrap_or("an error without a code"),
        response.message(),
    )
}

fn code_and_message(code: &str, message: Option<&str>) -> String {
    format!("{code}: {}", message.unwrap_or("no message"))
}

/// Makes the text safe to show: EC2 quotes the request, which may contain text that others wrote
/// into tags.
fn about(call: &str, what: &str) -> Text {
    format!("{call}: {}", printable::sentence(what)).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The SDK wraps the error of a provider of credentials in that of the call.
    #[test]
    fn credentials_whose_source_cannot_be_reached_have_not_expired() {
        let of_call = |cause: CredentialsError| ConnectorError::other(cause.into(), None);
        let unreachable = ConnectorError::io("connection reset".into());
        assert!(!lacks_credentials(&of_call(
            CredentialsError::provider_error(unreachable)
        )));
        assert!(lacks_credentials(&of_call(
            CredentialsError::provider_error("the SSO token has expired")
        )));
        assert!(!lacks_credentials(&ConnectorError::io(
            "connection reset".into()
        )));
    }
}
