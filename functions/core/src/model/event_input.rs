//! Checks and tidies the JSON of a manual event before it is deserialized.

use etcd_backup_contract::advice::join;
use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::fields::EventField;
use etcd_backup_contract::{field, printable};
use serde_json::{Map, Value};

/// Other names for `snapshot`, as Terraform and the AWS CLI spell it.
const SNAPSHOT_ALIASES: [&str; 2] = ["snapshot_id", "SnapshotId"];
/// The maximum size of one field's JSON. This fits the longest KMS key ID (2,048 characters).
const MAX_FIELD_BYTES: usize = 4096;
/// A mistyped field name may have one wrong letter in this many.
const LETTERS_PER_TYPO: usize = 3;

/// Prepares a `plan`, `restore` or `verify` event: rejects oversized values, removes the spaces
/// around IDs and names, and resolves the aliases of `snapshot`. Not for other functions, whose
/// events can hold long state or Kubernetes names with spaces.
pub fn normalize(event: &mut Map<String, Value>) -> Result<(), InvalidInput> {
    for (name, value) in event.iter_mut() {
        let name = printable::value(name);
        if value.to_string().len() > MAX_FIELD_BYTES {
            return Err(format!("{name}: is longer than {MAX_FIELD_BYTES} bytes").into());
        }
        trim(value).map_err(|reason| format!("{name}: {reason}"))?;
    }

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

/// Rejects a field that is not in `fields`. The error names the nearest field, or lists them all if
/// none is near.
pub fn reject_unknown_fields(
    event: &Map<String, Value>,
    fields: &[EventField],
) -> Result<(), InvalidInput> {
    let names: Vec<&str> = fields.iter().map(|field| field.name.as_str()).collect();
    let Some(unknown) = event.keys().find(|key| !names.contains(&key.as_str())) else {
        return Ok(());
    };
    let unknown = printable::value(unknown).to_string();
    let hint = match nearest_name(&unknown, &names) {
        Some(nearest) => format!("the nearest field is `{nearest}`"),
        None => format!("the fields are {}", join(&names)),
    };
    Err(format!("unknown field `{unknown}`; {hint}").into())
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
