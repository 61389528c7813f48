//! Parses events sent by operators and by AWS.

use std::fmt::Display;

use etcd_backup_contract::fields::EventField;
use etcd_backup_core::model::event_input::{normalize, parse_unambiguous_json};
use etcd_backup_operations::OperationError;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use serde_json::value::RawValue;

/// The maximum size of an event. The largest real ones come from Step Functions, which allows
/// 256 KiB. Lambda allows 6 MB, but parsed JSON can take over a hundred times as much memory.
const MAX_EVENT_BYTES: usize = 1 << 20;

/// An invocation's JSON, or the reason why it cannot be read, such as nesting beyond `serde_json`'s
/// limit. Left to itself, `lambda_runtime` would report a Rust type name and the whole nested path.
pub(crate) struct EventPayload(pub(crate) Result<Value, OperationError>);

impl<'de> Deserialize<'de> for EventPayload {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let raw = <&RawValue>::deserialize(deserializer).map_err(unreadable_error);
        Ok(Self(raw.and_then(|raw| parse_json(raw.get()))))
    }
}

fn parse_json(text: &str) -> Result<Value, OperationError> {
    if text.len() > MAX_EVENT_BYTES {
        return Err(OperationError::invalid(format!(
            "the event has {} bytes, and the limit is {MAX_EVENT_BYTES}",
            text.len()
        )));
    }
    parse_unambiguous_json(text).map_err(unreadable_error)
}

fn unreadable_error(error: impl Display) -> OperationError {
    OperationError::invalid(format!("the event cannot be read: {error}"))
}

/// Deserializes an event. On failure, the error names the invalid field.
pub(crate) fn parse_event<T: DeserializeOwned>(event: Value) -> Result<T, OperationError> {
    if !event.is_object() {
        return Err(OperationError::invalid("the event is not a JSON object"));
    }
    serde_path_to_error::deserialize(event).map_err(|error| {
        let path = error.path().to_string();
        let reason = error.into_inner();
        OperationError::invalid(if path == "." {
            reason.to_string()
        } else {
            format!("{path}: {reason}")
        })
    })
}

/// Deserializes an event that may contain only the given fields.
pub(crate) fn parse_manual_event<T: DeserializeOwned>(
    mut event: Value,
    fields: &[EventField],
) -> Result<T, OperationError> {
    if let Value::Object(event) = &mut event {
        normalize(event, fields, function_region().as_deref()).map_err(OperationError::invalid)?;
    }
    parse_event(event)
}

/// Returns the region in which Lambda runs this function.
pub(crate) fn function_region() -> Option<String> {
    std::env::var("AWS_REGION").ok()
}

/// Returns whether the event came from a scheduled EventBridge rule, or from EventBridge Scheduler
/// with its default input.
#[must_use]
pub(crate) fn is_scheduled(event: &Value) -> bool {
    ["aws.events", "aws.scheduler"]
        .iter()
        .any(|source| event["source"] == *source)
        && event["detail-type"] == "Scheduled Event"
}
