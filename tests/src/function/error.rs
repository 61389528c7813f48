//! A function's error.

use std::fmt;

use serde::Deserialize;
use serde_json::Value;

/// The error that Lambda would pass to the caller and to the failure destination.
#[derive(Clone, Debug, Deserialize, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct InvocationError {
    /// The error type, e.g. `BackupIncomplete`.
    pub error_type: String,
    /// A one-line message, optionally followed by a newline and a JSON result.
    pub error_message: String,
}

impl InvocationError {
    pub(super) fn exited(request: &str, status: &str) -> Self {
        Self {
            error_type: "Runtime.ExitError".to_owned(),
            error_message: format!("RequestId: {request} Error: Runtime exited: {status}"),
        }
    }

    /// Returns the first line of the error message.
    pub fn summary(&self) -> &str {
        self.error_message.lines().next().unwrap_or_default()
    }

    /// Returns the event that the message says to send to `function`, if any.
    pub fn suggested_event(&self, function: &str) -> Option<Value> {
        let (_, rest) = self
            .summary()
            .split_once(&format!("send this to the `{function}` function: "))?;
        serde_json::Deserializer::from_str(rest)
            .into_iter()
            .next()?
            .ok()
    }

    /// Parses the JSON result that follows the first line of the error message.
    pub fn result(&self) -> Value {
        let (_, result) = self
            .error_message
            .split_once('\n')
            .unwrap_or_else(|| panic!("no result in {self}"));
        serde_json::from_str(result)
            .unwrap_or_else(|error| panic!("invalid JSON ({error}) in {self}"))
    }
}

impl fmt::Display for InvocationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.error_type, self.error_message)
    }
}

impl std::error::Error for InvocationError {}
