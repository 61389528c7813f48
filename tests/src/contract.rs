//! Parses and validates responses and notifications with the `contract` types.

use etcd_backup_contract::advice::with_command_region;
use etcd_backup_contract::notification::Notification;
use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{
    backup, copy, export, for_each_function, objects, readiness, recover, restore, status, verify,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::{REGION, STANDBY_REGION};

/// Deserializes a function's response.
///
/// # Errors
/// Returns an error that includes the response if it does not match `T`.
pub fn parse_response<T: DeserializeOwned>(response: Value) -> Result<T, String> {
    let text = response.to_string();
    serde_json::from_value(response)
        .map_err(|error| format!("unexpected response ({error}): {text}"))
}

/// Returns whether a response has a warning of type `kind` whose message contains all of `words`.
pub fn has_warning(response: &Value, kind: &str, words: &[&str]) -> bool {
    let kind: WarningType = parse_response(json!(kind)).unwrap();
    let warnings: Vec<Warning> = parse_response(response["warnings"].clone()).unwrap();
    warnings.iter().any(|warning| {
        warning.kind == kind && words.iter().all(|word| warning.message.contains(word))
    })
}

/// Asserts that a function's response has exactly the fields of its `contract` type. The harness
/// calls this for every response.
pub fn validate_response(function: &str, response: &Value) {
    // Skip dashboard HTML and SQS batch responses.
    if !response.is_object() || response.get("batchItemFailures").is_some() {
        return;
    }
    let response = &without_summary(response);
    if response["outcome"] == "ready" || response["outcome"] == "not_ready" {
        return assert_round_trips::<readiness::Response>(response);
    }
    macro_rules! validate_response_for {
        ($($name:ident)+) => {
            match function {
                $(stringify!($name) => assert_round_trips::<$name::Response>(response),)+
                "console" => assert_round_trips::<status::Status>(response),
                _ => panic!("{function}: the response should be JSON: {response}"),
            }
        };
    }
    for_each_function!(validate_response_for);
}

/// Strips the summary fields that are added only for the Lambda console. The result is what the CLI
/// prints.
pub fn without_summary(response: &Value) -> Value {
    let mut rest = response.clone();
    let mut top = response.clone();
    // In apply and step responses, `then` is a regular field and not part of the summary.
    if response["outcome"] != "listed"
        && let Value::Object(fields) = &mut top
    {
        fields.remove("then");
    }
    if let Ok(summary) = parse_response::<Summary>(top)
        && let Value::Object(fields) = &mut rest
    {
        let summary = json!(summary);
        fields.retain(|name, _| summary.get(name).is_none());
    }
    rest
}

/// Checks that a notification has exactly the fields of its type.
pub(crate) fn validate_notification(detail_type: &str, detail: &Value) {
    assert_round_trips::<Notification>(&json!({"detail-type": detail_type, "detail": detail}));
}

fn assert_round_trips<T: DeserializeOwned + Serialize>(value: &Value) {
    let parsed: T = parse_response(value.clone()).unwrap();
    // A function's commands name its region. Those of the CLI do not.
    let is_from = |region| with_command_region(region, || json!(parsed)) == *value;
    if is_from(REGION) || is_from(STANDBY_REGION) {
        return;
    }
    assert_eq!(
        json!(parsed),
        *value,
        "the fields should match the type in functions/contract/src"
    );
}
