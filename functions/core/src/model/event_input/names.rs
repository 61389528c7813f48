//! Matches typed field names to an event's fields.

use etcd_backup_contract::advice::join;
use etcd_backup_contract::fields::{EventField, FIELD_ALIASES};
use etcd_backup_contract::{backup, copy, export, objects, recover, restore, verify};
use serde_json::{Map, Value};

/// A mistyped field name may have one wrong letter in this many.
const LETTERS_PER_TYPO: usize = 3;
/// The events that operators write, by the function that takes them.
pub(super) const EVENTS: [(&str, &[EventField]); 8] = [
    ("backup", backup::Event::FIELDS),
    ("copy", copy::Event::FIELDS),
    ("plan", restore::Event::FIELDS),
    ("restore", restore::Event::FIELDS),
    ("recover", recover::Event::FIELDS),
    ("verify", verify::Event::FIELDS),
    ("export", export::Event::FIELDS),
    ("objects", objects::Event::FIELDS),
];

const VOLUME_HINT: &str = concat!(
    "volumes are found by their tags. For the volume named `a.etcd-main.k8s.example.com`, send ",
    r#"{"cluster": "k8s.example.com", "etcd_cluster": "main"}"#
);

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

fn resolve_alias(typed: &str) -> &str {
    let alias = FIELD_ALIASES
        .iter()
        .find(|(alias, _)| letters(alias) == letters(typed));
    alias.map_or(typed, |(_, name)| name.as_str())
}

/// Finds a field by its name or an alias.
pub(super) fn find_field<'a>(fields: &'a [EventField], typed: &str) -> Option<&'a EventField> {
    let wanted = letters(resolve_alias(typed));
    fields
        .iter()
        .find(|field| letters(field.name.as_str()) == wanted)
}

fn has_field(fields: &[EventField], name: &str) -> bool {
    fields.iter().any(|field| field.name.as_str() == name)
}

/// Names the nearest field, or lists all `fields` if none is near. Other functions' fields count
/// too, because similar names can mean different things: `replace_member` keeps all data, and
/// `replace` rolls it back.
pub(super) fn unknown_field_hint(unknown: &str, fields: &[EventField]) -> String {
    let typed = resolve_alias(unknown);
    if matches!(letters(typed).as_str(), "volume" | "volumeid" | "volumeids") {
        return VOLUME_HINT.to_owned();
    }
    let names: Vec<&str> = fields.iter().map(|field| field.name.as_str()).collect();
    let other_fields = EVENTS.iter().flat_map(|(_, fields)| *fields);
    let mut all_names = names.clone();
    all_names.extend(other_fields.map(|field| field.name.as_str()));
    all_names.extend(FIELD_ALIASES.map(|(alias, _)| alias));

    let Some(nearest) = nearest_name(typed, &all_names) else {
        return format!("the fields are {}", join(&names));
    };
    if names.contains(&resolve_alias(nearest)) {
        return format!("the nearest field is `{nearest}`");
    }
    let functions: Vec<String> = EVENTS
        .iter()
        .filter(|(_, fields)| has_field(fields, resolve_alias(nearest)))
        .map(|(function, _)| format!("`{function}`"))
        .collect();
    format!("`{nearest}` is for the {} function", functions.join(" or "))
}

pub(super) fn nearest_name<'a>(typed: &str, names: &[&'a str]) -> Option<&'a str> {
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
