//! Checks and tidies the JSON of a manual event before it is deserialized.

use etcd_backup_contract::advice::join;
use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::fields::{EventField, SNAPSHOT_ALIASES};
use etcd_backup_contract::{backup, export, field, objects, printable, recover, restore, verify};
use serde_json::{Map, Value};

/// The maximum size of one field's JSON. This fits the longest KMS key ID (2,048 characters).
const MAX_FIELD_BYTES: usize = 4096;
/// A mistyped field name may have one wrong letter in this many.
const LETTERS_PER_TYPO: usize = 3;
/// The events that operators write, by the function that takes them.
const EVENTS: [(&str, &[EventField]); 7] = [
    ("backup", backup::Event::FIELDS),
    ("plan", restore::Event::FIELDS),
    ("restore", restore::Event::FIELDS),
    ("recover", recover::Event::FIELDS),
    ("verify", verify::Event::FIELDS),
    ("export", export::Event::FIELDS),
    ("objects", objects::Event::FIELDS),
];

/// Prepares a `plan`, `restore` or `verify` event: rejects oversized values, and removes the spaces
/// around IDs and names. Not for other functions, whose events can hold long state or Kubernetes
/// names with spaces.
pub fn normalize(event: &mut Map<String, Value>) -> Result<(), InvalidInput> {
    for (name, value) in event.iter_mut() {
        let name = printable::value(name);
        if value.to_string().len() > MAX_FIELD_BYTES {
            return Err(format!("{name}: is longer than {MAX_FIELD_BYTES} bytes").into());
        }
        trim(value).map_err(|reason| format!("{name}: {reason}"))?;
    }
    Ok(())
}

fn resolve_snapshot_aliases(event: &mut Map<String, Value>) -> Result<(), InvalidInput> {
    let snapshot = field!(restore.snapshot).as_str();
    for alias in SNAPSHOT_ALIASES {
        let Some(id) = event.remove(alias).filter(|id| !id.is_null()) else {
            continue;
        };
        let previous = event.insert(snapshot.to_owned(), id.clone());
        if previous.is_some_and(|previous| !previous.is_null() && previous != id) {
            return Err(format!(
                "{alias}: the event names two snapshots; specify only `{snapshot}`"
            )
            .into());
        }
    }
    Ok(())
}

fn trim(value: &mut Value) -> Result<(), InvalidInput> {
    match value {
        Value::String(text) => *text = text.trim().to_owned(),
        Value::Array(items) => items.iter_mut().try_for_each(trim)?,
        Value::Object(entries) => {
            for (key, mut entry) in std::mem::take(entries) {
                trim(&mut entry)?;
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

/// Replaces aliases with their fields' names, and rejects any other field that is not in `fields`.
pub fn resolve_fields(
    event: &mut Map<String, Value>,
    fields: &[EventField],
) -> Result<(), InvalidInput> {
    if has_field(fields, field!(restore.snapshot).as_str()) {
        resolve_snapshot_aliases(event)?;
    }
    let Some(unknown) = event.keys().find(|key| !has_field(fields, key)) else {
        return Ok(());
    };
    let unknown = printable::value(unknown).to_string();
    let hint = unknown_field_hint(&unknown, fields);
    Err(format!("unknown field `{unknown}`; {hint}").into())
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
        normalize(event.as_object_mut()?).ok()?;
        resolve_fields(event.as_object_mut()?, restore::Event::FIELDS).ok()?;
        Some(event)
    }

    #[test]
    fn aliases_and_spaces_are_normalized() {
        for event in [
            json!({"snapshot_id": " snap-1\n"}),
            json!({"SnapshotId": "snap-1", "snapshot": null}),
            json!({"SnapshotId": "snap-1 ", "snapshot": "snap-1"}),
        ] {
            assert_eq!(normalized(event), Some(json!({"snapshot": "snap-1"})));
        }
        assert_eq!(
            normalized(json!({"stages": [[" a"]], "snapshots": {"a ": " snap-1"}})),
            Some(json!({"stages": [["a"]], "snapshots": {"a": "snap-1"}}))
        );
    }

    #[test]
    fn ambiguous_or_oversized_values_are_rejected() {
        for event in [
            json!({"snapshot_id": "snap-1", "snapshot": "snap-2"}),
            json!({"snapshot_id": "snap-1", "SnapshotId": "snap-2"}),
            json!({"snapshots": {"a": "snap-1", "a ": "snap-2"}}),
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
                resolve_fields(&mut event, fields).ok().map(|()| event)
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
