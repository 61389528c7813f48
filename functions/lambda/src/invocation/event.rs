//! Parses events sent by operators and by AWS.

use etcd_backup_contract::fields::EventField;
use etcd_backup_core::model::event_input::reject_unknown_fields;
use etcd_backup_operations::OperationError;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// An invocation's JSON, or the reason why it cannot be read, such as nesting beyond `serde_json`'s
/// limit. Left to itself, `lambda_runtime` would report a Rust type name and the whole nested path.
pub(crate) struct EventPayload(pub(crate) Result<Value, OperationError>);

impl<'de> Deserialize<'de> for EventPayload {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = Value::deserialize(deserializer)
            .map_err(|error| OperationError::invalid(format!("the event cannot be read: {error}")));
        Ok(Self(json))
    }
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
    event: Value,
    fields: &[EventField],
) -> Result<T, OperationError> {
    if let Value::Object(event) = &event {
        reject_unknown_fields(event, fields).map_err(OperationError::invalid)?;
    }
    parse_event(event)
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
