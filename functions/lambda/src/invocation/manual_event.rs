//! Parses events pasted into the Lambda console, where users often paste more than just the event.

use std::fmt::Display;

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::fields::EventField;
use etcd_backup_core::model::event_input::typed_field;
use etcd_backup_operations::OperationError;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::event::parse_manual_event;

/// The first field of the sample event on the Lambda console's Test tab.
const SAMPLE_FIELD: &str = "key1";
/// Fields that appear in responses but not in events.
const RESPONSE_FIELDS: [&str; 4] = ["summary", "outcome", "apply", "then"];
/// The response fields that hold an event with which to continue a restore. `undo` is excluded,
/// because a user who pastes a whole response does not intend to undo.
const NEXT_EVENT_KEYS: [&str; 2] = ["apply", "then"];

const ALARM_NOTE: &str = "If this error triggers an alarm, it will clear automatically";

/// Parses a function's manual events, and explains common copy-and-paste mistakes.
pub(crate) struct ManualEventParser {
    /// An example event for new users, with a description of its effect.
    pub(crate) example: &'static str,
    /// The event's fields.
    pub(crate) fields: &'static [EventField],
    /// The response keys that can hold an event for this function.
    pub(crate) keys: &'static [&'static str],
}

impl ManualEventParser {
    /// Parses an event. Also accepts an event that was copied from a response together with its
    /// key, as in `{"apply": {…}}`.
    pub(crate) fn parse<E: DeserializeOwned + Display>(
        &self,
        pasted: Value,
    ) -> Result<E, OperationError> {
        parse_manual_event(self.extract_event::<E>(pasted)?, self.fields)
    }

    fn extract_event<E: DeserializeOwned + Display>(
        &self,
        pasted: Value,
    ) -> Result<Value, OperationError> {
        let Value::Object(fields) = &pasted else {
            return Ok(pasted);
        };
        if let Some(event) = self.unwrap_event(fields) {
            return Ok(event.clone());
        }
        let message = if fields.contains_key(SAMPLE_FIELD) {
            let example = self.example;
            format!("{example}. You sent the console's sample event instead")
        } else if fields.len() > 1 && is_response(fields) {
            pasted_response_message::<E>(fields)
        } else {
            return Ok(pasted);
        };
        // Report a refusal rather than an invalid event, whose message may be truncated.
        let message = format!("{message}. {ALARM_NOTE}");
        Err(Refusal::new(RefusalKind::InvalidRequest, message).into())
    }

    fn unwrap_event<'a>(&self, fields: &'a Map<String, Value>) -> Option<&'a Value> {
        if fields.len() != 1 {
            return None;
        }
        let value = self.keys.iter().find_map(|key| typed_field(fields, key));
        value.filter(|value| value.is_object())
    }
}

fn is_response(fields: &Map<String, Value>) -> bool {
    // `undo` indicates a response only if it is an object. A `recover` event also has an `undo`
    // field, which is a boolean, but the user may have given it the wrong type.
    let has_undo_event = fields.get("undo").is_some_and(Value::is_object);
    let mut values = RESPONSE_FIELDS.iter().filter_map(|key| fields.get(*key));
    has_undo_event || values.any(|value| !value.is_boolean())
}

fn pasted_response_message<E: DeserializeOwned + Display>(response: &Map<String, Value>) -> String {
    const PREFIX: &str = "This is a whole response, not an event";
    for key in NEXT_EVENT_KEYS {
        if let Some(event) = response.get(key)
            && let Ok(event) = E::deserialize(event)
        {
            return format!(
                "{PREFIX}. First follow its `summary` and `next_steps`, then send only the event \
                 under `{key}`: {event}"
            );
        }
    }
    format!("{PREFIX}. Its `summary` says what to do next")
}
