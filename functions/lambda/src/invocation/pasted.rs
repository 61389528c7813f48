//! Reads what a person has pasted into the Lambda console, which is often more than the event.

use std::fmt::Display;

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_operations::OperationError;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::event::read;

/// The first field of the event with which the console's tab "Test" is filled.
const SAMPLE_FIELD: &str = "key1";
/// Fields that responses have, and events do not.
const OF_A_RESPONSE: [&str; 4] = ["summary", "outcome", "apply", "then"];
/// The events of a response that go on with a restore. Nobody means `undo` by mistake.
const NEXT_EVENTS: [&str; 2] = ["apply", "then"];

const ALARM_ENDS: &str = "If this error triggers an alarm, it will clear automatically";

/// How a function is used in the Lambda console.
pub(crate) struct ByHand {
    /// An event to begin with, and what it does.
    pub(crate) first_event: &'static str,
    /// The keys under which responses have events for this function.
    pub(crate) keys: &'static [&'static str],
}

impl ByHand {
    /// Reads an event, which may have been copied with its key.
    pub(crate) fn read<E: DeserializeOwned + Display>(
        &self,
        pasted: Value,
    ) -> Result<E, OperationError> {
        let Value::Object(fields) = &pasted else {
            return read(pasted);
        };
        if let Some(event) = self.under_sole_key(fields) {
            return read(event.clone());
        }
        let message = if fields.contains_key(SAMPLE_FIELD) {
            let first_event = self.first_event;
            format!("{first_event}. You sent the console's sample event instead")
        } else if fields.len() > 1 && is_a_response(fields) {
            about_a_response::<E>(fields)
        } else {
            return read(pasted);
        };
        // As a refusal, it comes without the list of all fields.
        let message = format!("{message}. {ALARM_ENDS}");
        Err(Refusal::new(RefusalKind::InvalidRequest, message).into())
    }

    fn under_sole_key<'a>(&self, fields: &'a Map<String, Value>) -> Option<&'a Value> {
        if fields.len() != 1 {
            return None;
        }
        let value = self.keys.iter().find_map(|key| fields.get(*key));
        value.filter(|value| value.is_object())
    }
}

fn is_a_response(fields: &Map<String, Value>) -> bool {
    // In an event of `recover`, `undo` is a switch, which may have been given a wrong type.
    let has_undo_event = fields.get("undo").is_some_and(Value::is_object);
    let mut values = OF_A_RESPONSE.iter().filter_map(|key| fields.get(*key));
    has_undo_event || values.any(|value| !value.is_boolean())
}

fn about_a_response<E: DeserializeOwned + Display>(response: &Map<String, Value>) -> String {
    const WHAT: &str = "This is a whole response, not an event";
    for key in NEXT_EVENTS {
        if let Some(event) = response.get(key)
            && let Ok(event) = E::deserialize(event)
        {
            return format!(
                "{WHAT}. First follow its `summary` and `next_steps`, then send only the event \
                 under `{key}`: {event}"
            );
        }
    }
    format!("{WHAT}. Its `summary` says what to do next")
}
