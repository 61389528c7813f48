//! The objects whose status must come back. An API server takes no status with a new object, so a
//! Job and a StatefulSet are held still until they have theirs.

use serde_json::{Value, json};

use crate::Kind;
use crate::origin::{has_condition, has_ended, items};

/// Since this version, a Job can be suspended.
const SUSPENDS: u32 = 22;
/// Since this one, the end of a Job needs the condition that announces it (`validateJobStatus`).
const ANNOUNCES_END: u32 = 31;

/// The fields of the spec with which the object's controller does nothing, if it must be held.
pub(super) fn hold(kind: &Kind, stored: &Value, minor: u32) -> Option<Value> {
    match kind.built_in() {
        "Job" if has_ended(kind, stored) => Some(if minor >= SUSPENDS {
            json!({"suspend": true})
        } else {
            json!({"parallelism": 0})
        }),
        // Otherwise the Pods below the partition would get the new version too.
        "StatefulSet" if is_rolling_out(stored) => {
            Some(json!({"replicas": 0, "updateStrategy": {"type": "OnDelete"}}))
        }
        _ => None,
    }
}

fn is_rolling_out(set: &Value) -> bool {
    let status = &set["status"];
    set["spec"]["updateStrategy"]["type"] == "RollingUpdate"
        && status["currentRevision"].is_string()
        && status["currentRevision"] != status["updateRevision"]
}

/// Whether the object in the cluster has all these fields in its spec.
pub(super) fn is_held(live: &Value, hold: &Value) -> bool {
    hold.as_object()
        .into_iter()
        .flatten()
        .all(|(field, value)| live["spec"][field] == *value)
}

/// The patch of the spec that ends the hold.
pub(super) fn release(stored: &Value, hold: &Value) -> Value {
    hold.as_object()
        .into_iter()
        .flatten()
        .map(|(field, _)| (field.clone(), stored["spec"][field].clone()))
        .collect()
}

/// The status that a held object must get.
pub(super) fn of_held(kind: &Kind, stored: &Value, minor: u32) -> Value {
    if kind.built_in() == "StatefulSet" {
        return json!({"currentRevision": stored["status"]["currentRevision"]});
    }
    let mut conditions = Vec::new();
    for condition in items(&stored["status"]["conditions"]) {
        let before = [
            ("Complete", "SuccessCriteriaMet"),
            ("Failed", "FailureTarget"),
        ]
        .into_iter()
        .find(|(end, before)| {
            condition["type"] == *end && !has_condition(stored, before) && minor >= ANNOUNCES_END
        });
        conditions.extend(before.map(|(_, before)| with(condition.clone(), "type", before.into())));
        conditions.push(condition.clone());
    }
    // Older versions end a Job while it still has Pods. It has none now.
    let none = ["active", "ready", "terminating", "uncountedTerminatedPods"];
    none.into_iter().fold(
        with(stored["status"].clone(), "conditions", conditions.into()),
        |it, field| with(it, field, Value::Null),
    )
}

/// The status of a custom object for the generation that it has now: what was up to date still is,
/// and the rest is not.
pub(super) fn of_custom(stored: &Value, generation: i64) -> Value {
    fn renumber(part: &mut Value, (old, new): (&Value, i64)) {
        match part {
            Value::Array(list) => list.iter_mut().for_each(|item| renumber(item, (old, new))),
            Value::Object(fields) => {
                for (name, value) in fields {
                    if name == "observedGeneration" && value.is_number() {
                        *value = json!(if value == old { new } else { new - 1 });
                    } else {
                        renumber(value, (old, new));
                    }
                }
            }
            _ => {}
        }
    }
    let mut status = stored["status"].clone();
    renumber(&mut status, (&stored["metadata"]["generation"], generation));
    status
}

/// The object with this field. What is no object stays as it is.
pub(super) fn with(mut object: Value, field: &str, value: Value) -> Value {
    object
        .as_object_mut()
        .map(|fields| fields.insert(field.to_owned(), value));
    object
}
