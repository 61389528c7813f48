//! Classifies AWS errors and suggests remedies. No other module matches on AWS error codes.

mod codes;
mod denial;
mod kind;
mod request_id;

use std::fmt;
use std::ops::RangeInclusive;

use aws_credential_types::provider::error::CredentialsError;
use aws_sdk_ec2::config::http::HttpResponse;
use aws_sdk_ec2::error::{ConnectorError, ProvideErrorMetadata, SdkError};
use aws_smithy_types::error::metadata::ErrorMetadata;
use etcd_backup_contract::advice::Text;
use etcd_backup_contract::{printable, text};

pub use self::kind::AwsErrorKind;
use self::request_id::request_id;

/// The HTTP statuses of server errors, without 504 Gateway Timeout.
const SERVER_ERRORS: RangeInclusive<u16> = 500..=503;

/// An error from an AWS call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AwsError {
    /// The error's category, which determines whether a retry can help.
    pub kind: AwsErrorKind,
    /// User-facing message with the call, error code, service message and request ID, plus a remedy
    /// for permanent errors.
    pub message: Text,
    /// The AWS request ID, or `None` if there was no response.
    pub request_id: Option<String>,
    /// Whether the service responded with an internal error, other than throttling or a timeout.
    pub is_server_error: bool,
}

impl fmt::Display for AwsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for AwsError {}

impl AwsError {
    /// Converts an SDK error. Classifies by error code rather than HTTP status, because
    /// `RequestLimitExceeded` shares status 503 with errors whose outcome is unknown.
    #[must_use]
    pub fn from_sdk<E>(call: &'static str, error: &SdkError<E, HttpResponse>) -> Self
    where
        E: ProvideErrorMetadata + std::error::Error + 'static,
    {
        let request_id = error.raw_response().and_then(request_id);
        if let SdkError::ResponseError(unparsed) = error {
            // A proxy or an emulator can report its failure with an HTML page.
            let status = unparsed.raw().status().as_u16();
            if SERVER_ERRORS.contains(&status) {
                return Self::from_response(call, None, None, status, request_id);
            }
        }
        let SdkError::ServiceError(service) = error else {
            let kind = match error {
                SdkError::ConstructionFailure(_) => AwsErrorKind::Refused,
                _ if lacks_credentials(error) => AwsErrorKind::CredentialsExpired,
                _ => AwsErrorKind::Unknown,
            };
            return Self::new(
                kind,
                with_request_id(
                    format_call_error(call, &format_error_chain(error)),
                    request_id.as_deref(),
                ),
            );
        };
        let metadata: &ErrorMetadata = service.err().meta();
        let status = service.raw().status().as_u16();
        let code = metadata.code();
        let aws_error = Self::from_response(call, code, metadata.message(), status, request_id);
        if aws_error.kind != AwsErrorKind::DryRunAccepted {
            // Log here, because the caller may retry or tolerate the error and never report it.
            let (_, encoded) = denial::split_encoded(metadata.message().unwrap_or_default());
            tracing::info!(
                call,
                code,
                encoded_authorization_message = encoded,
                aws_request_id = aws_error.request_id,
                "AWS returned an error"
            );
        }
        aws_error
    }

    /// Creates an error without a request ID.
    #[must_use]
    pub fn new(kind: AwsErrorKind, message: Text) -> Self {
        Self {
            kind,
            message,
            request_id: None,
            is_server_error: false,
        }
    }

    /// Appends this error's request ID to `message`, which the caller reports in place of the
    /// error's own message.
    #[must_use]
    pub fn append_request_id(&self, message: impl Into<Text>) -> Text {
        with_request_id(message.into(), self.request_id.as_deref())
    }

    /// Creates an error from one that a service embedded in a successful response.
    #[must_use]
    pub fn from_embedded(
        call: &str,
        code: Option<&str>,
        message: Option<&str>,
        request_id: Option<&str>,
    ) -> Self {
        const HTTP_OK: u16 = 200;
        Self::from_response(call, code, message, HTTP_OK, request_id.map(str::to_owned))
    }

    /// Creates an error from a service's error code, message and HTTP status.
    fn from_response(
        call: &str,
        code: Option<&str>,
        message: Option<&str>,
        status: u16,
        request_id: Option<String>,
    ) -> Self {
        let (kind, remedy) = codes::classify(call, code, status);
        let code = code.map_or_else(|| format!("HTTP status {status}"), str::to_owned);
        let response = format_code_and_message(&code, message);
        Self {
            is_server_error: kind == AwsErrorKind::Unknown && SERVER_ERRORS.contains(&status),
            ..Self::from_parts(call, &response, kind, remedy, request_id)
        }
    }

    /// Replaces the error's kind and remedy, for when the error code does not tell them.
    pub(crate) fn reclassify(
        self,
        kind: AwsErrorKind,
        call: &str,
        response: &ErrorMetadata,
        remedy: &str,
    ) -> Self {
        Self::from_parts(
            call,
            &format_metadata(response),
            kind,
            Some(remedy.into()),
            self.request_id,
        )
    }

    fn from_parts(
        call: &str,
        response: &str,
        kind: AwsErrorKind,
        remedy: Option<Text>,
        request_id: Option<String>,
    ) -> Self {
        let mut message = with_request_id(format_call_error(call, response), request_id.as_deref());
        if let Some(remedy) = remedy {
            message = text![message, "; fix this before retrying: ", remedy];
        }
        Self {
            kind,
            message,
            request_id,
            is_server_error: false,
        }
    }

    /// Returns whether a retry may succeed without intervention.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        self.kind.is_transient()
    }

    /// Creates an error for an incomplete or late response, which leaves the call's outcome
    /// unknown.
    #[must_use]
    pub fn outcome_unknown(call: &'static str, detail: &str) -> Self {
        Self::new(AwsErrorKind::Unknown, format_call_error(call, detail))
    }

    /// Creates a permanent error for a response that is too large to read.
    pub(crate) fn too_large(call: &'static str, detail: &str) -> Self {
        Self::new(AwsErrorKind::Refused, format_call_error(call, detail))
    }

    /// Creates an error for a call that got no response before the deadline.
    #[must_use]
    pub fn no_response(call: &'static str) -> Self {
        Self::outcome_unknown(call, "no response before the deadline")
    }

    /// Creates an error for a response that lacks a required value. It is treated like a lost
    /// response.
    pub(crate) fn invalid_response(call: &'static str, detail: impl fmt::Display) -> Self {
        Self::new(
            AwsErrorKind::Unknown,
            format_call_error(call, &format!("unreadable response: {detail}")),
        )
    }
}

/// Returns whether the call was not sent because credentials could not be refreshed, for example
/// after an SSO session ended. An unreachable credentials source does not count, because a retry
/// may succeed.
fn lacks_credentials(error: &(dyn std::error::Error + 'static)) -> bool {
    let mut causes = std::iter::successors(Some(error), |error| error.source());
    match causes.find_map(|cause| cause.downcast_ref::<CredentialsError>()) {
        None | Some(CredentialsError::ProviderTimedOut(_)) => false,
        Some(_) => {
            !causes.any(|cause| cause.is::<ConnectorError>() || cause.is::<std::io::Error>())
        }
    }
}

/// Formats an error and its sources. If the chain includes a service response, returns only that.
pub(crate) fn format_error_chain(error: &(dyn std::error::Error + 'static)) -> String {
    let mut messages = Vec::new();
    for cause in std::iter::successors(Some(error), |error| error.source()) {
        // Format `ErrorMetadata` here, because the SDK would print it as a Rust struct.
        if let Some(response) = cause.downcast_ref::<ErrorMetadata>() {
            return format_metadata(response);
        }
        messages.push(cause.to_string());
    }
    messages.dedup();
    messages.join(": ")
}

fn with_request_id(mut message: Text, request_id: Option<&str>) -> Text {
    if let Some(id) = request_id {
        message.push(format!(" (request ID {id})"));
    }
    message
}

fn format_metadata(response: &ErrorMetadata) -> String {
    format_code_and_message(
        response.code().unwrap_or("an error without a code"),
        response.message(),
    )
}

fn format_code_and_message(code: &str, message: Option<&str>) -> String {
    format!(
        "{code}: {}",
        denial::shorten(message.unwrap_or("no message"))
    )
}

/// Formats a call's error message and sanitizes it. EC2 echoes the request, which may contain
/// untrusted text from tags, or a presigned URL.
fn format_call_error(call: &str, detail: &str) -> Text {
    let words: Vec<&str> = detail.split(' ').map(redact_presigned_url).collect();
    format!("{call}: {}", printable::sentence(&words.join(" "))).into()
}

fn redact_presigned_url(word: &str) -> &str {
    const SECRET_PARAMETERS: [&str; 2] = ["X-Amz-Security-Token", "X-Amz-Signature"];
    if SECRET_PARAMETERS.iter().any(|name| word.contains(name)) {
        "(presigned URL)"
    } else {
        word
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The SDK wraps a credentials provider's error in the call's error.
    #[test]
    fn unreachable_credentials_source_is_not_expiry() {
        let wrap = |cause: CredentialsError| ConnectorError::other(cause.into(), None);
        let unreachable = ConnectorError::io("connection reset".into());
        assert!(!lacks_credentials(&wrap(CredentialsError::provider_error(
            unreachable
        ))));
        assert!(lacks_credentials(&wrap(CredentialsError::provider_error(
            "the SSO token has expired"
        ))));
        assert!(!lacks_credentials(&ConnectorError::io(
            "connection reset".into()
        )));
    }
}
