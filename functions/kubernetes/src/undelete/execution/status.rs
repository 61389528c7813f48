//! The objects whose status must come back. An API server takes no status with a new object, so a
//! Job and a StatefulSet are held still until they have theirs.

use serde_json::{Value, json};

use crate::json::{items, set};
use crate::kinds::identity::Kind;
use crate::kinds::origin::{has_condition, has_ended};

/// The generation of a new object.
pub(super) const FIRST_GENERATION: i64 = 1;
/// Since this minor version, a Job can be suspended.
const SUSPEND_SINCE: u32 = 22;
/// Since this one, the end of a Job needs the condition that announces it (`validateJobStatus`).
const ANNOUNCED_END_SINCE: u32 = 31;

/// The fields of the spec with which the object's controller does nothing, if it must be held.
pub(super) fn hold(kind: &Kind, stored: &Value, minor_version: u32) -> Option<Value> {
    match kind.built_in() {
        "Job" if has_ended(kind, stored) => Some(if minor_version >= SUSPEND_SINCE {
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

/// Whether a rolling update of a StatefulSet was under way, or had stopped at its partition.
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
pub(super) fn spec_after_hold(stored: &Value, hold: &Value) -> Value {
    hold.as_object()
        .into_iter()
        .flatten()
        .map(|(field, _)| (field.clone(), stored["spec"][field].clone()))
        .collect()
}

/// The status that a held object must get.
pub(super) fn of_held(kind: &Kind, stored: &Value, minor_version: u32) -> Value {
    if kind.built_in() == "StatefulSet" {
        json!({"currentRevision": stored["status"]["currentRevision"]})
    } else {
        of_ended_job(stored, minor_version)
    }
}

fn of_ended_job(job: &Value, minor_version: u32) -> Value {
    let mut conditions = Vec::new();
    for condition in items(&job["status"]["conditions"]) {
        if minor_version >= ANNOUNCED_END_SINCE
            && let Some(name) = announcement_of(condition)
            && !has_condition(job, name)
        {
            let mut announcement = condition.clone();
            set(&mut announcement, "type", name.into());
            conditions.push(announcement);
        }
        conditions.push(condition.clone());
    }
    let mut status = job["status"].clone();
    set(&mut status, "conditions", conditions.into());
    // Older versions end a Job while it still has Pods. It has none now.
    for field in ["active", "ready", "terminating", "uncountedTerminatedPods"] {
        set(&mut status, field, Value::Null);
    }
    status
}

/// The type of the condition that announces this one, if this one ends a Job.
fn announcement_of(condition: &Value) -> Option<&'static str> {
    match condition["type"].as_str()? {
        "Complete" => Some("SuccessCriteriaMet"),
        "Failed" => Some("FailureTarget"),
        _ => None,
    }
}

/// The status of a custom object for the generation that it has now: what was up to date still is,
/// and the rest is not.
pub(super) fn of_custom(stored: &Value, generation: i64) -> Value {
    let mut status = stored["status"].clone();
    renumber(&mut status, &stored["metadata"]["generation"], generation);
    status
}

/// Changes each `observedGeneration` in this part of a status, at any depth.
fn renumber(part: &mut Value, old_generation: &Value, new_generation: i64) {
    match part {
        Value::Array(list) => {
            for item in list {
                renumber(item, old_generation, new_generation);
            }
        }
        Value::Object(fields) => {
            for (name, value) in fields {
                if name != "observedGeneration" || !value.is_number() {
                    renumber(value, old_generation, new_generation);
                } else if value == old_generation {
                    *value = json!(new_generation);
                } else {
                    *value = json!(new_generation - 1);
                }
            }
        }
        _ => {}
    }
}
