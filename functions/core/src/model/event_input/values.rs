//! Converts a typed value to its field's type and spelling.

use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::fields::{EventField, FieldKind, FieldName};
use etcd_backup_contract::{field, printable};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::Deserialize as _;
use serde_json::Value;

use crate::model::time_input::parse_absolute_time;

/// The maximum size of one field's JSON. This fits the longest KMS key ID (2,048 characters).
pub(super) const MAX_FIELD_BYTES: usize = 4096;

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
/// The fields whose values are always lowercase.
const LOWERCASE_FIELDS: [FieldName; 6] = [
    field!(restore.mode),
    field!(restore.others),
    field!(restore.volume_type),
    field!(restore.source_region),
    field!(restore.zone),
    field!(restore.zones),
];
/// The etcd clusters that kops creates. Any other name keeps its case, as its tag does.
const KOPS_ETCD_CLUSTERS: [&str; 4] = ["main", "events", "cilium", "leases"];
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

/// Converts a value to lowercase if its case cannot matter in this field.
#[must_use]
pub fn normalize_case(field: FieldName, text: &str) -> String {
    let lowercase = text.to_ascii_lowercase();
    // `recover` and `plan` take several names.
    let mut names = lowercase.split(',').map(str::trim);
    let names_kops_clusters = field == field!(restore.etcd_cluster)
        && names.all(|name| KOPS_ETCD_CLUSTERS.contains(&name));
    if names_kops_clusters || LOWERCASE_FIELDS.contains(&field) {
        lowercase
    } else {
        text.to_owned()
    }
}

pub(super) fn normalize_value(
    value: &mut Value,
    field: &EventField,
    region: Option<&str>,
) -> Result<(), InvalidInput> {
    // The size limit applies to each field of a part.
    if VERBATIM_FIELDS.contains(&field.name) || matches!(field.kind, FieldKind::Parts) {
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
            let number = without_zero_fraction(&typed)
                .parse::<u64>()
                .ok()
                .filter(|number| *number <= max);
            *value = number
                .ok_or(format!("`{shown}` is not a whole number from 0 to {max}"))?
                .into();
        }
        // The caller normalizes a nested event's fields.
        FieldKind::Event(_) | FieldKind::Parts => {}
        FieldKind::List if value.is_string() => {
            *value = typed.split(',').collect();
            normalize_texts(value, field.name, region)?;
        }
        FieldKind::Text if field.name == field!(restore.etcd_cluster) && value.is_array() => {
            let names = Vec::<String>::deserialize(&*value);
            let names = names.map_err(|_| r#"needs names, such as "main,events""#)?;
            *value = normalize_case(field.name, &names.join(",")).into();
        }
        FieldKind::ByMember if !value.is_object() => {
            let first = value.get(0).unwrap_or(value);
            let example = printable::value(first.as_str().unwrap_or("…"));
            return Err(format!(
                r#"needs each member's name. For a member `a`, write {{"a": "{example}"}}"#
            )
            .into());
        }
        FieldKind::List | FieldKind::ByMember | FieldKind::Text => {
            normalize_texts(value, field.name, region)?;
        }
    }
    if TIME_FIELDS.contains(&field.name)
        && typed.parse::<Timestamp>().is_err()
        && let Some(time) = parse_absolute_time(&typed, Some(&TimeZone::UTC))
    {
        *value = time.to_string().into();
    }
    Ok(())
}

fn normalize_texts(
    value: &mut Value,
    field: FieldName,
    region: Option<&str>,
) -> Result<(), InvalidInput> {
    match value {
        Value::String(text) => {
            if let Some(region) = region {
                check_arn_region(text, region)?;
            }
            *text = normalize_case(field, normalize_text(text));
        }
        Value::Array(items) => {
            for item in items {
                normalize_texts(item, field, region)?;
            }
        }
        Value::Object(entries) => {
            for (key, mut entry) in std::mem::take(entries) {
                normalize_texts(&mut entry, field, region)?;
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

/// Removes a fraction of zero, which some tools add to every number. `3.000` stays, because it
/// means 3,000 in many countries.
fn without_zero_fraction(number: &str) -> &str {
    match number.split_once('.') {
        Some((whole, "0" | "00")) => whole,
        _ => number,
    }
}

/// Rejects the ARN of a snapshot, volume or key that EC2 cannot use in `region`.
fn check_arn_region(text: &str, region: &str) -> Result<(), InvalidInput> {
    let parts: Vec<&str> = text.trim().split(':').collect();
    // EBS notifications have the region in the account's place.
    let (["arn", _, "ec2", "", actual, _] | ["arn", _, "ec2" | "kms", actual, _, _]) = parts[..]
    else {
        return Ok(());
    };
    let is_region = actual.contains('-');
    if is_region && !actual.eq_ignore_ascii_case(region) {
        let actual = printable::value(actual);
        return Err(format!(
            "this ARN is in {actual}, but the function runs in {region}. Name a resource in \
             {region}, or use the stack in {actual}"
        )
        .into());
    }
    Ok(())
}
