//! Converts errors to and from Lambda's format of an error type and a message. The message is one
//! line of text, optionally followed by a newline and JSON.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{FailureKind, RefusalKind};
use etcd_backup_operations::aws::links::DocsBaseUrl;
use etcd_backup_operations::aws::truncate::truncated_json;
use etcd_backup_operations::{OperationError, OperationErrorKind, PartialResult, backup};
use lambda_runtime::Diagnostic;
use serde::Deserialize;
use serde_json::{Map, Value, json};

/// Maximum size of an error message, in bytes.
const MAX_ERROR_BYTES: usize = 64_000;
/// Maximum size of the structured advice in an error message. Longer advice is omitted.
const MAX_ADVICE_BYTES: usize = MAX_ERROR_BYTES / 4;
/// Maximum length of the text that precedes the JSON. A character can take up to four bytes.
const MAX_MESSAGE_CHARS: usize = MAX_ERROR_BYTES / 8;
/// The Lambda client context key with which a caller requests structured advice in errors. The
/// advice is opt-in because it is noise to human readers.
pub const ADVICE_CONTEXT_KEY: &str = "etcd-backup/advice";
/// The JSON field that holds the structured advice.
const ERROR_FIELD: &str = "error";

/// The error format requested by the function's caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ErrorFormat {
    Message,
    /// The message plus structured advice, requested with [`ADVICE_CONTEXT_KEY`].
    MessageAndAdvice,
}

/// Encodes an error for Lambda, appending any partial result as JSON.
pub(crate) fn encode_error(
    message: &Text,
    error: &OperationError,
    docs: &DocsBaseUrl,
    format: ErrorFormat,
) -> Diagnostic {
    let error_type = error.cause.name().to_owned();
    let advice = match format {
        ErrorFormat::Message => None,
        ErrorFormat::MessageAndAdvice => advice_json(error, docs),
    };
    if error.partial_result.is_none() && advice.is_none() {
        return Diagnostic {
            error_type,
            error_message: docs.render_message(message),
        };
    }
    let message = docs.render_message(&message.truncated(MAX_MESSAGE_CHARS));
    let advice_bytes = advice
        .as_ref()
        .map_or(0, |advice| json!({ERROR_FIELD: advice}).to_string().len());
    let budget = MAX_ERROR_BYTES.saturating_sub(message.len() + "\n".len() + advice_bytes);
    let mut result = docs.json_with(|| match error.partial_result.as_deref() {
        Some(PartialResult::Backup(result)) => backup::truncated_backup_json(result, budget),
        Some(partial_result) => truncated_json(partial_result, budget),
        None => json!({}),
    });

    if let Some(advice) = advice {
        result[ERROR_FIELD] = advice;
    }
    Diagnostic {
        error_type,
        error_message: format!("{message}\n{result}"),
    }
}

/// Serializes the error message as structured advice, or returns `None` if it is too long.
fn advice_json(error: &OperationError, docs: &DocsBaseUrl) -> Option<Value> {
    let advice = docs.json(&error.message);

    if advice.to_string().len() > MAX_ADVICE_BYTES {
        return None;
    }
    Some(advice)
}

/// Decodes a function's error. This is the inverse of `encode_error`.
#[must_use]
pub fn decode_error(error_type: &str, message: &str) -> OperationError {
    let Some(cause) = parse_cause(error_type) else {
        return OperationError::external(format!("{error_type}: {message}"));
    };
    let (text, mut result) = split_message(message);
    let advice = result
        .remove(ERROR_FIELD)
        .and_then(|advice| Text::deserialize(advice).ok());
    let error = OperationError::new(cause, advice.unwrap_or_else(|| text.into()));
    if result.is_empty() {
        return error;
    }
    let result = Value::from(result);
    error.with_partial_result(
        parse_partial_result(cause, &result).unwrap_or(PartialResult::Other(result)),
    )
}

/// Parses an error type. Returns `None` for Lambda's own types and those of newer versions.
fn parse_cause(error_type: &str) -> Option<OperationErrorKind> {
    let refusals = RefusalKind::ALL
        .iter()
        .copied()
        .map(OperationErrorKind::Refused);
    let failures = FailureKind::ALL
        .iter()
        .copied()
        .map(OperationErrorKind::Failed);
    refusals
        .chain(failures)
        .find(|cause| cause.name() == error_type)
}

/// Splits an error message into its text and its JSON object, which is empty if there is no JSON.
fn split_message(message: &str) -> (&str, Map<String, Value>) {
    if let Some((text, json)) = message.split_once('\n')
        && let Ok(object) = serde_json::from_str(json)
    {
        return (text, object);
    }
    (message, Map::new())
}

/// Deserializes the partial result into the type that matches the error's cause.
fn parse_partial_result(cause: OperationErrorKind, result: &Value) -> Option<PartialResult> {
    let OperationErrorKind::Failed(kind) = cause else {
        return None;
    };
    let partial_result = match kind {
        FailureKind::BackupIncomplete => {
            Deserialize::deserialize(result).map(PartialResult::Backup)
        }
        FailureKind::MigrationIncomplete => {
            Deserialize::deserialize(result).map(PartialResult::Migration)
        }
        FailureKind::RestoreInterrupted => {
            Deserialize::deserialize(result).map(PartialResult::Restore)
        }
        FailureKind::VerifyIncomplete => {
            Deserialize::deserialize(result).map(PartialResult::Verify)
        }
        _ => return None,
    };
    partial_result.ok()
}

#[cfg(test)]
mod tests {
    use etcd_backup_contract::advice::Remedy;
    use etcd_backup_contract::text;
    use etcd_backup_core::backup::{BackupResult, Outcome, PrunedReport};
    use jiff::Timestamp;

    use super::*;

    fn backup_result(pruned: usize) -> PartialResult {
        let slot = Timestamp::UNIX_EPOCH;
        let pruned = (0..pruned).map(|n| PrunedReport {
            snapshot: format!("snap-{n:017x}"),
            recovery_point: slot,
            cluster: "k8s.example.com".to_owned(),
            etcd_cluster: "main".to_owned(),
            member: "a".to_owned(),
            reason: "no rule keeps it".to_owned(),
        });
        PartialResult::Backup(BackupResult {
            outcome: Outcome::Succeeded,
            slot,
            recovery_points: Vec::new(),
            pruned: pruned.collect(),
            pruned_later: None,
            kept: 87,
            kept_points: None,
            left_out: Vec::new(),
            warnings: Vec::new(),
        })
    }

    #[test]
    fn truncated_error_keeps_message_and_valid_json() {
        for message in [
            "slot 2026-11-23T02:00:00Z: 1 of 6",
            &"ö".repeat(7_000),
            &"ö".repeat(100_000),
        ] {
            for format in [ErrorFormat::Message, ErrorFormat::MessageAndAdvice] {
                let original = OperationError::failed(FailureKind::BackupIncomplete, message)
                    .with_partial_result(backup_result(5_000));
                let error =
                    encode_error(&message.into(), &original, &DocsBaseUrl::from_env(), format);
                assert_eq!(error.error_type, "BackupIncomplete");
                assert!(
                    error.error_message.len() <= MAX_ERROR_BYTES,
                    "the output should fit the size limit, got {} bytes",
                    error.error_message.len()
                );
                let (text, json) = error.error_message.split_once('\n').unwrap();
                assert!(message.starts_with(text) && text.len() >= 30);
                assert_eq!(serde_json::from_str::<Value>(json).unwrap()["kept"], 87);
            }
        }
    }

    #[test]
    fn error_includes_advice_only_on_request() {
        let original = OperationError::new(
            OperationErrorKind::Refused(RefusalKind::PlanChanged),
            text!["too old; ", Remedy::plan_again()],
        );
        let message = "too old; plan again. Nothing was changed";
        let round_trip = |format| {
            let error = encode_error(&message.into(), &original, &DocsBaseUrl::from_env(), format);
            let decoded = decode_error(&error.error_type, &error.error_message);
            assert!(decoded.cause == original.cause && decoded.partial_result.is_none());
            (error.error_message, decoded.message.pieces())
        };
        assert_eq!(
            round_trip(ErrorFormat::Message),
            (message.to_owned(), Text::from(message).pieces())
        );
        assert_eq!(
            round_trip(ErrorFormat::MessageAndAdvice).1,
            original.message.pieces()
        );
    }
}
