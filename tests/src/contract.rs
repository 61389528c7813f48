//! Reads answers and notifications as types of the contract.

use etcd_backup_contract::notification::Notification;
use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{
    backup, export, for_each_function, objects, readiness, recover, restore, status, verify,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// Reads an answer.
///
/// # Errors
/// If the answer does not have this type. The error contains the answer.
pub fn read<T: DeserializeOwned>(answer: Value) -> Result<T, String> {
    let shown = answer.to_string();
    serde_json::from_value(answer)
        .map_err(|error| format!("an unexpected answer ({error}): {shown}"))
}

/// Whether one of an answer's warnings has this type and all these words.
pub fn warns(answer: &Value, kind: &str, words: &[&str]) -> bool {
    let kind: WarningType = read(json!(kind)).unwrap();
    let warnings: Vec<Warning> = read(answer["warnings"].clone()).unwrap();
    warnings
        .iter()
        .any(|one| one.kind == kind && words.iter().all(|word| one.message.contains(word)))
}

/// Checks that the answer of this function has exactly the fields of its type. The harness calls
/// this for every answer.
pub fn check_answer(function: &str, answer: &Value) {
    // We skip the HTML for a dashboard, and the batch response for a queue.
    if !answer.is_object() || answer.get("batchItemFailures").is_some() {
        return;
    }
    let answer = &without_summary(answer);
    if answer["outcome"] == "ready" || answer["outcome"] == "not_ready" {
        return check::<readiness::Response>(answer);
    }
    macro_rules! check_answer_of {
        ($($name:ident)+) => {
            match function {
                $(stringify!($name) => check::<$name::Response>(answer),)+
                "console" => check::<status::Status>(answer),
                // The types are those of this version, not of the one that is recorded.
                _ if function.ends_with(".recorded") => {}
                _ => panic!("{function}: its answer is no JSON: {answer}"),
            }
        };
    }
    for_each_function!(check_answer_of);
}

/// A function's answer without what only the Lambda console gets. The terminal prints the rest.
pub fn without_summary(answer: &Value) -> Value {
    let mut rest = answer.clone();
    let mut top = answer.clone();
    // An apply and a step have a `then` of their own.
    if answer["outcome"] != "listed"
        && let Value::Object(fields) = &mut top
    {
        fields.remove("then");
    }
    if let Ok(summary) = read::<Summary>(top)
        && let Value::Object(fields) = &mut rest
    {
        let summary = json!(summary);
        fields.retain(|name, _| summary.get(name).is_none());
    }
    rest
}

/// Checks that a notification has exactly the fields of its type.
pub(crate) fn check_notification(detail_type: &str, detail: &Value) {
    check::<Notification>(&json!({"detail-type": detail_type, "detail": detail}));
}

fn check<T: DeserializeOwned + Serialize>(given: &Value) {
    let read: T = read(given.clone()).unwrap();
    assert_eq!(
        json!(read),
        *given,
        "the type in functions/contract/src has other fields"
    );
}
