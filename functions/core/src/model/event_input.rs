//! Converts a manual event, as an operator typed or pasted it, to the JSON that its type expects.

use etcd_backup_contract::advice::join;
use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::fields::{EventField, FieldKind, FieldName, SNAPSHOT_ALIASES};
use etcd_backup_contract::{
    backup, copy, export, field, objects, printable, recover, restore, verify,
};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::{Map, Value};

use super::time_input::parse_absolute_time;

/// The maximum size of one field's JSON. This fits the longest KMS key ID (2,048 characters).
const MAX_FIELD_BYTES: usize = 4096;
/// A mistyped field name may have one wrong letter in this many.
const LETTERS_PER_TYPO: usize = 3;
/// The events that operators write, by the function that takes them.
const EVENTS: [(&str, &[EventField]); 8] = [
    ("backup", backup::Event::FIELDS),
    ("copy", copy::Event::FIELDS),
    ("plan", restore::Event::FIELDS),
    ("restore", restore::Event::FIELDS),
    ("recover", recover::Event::FIELDS),
    ("verify", verify::Event::FIELDS),
    ("export", export::Event::FIELDS),
    ("objects", objects::Event::FIELDS),
];

/// The fields that are passed on unchanged: Kubernetes names and patterns, which may have spaces,
/// and a recovery's state, which is long.
const VERBATIM_FIELDS: [FieldName; 8] = [
    field!(objects.name),
    field!(objects.namespaces),
    field!(objects.selector),
    field!(objects.exclude),
    field!(objects.changed_by),
    field!(objects.etcd_prefix),
    field!(recover.known),
    field!(recover.step),
];
/// The fields that hold one of a few lowercase words.
const KEYWORD_FIELDS: [FieldName; 3] = [
    field!(restore.mode),
    field!(restore.volume_type),
    field!(restore.source_region),
];
/// The fields that hold an RFC 3339 time. `at` is parsed later, because it can be relative.
const TIME_FIELDS: [FieldName; 7] = [
    field!(restore.recovery_point),
    field!(objects.to),
    field!(objects.as_of),
    field!(objects.to_as_of),
    field!(objects.since),
    field!(objects.until),
    field!(objects.before),
];

/// Gives each of the event's fields the name and type that it has in `fields`. An error names the
/// first field that is unknown, ambiguous, oversized or of another type.
pub fn normalize(
    event: &mut Map<String, Value>,
    fields: &[EventField],
) -> Result<(), InvalidInput> {
    for (typed, mut value) in std::mem::take(event) {
        let Some(field) = find_field(fields, &typed) else {
            let unknown = printable::value(&typed).to_string();
            let hint = unknown_field_hint(&unknown, fields);
            return Err(format!("unknown field `{unknown}`; {hint}").into());
        };
        if value.is_null() {
            continue;
        }
        let name = field.name.as_str();
        normalize_value(&mut value, field).map_err(|reason| format!("{name}: {reason}"))?;
        let previous = event.insert(name.to_owned(), value.clone());
        if previous.is_some_and(|previous| previous != value) {
            return Err(format!("{name}: is given twice, with different values").into());
        }
    }
    Ok(())
}

/// Removes the spaces around a value, and reduces a snapshot's or volume's ARN to its ID.
#[must_use]
pub fn normalize_text(text: &str) -> &str {
    let text = text.trim();
    let id = text.strip_prefix("arn:").and_then(|arn| {
        let (_, id) = arn
            .split_once(":snapshot/")
            .or(arn.split_once(":volume/"))?;
        Some(id)
    });
    id.unwrap_or(text)
}

/// Returns the value of a field whose name has not been normalized yet.
#[must_use]
pub fn typed_field<'a>(event: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    let mut fields = event.iter();
    let (_, value) = fields.find(|(typed, _)| letters(typed) == letters(name))?;
    Some(value)
}

/// Reduces a name to what snake, camel and kebab case have in common.
fn letters(name: &str) -> String {
    name.trim().replace(['_', '-'], "").to_ascii_lowercase()
}

/// Finds a field by its name or an alias.
fn find_field<'a>(fields: &'a [EventField], typed: &str) -> Option<&'a EventField> {
    let mut wanted = letters(typed);
    if SNAPSHOT_ALIASES
        .iter()
        .any(|alias| letters(alias) == wanted)
    {
        wanted = letters(field!(restore.snapshot).as_str());
    }
    fields
        .iter()
        .find(|field| letters(field.name.as_str()) == wanted)
}

fn normalize_value(value: &mut Value, field: &EventField) -> Result<(), InvalidInput> {
    if VERBATIM_FIELDS.contains(&field.name) {
        return Ok(());
    }
    if value.to_string().len() > MAX_FIELD_BYTES {
        return Err(format!("is longer than {MAX_FIELD_BYTES} bytes").into());
    }
    let typed = match value.as_str() {
        Some(text) => text.trim().to_owned(),
        None => value.to_string(),
    };
    let shown = printable::value(&typed);
    match field.kind {
        FieldKind::Switch => {
            let switch: Option<bool> = typed.to_ascii_lowercase().parse().ok();
            *value = switch
                .ok_or(format!("`{shown}` is neither `true` nor `false`"))?
                .into();
        }
        FieldKind::Number(max) => {
            let number = typed.parse::<u64>().ok().filter(|number| *number <= max);
            *value = number
                .ok_or(format!("`{shown}` is not a whole number from 0 to {max}"))?
                .into();
        }
        FieldKind::Event(fields) => {
            if let Value::Object(event) = value {
                normalize(event, fields)?;
            }
        }
        FieldKind::Text => normalize_texts(value)?,
    }
    if KEYWORD_FIELDS.contains(&field.name) && value.is_string() {
        *value = typed.to_ascii_lowercase().into();
    }
    if TIME_FIELDS.contains(&field.name)
        && typed.parse::<Timestamp>().is_err()
        && let Some(time) = parse_absolute_time(&typed, Some(&TimeZone::UTC))
    {
        *value = time.to_string().into();
    }
    Ok(())
}

fn normalize_texts(value: &mut Value) -> Result<(), InvalidInput> {
    match value {
        Value::String(text) => *text = normalize_text(text).to_owned(),
        Value::Array(items) => items.iter_mut().try_for_each(normalize_texts)?,
        Value::Object(entries) => {
            for (key, mut entry) in std::mem::take(entries) {
                normalize_texts(&mut entry)?;
                let key = key.trim();
                if entries.insert(key.to_owned(), entry).is_some() {
                    return Err(format!("lists `{}` twice", printable::value(key)).into());
                }
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
    Ok(())
}

fn has_field(fields: &[EventField], name: &str) -> bool {
    fields.iter().any(|field| field.name.as_str() == name)
}

/// Names the nearest field, or lists all `fields` if none is near. Other functions' fields count
/// too, because similar names can mean different things: `replace_member` keeps all data, and
/// `replace` rolls it back.
fn unknown_field_hint(unknown: &str, fields: &[EventField]) -> String {
    let typed = if SNAPSHOT_ALIASES.contains(&unknown) {
        field!(restore.snapshot).as_str()
    } else {
        unknown
    };
    let names: Vec<&str> = fields.iter().map(|field| field.name.as_str()).collect();
    let other_fields = EVENTS.iter().flat_map(|(_, fields)| *fields);
    let mut all_names = names.clone();
    all_names.extend(other_fields.map(|field| field.name.as_str()));

    let Some(nearest) = nearest_name(typed, &all_names) else {
        return format!("the fields are {}", join(&names));
    };
    if names.contains(&nearest) {
        return format!("the nearest field is `{nearest}`");
    }
    let functions: Vec<String> = EVENTS
        .iter()
        .filter(|(_, fields)| has_field(fields, nearest))
        .map(|(function, _)| format!("`{function}`"))
        .collect();
    format!("`{nearest}` is for the {} function", functions.join(" or "))
}

fn nearest_name<'a>(typed: &str, names: &[&'a str]) -> Option<&'a str> {
    let typed = typed.trim().to_ascii_lowercase();
    let edits = |name: &str| strsim::osa_distance(&typed, name);
    let is_near = |name: &str| {
        let max_edits = name.len() / LETTERS_PER_TYPO;
        // Matches `cluster_name`, but not every word that begins with a name as short as `at`.
        let has_suffix = max_edits > 0 && typed.starts_with(name);
        has_suffix || edits(name) <= max_edits
    };
    names
        .iter()
        .copied()
        .filter(|name| is_near(name))
        .min_by_key(|name| edits(name))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn normalized(mut event: Value) -> Option<Value> {
        normalize(event.as_object_mut()?, restore::Event::FIELDS).ok()?;
        Some(event)
    }

    #[test]
    fn aliases_and_spaces_are_normalized() {
        for event in [
            json!({"snapshot_id": " snap-1\n"}),
            json!({"SnapshotId": "snap-1", "snapshot": null}),
            json!({"SnapshotId": "snap-1 ", "snapshot": "snap-1"}),
            json!({"snapshotId": "arn:aws:ec2:eu-central-1::snapshot/snap-1"}),
        ] {
            assert_eq!(normalized(event), Some(json!({"snapshot": "snap-1"})));
        }
        assert_eq!(
            normalized(json!({"stages": [[" a"]], "snapshots": {"a ": " snap-1"}})),
            Some(json!({"stages": [["a"]], "snapshots": {"a": "snap-1"}}))
        );
    }

    #[test]
    fn values_get_the_type_of_their_field() {
        let typed = json!({
            "Size": " 40", "replace": "True", "cut-over": false,
            "recoveryPoint": "2027-01-02 14:00 UTC", "at": "14:00",
        });
        let expected = json!({
            "size": 40, "replace": true, "cut_over": false,
            "recovery_point": "2027-01-02T14:00:00Z", "at": "14:00",
        });
        assert_eq!(normalized(typed), Some(expected));
    }

    #[test]
    fn nested_event_is_normalized_and_kubernetes_name_is_not() {
        for (fields, mut typed, expected) in [
            (
                verify::Event::FIELDS,
                json!({"plan": {"size": "40"}}),
                json!({"plan": {"size": 40}}),
            ),
            (
                objects::Event::FIELDS,
                json!({"name": " a "}),
                json!({"name": " a "}),
            ),
        ] {
            normalize(typed.as_object_mut().unwrap(), fields).unwrap();
            assert_eq!(typed, expected);
        }
    }

    #[test]
    fn ambiguous_or_oversized_values_are_rejected() {
        for event in [
            json!({"snapshot_id": "snap-1", "snapshot": "snap-2"}),
            json!({"snapshot_id": "snap-1", "SnapshotId": "snap-2"}),
            json!({"snapshots": {"a": "snap-1", "a ": "snap-2"}}),
            json!({"replace": "no"}),
            json!({"replace": true, "Replace": false}),
            json!({"size": "40 GiB"}),
            json!({"size": -1}),
            json!({"size": 1_u64 << 32}),
            json!({"members": vec!["a"; MAX_FIELD_BYTES]}),
        ] {
            assert_eq!(normalized(event), None);
        }
    }

    #[test]
    fn snapshot_aliases_are_valid_wherever_snapshot_is() {
        for (function, fields) in EVENTS {
            let resolve = |name: &str| {
                let mut event = Map::from_iter([(name.to_owned(), json!("snap-1"))]);
                normalize(&mut event, fields).ok().map(|()| event)
            };
            for alias in SNAPSHOT_ALIASES {
                assert_eq!(resolve(alias), resolve("snapshot"), "{function}");
            }
        }
    }

    #[test]
    fn field_of_another_function_names_that_function() {
        for typed in ["replace_member", "replace-member", "ReplaceMember"] {
            let hint = unknown_field_hint(typed, restore::Event::FIELDS);
            assert!(
                hint.contains("`recover`") && !hint.contains("`replace`"),
                "{hint}"
            );
        }
    }

    #[test]
    fn shared_field_names_each_of_its_functions() {
        let hint = unknown_field_hint("zones", backup::Event::FIELDS);
        assert!(
            hint.contains("`plan`") && hint.contains("`restore`"),
            "{hint}"
        );
    }

    #[test]
    fn only_similar_names_are_suggested() {
        let names = ["at", "cluster", "etcd_cluster", "snapshot", "snapshots"];
        for (typed, expected) in [
            ("snapshto", Some("snapshot")),
            ("EtcdCluster", Some("etcd_cluster")),
            ("cluster_name", Some("cluster")),
            ("attach", None),
            ("", None),
        ] {
            assert_eq!(nearest_name(typed, &names), expected, "{typed}");
        }
    }
}
