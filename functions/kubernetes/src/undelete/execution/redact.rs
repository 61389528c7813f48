//! Keeps the contents of a Secret out of messages: a webhook or a validation may quote the Secret
//! that it refuses.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};

use crate::kinds::identity::Kind;

/// The shortest text that is hidden, in bytes.
const SHORTEST_HIDDEN: usize = 4;
const HIDDEN: &str = "(hidden)";

/// The message without the values of this object, if it is a Secret: neither in base64, nor any of
/// their lines in plain.
pub(super) fn without_secrets(message: &str, kind: &Kind, object: &Value) -> String {
    let mut message = message.to_owned();
    if kind.built_in() != "Secret" {
        return message;
    }
    let Some(data) = object["data"].as_object() else {
        return message;
    };
    for encoded in data.values().filter_map(Value::as_str) {
        hide(&mut message, encoded);
        let plain = BASE64_STANDARD.decode(encoded).unwrap_or_default();
        for line in String::from_utf8_lossy(&plain).lines() {
            hide(&mut message, line.trim());
        }
    }
    message
}

/// Hides it as it is, and as a string of JSON has it.
fn hide(message: &mut String, secret: &str) {
    if secret.len() < SHORTEST_HIDDEN {
        return;
    }
    let in_json = json!(secret).to_string();
    *message = message
        .replace(in_json.trim_matches('"'), HIDDEN)
        .replace(secret, HIDDEN);
}
