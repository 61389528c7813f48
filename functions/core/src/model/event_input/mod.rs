//! Converts a manual event, as an operator typed or pasted it, to the JSON that its type expects.

mod json;
mod names;
#[cfg(test)]
mod tests;
mod values;

use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::fields::{EventField, FieldKind};
use etcd_backup_contract::{field, printable};
use serde_json::{Map, Value};

pub use self::json::parse_unambiguous_json;
pub use self::names::typed_field;
use self::names::{find_field, unknown_field_hint};
use self::values::normalize_value;
pub use self::values::{normalize_case, normalize_text};

/// Gives each of the event's fields the name and type that it has in `fields`. An error names the
/// first field that is unknown, ambiguous, oversized or of another type, or that has an ARN from
/// outside `region`.
pub fn normalize(
    event: &mut Map<String, Value>,
    fields: &[EventField],
    region: Option<&str>,
) -> Result<(), InvalidInput> {
    drop_allow_skew(event, fields);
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
        let in_field = |reason| format!("{name}: {reason}");
        normalize_value(&mut value, field, region).map_err(in_field)?;
        if let (FieldKind::Event(fields), Value::Object(nested)) = (field.kind, &mut value) {
            normalize(nested, fields, region).map_err(in_field)?;
        }
        if matches!(field.kind, FieldKind::Parts) {
            normalize_parts(&mut value, name, fields, region).map_err(in_field)?;
        }
        let previous = event.insert(name.to_owned(), value.clone());
        if previous.is_some_and(|previous| previous != value) {
            return Err(format!("{name}: is given twice, with different values").into());
        }
    }
    Ok(())
}

/// Removes `allow_skew` from a restore event. It has no effect, but version 0.1 copied it into
/// `apply` events, which users may have saved.
fn drop_allow_skew(event: &mut Map<String, Value>, fields: &[EventField]) {
    let is_restore = fields
        .iter()
        .any(|it| it.name == field!(restore.allow_rollback));
    if is_restore {
        event.remove("allow_skew");
    }
}

/// Normalizes the events in the field `name`. A single one need not be in a list.
fn normalize_parts(
    value: &mut Value,
    name: &str,
    fields: &[EventField],
    region: Option<&str>,
) -> Result<(), InvalidInput> {
    let mut parts = match value.take() {
        Value::Array(parts) => parts,
        part => vec![part],
    };
    for part in &mut parts {
        let Value::Object(part) = part else {
            return Err(r#"needs a list of events, such as [{"etcd_cluster": "events"}]"#.into());
        };
        if typed_field(part, name).is_some_and(|nested| !nested.is_null()) {
            return Err("cannot be nested; list all parts in the first event".into());
        }
        normalize(part, fields, region)?;
    }
    *value = parts.into();
    Ok(())
}
