//! Reads events that people and AWS send.

use etcd_backup_contract::fields::Field;
use etcd_backup_operations::OperationError;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Reads an event. The error names the wrong field.
pub(crate) fn read<T: DeserializeOwned>(event: Value) -> Result<T, OperationError> {
    if !event.is_object() {
        return Err(OperationError::invalid("the event is not a JSON object"));
    }
    serde_path_to_error::deserialize(event).map_err(|error| {
        let path = error.path().to_string();
        let why = error.into_inner();
        OperationError::invalid(if path == "." {
            why.to_string()
        } else {
            format!("{path}: {why}")
        })
    })
}

/// What is accepted, for every refusal: the fields of an event sent by hand, and what AWS sends.
#[must_use]
pub(crate) fn accepted<'a>(fields: impl IntoIterator<Item = &'a Field>, from_aws: &str) -> String {
    let fields: Vec<String> = fields
        .into_iter()
        .map(|field| format!("\"{}\": {}", field.name.as_str(), field.kind))
        .collect();
    format!(
        "accepted fields, all optional: {{{}}}{from_aws}",
        fields.join(", ")
    )
}

/// Whether a schedule sent the event: that of a rule, or EventBridge Scheduler with its default
/// input.
#[must_use]
pub(crate) fn is_scheduled(event: &Value) -> bool {
    ["aws.events", "aws.scheduler"]
        .iter()
        .any(|source| event["source"] == *source)
        && event["detail-type"] == "Scheduled Event"
}
