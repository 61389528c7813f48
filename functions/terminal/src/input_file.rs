//! Reads input files, which contain either an event or a saved response with the next event.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::fields::EventField;
use etcd_backup_contract::restore::Mode;
use etcd_backup_contract::{field, text};
use etcd_backup_core::model::event_input::{normalize, parse_unambiguous_json};
use etcd_backup_operations::OperationError;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use super::file_names::latest_rotated_path;

/// The JSON object in a command's input file. Empty if there is no file.
pub(super) type InputJson = Map<String, Value>;

/// The maximum input file size, in bytes. Lambda responses are at most 6 MB.
const MAX_FILE_SIZE: u64 = 16 << 20;

/// Reads a JSON object from a UTF-8 or UTF-16 file. `path` may also be inline JSON.
pub(super) fn read(path: &Path) -> Result<Map<String, Value>, InvalidInput> {
    let argument = path.to_str().unwrap_or_default().trim();
    if argument.starts_with('{') && !path.exists() {
        return parse_object(argument).map_err(|reason| format!("the argument {reason}").into());
    }
    read_file(path).map_err(|reason| format!("{}: {reason}", path.display()).into())
}

fn read_file(path: &Path) -> Result<InputJson, InvalidInput> {
    let file = File::open(path).map_err(|error| match latest_rotated_path(path) {
        Some(rotated) => format!(
            "{error}. An earlier file with this name was moved to {}",
            rotated.display()
        ),
        None => error.to_string(),
    })?;
    parse_object(&read_text(file)?)
}

/// Reads a small UTF-8 or UTF-16 text file.
pub(super) fn read_text(file: File) -> Result<String, InvalidInput> {
    // Limit the read instead of checking the file size, which a pipe does not have.
    let mut bytes = Vec::new();
    file.take(MAX_FILE_SIZE + 1)
        .read_to_end(&mut bytes)
        .map_err(|error| error.to_string())?;
    if bytes.len() as u64 > MAX_FILE_SIZE {
        return Err(format!(
            "has more than {MAX_FILE_SIZE} bytes, which is too large for a file of this kind"
        )
        .into());
    }
    decode_text(&bytes)
}

/// Parses a JSON object. An error includes the likely cause.
fn parse_object(text: &str) -> Result<InputJson, InvalidInput> {
    let text = text.trim();
    let error = match parse_unambiguous_json(text) {
        Ok(Value::Object(object)) => return Ok(object),
        Ok(_) => return Err("is not a JSON object".to_owned().into()),
        Err(_) if text.is_empty() => {
            return Err("is empty: the command that should have written it failed"
                .to_owned()
                .into());
        }
        Err(error) if error.is_data() => return Err(format!("is ambiguous: {error}").into()),
        Err(error) => error,
    };
    let cause = if text.contains(['\u{201c}', '\u{201d}', '\u{201e}', '\u{a0}']) {
        ". An editor or chat app has inserted typographic quotes or spaces"
    } else if text.starts_with("{\\rtf") {
        ". It was saved as rich text: save it as plain text"
    } else if !text.starts_with('{') {
        ". Screen output and YAML are not supported: write the file with --save FILE, or with \
         --json"
    } else if error.is_eof() {
        ". It is truncated"
    } else {
        ""
    };
    Err(format!("is not JSON: {error}{cause}").into())
}

/// Parses the event in an input file. Rejects unknown fields, because a Lambda function assumes
/// that an event with unknown fields was sent by AWS, and would ignore what the user added.
pub(super) fn parse_event<E: DeserializeOwned>(
    mut saved: InputJson,
    fields: &[EventField],
) -> Result<E, OperationError> {
    normalize(&mut saved, fields, None).map_err(invalid_file_error)?;
    let parsed = serde_path_to_error::deserialize(Value::from(saved));
    parsed.map_err(|error| {
        OperationError::invalid(format!("`{}` in the file: {}", error.path(), error.inner()))
    })
}

fn invalid_file_error(reason: InvalidInput) -> OperationError {
    OperationError::invalid(text!["in the file: ", reason])
}

/// Whether `apply` or `undo` would accept this file.
pub(super) fn has_apply_or_undo(path: &Path) -> bool {
    let has_event = |saved: &Map<String, Value>, mode| {
        extract_event(saved.clone(), &["apply", "then", "undo"], mode).is_ok()
    };
    read(path).is_ok_and(|saved| has_event(&saved, Mode::Apply) || has_event(&saved, Mode::Undo))
}

/// Decodes UTF-8, or UTF-16 with a byte order mark, as `PowerShell` writes it. Removes that mark,
/// and the padding that some Windows tools append.
fn decode_text(bytes: &[u8]) -> Result<String, InvalidInput> {
    let (text, _encoding, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    let text = text.trim_end_matches(['\0', '\u{1a}']);
    // UTF-32, and UTF-16 without the mark, can decode as text with NUL characters.
    if is_malformed || text.contains('\0') {
        return Err("is neither UTF-8 nor UTF-16 with a byte order mark. Save it as UTF-8".into());
    }
    Ok(text.to_owned())
}

/// Extracts the event stored under one of `names` in a saved response, or returns the input if it
/// is itself an event. The response may be embedded in a Lambda error message.
pub(super) fn extract_event(
    mut saved: Map<String, Value>,
    names: &[&str],
    mode: Mode,
) -> Result<Map<String, Value>, InvalidInput> {
    // A `dry_run` that was added beside the event must still prevent the change.
    let dry_run = saved
        .get_key_value(field!(restore.dry_run).as_str())
        .filter(|(_, value)| !matches!(value, Value::Null | Value::Bool(false)))
        .map(|(key, value)| (key.clone(), value.clone()));
    if let Some(Value::String(message)) = saved.get("errorMessage")
        && let Some((_sentence, json)) = message.split_once('\n')
        && let Ok(response) = serde_json::from_str(json)
    {
        saved = response;
    }
    for name in names {
        if let Some(Value::Object(mut event)) = saved.remove(*name) {
            event.extend(dry_run);
            return Ok(event);
        }
    }
    if saved.get(field!(restore.mode).as_str()) == Some(&json!(mode)) {
        return Ok(saved);
    }
    let reason = match saved
        .get("refusals")
        .and_then(|refusals| refusals[0]["type"].as_str())
    {
        Some(refusal) => format!("its plan was refused ({refusal}). Create a new plan"),
        None if mode == Mode::Undo => {
            "this command takes the file that `apply --save` wrote".to_owned()
        }
        None => "this command takes the file that `plan --save` wrote, or the file that `apply \
                 --save` wrote if the restore has another stage"
            .to_owned(),
    };
    Err(format!("the file has nothing to {mode}: {reason}").into())
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAVED: &str = "{\"mode\": \"undo\",\r\n \"cluster\": \"bücher.example.com\"}\r\n";

    fn utf16(text: &str, order: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(order).collect()
    }

    fn utf32(text: &str, order: fn(u32) -> [u8; 4]) -> Vec<u8> {
        text.chars().map(u32::from).flat_map(order).collect()
    }

    #[test]
    fn utf8_and_marked_utf16_read_like_a_clean_file() {
        let marked = format!("\u{feff}{SAVED}");
        for bytes in [
            SAVED.as_bytes().to_vec(),
            marked.as_bytes().to_vec(),
            format!("{SAVED}\u{1a}\0").into_bytes(),
            utf16(&marked, u16::to_le_bytes),
            utf16(&marked, u16::to_be_bytes),
        ] {
            assert_eq!(decode_text(&bytes), Ok(SAVED.to_owned()));
        }
    }

    #[test]
    fn other_encodings_get_one_message() {
        let marked = format!("\u{feff}{SAVED}");
        let latin_1 = b"{\"cluster\": \"b\xfccher\"}".to_vec();
        for bytes in [
            latin_1,
            utf16("{}", u16::to_le_bytes),
            utf16("{}", u16::to_be_bytes),
            utf32("{}", u32::to_le_bytes),
            utf32(&marked, u32::to_le_bytes),
            utf32(&marked, u32::to_be_bytes),
        ] {
            assert_eq!(
                decode_text(&bytes),
                Err("is neither UTF-8 nor UTF-16 with a byte order mark. Save it as UTF-8".into())
            );
        }
    }

    #[test]
    fn invalid_json_error_names_likely_cause() {
        for (saved, cause) in [
            ("{\u{201c}mode\u{201d}: 1}", "typographic quotes"),
            ("{\u{a0}\"mode\": 1}", "or spaces"),
            ("{\\rtf1\\ansi {}", "rich text"),
            (
                "Ready: etcd main can be restored.",
                "write the file with --save",
            ),
            ("mode: apply", "YAML are not supported"),
            ("{\"mode\": \"app", "It is truncated"),
            ("{\"mode\": 1,\n}", "trailing comma at line 2"),
            (" \r\n", "is empty"),
        ] {
            assert!(
                parse_object(saved).unwrap_err().to_string().contains(cause),
                "{saved}"
            );
        }
        assert_eq!(parse_object("\r\n {}\r\n"), Ok(InputJson::new()));
    }

    #[test]
    fn extracts_event_from_each_response_form() {
        let extract = |text: &str| {
            let saved = serde_json::from_str(text).expect("the input should be a JSON object");
            extract_event(saved, &["apply", "then"], Mode::Apply)
                .map(|event| Value::from(event).to_string())
        };
        let expected = Ok(r#"{"mode":"apply"}"#.to_owned());
        assert_eq!(
            extract(r#"{"outcome": "planned", "apply": {"mode": "apply"}}"#),
            expected
        );
        assert_eq!(
            extract(
                r#"{"outcome": "applied", "then": {"mode": "apply"}, "undo": {"mode": "undo"}}"#
            ),
            expected
        );
        assert_eq!(extract(r#"{"mode": "apply"}"#), expected);
        assert_eq!(
            extract(r#"{"errorMessage": "It stopped.\n{\"then\": {\"mode\": \"apply\"}}"}"#),
            expected
        );
        assert_eq!(
            extract(r#"{"dry_run": true, "apply": {"dry_run": false}}"#),
            Ok(r#"{"dry_run":true}"#.to_owned())
        );
        let refused = extract(
            r#"{"outcome": "planned", "refusals": [{"type": "MemberClaimed", "message": "a lives"}]}"#,
        );
        assert_eq!(
            refused,
            Err(
                "the file has nothing to apply: its plan was refused (MemberClaimed). Create a \
                 new plan"
                    .into()
            )
        );
    }
}
